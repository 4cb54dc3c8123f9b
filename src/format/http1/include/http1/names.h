/* The names of HTTP methods and status codes (RFC 9110 9, 15). */
#ifndef SHOAL_HTTP1_NAMES_H
#define SHOAL_HTTP1_NAMES_H

#include "base/buf.h"

enum http1_method {
    HTTP1_DELETE,
    HTTP1_GET,
    HTTP1_HEAD,
    HTTP1_POST,
    HTTP1_PUT,
    HTTP1_PATCH,
    HTTP1_OPTIONS,
    HTTP1_TRACE
};

/* Returns false if `name` is none of the methods above. Names are case-sensitive. */
bool http1_method_find(struct bytes name, enum http1_method *ret_method);
/* Returns a static string such as "GET". */
const char *http1_method_str(enum http1_method method);
/* Returns a static string such as "Not Found", or "Error" for a status that Shoal never sends. */
const char *http1_reason(unsigned status);

#endif
