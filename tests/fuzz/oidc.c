/* Fuzzes the settings, keys and tokens of an identity provider. Checks that no token passes without
 * a signature, and that a signed one never yields a role, or a reserved or unsafe name.
 *
 * The input has four lines of JSON: the settings, a JWK Set, and a token's header and claims. */
#include <string.h>

#include "base/assert.h"
#include "base/base64.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "base/text.h"
#include "jwt/jwt.h"
#include "src/api/auth/oidc_claims.h"

#define NOW_WALL_MS UINT64_C(1800000000000)

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size_bytes);

static struct jwt_keys own;

static const char *take_line(char **rest)
{
    return *rest != NULL ? strsep(rest, "\n") : "";
}

static void check_name(const char *name)
{
    ASSERT(name[0] != '\0' && name[0] != ' ' && strpbrk(name, "\r\n\t") == NULL);
    ASSERT(!string_has_prefix(name, "system:") && !string_has_prefix(name, "shoal:"));
}

static void check_user(json_t *settings, const json_t *claims)
{
    struct access_user user;
    if (oidc_settings_check(settings, &ERROR_INIT) < 0 ||
        oidc_claims_user(settings, claims, NOW_WALL_MS, &user, &ERROR_INIT) < 0)
        return;
    (void)oidc_claims_predate(claims, NOW_WALL_MS);
    ASSERT(user.role == ACCESS_NONE && user.ends_wall_ms > NOW_WALL_MS);
    ASSERT(!string_equal(user.name, "root") && string_equal(user.groups, ACCESS_PROVIDER_GROUP));
    check_name(user.name);
    ACCESS_GROUPS_FOREACH (group, &user)
        if (group != user.groups)
            check_name(group);
}

static void expect_rejected(const struct jwt_keys *keys, const char *token)
{
    json_t *claims = NULL;
    ASSERT(jwt_verify(keys, token, &claims) != JWT_VALID);
    (void)jwt_mentions_issuer(token, "https://id.example");
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size_bytes)
{
    buf_auto_t token = BUF_INIT, signature = BUF_INIT;
    struct jwt_keys foreign = {.count = 0};
    char *text = mem_strndup((const char *)data, size_bytes), *rest = text;
    if (own.count == 0)
        own.keys[own.count++] = jwt_key_derive((uint8_t[JWT_SEED_BYTES]){1});
    expect_rejected(&own, text);
    json_auto_t *settings = json_loads(take_line(&rest), 0, NULL);
    json_auto_t *jwks = json_loads(take_line(&rest), 0, NULL), *claims = NULL;
    base64url_encode(bytes_of_string(take_line(&rest)), &token);
    buf_append_byte(&token, '.');
    base64url_encode(bytes_of_string(take_line(&rest)), &token);
    jwt_key_sign(own.keys[0], bytes_of_buf(&token), &signature);
    buf_append_byte(&token, '.');
    base64url_encode(bytes_of_buf(&signature), &token);
    (void)jwt_keys_parse(jwks, &foreign, &ERROR_INIT);
    expect_rejected(&foreign, buf_text(&token));
    if (jwt_verify(&own, buf_text(&token), &claims) == JWT_VALID)
        check_user(settings, claims);
    jwt_keys_fini(&foreign);
    mem_free(text);
    return 0;
}
