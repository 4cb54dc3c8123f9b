#include "namespace_lifecycle.h"

#include <string.h>

#include "auth/issuer.h"
#include "base/json_text.h"
#include "lookup/lookup.h"
#include "model/encoding/json_field.h"
#include "model/object/namespace.h"
#include "resource/resource.h"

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
        (void)json_array_append_new(finalizers, json_string(MODEL_FINALIZER_CONTENTS));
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
    if (url != NULL && strcmp(field_text(json, "metadata.name"), ISSUER_NAMESPACE) != 0)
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
