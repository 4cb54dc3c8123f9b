/* Registry authentication, with a password (RFC 7617) or a bearer token (Docker's "Token
 * Authentication Specification", and its OAuth2 variant for identity tokens). */
#include <jansson.h>
#include <string.h>

#include "base/base64.h"
#include "base/bytes.h"
#include "base/json/parse.h"
#include "base/memory.h"
#include "base/percent.h"
#include "base/status/cause.h"
#include "base/text.h"
#include "src/node/registry/challenge.h"
#include "src/node/registry/endpoint.h"

#define RESPONSE_BYTES_MAX ((size_t)256 << 10)

static char *basic_header(const struct credentials *credentials)
{
    buf_auto_t pair = BUF_INIT;
    struct buf header = BUF_INIT;
    size_t size_bytes = 0;
    buf_printf(&pair, "%s:%s", credentials->user, string_or_empty(credentials->password));
    buf_append_text(&header, "Authorization: Basic ");
    base64_encode(bytes_of_buf(&pair), &header);
    buf_append_text(&header, "\r\n");
    return (char *)buf_take(&header, &size_bytes);
}

static void append_parameters(const struct endpoint *endpoint, const struct challenge *challenge,
                              struct buf *out)
{
    const char *actions = strrchr(challenge->scope, ':');
    percent_append(out, "service=", challenge->service);
    buf_append_text(out, "&scope=");
    if (challenge->scope[0] != '\0') {
        percent_escape(out, challenge->scope);
        /* A push begins with a read. A write with a read-only token may get 403, not 401. */
        if (endpoint->pushes && actions != NULL && string_equal(actions, ":pull"))
            percent_escape(out, ",push");
    } else {
        percent_append(out, "repository%3A", endpoint->repository);
        buf_append_text(out, endpoint->pushes ? "%3Apull%2Cpush" : "%3Apull");
    }
}

static int parse_token(const struct buf *body, char **ret_authorization, struct error *error)
{
    json_auto_t *root = json_parse_buf(body);
    const char *token = json_string_value(json_object_get(root, "token"));
    if (token == NULL || token[0] == '\0')
        token = json_string_value(json_object_get(root, "access_token"));
    bool valid = token != NULL && token[0] != '\0';
    for (const char *c = token; valid && *c != '\0'; c++)
        valid = *c > ' ' && *c <= '~'; /* Allow only characters that are safe in a header. */
    if (valid) {
        struct buf header = BUF_INIT;
        size_t size_bytes = 0;
        buf_printf(&header, "Authorization: Bearer %s\r\n", token);
        *ret_authorization = (char *)buf_take(&header, &size_bytes);
    }
    return valid ? 0 : error_set(error, ERROR_CORRUPT, "the token service returned no token");
}

static int fetch(const struct endpoint *endpoint, const struct http_request *request,
                 char **ret_authorization, struct error *error)
{
    struct http_exchange *exchange = NULL;
    char authority[HTTP_AUTHORITY_BYTES_MAX];
    struct buf body;
    if (http_begin(request, &exchange, error) < 0)
        return error_prefix(error, "cannot reach the token service of %s", endpoint->authority);
    if (http_status(exchange) != 200) {
        (void)endpoint_explain(exchange, http_url_authority(request->url, authority), error);
        http_end(exchange);
        return -1;
    }
    buf_init(&body, RESPONSE_BYTES_MAX);
    int result = http_read_all(exchange, RESPONSE_BYTES_MAX, &body, error);
    if (result == 0)
        result = parse_token(&body, ret_authorization, error);
    buf_fini(&body);
    http_end(exchange);
    return result;
}

/* Gets a bearer token from the token service named in the challenge, which receives the password.
 * If the registry uses TLS, the password is never sent without it. */
static int bearer(const struct endpoint *endpoint, enum address_scope scope,
                  const struct challenge *challenge, char **ret_authorization, struct error *error)
{
    const struct credentials *credentials = &endpoint->credentials;
    struct http_url url;
    buf_auto_t text = BUF_INIT;
    buf_auto_t form = BUF_INIT;
    MEM_AUTO char *headers = NULL;
    struct http_request request = {
        .url = &url, .tls = endpoint->tls, .scopes = scope, .cancelled = endpoint->cancelled};
    if (credentials->identity_token != NULL) {
        buf_append_text(&text, challenge->realm);
        append_parameters(endpoint, challenge, &form);
        percent_append(&form, "&client_id=shoal&grant_type=refresh_token&refresh_token=",
                       credentials->identity_token);
        request.form = buf_text(&form);
    } else {
        buf_printf(&text, "%s%c", challenge->realm, strchr(challenge->realm, '?') ? '&' : '?');
        append_parameters(endpoint, challenge, &text);
        headers = credentials->user != NULL ? basic_header(credentials) : NULL;
        request.headers = headers;
    }
    int result = http_url_parse(buf_text(&text), &url, error);
    if (result == 0 && endpoint->url.tls && !url.tls)
        result = error_set(error, ERROR_DENIED,
                           "%s requires a token from %s without TLS, which is not allowed",
                           endpoint->authority, url.host);
    if (result == 0)
        result = fetch(endpoint, &request, ret_authorization, error);
    return result;
}

static bool find_challenge(const struct http_exchange *rejection, const char *scheme,
                           struct challenge *ret_challenge)
{
    const char *value = NULL;
    for (size_t i = 0; (value = http_header(rejection, "WWW-Authenticate", i)) != NULL; i++)
        if (challenge_find(value, scheme, ret_challenge))
            return true;
    return false;
}

int token_authorize(const struct endpoint *endpoint, const struct http_exchange *rejection,
                    char **ret_authorization, struct error *error)
{
    struct challenge challenge;
    if (find_challenge(rejection, "Bearer", &challenge) && challenge.realm[0] != '\0')
        return bearer(endpoint, http_scope(rejection), &challenge, ret_authorization, error);
    if (!find_challenge(rejection, "Basic", &challenge))
        return error_set(error, ERROR_DENIED, "%s requires an unsupported authentication scheme",
                         endpoint->authority);
    if (endpoint->credentials.user == NULL)
        return error_set_cause(
            error, ERROR_DENIED, CAUSE_IMAGE_ACCESS, "%s requires a user name and password: %s",
            endpoint->authority,
            endpoint->pushes ? "use --username"
                             : "add them to registries.yaml, or configure a credential helper");
    *ret_authorization = basic_header(&endpoint->credentials);
    return 0;
}
