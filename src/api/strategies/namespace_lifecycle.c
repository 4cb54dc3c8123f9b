#include "src/api/strategies/namespace_lifecycle.h"

#include <string.h>

#include "base/json_text.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "model/encoding/json_slice.h"
#include "model/object/annotation.h"
#include "model/object/namespace.h"
#include "src/api/auth/token_issuer.h"
#include "src/api/auth/trust.h"
#include "src/api/lookup/lookup.h"
#include "src/api/resource/resource.h"
#include "src/api/strategies/strategies.h"
#include "src/api/write/stages.h"

static const char *key_of(const char *name, char text[static MODEL_KEY_TEXT_BYTES_MAX])
{
    struct model_key key;
    return model_key_set(&key, MODEL_KIND_NAMESPACE, "", name) ? model_key_format(&key, text) : "";
}

/* ---- spec.finalizers */

/* Returns the list to store for a new Namespace, or NULL for the default. */
static json_t *initial_finalizers(const json_t *json)
{
    json_t *finalizers = model_namespace_finalizers(json);
    if (model_namespace_find_contents(finalizers) == json_array_size(finalizers))
        json_array_append_new(finalizers, json_string(MODEL_FINALIZER_CONTENTS));
    if (json_array_size(finalizers) > 1)
        return finalizers;
    json_decref(finalizers);
    return NULL;
}

/* Responds with 422 and returns false if the Namespace names an issuer that would be ignored. */
static bool check_issuer(struct api_request *request, const json_t *json)
{
    const json_t *url = json_object_get(field_at(json, "metadata.annotations"), ISSUER_ANNOTATION);
    const char *problem = NULL;
    if (url != NULL && !string_equal(field_text(json, "metadata.name"), ISSUER_NAMESPACE))
        problem = "applies only to the namespace " ISSUER_NAMESPACE;
    else if (url != NULL && !issuer_url_is_valid(json_text(url)))
        problem = "must be an https URL of at most 255 characters, without a query or a fragment";
    if (problem != NULL)
        respond_failure(request, 422, "Invalid", NULL,
                        "metadata.annotations[" ISSUER_ANNOTATION "]: %s", problem);
    return problem == NULL;
}

bool namespace_choose(struct api_request *request, const struct resource_path *path, json_t *json)
{
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    const char *name = field_text(json, "metadata.name");
    if (path->subresource != NULL)
        return true;
    if (!check_issuer(request, json))
        return false;
    json_auto_t *stored = object_stored(request->api, key_of(name, text));
    model_namespace_set_finalizers(json, stored != NULL
                                             ? json_incref(field_at(stored, "spec.finalizers"))
                                             : initial_finalizers(json));
    return true;
}

/* ---- Trust */

static bool may_change_trust(struct api_request *request, const struct model_object *object,
                             struct trust was, struct trust is)
{
    const char *name = object->key.name;
    const bool advances = is.usage > was.usage && !is.has_label;
    if (is.has_label == was.has_label && is.usage <= was.usage)
        return true;
    trust_require_majority(request);
    if (!access_is_owner(&request->user)) {
        respond_failure(request, 403, "Forbidden", NULL,
                        "namespaces \"%s\" is forbidden: only a cluster administrator can change "
                        "whether a namespace is trusted with the nodes",
                        name);
        return false;
    }
    if (is.has_label && !was.has_label && was.usage == USED_BY_TENANTS)
        respond_warning(request, "the namespace is now trusted: its tenants, and what they have "
                                 "left in it, can get root access to the nodes");
    const bool is_allowed =
        !advances || is.usage == USED_BY_TOKENS ||
        (is.usage == USED_BY_TENANTS
             ? trust_allows_writer(request, name, "tenants")
             : trust_allows_privilege(request, name, object, "it would become trusted"));
    request->trust.usage = USED_BY_NOBODY; /* This write itself records it. */
    return is_allowed;
}

