#include "src/node/http/proxy.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/address_scope.h"
#include "base/base64.h"
#include "base/bytes.h"
#include "base/cidr.h"
#include "base/percent.h"
#include "base/text.h"

#define SEPARATORS ", \t"

static const char *variable(const char *(*environment)(const char *name), const char *upper,
                            const char *lower)
{
    const char *value = environment(upper);
    if (value == NULL || value[0] == '\0')
        value = environment(lower);
    return string_or_empty(value);
}

/* ---- NO_PROXY */

/* "example.com" matches that name and its subdomains. ".example.com" and "*.example.com" match only
 * the subdomains. */
static bool matches_domain(const char *host, const char *domain)
{
    domain += string_has_prefix(domain, "*.");
    size_t host_bytes = strlen(host), domain_bytes = strlen(domain);
    if (domain_bytes == 0 || host_bytes < domain_bytes)
        return false;
    const char *tail = host + host_bytes - domain_bytes;
    return strcasecmp(tail, domain) == 0 && (tail == host || domain[0] == '.' || tail[-1] == '.');
}

/* `ip` is NULL unless the URL's host is an IP address. Modifies `entry`. */
static bool matches_entry(const struct http_url *url, const struct address *ip, char *entry)
{
    struct error ignored = ERROR_INIT;
    struct cidr range;
    struct address listed;
    if (string_equal(entry, "*"))
        return true;
    if (strchr(entry, '/') != NULL)
        return ip != NULL && cidr_parse(entry, &range, &ignored) == 0 &&
               cidr_contains(&range, ip->ip);
    if (address_parse(entry, url->port, &listed, &ignored) == 0)
        return ip != NULL && address_equal(ip, &listed);
    char *port = strchr(entry, ':');
    if (port != NULL)
        *port++ = '\0';
    return ip == NULL && (port == NULL || strtoul(port, NULL, 10) == url->port) &&
           matches_domain(url->host, entry);
}

static bool is_exempt(const struct http_url *url, const char *list)
{
    struct error ignored = ERROR_INIT;
    struct address address;
    const struct address *ip =
        address_parse(url->host, url->port, &address, &ignored) == 0 ? &address : NULL;
    if (ip != NULL ? address_scope_of(ip) == ADDRESS_SCOPE_LOOPBACK
                   : string_equal(url->host, "localhost"))
        return true;
    while (*(list += strspn(list, SEPARATORS)) != '\0') {
        char entry[HTTP_AUTHORITY_BYTES_MAX];
        size_t size_bytes = strcspn(list, SEPARATORS);
        TEXT_FORMAT(entry, "%.*s", (int)size_bytes, list);
        if (size_bytes < sizeof(entry) && matches_entry(url, ip, entry))
            return true;
        list += size_bytes;
    }
    return false;
}

/* ---- The proxy's URL */

/* Formats Basic credentials (RFC 7617) from a URL's percent-encoded "user[:password]". */
static int set_authorization(struct proxy *proxy, const char *user, const char *end,
                             struct error *error)
{
    buf_auto_t plain = BUF_INIT, encoded = BUF_INIT;
    (void)percent_unescape(&plain, (struct bytes){(const uint8_t *)user, (size_t)(end - user)},
                           false);
    if (memchr(user, ':', (size_t)(end - user)) == NULL)
        buf_append_byte(&plain, ':');
    base64_encode(bytes_of_buf(&plain), &encoded);
    int size = snprintf(proxy->authorization, sizeof(proxy->authorization),
                        "Proxy-Authorization: Basic %s\r\n", buf_text(&encoded));
    return (size_t)size < sizeof(proxy->authorization)
               ? 0
               : error_set(error, ERROR_INVALID, "the user name and password are too long");
}

static int parse(const char *text, struct proxy *proxy, struct error *error)
{
    buf_auto_t url = BUF_INIT;
    if (strncasecmp(text, "http://", 7) == 0)
        text += 7;
    else if (strstr(text, "://") != NULL)
        return error_set(error, ERROR_INVALID, "only http:// proxies are supported");
    const char *at = strrchr(text, '@');
    if (at != NULL && set_authorization(proxy, text, at, error) < 0)
        return -1;
    buf_printf(&url, "http://%s", at != NULL ? at + 1 : text);
    return http_url_parse(buf_text(&url), &proxy->url, error);
}

int proxy_choose(const struct http_url *url, const char *(*environment)(const char *name),
                 struct proxy *ret_proxy, struct error *error)
{
    const char *name = url->tls ? "HTTPS_PROXY" : "HTTP_PROXY";
    const char *text = variable(environment, name, url->tls ? "https_proxy" : "http_proxy");
    ret_proxy->authorization[0] = '\0';
    ret_proxy->is_used =
        text[0] != '\0' && !is_exempt(url, variable(environment, "NO_PROXY", "no_proxy"));
    if (ret_proxy->is_used && parse(text, ret_proxy, error) < 0)
        return error_prefix(error, "%s", name);
    return 0;
}
