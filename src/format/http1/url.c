/* Parses URLs, and resolves those of redirects. */
#include "http1/url.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/text.h"

static uint16_t port_of_scheme(bool tls)
{
    return tls ? 443 : 80;
}

static int invalid(const char *text, const char *why, struct error *error)
{
    char shown[128];
    size_t i = 0;
    for (; i < sizeof(shown) - 1 && text[i] != '\0'; i++)
        shown[i] = text[i] >= ' ' && text[i] <= '~' ? text[i] : '?';
    shown[i] = '\0';
    return error_set(error, ERROR_INVALID, "the URL \"%s\" %s", shown, why);
}

static int parse_port(const char *text, const char *whole, struct http_url *url,
                      struct error *error)
{
    char *end = NULL;
    if (text[0] == '\0')
        return 0; /* An empty port, as in "host:", means the default port (RFC 3986 3.2.3). */
    unsigned long port = strtoul(text, &end, 10);
    if (!isdigit((unsigned char)text[0]) || *end != '\0' || port == 0 || port > UINT16_MAX)
        return invalid(whole, "has an invalid port", error);
    url->port = (uint16_t)port;
    return 0;
}

static bool host_is_valid(const char *host, bool brackets)
{
    for (const char *c = host; *c != '\0'; c++) {
        bool fits = brackets ? isxdigit((unsigned char)*c) || *c == ':' || *c == '.'
                             : isalnum((unsigned char)*c) || *c == '-' || *c == '.' || *c == '_';
        if (!fits)
            return false;
    }
    return host[0] != '\0';
}

/* Parses "host", "host:port", "[ipv6]" or "[ipv6]:port". */
static int parse_authority(const char *text, const char *whole, struct http_url *url,
                           struct error *error)
{
    if (strchr(text, '@') != NULL)
        return invalid(whole, "must not contain a user name", error);
    bool brackets = text[0] == '[';
    const char *host = text + brackets;
    size_t host_bytes = strcspn(host, brackets ? "]" : ":");
    const char *rest = host + host_bytes;
    if (brackets && *rest != ']')
        return invalid(whole, "has an invalid host", error);
    rest += brackets;
    if (host_bytes >= sizeof(url->host) || (*rest != '\0' && *rest != ':'))
        return invalid(whole, "has an invalid host", error);
    for (size_t i = 0; i < host_bytes; i++)
        url->host[i] = (char)tolower((unsigned char)host[i]);
    url->host[host_bytes] = '\0';
    if (!host_is_valid(url->host, brackets))
        return invalid(whole, "has an invalid host", error);
    return parse_port(*rest == ':' ? rest + 1 : rest, whole, url, error);
}

static int set_target(struct http_url *url, const char *directory, size_t directory_bytes,
                      const char *rest, struct error *error)
{
    size_t rest_bytes = strcspn(rest, "#");
    if (directory_bytes + rest_bytes >= sizeof(url->target))
        return error_set(error, ERROR_LIMIT, "the URL is longer than %d bytes",
                         HTTP_TARGET_BYTES_MAX);
    char target[HTTP_TARGET_BYTES_MAX];
    memcpy(target, directory, directory_bytes);
    memcpy(target + directory_bytes, rest, rest_bytes);
    target[directory_bytes + rest_bytes] = '\0';
    memcpy(url->target, target, directory_bytes + rest_bytes + 1);
    return 0;
}

/* Parses the part after "scheme:". */
static int parse_rest(const char *rest, const char *whole, struct http_url *url,
                      struct error *error)
{
    char authority[HTTP_AUTHORITY_BYTES_MAX];
    rest += 2;
    size_t size_bytes = strcspn(rest, "/?#");
    if (size_bytes >= sizeof(authority))
        return invalid(whole, "has an invalid host", error);
    memcpy(authority, rest, size_bytes);
    authority[size_bytes] = '\0';
    rest += size_bytes;
    if (parse_authority(authority, whole, url, error) < 0)
        return -1;
    return *rest == '/' ? set_target(url, "", 0, rest, error)
                        : set_target(url, "/", 1, rest, error);
}

static int check_characters(const char *text, struct error *error)
{
    for (const char *c = text; *c != '\0'; c++)
        if (*c <= ' ' || *c > '~')
            return invalid(text, "contains an invalid character", error);
    return 0;
}

int http_url_parse(const char *text, struct http_url *ret_url, struct error *error)
{
    struct http_url url = {.tls = strncasecmp(text, "https://", 8) == 0};
    if (check_characters(text, error) < 0)
        return -1;
    if (!url.tls && strncasecmp(text, "http://", 7) != 0)
        return invalid(text, "does not begin with http:// or https://", error);
    url.port = port_of_scheme(url.tls);
    if (parse_rest(strchr(text, ':') + 1, text, &url, error) < 0)
        return -1;
    *ret_url = url;
    return 0;
}

/* Returns true if the reference starts with a scheme. */
static bool has_scheme(const char *text)
{
    size_t i = 0;
    while (isalnum((unsigned char)text[i]) || (i > 0 && strchr("+-.", text[i]) && text[i] != '\0'))
        i++;
    return i > 0 && text[i] == ':';
}

/* Removes the segments "." and ".." from the path of a target (RFC 3986 5.2.4). */
static void remove_dot_segments(char *target)
{
    const char *in = target;
    char *out = target;
    while (*in == '/') {
        const size_t size_bytes = 1 + strcspn(in + 1, "/?");
        const bool is_dots = size_bytes > 1 && strncmp(in, "/..", size_bytes) == 0;
        if (!is_dots) {
            memmove(out, in, size_bytes);
            out += size_bytes;
        }
        while (is_dots && size_bytes == 3 && out > target && *--out != '/') {
        }
        in += size_bytes;
        if (is_dots && *in != '/')
            *out++ = '/';
    }
    memmove(out, in, strlen(in) + 1);
}

int http_url_resolve(const struct http_url *base, const char *reference, struct http_url *ret_url,
                     struct error *error)
{
    struct http_url url = *base;
    int result = -1;
    if (has_scheme(reference))
        return http_url_parse(reference, ret_url, error);
    if (check_characters(reference, error) < 0)
        return -1;
    size_t path_bytes = strcspn(base->target, "?");
    if (string_has_prefix(reference, "//")) {
        url.port = port_of_scheme(url.tls);
        result = parse_rest(reference, reference, &url, error);
    } else if (reference[0] == '/') {
        result = set_target(&url, "", 0, reference, error);
    } else {
        while (reference[0] != '?' && path_bytes > 1 && base->target[path_bytes - 1] != '/')
            path_bytes--;
        result = set_target(&url, base->target, path_bytes, reference, error);
        remove_dot_segments(url.target);
    }
    if (result == 0)
        *ret_url = url;
    return result;
}

bool http_url_same_origin(const struct http_url *a, const struct http_url *b)
{
    return a->tls == b->tls && a->port == b->port && string_equal(a->host, b->host);
}

const char *http_url_authority(const struct http_url *url,
                               char text[static HTTP_AUTHORITY_BYTES_MAX])
{
    bool brackets = strchr(url->host, ':') != NULL;
    int size = snprintf(text, HTTP_AUTHORITY_BYTES_MAX, "%s%s%s", brackets ? "[" : "", url->host,
                        brackets ? "]" : "");
    if (url->port != port_of_scheme(url->tls))
        snprintf(text + size, HTTP_AUTHORITY_BYTES_MAX - (size_t)size, ":%u", url->port);
    return text;
}
