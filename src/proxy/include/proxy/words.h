/* The names of HTTP methods and status codes (RFC 9110 9, 15). */
#ifndef SHOAL_PROXY_WORDS_H
#define SHOAL_PROXY_WORDS_H

#include <stdbool.h>

#include "base/buf.h"

enum http_method {
    HTTP_DELETE,
    HTTP_GET,
    HTTP_HEAD,
    HTTP_POST,
    HTTP_PUT,
    HTTP_PATCH,
    HTTP_OPTIONS,
    HTTP_TRACE
};

/* Returns false if `name` is none of the methods above. Names are case-sensitive. */
bool http_method_find(struct bytes name, enum http_method *ret_method);
/* Returns a static string such as "GET". */
const char *http_method_str(enum http_method method);
/* Returns a static string such as "Not Found", or "Error" for a status that Shoal never sends. */
const char *http_reason(unsigned status);

#endif
