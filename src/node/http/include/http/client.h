/* A blocking HTTP client for worker threads, over TCP or TLS. Calls are
 * bounded by an idle timeout, and return within HTTP_CANCEL_MS after `cancelled` is set. The
 * process must ignore SIGPIPE.
 *
 * A server can point to other hosts, through redirects or token services. `scopes` limits which
 * loopback and link-local addresses may be contacted. Otherwise, a hostile registry could direct
 * the agent to a cloud's metadata service.
 *
 * Requests go through the proxy in HTTPS_PROXY or HTTP_PROXY, unless NO_PROXY lists the host. */
#ifndef SHOAL_HTTP_CLIENT_H
#define SHOAL_HTTP_CLIENT_H

#include <stdatomic.h>
#include <stddef.h>
#include <stdint.h>

#include "base/address.h"
#include "base/address_scope.h"
#include "base/buf.h"
#include "base/error.h"
#include "http/tls.h"
#include "http1/url.h"

#define HTTP_CANCEL_MS 200

struct http_request {
    const struct http_url *url;
    const char *headers;   /* Extra CRLF-terminated lines, or NULL. Host is added automatically. */
    const char *form;      /* The POST body, or NULL for a GET. */
    const char *form_type; /* Defaults to application/x-www-form-urlencoded. */
    const char *method;    /* Overrides GET or POST. May be NULL. Read no body after HEAD. */
    struct bytes body;     /* A binary body, for a request with `method` and without `form`. */
    const struct http_tls *tls;
    const char *tls_name; /* The name that the certificate must have. NULL for the URL's host. */
    unsigned int scopes;  /* Bitmask of allowed address scopes. */
    /* If set, the client connects here instead of resolving the URL's host or using a proxy. */
    const struct address *address;
    /* If set, the client tries only the server's addresses for which this returns 0. */
    int (*check_address)(void *context, const struct address *address, struct error *error);
    void *context;
    /* An already connected socket, which the client uses and then closes, or 0. */
    int connected_fd;
    uint32_t idle_timeout_ms; /* 0 selects HTTP_IDLE_TIMEOUT_MS. */
    /* If not 0, the exchange also times out when it falls behind this rate by twice the idle
     * timeout, so that a server cannot hold it open by trickling data. */
    uint32_t bytes_per_ms_min;
    const atomic_bool *cancelled; /* May be NULL. */
    bool keeps_alive;             /* Allows `http_again`. */
};
#define HTTP_IDLE_TIMEOUT_MS 30000

struct http_exchange;

/* Resolves the URL's host and returns its first IPv4 address, or else its first address, with the
 * URL's port. Fails like `http_begin`. */
int http_resolve(const struct http_url *url, const atomic_bool *cancelled,
                 struct address *ret_address, struct error *error);

/* Sends the request and returns once the response headers have arrived, whatever the status. Fails
 * with ERROR_UNAVAILABLE for a connection failure, ERROR_TIMEOUT, ERROR_NOT_FOUND for an unknown
 * host, or ERROR_CORRUPT for invalid HTTP. ERROR_DENIED means an untrusted certificate, an address
 * out of scope, or cancellation. */
int http_begin(const struct http_request *request, struct http_exchange **ret_exchange,
               struct error *error);
/* Sends another idempotent request over the connection, if the previous response was read to its
 * end. Returns false if there is no response; only `http_end` may follow then. Accepts NULL. */
bool http_again(struct http_exchange *exchange, const struct http_request *request);
int http_status(const struct http_exchange *exchange);
/* Changes the idle timeout for the body. */
void http_set_idle_timeout(struct http_exchange *exchange, uint32_t idle_timeout_ms);
/* See `http1_response_header`. */
const char *http_header(const struct http_exchange *exchange, const char *name, size_t nth);
/* Scope of the server's address. It is global if the request went through a proxy. */
enum address_scope http_scope(const struct http_exchange *exchange);
/* Reads the next piece of the body, which is valid until the next call and empty at the end. Fails
 * with ERROR_UNAVAILABLE if the response is truncated. */
int http_read(struct http_exchange *exchange, struct bytes *ret_piece, struct error *error);
/* Reads the whole body. Fails with ERROR_LIMIT if it exceeds `size_bytes_max`. */
int http_read_all(struct http_exchange *exchange, size_t size_bytes_max, struct buf *body,
                  struct error *error);
void http_end(struct http_exchange *exchange); /* Accepts NULL. */

#endif
