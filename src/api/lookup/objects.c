/* Stored objects, namespaces and quarantines. */
#include <stdio.h>
#include <string.h>

#include "api/vault.h"
#include "base/base64.h"
#include "base/bytes.h"
#include "base/text.h"
#include "jwt/jwt.h"
#include "model/decode/priority.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "model/encoding/json_slice.h"
#include "model/object/finalizers.h"
#include "model/object/implied_defaults.h"
#include "model/object/namespace.h"
#include "model/object/owner.h"
#include "shoal/durability.h"
#include "shoal/quarantine.h"
#include "src/api/lookup/lookup.h"
#include "src/api/request/request.h"

const struct store_object *lookup_get(const struct core *core, const struct model_kind_info *kind,
                                      const char *namespace_name, const char *name)
{
    struct model_key key;
    return model_key_of(&key, kind, namespace_name, name) ? core_get(core, MODEL_KEY_TEXT(&key))
                                                          : NULL;
}

json_t *progress_status(struct api *api, const struct store_object *object, enum model_kind kind)
{
    struct model_key key;
    if (!model_key_parse(object->key, &key))
        return json_object();
    model_progress_key(&key, kind, object->uid);
    const struct store_object *progress = core_get(api->host.core, MODEL_KEY_TEXT(&key));
    if (progress == NULL)
        return json_object();
    json_auto_t *json = present_body(api, progress);
    json_t *status = json_incref(json_object_get(json, "status"));
    return status != NULL ? status : json_object();
}

json_t *cronjob_status(struct api *api, const struct store_object *object)
{
    return progress_status(api, object, MODEL_KIND_CRONJOBPROGRESS);
}

json_t *workload_status(struct api *api, const struct store_object *object)
{
    return core_workload_status(api->host.core, object->uid);
}

json_t *present_body(struct api *api, const struct store_object *object)
{
    struct error error = ERROR_INIT;
    const struct model_kind_info *kind = model_key_kind(object->key);
    core_verify_body(api->host.core, object->body);
    json_t *json = model_stored_parse(object->body.data, object->body.size_bytes);
    if (!json_is_object(json)) {
        json_decref(json);
        return json_object();
    }
    if (kind != NULL && kind->sealed)
        (void)vault_open(&api->host, object->key, json, &error);
    return json;
}

void present_implied(const struct model_kind_info *kind, json_t *json)
{
    if (model_has_implied(kind))
        model_implied_add(kind, json);
}

bool namespace_exists(struct api *api, const char *name)
{
    return namespace_is_builtin(name) ||
           (lookup_get(api->host.core, &model_kind_namespace, "", name) != NULL);
}

bool quarantine_shows_raw(struct api *api, const struct store_object *object)
{
    return core_is_in_safe_mode(api->host.core) ||
           core_version_is_quarantined(api->host.core, &object->version);
}

void quarantine_mark(struct api *api, const struct store_object *object, json_t *json)
{
    if (core_version_is_quarantined(api->host.core, &object->version))
        json_object_set_new(json, "shoal", json_pack("{s:b}", "quarantined", true));
}

bool quarantine_is_marked(const json_t *json)
{
    return field_true(json, "shoal.quarantined");
}

void quarantine_warn(struct api_request *request, const json_t *json)
{
    if (quarantine_is_marked(json))
        respond_warning(request, "this object is quarantined because it crashed an agent: it "
                                 "has no effect until you edit or delete it");
}

/* Maximum time between creating the token and storing its Secret. */
#define WRITE_S_MAX 60

/* Decrypts only that value, and only if its size fits, because a tenant can make both large. */
bool secret_read_token(struct api *api, const struct store_object *secret, struct buf *token)
{
    const struct bytes sealed = slice_member(slice_from_member(secret->body, "data"), "token");
    if (sealed.size_bytes > 2 * JWT_BYTES_MAX)
        return false;
    json_auto_t *part = json_pack("{s:{s:o*}}", "data", "token", slice_parse(sealed));
    if (vault_open(&api->host, secret->key, part, &ERROR_INIT) < 0)
        return false;
    base64_decode(field_text(part, "data.token"), token);
    return true;
}

static bool stores_token(struct api *api, const struct store_object *secret, const char *token)
{
    buf_auto_t stored = BUF_INIT;
    return secret_read_token(api, secret, &stored) &&
           bytes_equal_string(bytes_of_buf(&stored), token);
}

bool secret_is_token(struct bytes body)
{
    char type[sizeof(SECRET_TYPE_TOKEN)];
    return slice_text(slice_member(body, "type"), type, sizeof(type)) &&
           string_equal(type, SECRET_TYPE_TOKEN);
}

/* A Secret of another type does not count, because a node without a majority can write one. Nor
 * does one that a finalizer keeps, because the token's holder may have added that. */
bool secret_holds_token(struct api *api, const json_t *claims, const char *token)
{
    const json_t *about = json_object_get(claims, "kubernetes.io");
    const char *name = field_text(about, "secret.name");
    if (name[0] == '\0')
        return true;
    const struct store_object *object =
        lookup_get(api->host.core, &model_kind_secret, field_text(about, "namespace"), name);
    return object != NULL && secret_is_token(object->body) &&
           !model_deletion_of(object->body).marked &&
           (json_int_t)(object->created_wall_ms / 1000) <=
               field_number(claims, "iat", 0) + WRITE_S_MAX &&
           stores_token(api, object, token);
}

bool namespace_is_terminating(struct api *api, const char *name)
{
    const struct store_object *object = lookup_get(api->host.core, &model_kind_namespace, "", name);
    return object != NULL && model_deletion_of(object->body).marked;
}

struct class_search {
    struct model_priority priority;
    char default_name[MODEL_NAME_CHARS_MAX + 1];
};

/* If there are several default classes, the lowest applies. */
static void note_default(struct class_search *search, const struct store_object *object)
{
    if (!KUBE_OF(priority_class, object)->global_default)
        return;
    const struct model_priority priority = model_priority_of(KUBE_OF(priority_class, object));
    if (search->default_name[0] == '\0' || priority.value < search->priority.value) {
        search->priority = priority;
        TEXT_COPY(search->default_name, model_key_name(object->key));
    }
}

json_t *priorityclasses_pod_fields(struct api *api, const char *name)
{
    struct class_search search = {.priority = {.preempts = true}};
    const struct store_object *object = NULL;
    size_t builtin = model_priority_builtin_find(name);
    if (builtin < MODEL_PRIORITY_BUILTINS_COUNT)
        search.priority.value = model_priority_builtins[builtin].value;
    else if ((object = lookup_get(api->host.core, &model_kind_priorityclass, "", name)) != NULL)
        search.priority = model_priority_of(KUBE_OF(priority_class, object));
    else
        CORE_OBJECTS_FOREACH (class, api->host.core,
                              MODEL_KEY_PREFIX(&model_kind_priorityclass, NULL))
            note_default(&search, class);
    return json_pack("{s:i, s:s, s:s*}", "priority", (int)search.priority.value, "preemptionPolicy",
                     search.priority.preempts ? "PreemptLowerPriority" : "Never",
                     "priorityClassName",
                     search.default_name[0] != '\0' ? search.default_name : NULL);
}
