#include "src/api/auth/oidc_claims.h"

#include <string.h>

#include "base/base64.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/text.h"
#include "model/encoding/json_field.h"

#define OIDC_URL_BYTES_MAX 2048
/* How far the provider's clock may be ahead. */
#define OIDC_LEEWAY_MS 60000
/* The end of the year 9999. */
#define OIDC_WALL_MS_MAX 253402300799000.0

/* ---- Settings */

size_t oidc_origin_bytes(const char *url)
{
    static const char scheme[] = "https://";
    if (!string_has_prefix(url, scheme) || strlen(url) > OIDC_URL_BYTES_MAX)
        return 0;
    const size_t host_bytes =
        strspn(url + strlen(scheme), "abcdefghijklmnopqrstuvwxyz"
                                     "ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-._:[]");
    const char *rest = url + strlen(scheme) + host_bytes;
    for (const char *c = rest; *c != '\0'; c++)
        if (*c <= ' ' || *c > '~' || *c == '#')
            return 0;
    return host_bytes > 0 && (*rest == '/' || *rest == '\0') ? (size_t)(rest - url) : 0;
}

static bool is_reserved_name(const char *name)
{
    return string_has_prefix(name, "system:") || string_has_prefix(name, "shoal:");
}

int oidc_settings_check(json_t *settings, struct error *error)
{
    const char *issuer = "", *client = "", *user_prefix = "", *group_prefix = "", *bundle = "";
    const char *other = "";
    json_t *required = NULL;
    json_error_t problem;
    if (json_unpack_ex(settings, &problem, JSON_STRICT,
                       "{s:s, s:s, s?s, s?s, s?s, s?s, s?s, s?s, s?o}", "issuerURL", &issuer,
                       "clientID", &client, "usernameClaim", &other, "usernamePrefix", &user_prefix,
                       "groupsClaim", &other, "groupsPrefix", &group_prefix, "scopes", &other,
                       "caBundle", &bundle, "requiredClaims", &required) < 0)
        return error_set(error, ERROR_INVALID, "the settings are malformed: %s", problem.text);
    if (oidc_origin_bytes(issuer) == 0 || strchr(issuer, '?') != NULL)
        return error_set(error, ERROR_INVALID,
                         "issuerURL: must be an https:// URL without a user, query or fragment");
    if (client[0] == '\0')
        return error_set(error, ERROR_INVALID, "clientID: is required");
    if (is_reserved_name(user_prefix) || is_reserved_name(group_prefix))
        return error_set(error, ERROR_INVALID, "the prefixes system: and shoal: are reserved");
    if (!base64_is_valid(bundle))
        return error_set(error, ERROR_INVALID, "caBundle: must be base64");
    size_t strings_count = 0;
    JSON_OBJECT_FOREACH (name, value, required)
        strings_count += name[0] != '\0' && json_is_string(value);
    if (required != NULL &&
        (!json_is_object(required) || strings_count != json_object_size(required)))
        return error_set(error, ERROR_INVALID, "requiredClaims: must map names to strings");
    return 0;
}

/* ---- Claims */

/* A claim may be one string in place of a list. Returns a new reference to a list of strings, or
 * NULL if the claim has another type. */
static json_t *claim_strings(const json_t *claims, const char *name)
{
    json_t *claim = json_object_get(claims, name);
    if (claim == NULL || json_is_null(claim))
        return json_array();
    if (json_is_string(claim))
        return json_pack("[O]", claim);
    JSON_ARRAY_FOREACH (item, claim)
        if (!json_is_string(item))
            return NULL;
    return json_is_array(claim) ? json_incref(claim) : NULL;
}

static wall_ms_t claim_time(const json_t *claims, const char *name)
{
    const double wall_ms = json_number_value(json_object_get(claims, name)) * 1000;
    return (wall_ms_t)(wall_ms < 0 ? 0 : wall_ms > OIDC_WALL_MS_MAX ? OIDC_WALL_MS_MAX : wall_ms);
}

static int check_validity(const json_t *settings, const json_t *claims, wall_ms_t now_wall_ms,
                          struct error *error)
{
    json_auto_t *audiences = claim_strings(claims, "aud");
    bool is_for_cluster = false;
    JSON_ARRAY_FOREACH (audience, audiences)
        is_for_cluster =
            is_for_cluster || json_equal(audience, json_object_get(settings, "clientID"));
    if (!is_for_cluster)
        return error_set(error, ERROR_DENIED, "the token is for another client");
    if (claim_time(claims, "exp") <= now_wall_ms)
        return error_set(error, ERROR_DENIED, "the token has expired");
    if (claim_time(claims, "nbf") > now_wall_ms + OIDC_LEEWAY_MS)
        return error_set(error, ERROR_DENIED, "the token is not valid yet; check the clocks");
    JSON_OBJECT_FOREACH (name, value, json_object_get(settings, "requiredClaims"))
        if (!json_equal(value, json_object_get(claims, name)))
            return error_set(error, ERROR_DENIED, "the claim %.200s lacks the required value",
                             name);
    return 0;
}

