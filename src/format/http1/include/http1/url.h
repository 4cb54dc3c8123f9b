/* Parses and resolves HTTP URLs (RFC 3986, RFC 9110 4.2), as far as a client needs. It does no
 * I/O. */
#ifndef SHOAL_HTTP1_URL_H
#define SHOAL_HTTP1_URL_H

#include <stdint.h>

#include "base/error.h"

#define HTTP_HOST_BYTES_MAX 254 /* Maximum hostname length (RFC 1035 2.3.4), plus the NUL. */
/* Maximum path and query. Signed object store URLs need about 2,000 bytes. */
#define HTTP_TARGET_BYTES_MAX    8192
#define HTTP_AUTHORITY_BYTES_MAX (HTTP_HOST_BYTES_MAX + 8)

/* Invariant: no field contains a space, a control character or a byte above 0x7e. */
struct http_url {
    bool tls;
    char host[HTTP_HOST_BYTES_MAX]; /* Lowercase; IPv6 without brackets. */
    uint16_t port;
    char target[HTTP_TARGET_BYTES_MAX]; /* "/path?query" */
};

/* Parses "http://..." or "https://...". Drops a fragment and rejects a user name. Fails with
 * ERROR_INVALID or ERROR_LIMIT. */
int http_url_parse(const char *text, struct http_url *ret_url, struct error *error);
/* Resolves `reference`, such as a Location header, against `base`. */
int http_url_resolve(const struct http_url *base, const char *reference, struct http_url *ret_url,
                     struct error *error);
/* Returns true if scheme, host and port are equal, so that credentials may be sent to both. */
bool http_url_same_origin(const struct http_url *a, const struct http_url *b);
/* Formats "host", "host:5000" or "[::1]:5000". The scheme's default port is omitted. */
const char *http_url_authority(const struct http_url *url,
                               char text[static HTTP_AUTHORITY_BYTES_MAX]);

#endif
