#include "src/model/decode/forward_auth.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/address.h"
#include "base/array.h"
#include "base/text.h"
#include "model/decode/ingress.h"
#include "src/model/schema/tables.h"
#include "src/model/validation/formats.h"

#define AUTH_VALUE_BYTES_MAX 1024
#define AUTH_NAME_BYTES_MAX  64

#define AUTH_NAME "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"
/* The characters of RFC 3986 except "#" and "$". */
#define AUTH_URL AUTH_NAME "-._~:/?[]@!&'()*+,;=%"

/* ---- auth-url */

struct auth_url {
    char host[256]; /* "" for the host of each request. */
    char port[6];   /* "" if the URL has none. */
    char service[MODEL_NAMESPACE_CHARS_MAX + 2], namespace_name[MODEL_NAMESPACE_CHARS_MAX + 2];
    const char *path; /* Points into the URL; may be "". */
};

/* Fills in the Service if the host is SERVICE.NAMESPACE.svc, with or without the domain. */
static void find_auth_service(struct auth_url *url)
{
    const char *first = strchr(url->host, '.');
    const char *second = first != NULL ? strchr(first + 1, '.') : NULL;
    if (second == NULL || !STRING_IS_ONE_OF(second, ".svc", ".svc.cluster.local"))
        return;
    TEXT_FORMAT(url->service, "%.*s", (int)(first - url->host), url->host);
    TEXT_FORMAT(url->namespace_name, "%.*s", (int)(second - first - 1), first + 1);
}

static bool parse_auth_url(const char *text, struct auth_url *ret_url)
{
    static const char *const own_host[] = {"$host", "$http_host", "$best_http_host", NULL};
    const bool is_secure = string_has_prefix(text, "https://");
    struct auth_url *url = ret_url;
    struct address literal;
    *url = (struct auth_url){.host = ""};
    if (strlen(text) > AUTH_VALUE_BYTES_MAX || (!is_secure && !string_has_prefix(text, "http://")))
        return false;
    text = strchr(text, ':') + strlen("://");
    size_t length = strcspn(text, ":/");
    TEXT_FORMAT(url->host, "%.*s", (int)length, text);
    text += length;
    if (*text == ':') {
        length = strspn(++text, "0123456789");
        TEXT_FORMAT(url->port, "%.*s", (int)length, text);
        if (length == 0 || length > 5 || text[0] == '0' || strtoul(text, NULL, 10) > UINT16_MAX)
            return false;
        text += length;
    }
    url->path = text;
    if ((*text != '/' && *text != '\0') || text[strspn(text, AUTH_URL)] != '\0')
        return false;
    if (string_in_list(url->host, own_host)) {
        url->host[0] = '\0';
        return true;
    }
    find_auth_service(url);
    return model_format_fits(MODEL_FORMAT_SUBDOMAIN, url->host) &&
           strlen(url->service) <= MODEL_NAMESPACE_CHARS_MAX &&
           strlen(url->namespace_name) <= MODEL_NAMESPACE_CHARS_MAX &&
           address_parse(url->host, 0, &literal, &ERROR_INIT) < 0 &&
           !(is_secure && url->service[0] != '\0');
}

bool model_is_auth_url(const char *text)
{
    struct auth_url url;
    return parse_auth_url(text, &url);
}

/* ---- The other annotations */

bool model_is_signin_url(const char *text)
{
    /* ingress/routing/forward_auth.c has their values. */
    static const char *const variables[] = {
        "host",        "http_host",           "best_http_host", "scheme", "pass_access_scheme",
        "request_uri", "escaped_request_uri", "request_method", NULL};
    char name[AUTH_NAME_BYTES_MAX];
    if (text[0] == '\0' || strlen(text) > AUTH_VALUE_BYTES_MAX)
        return false;
    while (*(text += strspn(text, AUTH_URL)) == '$') {
        TEXT_FORMAT(name, "%.*s", (int)strspn(text + 1, AUTH_NAME "_"), text + 1);
        if (!string_in_list(name, variables))
            return false;
        text++;
    }
    return *text == '\0';
}

