#include "api/token.h"

#include "api/token_keys.h"
#include "model/encoding/json_field.h"
#include "src/api/auth/token_issuer.h"
#include "src/api/kinds/implicit.h"

static json_t *payload_of(const struct token_claims *claims, const char *issuer)
{
    json_t *audiences = claims->audiences != NULL ? json_deep_copy(claims->audiences)
                                                  : json_pack("[s]", TOKEN_ISSUER);
    json_t *about =
        json_pack("{s:s, s:{s:s, s:s}}", "namespace", claims->namespace_name, "serviceaccount",
                  "name", claims->account, "uid", claims->account_uid);
    if (claims->pod_name != NULL)
        json_object_set_new(
            about, "pod",
            json_pack("{s:s, s:s}", "name", claims->pod_name, "uid", claims->pod_uid));
    if (claims->secret_name != NULL)
        json_object_set_new(about, "secret", json_pack("{s:s}", "name", claims->secret_name));
    json_t *payload =
        json_pack("{s:s, s:o, s:I, s:I, s:I, s:o, s:o}", "iss", issuer, "aud", audiences, "iat",
                  (json_int_t)claims->issued_wall_s, "nbf", (json_int_t)claims->issued_wall_s,
                  "exp", (json_int_t)claims->expires_wall_s, "sub",
                  json_sprintf(TOKEN_ACCOUNT "%s:%s", claims->namespace_name, claims->account),
                  "kubernetes.io", about);
    if (claims->creators != NULL && claims->creators[0] != '\0')
        json_object_set_new(payload, TOKEN_CREATORS, json_string(claims->creators));
    if (claims->confined)
        json_object_set_new(payload, TOKEN_CONFINED, json_true());
    if (claims->is_early)
        json_object_set_new(payload, TOKEN_EARLY, json_true());
    return payload;
}

bool token_issue(struct api *api, const struct token_claims *claims, const char *previous,
                 struct buf *text)
{
    struct token_keys *keys = issuer_keys(api);
    buf_auto_t url = BUF_INIT;
    if (keys == NULL)
        return false;
    issuer_append_url(api, &url);
    const struct resource_path path = {&model_kind_serviceaccount, claims->namespace_name,
                                       claims->account, NULL};
    json_auto_t *implicit = claims->account_uid[0] == '\0' ? implicit_metadata(api, &path) : NULL;
    struct token_claims complete = *claims;
    if (implicit != NULL)
        complete.account_uid = field_text(implicit, "uid");
    json_auto_t *payload = payload_of(&complete, buf_text(&url));
    token_sign(keys, payload, previous, text);
    return true;
}
