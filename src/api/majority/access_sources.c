#include "src/api/majority/access_sources.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_slice.h"
#include "src/api/auth/authorize.h"
#include "src/api/auth/bearer.h"
#include "src/api/auth/oidc.h"
#include "src/api/auth/oidc_users.h"
#include "src/api/auth/rbac.h"
#include "src/api/auth/sessions.h"
#include "src/api/auth/token_creators.h"
#include "src/api/lookup/lookup.h"

/* Does nothing if the name is empty. */
static void add_source(json_t *keys, enum model_kind kind, const char *namespace_name,
                       const char *name)
{
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_key key;
    if (name[0] != '\0' && model_key_set(&key, kind, namespace_name, name))
        json_object_set_new(keys, model_key_format(&key, text), json_true());
}

/* A token ends with any credential in its chain of creators, and with the namespace of that. */
static void add_credential_sources(struct api *api, const struct access_creators *creators,
                                   json_t *keys)
{
    char text[CREATORS_TEXT_BYTES], namespace_name[MODEL_NAMESPACE_CHARS_MAX + 1];
    CORE_OBJECTS_FOREACH (object, api->host.core, ACCESS_PREFIX) {
        (void)slice_text(slice_member(object->body, "ids"), text, sizeof(text));
        const struct access_creators ids =
            text[0] != '\0' ? creators_parse(text)
                            : credential_ids(object->key + strlen(ACCESS_PREFIX), NULL);
        if (!creators_overlap(&ids, creators))
            continue;
        json_object_set_new(keys, object->key, json_true());
        (void)slice_text(slice_member(object->body, "namespace"), namespace_name,
                         sizeof(namespace_name));
        add_source(keys, MODEL_KIND_NAMESPACE, "", namespace_name);
    }
}

/* Does nothing unless `token` is that of a service account. */
static void add_account_sources(struct api *api, const char *token, json_t *keys)
{
    json_auto_t *claims = strchr(token, '.') != NULL ? access_token_claims(api, token) : NULL;
    const json_t *about = json_object_get(claims, "kubernetes.io");
    const char *home = field_text(about, "namespace");
    add_source(keys, MODEL_KIND_NAMESPACE, "", home);
    add_source(keys, MODEL_KIND_SERVICEACCOUNT, home, field_text(about, "serviceaccount.name"));
    add_source(keys, MODEL_KIND_SECRET, home, field_text(about, "secret.name"));
}

static void add_token_sources(const struct api_request *request, const char *token, json_t *keys)
{
    struct api *api = request->api;
    struct access_user user;
    if (!access_find_token(api, token, &user))
        return;
    add_credential_sources(api, &user.creators, keys);
    add_account_sources(api, token, keys);
    if (oidc_users_add_keys(api, &user.creators, keys))
        json_object_set_new(keys, OIDC_KEY, json_true());
    /* Unlike the request's user, this one is an owner only if it needs no binding for that. */
    if (!access_is_owner(&user))
        rbac_add_sources(api, &user, access_attrs_of(request).namespace_name, keys);
}

json_t *access_sources(const struct api_request *request)
{
    json_t *keys = json_object();
    buf_auto_t token = BUF_INIT;
    char ban[sizeof(CORE_BAN_PREFIX) + 16];
    if (request->client.needs_auth) {
        access_read_token(request, &token);
        session_unwrap(request->api, &token, keys);
        add_token_sources(request, buf_text(&token), keys);
    }
    /* Root on this node, and a user that a peer has confirmed, rely only on this node being a
     * member of the cluster. */
    TEXT_FORMAT(ban, CORE_BAN_PREFIX "%016" PRIx64, relay_self(request->api));
    if (json_object_size(keys) == 0)
        json_object_set_new(keys, ban, json_true());
    return keys;
}
