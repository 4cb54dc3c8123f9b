/* Parses HTTP/1.1 message heads (RFC 9112). A proxy must interpret them exactly as the servers
 * behind it do, or a second request can be smuggled inside the first. The parser is therefore
 * strict: lines end with CRLF, fields are not folded, no space precedes a colon, and a body has one
 * length. Anything else is rejected.
 *
 * This is the program's only HTTP/1 parser (docs/adr/0054). The API server and the HTTP clients use
 * it through two functions that relax the rules that matter only to a proxy.
 *
 * Parsing allocates nothing; all strings point into the input. */
#ifndef SHOAL_HTTP1_HEAD_H
#define SHOAL_HTTP1_HEAD_H

#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"

#define HTTP1_HEAD_BYTES_MAX ((size_t)32 << 10)
#define HTTP1_FIELDS_MAX     128

struct http1_field {
    struct bytes name, value;
};

enum http1_body {
    HTTP1_BODY_NONE,
    HTTP1_BODY_SIZED,
    HTTP1_BODY_CHUNKED,
    HTTP1_BODY_TO_END, /* The body ends when the connection closes; responses only. */
};

struct http1_head {
    size_t size_bytes;           /* Size of the head, including the empty line. */
    struct bytes method, target; /* Requests only. The target starts with "/" or is "*". */
    unsigned status;             /* Responses only. */
    struct bytes reason;
    bool is_1_0; /* The message uses HTTP/1.0. */
    struct http1_field fields[HTTP1_FIELDS_MAX];
    size_t fields_count;
    struct bytes host; /* Requests only. Includes the port; empty if absent. */
    enum http1_body body;
    uint64_t body_bytes; /* For HTTP1_BODY_SIZED. */
    bool closes;         /* The connection closes after this message. */
    bool upgrades;       /* Requests or accepts a switch to `protocol`. */
    struct bytes protocol;
    bool expects_continue;
    bool is_lenient; /* Set by `http1_read_response_as_client`. */
};

enum http1_verdict {
    HTTP1_COMPLETE,
    HTTP1_MORE, /* The head is incomplete. */
    HTTP1_REJECTED,
};

/* Parses a request. If it is rejected, `ret_status` is the status to respond with. */
enum http1_verdict http1_read_request(struct bytes input, struct http1_head *ret_head,
                                      unsigned *ret_status);
/* Parses the response to a request with the given `method`. Its lines may end with a bare LF. */
enum http1_verdict http1_read_response(struct bytes input, struct bytes method,
                                       struct http1_head *ret_head);

/* Works like `http1_read_request`, for a server that handles the request itself. Host is optional,
 * the target may override it, and the path may contain "..". Syntax and framing are equally strict.
 */
enum http1_verdict http1_read_request_as_server(struct bytes input, struct http1_head *ret_head,
                                                unsigned *ret_status);
/* Works like `http1_read_response`, for a client that does not forward the response and did not
 * send HEAD. Like Go's client, it accepts chunk extensions. Continuation
 * lines and fields beyond HTTP1_FIELDS_MAX are omitted from `fields`. */
enum http1_verdict http1_read_response_as_client(struct bytes input, struct http1_head *ret_head);

/* Compares case-insensitively. */
bool http1_equals_nocase(struct bytes text, const char *word);
/* Returns true if the comma-separated list contains `word`, ignoring case. */
bool http1_list_has(struct bytes list, struct bytes word);

#endif