/* The manifest of a Namespace does not know its host ports, so only a patch can remove them. */
static bool keep_host_ports(struct api_request *request, struct model_object *object,
                            const struct store_object *stored)
{
    const struct bytes body = model_object_body(object);
    const struct bytes is = slice_annotation(body, MODEL_ANNOTATION_HOST_PORTS);
    const struct bytes was = stored != NULL
                                 ? slice_annotation(stored->body, MODEL_ANNOTATION_HOST_PORTS)
                                 : (struct bytes){.data = NULL};
    const bool is_manifest = request->method != HTTP1_PATCH || request->write->config != NULL;
    if (is.size_bytes == 0 && was.size_bytes > 0 && is_manifest) {
        json_auto_t *json = model_body_parse(body);
        model_annotate(json, MODEL_ANNOTATION_HOST_PORTS, slice_parse(was));
        return grant_reload(request, json, object);
    }
    if (is.size_bytes == 0 || slice_equal(is, was))
        return true;
    trust_require_majority(request);
    if (access_is_owner(&request->user))
        return true;
    respond_failure(
        request, 403, "Forbidden", NULL,
        "namespaces \"%s\" is forbidden: only a cluster administrator can grant host ports",
        object->key.name);
    return false;
}

bool namespace_keep_trust(struct api_request *request, const struct resource_path *path,
                          struct model_object *object)
{
    struct api *api = request->api;
    const char *name = object->key.name;
    const struct bytes body = model_object_body(object);
    const struct trust was = trust_of(api, name), is = trust_parse(body);
    const struct store_object *stored = lookup_get(api->host.core, path->kind, "", name);
    buf_auto_t text = BUF_INIT;
    if (!may_change_trust(request, object, was, is))
        return false;
    const bool confines = stored != NULL && access_is_owner(&request->user) &&
                          model_pod_security_of(body, "enforce").level >
                              model_pod_security_of(stored->body, "enforce").level;
    enum trust_usage usage = is.usage > was.usage ? is.usage : was.usage;
    if (confines && usage == USED_BY_ADMINISTRATORS)
        usage = USED_BY_TOKENS;
    if (usage != USED_BY_ADMINISTRATORS && trust_find_tenant(api, name, &text))
        usage = USED_BY_TENANTS; /* A credential can be older than its namespace. */
    const char *privilege = !is.has_label && (was.has_label || usage < was.usage)
                                ? trust_find_privilege(api, name)
                                : NULL;
    if (privilege != NULL) {
        buf_clear(&text);
        buf_printf(&text, "tenants cannot write in the namespace while it has privileges: %s",
                   privilege);
        respond_warning(request, buf_text(&text));
    }
    if (usage == is.usage)
        return keep_host_ports(request, object, stored);
    json_auto_t *json = model_body_parse(body);
    model_annotate(json, MODEL_ANNOTATION_USED_BY, json_string(trust_usage_names[usage]));
    return grant_reload(request, json, object) && keep_host_ports(request, object, stored);
}

/* ---- Admission */

static bool updates_existing(struct api *api, const struct resource_path *path)
{
    json_t *object = path->name != NULL ? object_find(api, path) : NULL;
    json_decref(object);
    return object != NULL;
}

bool namespace_admits(struct api_request *request, const struct resource_path *path,
                      const struct model_key *key)
{
    const struct model_kind_info *kind = path->kind;
    const char *name = key->namespace_name;
    bool is_terminating = namespace_is_terminating(request->api, name);
    if ((!is_terminating && namespace_exists(request->api, name)) ||
        updates_existing(request->api, path))
        return true;
    if (!is_terminating) {
        respond_not_found(request, &model_kind_namespace, name);
        return false;
    }
    json_t *causes =
        json_pack("[{s:s, s:s++, s:s}]", "reason", "NamespaceTerminating", "message", "namespace ",
                  name, " is being terminated", "field", "metadata.namespace");
    respond_failure(request, 403, "Forbidden", causes,
                    "%s%s%s \"%s\" is forbidden: unable to create new content in namespace %s "
                    "because it is being terminated",
                    kind->plural, kind->group[0] != '\0' ? "." : "", kind->group, key->name, name);
    return false;
}