/* Names travel in headers, which cannot hold control characters and lose surrounding spaces. */
static bool is_usable_name(const struct buf *name)
{
    for (size_t i = 0; i < name->size_bytes; i++)
        if (name->data[i] < ' ' || name->data[i] == 0x7f)
            return false;
    return name->size_bytes > 0 && name->data[0] != ' ' &&
           name->data[name->size_bytes - 1] != ' ' && !is_reserved_name(buf_text(name));
}

bool oidc_claims_predate(const json_t *claims, wall_ms_t wall_ms)
{
    return claim_time(claims, "iat") <= wall_ms + OIDC_LEEWAY_MS;
}

static bool names_are_emails(const json_t *settings)
{
    return string_equal(field_text(settings, "usernameClaim"), "email");
}

static void append_user_prefix(const json_t *settings, struct buf *name)
{
    const char *prefix = field_text(settings, "usernamePrefix");
    if (prefix[0] == '\0' && !names_are_emails(settings))
        buf_printf(name, "%s#", field_text(settings, "issuerURL"));
    else if (!string_equal(prefix, "-"))
        buf_append_text(name, prefix);
}

void oidc_claims_complete_name(const json_t *settings, const char *given, struct buf *name)
{
    buf_auto_t prefix = BUF_INIT;
    append_user_prefix(settings, &prefix);
    const bool has_prefix = string_has_prefix(given, buf_text(&prefix));
    if (strlen(given) <= ACCESS_USER_CHARS_MAX &&
        (names_are_emails(settings) ? strchr(given, '@') != NULL : has_prefix))
        buf_printf(name, "%s%s", has_prefix ? "" : buf_text(&prefix), given);
}

static int map_name(const json_t *settings, const json_t *claims, struct access_user *user,
                    struct error *error)
{
    static const char *const owners[] = {"root", "join-token", NULL};
    const char *claim = field_text(settings, "usernameClaim");
    const json_t *is_verified = json_object_get(claims, "email_verified");
    buf_auto_t name = BUF_INIT;
    claim = claim[0] != '\0' ? claim : "sub";
    const json_t *value = json_object_get(claims, claim);
    if (json_string_length(value) == 0)
        return error_set(error, ERROR_DENIED, "the token lacks the claim %.200s", claim);
    if (names_are_emails(settings) && is_verified != NULL && !json_is_true(is_verified))
        return error_set(error, ERROR_DENIED, "the email address is not verified");
    append_user_prefix(settings, &name);
    buf_append(&name, json_text(value), json_string_length(value));
    if (!is_usable_name(&name) || string_in_list(buf_text(&name), owners) ||
        name.size_bytes >= sizeof(user->name))
        return error_set(error, ERROR_DENIED, "the user name is reserved or invalid");
    memcpy(user->name, name.data, name.size_bytes);
    return 0;
}

/* Omits the groups whose names are reserved or invalid, because anyone may be able to create one.
 */
static int map_groups(const json_t *settings, const json_t *claims, struct access_user *user,
                      struct error *error)
{
    const char *claim = field_text(settings, "groupsClaim");
    json_auto_t *groups = claim[0] != '\0' ? claim_strings(claims, claim) : json_array();
    if (groups == NULL)
        return error_set(error, ERROR_DENIED, "the claim %.200s is not a list of strings", claim);
    (void)access_add_group(user, ACCESS_PROVIDER_GROUP);
    JSON_ARRAY_FOREACH (group, groups) {
        buf_auto_t name = BUF_INIT;
        buf_append_text(&name, field_text(settings, "groupsPrefix"));
        buf_append(&name, json_text(group), json_string_length(group));
        if (is_usable_name(&name) && !access_add_group(user, buf_text(&name)))
            return error_set(error, ERROR_DENIED,
                             "the token exceeds %d groups or %d bytes of their names; configure "
                             "the provider to list fewer",
                             ACCESS_GROUPS_MAX, ACCESS_GROUPS_BYTES_MAX);
    }
    return 0;
}

int oidc_claims_user(const json_t *settings, const json_t *claims, wall_ms_t now_wall_ms,
                     struct access_user *ret_user, struct error *error)
{
    struct access_user user = {.role = ACCESS_NONE, .ends_wall_ms = claim_time(claims, "exp")};
    if (check_validity(settings, claims, now_wall_ms, error) < 0 ||
        map_name(settings, claims, &user, error) < 0 ||
        map_groups(settings, claims, &user, error) < 0)
        return -1;
    *ret_user = user;
    return 0;
}
