/* Heads as the proxy sends them on: fields that hold for one connection only are left out (RFC 9110
 * 7.6.1), the others keep their spelling and order. */
#ifndef SHOAL_PROXY_FORWARD_H
#define SHOAL_PROXY_FORWARD_H

#include "proxy/head.h"
#include "proxy/words.h"

struct http_client {
    const char *address;    /* without port */
    bool secure;            /* came by TLS */
    const char *request_id; /* for a request that has none */
};

/* The client's own X-Forwarded-* are replaced: anybody can write them. `target`: as the pod gets
 * it.
 */
void http_forward_request(const struct http_head *head, const struct http_client *client,
                          struct bytes target, struct buf *out);
/* `closes`: the client's connection ends after it. */
void http_forward_response(const struct http_head *head, bool closes, struct buf *out);
/* A response of our own, with a line of text. */
void http_answer(unsigned status, const char *text, bool closes, bool with_body, struct buf *out);
/* Returns true if the nearest proxy, which writes the last value of X-Forwarded-Proto, says that
 * its client used TLS. Anybody can write the field, so ask only for a trusted peer. */
bool http_forwarded_as_https(const struct http_head *head);
/* To the same place by https. */
void http_redirect(const struct http_head *head, bool closes, struct buf *out);

#endif
