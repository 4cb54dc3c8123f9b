#include "src/model/volumes/source.h"

#include <string.h>

#include "base/json_text.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_slice.h"
#include "model/pod/downward_api.h"
#include "src/model/encoding/json/json.h"
#include "src/model/validation/checker.h"

#define SERVER_CHARS_MAX 253
#define SERVER_CHARS     "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_:"

const struct model_volume_type *model_volume_type_find(const char *name)
{
    for (const struct model_volume_type *type = model_volume_types; type->name != NULL; type++)
        if (string_equal(type->name, name))
            return type;
    return NULL;
}

/* Returns the first type from `type` on that `object` selects, or NULL. */
static const struct model_volume_type *next_type(const json_t *object,
                                                 const struct model_volume_type *type)
{
    while (type->name != NULL &&
           (json_object_get(object, type->name) == NULL ||
            (type->selects != NULL && !type->selects(field_text(object, "csi.driver")))))
        type++;
    return type->name != NULL ? type : NULL;
}

const struct model_volume_type *model_volume_type_of(const json_t *object)
{
    return next_type(object, model_volume_types);
}

const struct model_volume_type *model_volume_remote_type_of(const json_t *object)
{
    const struct model_volume_type *type = model_volume_type_of(object);
    while (type != NULL && type->kind != MODEL_VOLUME_REMOTE)
        type = next_type(object, type + 1);
    return type;
}

void model_check_volume(struct model_checker *checker, json_t *object,
                        const struct model_path *path)
{
    const struct model_volume_type *type = model_volume_type_of(object), *next;
    if (type == NULL)
        /* A volume without a source is an emptyDir, as in Kubernetes. */
        model_json_put(object, "emptyDir", json_object());
    for (; type != NULL && (next = next_type(object, type + 1)) != NULL; type = next)
        model_check_report(checker, path, MODEL_REASON_FORBIDDEN,
                           "has more than one source: %s and %s", type->name, next->name);
}

bool model_decode_volume(struct model_arena *arena, const struct kube_volume *source,
                         struct model_volume *ret_volume)
{
    const struct model_volume_type *type = model_volume_types;
    while (type->name != NULL && (slice_member(source->json, type->name).size_bytes == 0 ||
                                  (type->selects != NULL && !type->selects(source->csi->driver))))
        type++;
    if (type->name == NULL)
        return false;
    *ret_volume = (struct model_volume){.name = source->name,
                                        .type = type,
                                        .kind = type->kind,
                                        .host_path = "",
                                        .claim = "",
                                        .server = "",
                                        .path = "",
                                        .image = "",
                                        .source = ""};
    type->decode(arena, source, ret_volume);
    for (size_t i = 0; i < ret_volume->items_count; i++)
        if (!model_value_is_valid(ret_volume->items[i].value))
            return false;
    return true;
}

/* ---- Remote volumes */

/* Requires a hostname or IP address, so that the value cannot inject a path or mount option. */
const char *model_volume_server_problem(const char *server)
{
    size_t length = strlen(server);
    const char *colon = strchr(server, ':');
    if (colon != NULL && strchr(colon + 1, ':') == NULL)
        return "must not include a port; set the port in a PersistentVolume's mountOptions";
    if (length == 0 || length > SERVER_CHARS_MAX || strspn(server, SERVER_CHARS) != length)
        return "must be a hostname or IP address, such as files.example.com";
    return NULL;
}

void model_check_volume_server(struct model_checker *checker, json_t *object,
                               const struct model_path *path)
{
    const char *problem = model_volume_server_problem(json_text(json_object_get(object, "server")));
    if (problem != NULL)
        model_check_dubious(checker, MODEL_PATH_KEY(path, "server"), MODEL_REASON_INVALID, "%s",
                            problem);
}

void model_check_mount_options(struct model_checker *checker, const struct model_volume_type *type,
                               const json_t *list, const struct model_path *path)
{
    for (size_t i = 0; i < json_array_size(list); i++) {
        const char *text = json_text(json_array_get(list, i));
        const char *problem = type->option_problem(text);
        if (problem != NULL)
            model_check_dubious(checker, MODEL_PATH_INDEX(path, i), MODEL_REASON_NOT_SUPPORTED,
                                "'%.*s' %s", MODEL_SHOWN_CHARS_MAX, text, problem);
    }
}

json_t *model_volume_describe_remote(const struct model_volume_type *type, const json_t *spec,
                                     struct error *error)
{
    KUBE_LOCAL_TREE(volume, source, spec);
    struct model_arena arena = {0};
    struct model_volume volume = {.type = type};
    const json_t *list = json_object_get(spec, "mountOptions");
    const char *problem = NULL;
    buf_auto_t options = BUF_INIT;
    json_t *json = NULL;
    type->decode(&arena, source, &volume);
    buf_append_text(&options, volume.read_only ? "ro" : "rw");
    for (size_t i = 0; i < json_array_size(list) && problem == NULL; i++) {
        const char *option = json_text(json_array_get(list, i));
        buf_printf(&options, ",%s", option);
        problem = type->option_problem(option);
        if (problem != NULL)
            error_set(error, ERROR_UNSUPPORTED, "mount option '%.40s' %s", option, problem);
    }
    if (problem == NULL)
        json = json_pack("{s:s, s:s, s:s, s:s}", "type", type->name, "server", volume.server,
                         "path", volume.path, "options", buf_text(&options));
    model_arena_free(arena.chunks);
    return json;
}
