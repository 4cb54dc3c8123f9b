#include "model/pod/config_refs.h"

#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/base64.h"
#include "base/bytes.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/pod_rules.h"
#include "base/status/cause.h"
#include "base/text.h"
#include "model/kind.h"
#include "model/validation/name.h"
#include "src/model/encoding/json/json.h"

/* Each object in `configs` has two maps. STRINGS holds values that may be environment variables,
 * and BINARIES holds values that only files may use. */
#define STRINGS  "texts"
#define BINARIES "binaries"

/* ---- Referenced objects */

static void note(json_t *names, const char *name)
{
    if (name != NULL && name[0] != '\0')
        model_json_put(names, name, json_null());
}

static void note_container(json_t *names, const struct kube_container *container)
{
    KUBE_FOREACH (from, container->env_from) {
        buf_auto_t object = BUF_INIT;
        note(names, model_env_from_value(from, &object).object);
    }
    KUBE_FOREACH (variable, container->env) {
        buf_auto_t object = BUF_INIT;
        note(names, model_env_value(variable, &object).object);
    }
}

json_t *model_config_names(const struct model_pod *pod)
{
    model_json_prepare();
    json_t *names = model_json_require(json_object());
    KUBE_FOREACH (container, pod->all_containers)
        note_container(names, container);
    for (size_t i = 0; i < pod->volumes_count; i++)
        for (size_t j = 0; j < pod->volumes[i].items_count; j++)
            note(names, pod->volumes[i].items[j].value.object);
    return names;
}

static bool is_token(const char *name)
{
    return string_has_prefix(name, MODEL_CONFIG_TOKENS);
}

static const struct model_kind_info *kind_of(const char *name)
{
    return string_has_prefix(name, "secrets/") ? &model_kind_secret : &model_kind_configmap;
}

bool model_config_object(const struct model_pod *pod, const char *name, struct model_key *ret_key)
{
    const char *object = strchr(name, '/') + 1;
    return !is_token(name) && model_may_be_name(kind_of(name), object) &&
           model_key_set(ret_key, kind_of(name)->kind, pod->namespace_name, object);
}

/* ---- Contents */

static void put_decoded(json_t *map, const json_t *encoded)
{
    JSON_OBJECT_FOREACH (key, value, (json_t *)(uintptr_t)encoded) {
        buf_auto_t data = BUF_INIT;
        base64_decode(json_text(value), &data);
        model_json_put(map, key, json_stringn_nocheck(buf_text(&data), data.size_bytes));
    }
}

void model_config_put(json_t *configs, const char *name, const json_t *object)
{
    json_t *strings = model_json_require(json_object()),
           *binaries = model_json_require(json_object());
    if (kind_of(name)->sealed) {
        put_decoded(strings, json_object_get(object, "data"));
    } else {
        json_object_update(strings, json_object_get(object, "data"));
        put_decoded(binaries, json_object_get(object, "binaryData"));
    }
    json_t *both = model_json_require(json_object());
    model_json_put(both, STRINGS, strings);
    model_json_put(both, BINARIES, binaries);
    model_json_put(configs, name, both);
}

struct model_config_token model_config_token(const char *name)
{
    char *end = NULL;
    ASSERT(is_token(name));
    uint64_t ttl_s = strtoull(name + strlen(MODEL_CONFIG_TOKENS), &end, 10);
    return (struct model_config_token){.ttl_s = ttl_s, .audience = end + 1};
}

void model_config_put_text(json_t *configs, const char *name, const char *key, const char *text)
{
    json_t *strings = model_json_require(json_object()), *both = model_json_require(json_object());
    model_json_put(strings, key, json_string(text));
    model_json_put(both, STRINGS, strings);
    model_json_put(configs, name, both);
}

void model_config_put_broken(json_t *configs, const char *name, const char *why)
{
    model_json_put(configs, name, json_string(why));
}

json_t *model_config_strings(const json_t *configs, const char *name)
{
    return json_object_get(json_object_get(configs, name), STRINGS);
}

bool model_config_key(const json_t *configs, const char *name, const char *key, bool binary,
                      struct bytes *ret_value)
{
    const json_t *object = json_object_get(configs, name);
    const json_t *value = json_object_get(json_object_get(object, STRINGS), key);
    if (value == NULL && binary)
        value = json_object_get(json_object_get(object, BINARIES), key);
    if (value == NULL)
        return false;
    *ret_value = (struct bytes){(const uint8_t *)json_text(value), json_string_length(value)};
    return true;
}

/* ---- Checking references */

/* Checks that the object exists and has `key`, unless `key` is NULL. */
static int require_key(const json_t *configs, const char *name, const char *key, bool binary,
                       struct error *error)
{
    struct bytes value;
    const char *kind = kind_of(name)->singular, *object = strchr(name, '/') + 1;
    const json_t *found = json_object_get(configs, name);
    const bool is_secret = string_has_prefix(name, "secrets/");
    if (found == NULL)
        return error_set_cause(error, ERROR_NOT_FOUND,
                               is_secret ? CAUSE_SECRET_MISSING : CAUSE_CONFIGMAP_MISSING,
                               "%s \"%s\" not found", kind, object);
    if (json_is_string(found) && is_token(name))
        return error_set(error, ERROR_NOT_FOUND, "%s", json_text(found));
    if (json_is_string(found))
        return error_set(error, ERROR_INVALID, "%s \"%s\": %s", kind, object, json_text(found));
    if (key != NULL && !model_config_key(configs, name, key, binary, &value))
        return error_set_cause(error, ERROR_NOT_FOUND,
                               is_secret ? CAUSE_SECRET_KEY_MISSING : CAUSE_CONFIGMAP_KEY_MISSING,
                               "%s \"%s\" has no key \"%s\"", kind, object, key);
    return 0;
}

