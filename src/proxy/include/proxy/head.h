/*
 * Heads of HTTP/1.1 messages (RFC 9112) for a proxy, which must read them as every server behind it
 * does: where two readers may disagree, a second request can be hidden in the first. So there is
 * one spelling for everything: lines end with CR LF, no field is folded, no space stands before a
 * colon, a body has one length. Whatever else comes is refused.
 *
 * This is the program's only HTTP/1 parser (docs/adr/0054). The API server and the HTTP clients use
 * it through the two functions that relax the rules that matter only to a proxy.
 *
 * Reads in place and allocates nothing: all texts point into the input.
 */
#ifndef SHOAL_PROXY_HEAD_H
#define SHOAL_PROXY_HEAD_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"

#define HTTP_HEAD_BYTES_MAX ((size_t)32 << 10)
#define HTTP_FIELDS_MAX     128

struct http_field {
    struct bytes name, value;
};

enum http_body {
    HTTP_BODY_NONE,
    HTTP_BODY_SIZED,
    HTTP_BODY_CHUNKED,
    HTTP_BODY_TO_END, /* of the connection; responses only */
};

struct http_head {
    size_t size_bytes;           /* of all of it, the empty line included */
    struct bytes method, target; /* of a request; the target begins with "/" or is "*" */
    unsigned status;             /* of a response */
    struct bytes reason;
    bool is_old; /* HTTP/1.0 */
    struct http_field fields[HTTP_FIELDS_MAX];
    size_t fields_count;
    struct bytes host; /* of a request, with its port; empty: it names none */
    enum http_body body;
    uint64_t body_bytes; /* HTTP_BODY_SIZED */
    bool closes;         /* nothing comes after this message */
    bool upgrades;       /* wants, or has agreed, to speak something else: `protocol` */
    struct bytes protocol;
    bool expects_continue;
    bool is_lenient; /* from http_read_response_as_client */
};

enum http_verdict {
    HTTP_COMPLETE,
    HTTP_MORE, /* the input ends within the head */
    HTTP_REFUSED,
};

/* Refused: `ret_status` is the code to answer with. */
enum http_verdict http_read_request(struct bytes input, struct http_head *ret_head,
                                    unsigned *ret_status);
/* `method`: of the request that it answers. */
enum http_verdict http_read_response(struct bytes input, struct bytes method,
                                     struct http_head *ret_head);

/* Like http_read_request, for the server that handles the request itself. Host is optional, and the
 * path may contain "..". The syntax and the framing are as strict. */
enum http_verdict http_read_request_as_server(struct bytes input, struct http_head *ret_head,
                                              unsigned *ret_status);
/* Like http_read_response, for a client that does not forward the response and did not send HEAD.
 * Accepts what Go's client accepts from simple servers: lines that end with a bare LF, and chunk
 * extensions. Continuation lines and fields beyond HTTP_FIELDS_MAX are left out of `fields`. */
enum http_verdict http_read_response_as_client(struct bytes input, struct http_head *ret_head);

/* Letter case does not count. */
bool http_text_is(struct bytes text, const char *word);
/* One of the words of a list with commas. */
bool http_list_has(struct bytes list, struct bytes word);

#endif
