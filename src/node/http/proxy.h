/* Chooses the proxy for a request from the environment, with the rules of Go's
 * x/net/http/httpproxy, which Docker, containerd and kubectl use. It does no I/O. */
#ifndef SHOAL_HTTP_PROXY_H
#define SHOAL_HTTP_PROXY_H

#include "base/error.h"
#include "http1/url.h"

#define PROXY_AUTHORIZATION_BYTES_MAX 1024

struct proxy {
    bool is_used; /* If false, the other members are not set. */
    struct http_url url;
    /* A Proxy-Authorization line with its CRLF, or "" if the proxy's URL has no user. */
    char authorization[PROXY_AUTHORIZATION_BYTES_MAX];
};

/* Reads HTTPS_PROXY or HTTP_PROXY, depending on the scheme of `url`, and NO_PROXY. Their lowercase
 * forms are fallbacks. Loopback hosts never use a proxy. `environment` behaves like getenv(). Fails
 * with ERROR_INVALID if the variable does not name an HTTP proxy. No error shows its password. */
int proxy_choose(const struct http_url *url, const char *(*environment)(const char *name),
                 struct proxy *ret_proxy, struct error *error);

#endif
