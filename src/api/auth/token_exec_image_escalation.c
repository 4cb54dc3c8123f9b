/* The checks for privilege escalation that the trust in a namespace (trust.h) does not replace. */
#include <string.h>

#include "api/tenants.h"
#include "api/token.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_slice.h"
#include "model/object/revision.h"
#include "src/api/auth/authorize.h"
#include "src/api/auth/trust.h"

/* Checking the account's current permissions is not enough, because it may gain bindings later. */
bool escalation_confines_token(const struct api_request *request, const char *namespace_name,
                               const char *name)
{
    const struct access_user *user = &request->user;
    buf_auto_t account = BUF_INIT;
    buf_printf(&account, TOKEN_ACCOUNT "%s:%s", namespace_name, name);
    bool renews = user->namespace_name[0] == '\0' && string_equal(user->name, buf_text(&account));
    return !access_is_owner(user) && !renews;
}

bool api_excludes_tenants(struct api *api, const char *namespace_name, const char *account,
                          struct bytes body)
{
    buf_auto_t user = BUF_INIT, reason = BUF_INIT;
    buf_printf(&user, TOKEN_ACCOUNT "%s:%s", namespace_name, account);
    return model_needs_administrator(body, &reason) ||
           rbac_index_find_outside(api, buf_text(&user)) != NULL;
}

/* A pod can outlast its workload, and the trust in its namespace. */
bool escalation_allows_entering(struct api_request *request,
                                const struct wire_assignment *assignment)
{
    const struct resource_url *url = &request->url;
    buf_auto_t reason = BUF_INIT;
    if (!access_is_owner(&request->user) && !trust_is_granted(request->api, url->namespace_name))
        (void)trust_pod_has_root(request->api, url->namespace_name, assignment, &reason);
    if (reason.size_bytes > 0)
        respond_failure(request, 403, "Forbidden", NULL,
                        "pods \"%s\" is forbidden: %s, so only a cluster administrator can access "
                        "its containers",
                        url->name, buf_text(&reason));
    return reason.size_bytes == 0;
}

static const json_t *pinned_images(const json_t *object)
{
    return json_object_get(field_at(object, "metadata.annotations"), MODEL_ANNOTATION_IMAGES);
}

/* Allows only cluster administrators to set pinned image digests. Nodes trust these digests without
 * asking a registry, so a forged one could expose any private image. */
bool escalation_allows_pinned_images(struct api_request *request, const struct model_object *object)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    const struct bytes body = {(const uint8_t *)object->canonical, object->size_bytes};
    const struct bytes pinned = slice_annotation(body, MODEL_ANNOTATION_IMAGES);
    if (pinned.size_bytes == 0 || access_is_owner(&request->user))
        return true;
    json_auto_t *after = slice_parse(pinned);
    json_auto_t *before = object_stored(request->api, model_key_format(&object->key, key));
    bool allowed = json_equal(pinned_images(before), after);
    if (!allowed)
        respond_failure(
            request, 403, "Forbidden", NULL,
            "%s \"%s\" is forbidden: Shoal manages the annotation " MODEL_ANNOTATION_IMAGES
            "; remove it",
            model_kind_info(object->key.kind)->plural, object->key.name);
    return allowed;
}
