/*
 * One GET or POST over TCP or TLS, for worker threads: the calls block, but never longer than the
 * silence that is allowed, and end within HTTP_CANCEL_MS after `cancelled` was set. Each exchange
 * has a connection of its own. The process ignores SIGPIPE.
 *
 * A server may name other hosts (redirects, token services). Where such a name leads is the
 * server's choice and not ours, so `scopes` says which addresses of this machine or link may be
 * reached: without it a hostile registry could have the agent talk to a cloud's metadata service.
 */
#ifndef SHOAL_HTTP_CLIENT_H
#define SHOAL_HTTP_CLIENT_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/address.h"
#include "base/buf.h"
#include "base/error.h"
#include "base/scope.h"
#include "http/tls.h"
#include "http/url.h"

#define HTTP_CANCEL_MS 200

struct http_request {
    const struct http_url *url;
    const char *headers;   /* lines that end with CRLF; Host and the like are added; or NULL */
    const char *form;      /* the body of a POST; NULL: a GET */
    const char *form_type; /* NULL: application/x-www-form-urlencoded */
    const struct http_tls *tls;
    unsigned int scopes;           /* allowed ones, or'ed */
    const struct address *address; /* connect here; NULL: look up the URL's host and use its port */
    int connected_fd;        /* a connection to use, from now on the exchange's; 0: makes its own */
    uint32_t silence_ms_max; /* 0: HTTP_SILENCE_MS */
    const atomic_bool *cancelled; /* or NULL */
};
#define HTTP_SILENCE_MS 30000

struct http_exchange;

/* Looks up the URL's host, and returns its first IPv4 address, or else its first address, with the
 * URL's port. Errors as for http_begin(). */
int http_resolve(const struct http_url *url, const atomic_bool *cancelled,
                 struct address *ret_address, struct error *error);

/* Returns when the head of the answer is there, whatever its status. ERROR_UNAVAILABLE: nobody
 * answers, or the connection broke; ERROR_TIMEOUT; ERROR_DENIED: a certificate that does not
 * verify, an address out of scope, or cancelled; ERROR_NOT_FOUND: no such host; ERROR_CORRUPT: that
 * is not HTTP. */
int http_begin(const struct http_request *request, struct http_exchange **ret_exchange,
               struct error *error);
int http_status(const struct http_exchange *exchange);
/* For the body: another silence than for the head. */
void http_set_silence(struct http_exchange *exchange, uint32_t silence_ms_max);
/* As http_response_header(). */
const char *http_header(const struct http_exchange *exchange, const char *name, size_t nth);
enum address_scope http_scope(const struct http_exchange *exchange); /* of the server's address */
/* The next piece of the body, valid until the next call; size 0 at its end. An answer that is cut
 * short is ERROR_UNAVAILABLE. */
int http_read(struct http_exchange *exchange, struct bytes *ret_piece, struct error *error);
/* The whole body, at most `size_bytes_max`, else ERROR_LIMIT. */
int http_read_all(struct http_exchange *exchange, size_t size_bytes_max, struct buf *body,
                  struct error *error);
void http_end(struct http_exchange *exchange); /* NULL is fine */

#endif
