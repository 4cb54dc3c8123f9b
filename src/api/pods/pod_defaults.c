#include "src/api/pods/pod_defaults.h"

#include <string.h>

#include "base/array.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/kube/shoal.h"
#include "src/api/lookup/lookup.h"

/* Clients recognize the volume by its prefix. Kubernetes appends five random characters. */
#define VOLUME_NAME "kube-api-access-shoal"
#define TOKEN_PATH  "/var/run/secrets/kubernetes.io/serviceaccount"

static const char *const container_lists[] = {"initContainers", "containers"};
#define CONTAINER_LISTS_COUNT ARRAY_LENGTH(container_lists)

/* ---- The token volume, as agent/pods/service_account.c mounts it */

static json_t *token_volume(void)
{
    return json_pack("{s:s, s:{s:i, s:[{s:{s:i, s:s}}, {s:{s:s, s:[{s:s, s:s}]}}, {s:{s:[{s:s, "
                     "s:{s:s, s:s}}]}}]}}",
                     "name", VOLUME_NAME, "projected", "defaultMode", 0644, "sources",
                     "serviceAccountToken", "expirationSeconds", 3607, "path", "token", "configMap",
                     "name", "kube-root-ca.crt", "items", "key", "ca.crt", "path", "ca.crt",
                     "downwardAPI", "items", "path", "namespace", "fieldRef", "apiVersion", "v1",
                     "fieldPath", "metadata.namespace");
}

static json_t *token_mount(void)
{
    return json_pack("{s:s, s:b, s:s}", "name", VOLUME_NAME, "readOnly", 1, "mountPath",
                     TOKEN_PATH);
}

/* The pod's setting overrides that of its ServiceAccount. */
static bool wants_token(struct api *api, const char *namespace_name, const json_t *spec)
{
    static const char setting[] = "automountServiceAccountToken";
    const char *name = field_text(spec, "serviceAccountName");
    if (json_is_boolean(json_object_get(spec, setting)))
        return json_is_true(json_object_get(spec, setting));
    const struct store_object *account =
        lookup_get(api->host.core, &model_kind_serviceaccount, namespace_name,
                   name[0] != '\0' ? name : "default");
    const struct kube_service_account *value = KUBE_OF(service_account, account);
    return !value->has_automount_service_account_token || value->automount_service_account_token;
}

/* Returns true if the container mounts something at or below the token's path. */
static bool has_credentials(const json_t *container)
{
    JSON_ARRAY_FOREACH (mount, json_object_get(container, "volumeMounts")) {
        const char *path = field_text(mount, "mountPath");
        if (string_equal(path, TOKEN_PATH) || string_has_prefix(path, TOKEN_PATH "/"))
            return true;
    }
    return false;
}

static json_t *find_token(const json_t *object, const char *list)
{
    return field_find(json_object_get(object, list), "name", VOLUME_NAME);
}

static void remove_item(json_t *object, const char *list, const json_t *item)
{
    json_t *items = json_object_get(object, list);
    for (size_t i = 0; i < json_array_size(items); i++)
        if (json_equal(json_array_get(items, i), item)) {
            json_array_remove(items, i);
            return;
        }
}

static void add_token(json_t *spec)
{
    bool is_mounted = false;
    for (size_t l = 0; l < CONTAINER_LISTS_COUNT; l++) {
        JSON_ARRAY_FOREACH (item, json_object_get(spec, container_lists[l])) {
            if (has_credentials(item))
                continue;
            json_append_to(item, "volumeMounts", token_mount());
            is_mounted = true;
        }
    }
    if (is_mounted && find_token(spec, "volumes") == NULL)
        json_append_to(spec, "volumes", token_volume());
}

/* Leaves what `stored` has, and leaves the volume if a container mounts it in another way. */
static void remove_token(const json_t *stored, json_t *spec)
{
    json_auto_t *mount = token_mount();
    bool is_needed = find_token(stored, "volumes") != NULL;
    for (size_t l = 0; l < CONTAINER_LISTS_COUNT; l++) {
        const json_t *list = json_object_get(spec, container_lists[l]);
        for (size_t i = 0; i < json_array_size(list); i++) {
            json_t *container = json_array_get(list, i);
            if (!has_credentials(json_array_get(json_object_get(stored, container_lists[l]), i)))
                remove_item(container, "volumeMounts", mount);
            is_needed = is_needed || find_token(container, "volumeMounts") != NULL;
        }
    }
    if (!is_needed)
        remove_item(spec, "volumes", find_token(spec, "volumes"));
}

/* ---- All fields */

void pod_defaults_add(struct api *api, const char *namespace_name, json_t *spec)
{
    if (spec == NULL)
        return;
    json_auto_t *fields = priorityclasses_pod_fields(api, field_text(spec, "priorityClassName"));
    json_object_update_missing(spec, fields);
    if (wants_token(api, namespace_name, spec))
        add_token(spec);
}

void pod_defaults_remove(struct api *api, const char *namespace_name, const json_t *stored,
                         json_t *spec)
{
    json_auto_t *volume = token_volume();
    json_auto_t *fields = priorityclasses_pod_fields(
        api, field_text(stored != NULL ? stored : spec, "priorityClassName"));
    JSON_OBJECT_FOREACH (name, value, fields) {
        if (json_object_get(stored, name) == NULL && json_equal(json_object_get(spec, name), value))
            json_object_del(spec, name);
    }
    /* A new pod loses the volume only if it gets an equal one back. */
    if (stored != NULL ||
        (json_equal(find_token(spec, "volumes"), volume) && wants_token(api, namespace_name, spec)))
        remove_token(stored, spec);
}

void pod_defaults_reorder(json_t *spec)
{
    json_t *volume = json_incref(find_token(spec, "volumes"));
    if (volume == NULL)
        return;
    remove_item(spec, "volumes", volume);
    json_append_to(spec, "volumes", volume);
}

void pod_enrich(struct api *api, const struct store_object *object, json_t *json)
{
    pod_defaults_add(api, field_text(json, "metadata.namespace"), json_object_get(json, "spec"));
}
