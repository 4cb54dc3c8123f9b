/* Converts mounts without persistent data: project files, tmpfs, configs and secrets. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/base64.h"
#include "base/bytes.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "convert.h"
#include "model/encoding/json_field.h"

#define EXECUTABLE 0755

bool convert_is_external(json_t *declared)
{
    const json_t *external = json_object_get(declared, "external");
    return json_is_true(external) || json_is_object(external);
}

/* ---- Pod volumes */

/* Adds a volume under a unique name. Names can collide, as with a volume "data" and a tmpfs at
 * /data. */
static void add_volume(struct service *service, const char *wanted, const char *field,
                       json_t *source, char ret_name[static NAME_BYTES_MAX])
{
    char base[NAME_BYTES_MAX];
    convert_name(wanted, base);
    (void)snprintf(ret_name, NAME_BYTES_MAX, "%s", base[0] != '\0' ? base : "root");
    for (unsigned number = 2;; number++) {
        json_t *other = field_find(json_object_get(service->pod, "volumes"), "name", ret_name);
        if (other == NULL)
            break;
        if (strcmp(field, "emptyDir") != 0 && json_equal(json_object_get(other, field), source))
            return;
        (void)snprintf(ret_name, NAME_BYTES_MAX, "%.50s-%u", base[0] != '\0' ? base : "root",
                       number);
    }
    convert_push(service->pod, "volumes", json_pack("{s:s, s:O}", "name", ret_name, field, source));
}

void mounts_add(struct service *service, const char *volume, const char *field, json_t *source,
                const char *target, const char *subpath, bool read_only)
{
    char name[NAME_BYTES_MAX];
    add_volume(service, volume, field, source, name);
    json_decref(source);
    json_t *mount = json_pack("{s:s, s:s}", "name", name, "mountPath", target);
    if (subpath != NULL && subpath[0] != '\0')
        (void)json_object_set_new(mount, "subPath", json_string(subpath));
    if (read_only)
        (void)json_object_set_new(mount, "readOnly", json_true());
    convert_push(service->container, "volumeMounts", mount);
}

void mounts_memory(struct service *service, const char *target, json_t *size)
{
    json_t *source = json_pack("{s:s}", "medium", "Memory");
    if (size != NULL)
        (void)json_object_set_new(source, "sizeLimit", size);
    mounts_add(service, target, "emptyDir", source, target, NULL, false);
}

/* ---- Files stored in ConfigMaps and Secrets */

/* Stores a text file in data, and any other file in binaryData. */
static void add_file(json_t *body, const char *name, const char *encoded)
{
    struct buf data = BUF_INIT;
    base64_decode(encoded, &data);
    json_t *text = memchr(buf_text(&data), '\0', data.size_bytes) == NULL
                       ? json_stringn(buf_text(&data), data.size_bytes)
                       : NULL;
    const char *field = text != NULL ? "data" : "binaryData";
    json_t *map = json_object_get(body, field);
    if (map == NULL) {
        map = json_object();
        (void)json_object_set_new(body, field, map);
    }
    (void)json_object_set_new(map, name, text != NULL ? text : json_string(encoded));
    buf_fini(&data);
}

/* Returns true if any file is a script, which must be executable. */
static bool has_script(json_t *files)
{
    const char *name = NULL;
    json_t *encoded = NULL;
    json_object_foreach(files, name, encoded)
    {
        if (strncmp(json_text(encoded), "IyEv", 4) == 0) /* "IyEv" is "#!/" in base64. */
            return true;
    }
    return false;
}

static void add_config_map(struct service *service, const char *name, json_t *files)
{
    json_t *body = json_object();
    const char *file = NULL;
    json_t *encoded = NULL;
    json_object_foreach(files, file, encoded)
    {
        add_file(body, file, json_text(encoded));
    }
    (void)json_array_append_new(
        service->conversion->data,
        convert_object(service->conversion, "v1", "ConfigMap", name, service->object_name, body));
}

void mounts_files(struct service *service, const char *target, bool directory, json_t *files)
{
    char name[NAME_BYTES_MAX], volume[NAME_BYTES_MAX];
    struct buf full = BUF_INIT;
    convert_name(target, volume);
    buf_printf(&full, "%s-%s", service->object_name, volume);
    convert_name(buf_text(&full), name);
    buf_fini(&full);
    add_config_map(service, name, files);
    json_t *source = json_pack("{s:s}", "name", name);
    if (has_script(files))
        (void)json_object_set_new(source, "defaultMode", json_integer(EXECUTABLE));
    mounts_add(service, volume, "configMap", source, target,
               directory ? NULL : json_object_iter_key(json_object_iter(files)), true);
}

/* ---- Tmpfs */

/* Converts entries such as "/run" or "/run:size=64m,mode=1777". */
void mounts_tmpfs(struct service *service, json_t *value, const struct model_path *path)
{
    json_t *list = convert_list(service->conversion, value, path);
    for (size_t i = 0; i < json_array_size(list); i++) {
        const char *options = "";
        const char *text = json_text(json_array_get(list, i));
        char *target = convert_split(text, ':', &options);
        const char *size = strstr(options, "size=");
        json_t *limit = size != NULL ? json_stringn(size + 5, strcspn(size + 5, ",")) : NULL;
        mounts_memory(service, target != NULL ? target : text,
                      limit != NULL
                          ? convert_size(service->conversion, limit, MODEL_PATH_INDEX(path, i))
                          : NULL);
        json_decref(limit);
        mem_free(target);
    }
    json_decref(list);
}