bool model_is_signin_parameter(const char *text)
{
    const size_t length = strspn(text, AUTH_NAME "-_");
    return length > 0 && length <= AUTH_NAME_BYTES_MAX && text[length] == '\0';
}

bool model_is_auth_method(const char *text)
{
    return string_in_list(text, (const char *const[]){"GET", "HEAD", "POST", NULL});
}

/* Returns true for a header field that may not be copied from the authentication server's response
 * to the pod's request. These fields determine where the request goes, or where its body ends. */
static bool is_reserved_field(const char *name, size_t length)
{
    static const char *const reserved[] = {"connection", "content-length",    "expect", "host",
                                           "keep-alive", "transfer-encoding", "te",     "upgrade"};
    for (size_t i = 0; i < ARRAY_LENGTH(reserved); i++)
        if (strlen(reserved[i]) == length && strncasecmp(name, reserved[i], length) == 0)
            return true;
    return false;
}

/* Appends the names in the list to `names`, with only commas between them. */
static bool parse_field_names(const char *text, struct buf *names)
{
    static const char separators[] = ", \t\r\n";
    if (strlen(text) > AUTH_VALUE_BYTES_MAX)
        return false;
    while (*(text += strspn(text, separators)) != '\0') {
        const size_t length = strspn(text, AUTH_NAME "-");
        if (length == 0 || length > AUTH_NAME_BYTES_MAX || is_reserved_field(text, length))
            return false;
        buf_printf(names, "%s%.*s", names->size_bytes > 0 ? "," : "", (int)length, text);
        text += length;
    }
    return true;
}

bool model_is_auth_response_fields(const char *text)
{
    buf_auto_t names = BUF_INIT;
    return parse_field_names(text, &names);
}

/* ---- Decoding */

static const char *auth_annotation(const struct model_pairs *annotations, const char *name,
                                   const char *missing)
{
    char key[128];
    TEXT_FORMAT(key, MODEL_INGRESS_ANNOTATION "%s", name);
    const char *value = model_pairs_get(annotations, key);
    return value != NULL ? value : missing;
}

/* Like ingress-nginx, adds a parameter with the requested URL unless the query has it. */
static void put_signin(const char *url, const char *parameter, struct buf *signin)
{
    const char *query = strchr(url, '?');
    buf_append_text(signin, url);
    for (const char *at = query; at != NULL; at = strchr(at + 1, '&'))
        if (string_has_prefix(at + 1, parameter) && at[1 + strlen(parameter)] == '=')
            return;
    if (url[0] != '\0')
        buf_printf(signin, "%c%s=$scheme://$http_host$escaped_request_uri",
                   query != NULL ? '&' : '?', parameter);
}

struct model_forward_auth model_decode_forward_auth(struct derivation *decoder,
                                                    const struct model_pairs *annotations)
{
    buf_auto_t host = BUF_INIT, fields = BUF_INIT, signin = BUF_INIT;
    struct auth_url url;
    if (!parse_auth_url(auth_annotation(annotations, "auth-url", ""), &url))
        return (struct model_forward_auth){"", "", "", "", "", "", "", ""};
    if (url.host[0] != '\0')
        buf_printf(&host, "%s%s%s", url.host, url.port[0] != '\0' ? ":" : "", url.port);
    (void)parse_field_names(auth_annotation(annotations, "auth-response-headers", ""), &fields);
    put_signin(auth_annotation(annotations, "auth-signin", ""),
               auth_annotation(annotations, "auth-signin-redirect-param", "rd"), &signin);
    const char *port = url.port[0] != '\0' ? url.port : "80";
    return (struct model_forward_auth){
        .path = derive_text(decoder, url.path[0] != '\0' ? url.path : "/"),
        .host = derive_text(decoder, buf_text(&host)),
        .namespace_name = derive_text(decoder, url.namespace_name),
        .service = derive_text(decoder, url.service),
        .port = derive_text(decoder, url.service[0] != '\0' ? port : ""),
        .method = derive_text(decoder, auth_annotation(annotations, "auth-method", "GET")),
        .response_fields = derive_text(decoder, buf_text(&fields)),
        .signin = derive_text(decoder, buf_text(&signin))};
}