static int check_variable(const json_t *configs, const struct model_value *value,
                          struct error *error)
{
    struct bytes bytes;
    if (value->object == NULL)
        return 0;
    if (!value->optional && require_key(configs, value->object, value->key, false, error) < 0)
        return -1;
    if (model_config_key(configs, value->object, value->key, false, &bytes) &&
        /* Skip oversized values, which `model_process_build` rejects. */
        bytes.size_bytes < POD_ARGUMENT_BYTES_MAX &&
        memchr(bytes.data, 0, bytes.size_bytes) != NULL)
        return error_set(error, ERROR_INVALID,
                         "key \"%s\" of %s contains a NUL byte and cannot be an environment "
                         "variable; mount it as a file",
                         value->key, value->object);
    return 0;
}

static int check_container(const struct kube_container *container, const json_t *configs,
                           struct error *error)
{
    KUBE_FOREACH (from, container->env_from) {
        buf_auto_t object = BUF_INIT;
        const struct model_value value = model_env_from_value(from, &object);
        if (!value.optional && require_key(configs, value.object, NULL, false, error) < 0)
            return -1;
    }
    KUBE_FOREACH (variable, container->env) {
        buf_auto_t object = BUF_INIT;
        const struct model_value value = model_env_value(variable, &object);
        if (check_variable(configs, &value, error) < 0)
            return -1;
    }
    return 0;
}

int model_config_check_volume(const struct model_volume *volume, const json_t *configs,
                              struct error *error)
{
    for (size_t i = 0; i < volume->items_count; i++) {
        const struct model_volume_item *item = &volume->items[i];
        /* An optional object may be missing, but not unreadable. */
        if (item->value.object != NULL &&
            (!item->value.optional ||
             json_is_string(json_object_get(configs, item->value.object))) &&
            require_key(configs, item->value.object, item->path != NULL ? item->value.key : NULL,
                        true, error) < 0)
            return -1;
    }
    return 0;
}

int model_config_check(const struct model_pod *pod, const json_t *configs, struct error *error)
{
    KUBE_FOREACH (container, pod->all_containers)
        if (check_container(container, configs, error) < 0)
            return -1;
    for (size_t i = 0; i < pod->volumes_count; i++)
        if (model_config_check_volume(&pod->volumes[i], configs, error) < 0)
            return -1;
    return 0;
}

/* ---- Files */

struct files {
    int (*take)(void *context, const struct model_file *file, struct error *error);
    void *context;
    size_t size_bytes;
    struct error *error;
};

static int emit_file(struct files *files, struct model_file file)
{
    files->size_bytes += file.data.size_bytes;
    if (files->size_bytes > MODEL_CONFIG_VOLUME_BYTES_MAX)
        return error_set(files->error, ERROR_LIMIT,
                         "the files of a volume must not exceed %zu bytes in total",
                         MODEL_CONFIG_VOLUME_BYTES_MAX);
    return files->take(files->context, &file, files->error);
}

static int emit_all_files(struct files *files, const struct model_volume_item *item,
                          const json_t *configs)
{
    static const char *const maps[] = {STRINGS, BINARIES};
    for (size_t i = 0; i < 2; i++) {
        json_t *map = json_object_get(json_object_get(configs, item->value.object), maps[i]);
        JSON_OBJECT_FOREACH (key, value, map) {
            const struct bytes data = {(const uint8_t *)json_text(value),
                                       json_string_length(value)};
            if (emit_file(files,
                          (struct model_file){.path = key, .mode = item->mode, .data = data}) < 0)
                return -1;
        }
    }
    return 0;
}

/* Returns the runAsUser that all containers share, or MODEL_ID_NONE. */
static int64_t shared_user(const struct model_pod *pod)
{
    const uint64_t user = pod->all_containers.items[0]->security_context->run_as_user;
    KUBE_FOREACH (container, pod->all_containers)
        if (!container->security_context->has_run_as_user ||
            container->security_context->run_as_user != user)
            return MODEL_ID_NONE;
    return (int64_t)user;
}

/* Like the kubelet, keeps a token private if the pod's user or group is known. */
static struct model_file file_of_item(const struct model_pod *pod,
                                      const struct model_volume_item *item, struct bytes data)
{
    struct model_file file = {.path = item->path, .mode = item->mode, .data = data};
    if (item->value.object == NULL || !is_token(item->value.object))
        return file;
    const int64_t user = shared_user(pod);
    if (user != MODEL_ID_NONE || pod->fields.security_context->has_fs_group)
        file.mode = 0600;
    if (user != MODEL_ID_NONE)
        file.user = (uint32_t)user;
    return file;
}

int model_config_each_file(const struct model_volume *volume, const struct model_pod *pod,
                           const struct model_pod_facts *facts,
                           int (*take)(void *context, const struct model_file *file,
                                       struct error *error),
                           void *context, struct error *error)
{
    struct files files = {.take = take, .context = context, .error = error};
    int result = 0;
    ASSERT(volume->kind == MODEL_VOLUME_FILES);
    for (size_t i = 0; i < volume->items_count && result == 0; i++) {
        const struct model_volume_item *item = &volume->items[i];
        buf_auto_t data = BUF_INIT;
        if (item->path == NULL)
            result = emit_all_files(&files, item, facts->configs);
        else if (model_value_append(&item->value, pod, NULL, facts, &data))
            result = emit_file(&files, file_of_item(pod, item, bytes_of_buf(&data)));
    }
    return result;
}