void mounts_shared_memory(struct service *service, json_t *value, const struct model_path *path)
{
    mounts_memory(service, "/dev/shm", convert_size(service->conversion, value, path));
}

/* ---- Configs and secrets */

struct shared_kind {
    const char *section, *kind, *volume, *name_field, *directory;
};
static const struct shared_kind configs = {"configs", "ConfigMap", "configMap", "name", "/"};
static const struct shared_kind secrets = {"secrets", "Secret", "secret", "secretName",
                                           "/run/secrets/"};

/* Returns the base64 content as a new reference, or NULL after reporting an error. */
static json_t *read_content(struct conversion *conversion, json_t *declared,
                            const struct model_path *path)
{
    const struct composefile_io *io = conversion->io;
    json_t *file = json_object_get(declared, "file");
    const char *variable = field_text(declared, "environment");
    const char *text = variable[0] != '\0'
                           ? io->variable(io->context, variable)
                           : json_string_value(json_object_get(declared, "content"));
    struct error error = ERROR_INIT;
    json_t *files = NULL, *content = NULL;
    bool directory = false;
    if (text != NULL) {
        struct buf encoded = BUF_INIT;
        base64_encode(bytes_of_string(text), &encoded);
        content = json_string(buf_text(&encoded));
        buf_fini(&encoded);
    } else if (file == NULL) {
        convert_error(conversion, path,
                      variable[0] != '\0' ? "%s is not set" : "must have a `file`%s", variable);
    } else if (io->read(io->context, json_text(file), &directory, &files, &error) < 0) {
        convert_error(conversion, MODEL_PATH_KEY(path, "file"), "%s", error.message);
    } else {
        content = json_incref(json_object_iter_value(json_object_iter(files)));
    }
    json_decref(files);
    return content;
}

/* Emits the ConfigMap or Secret once, even if several services use it. */
static void add_shared(struct service *service, const struct shared_kind *kind, const char *source,
                       const char *name, json_t *declared)
{
    struct conversion *conversion = service->conversion;
    for (size_t i = 0; i < json_array_size(conversion->data); i++) {
        json_t *object = json_array_get(conversion->data, i);
        if (strcmp(field_text(object, "kind"), kind->kind) == 0 &&
            strcmp(field_text(object, "metadata.name"), name) == 0)
            return;
    }
    json_t *content =
        read_content(conversion, declared,
                     MODEL_PATH_KEY(MODEL_PATH_KEY(MODEL_PATH_ROOT, kind->section), source));
    if (content == NULL)
        return;
    json_t *body = json_object();
    if (kind == &secrets)
        (void)json_object_set_new(body, "data", json_pack("{s:O}", source, content));
    else
        add_file(body, source, json_text(content));
    (void)json_array_append_new(conversion->data,
                                convert_object(conversion, "v1", kind->kind, name, NULL, body));
    json_decref(content);
}

static void mount_shared(struct service *service, const struct shared_kind *kind, json_t *use,
                         const struct model_path *path)
{
    const char *source = json_is_string(use) ? json_text(use) : field_text(use, "source");
    const char *wanted = field_text(use, "target");
    json_t *declared = convert_section(service->conversion, kind->section, source);
    json_t *mode = json_object_get(use, "mode");
    char name[NAME_BYTES_MAX];
    struct buf target = BUF_INIT;
    if (declared == NULL) {
        convert_error(service->conversion, path,
                      "'%.80s' is not declared in the top-level `%s:` section", source,
                      kind->section);
        return;
    }
    const char *given = field_text(declared, "name");
    convert_name(given[0] != '\0' ? given : source, name);
    if (!convert_is_external(declared))
        add_shared(service, kind, source, name, declared);
    buf_printf(&target, "%s%s", wanted[0] == '/' ? "" : kind->directory,
               wanted[0] != '\0' ? wanted : source);
    json_t *volume = json_pack("{s:s}", kind->name_field, name);
    const char *octal =
        mode != NULL ? convert_text(service->conversion, mode, MODEL_PATH_KEY(path, "mode")) : NULL;
    if (octal != NULL)
        (void)json_object_set_new(volume, "defaultMode", json_integer(strtol(octal, NULL, 8)));
    mounts_add(service, name, kind->volume, volume, buf_text(&target), source, true);
    buf_fini(&target);
}

void mounts_configs(struct service *service, json_t *value, const struct model_path *path)
{
    for (size_t i = 0; i < json_array_size(value); i++)
        mount_shared(service, &configs, json_array_get(value, i), MODEL_PATH_INDEX(path, i));
}

void mounts_secrets(struct service *service, json_t *value, const struct model_path *path)
{
    for (size_t i = 0; i < json_array_size(value); i++)
        mount_shared(service, &secrets, json_array_get(value, i), MODEL_PATH_INDEX(path, i));
}
