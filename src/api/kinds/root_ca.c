/* The ConfigMap kube-root-ca.crt, which holds the cluster's CA certificate in every namespace.
 * Clients may change its metadata. Its data is always the current certificate, as in pods. */
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "api/host/node.h"
#include "api/token.h"
#include "base/base64.h"
#include "base/bytes.h"
#include "base/json_text.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/object/namespace.h"
#include "shoal/authority_keys.h"
#include "src/api/aggregation/aggregation.h"
#include "src/api/changes/changes.h"
#include "src/api/kinds/implicit.h"
#include "src/api/lookup/lookup.h"

#define ROOT_CA "kube-root-ca.crt"

static void restore_data(struct api *api, json_t *object)
{
    buf_auto_t encoded = BUF_INIT, pem = BUF_INIT;
    if (api->host.node->authority(api->host.context, &encoded))
        base64_decode(buf_text(&encoded), &pem);
    json_object_set_new(object, "data",
                        json_pack("{s:o}", "ca.crt", present_text(bytes_of_buf(&pem))));
}

/* Returns the time from which the nodes could have the object's certificates. A rotation adds a
 * newer one, and its end leaves only that. */
static wall_ms_t certificates_wall_ms(struct api *api, const json_t *object, wall_ms_t own_wall_ms)
{
    const char *pem = json_text(json_object_get(json_object_get(object, "data"), "ca.crt"));
    const char *first = strstr(pem, "BEGIN CERTIFICATE");
    struct authority_keys authorities;
    wall_ms_t wall_ms = own_wall_ms;
    core_authority_keys(api->host.core, &authorities);
    for (size_t i = 0; i < authorities.count; i++)
        wall_ms = MAX(wall_ms, authorities.keys[i].created_wall_ms);
    explicit_bzero(&authorities, sizeof(authorities));
    return wall_ms + (first == NULL || strstr(first + 1, "BEGIN CERTIFICATE") == NULL);
}

/* The resourceVersion rises when the certificates change, and still identifies the version that is
 * stored. */
static void present_data(struct api *api, json_t *object)
{
    const uint64_t own = strtoull(field_text(object, "metadata.resourceVersion"), NULL, 10);
    restore_data(api, object);
    const wall_ms_t wall_ms = certificates_wall_ms(api, object, own >> 16);
    if (own != 0) /* A dry run has none. */
        json_object_set_new(json_object_get(object, "metadata"), "resourceVersion",
                            revision_json(core_revision_raise(own, wall_ms << 16)));
}

const struct implicit implicit_root_ca = {
    .name = ROOT_CA, .fill = present_data, .next = &implicit_extension_authentication};

static void note_config_map(struct api *api, const char *namespace_name, const char *name)
{
    const struct resource_path path = {&model_kind_configmap, namespace_name, name, NULL};
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    if (implicit_key_of(&path, key))
        change_note(api, key, EFFECT_CHANGED, (struct bytes){.data = NULL});
}

void api_authority_changed(struct api *api)
{
    note_config_map(api, implicit_extension_authentication.namespace_name,
                    implicit_extension_authentication.name);
    for (size_t i = 0; i < NAMESPACES_BUILTIN_COUNT; i++)
        note_config_map(api, namespaces_builtin[i], ROOT_CA);
    CORE_OBJECTS_FOREACH (namespace, api->host.core, MODEL_KEY_PREFIX(&model_kind_namespace, NULL))
        note_config_map(api, model_key_name(namespace->key), ROOT_CA);
}

static bool is_root_ca(const json_t *object)
{
    return string_equal(field_text(object, "metadata.name"), ROOT_CA);
}

void root_ca_enrich(struct api *api, const struct store_object *object, json_t *json)
{
    if (is_root_ca(json))
        present_data(api, json);
}

bool root_ca_choose(struct api_request *request, const struct resource_path *path, json_t *json)
{
    if (!is_root_ca(json))
        return true;
    if (path->name == NULL && namespace_exists(request->api, path->namespace_name)) {
        respond_failure(request, 409, "AlreadyExists", NULL,
                        "configmaps \"" ROOT_CA "\" already exists");
        return false;
    }
    json_auto_t *given = json_incref(json_object_get(json, "data"));
    restore_data(request->api, json);
    if (given != NULL && !json_equal(given, json_object_get(json, "data")))
        respond_warning(request, "data: " ROOT_CA
                                 " always holds the cluster's CA certificate, and was restored");
    return true;
}
