#include "http1/names.h"

#include <string.h>

#include "base/array.h"

static const char *const methods[] = {
    [HTTP1_DELETE] = "DELETE",   [HTTP1_GET] = "GET",     [HTTP1_HEAD] = "HEAD",
    [HTTP1_POST] = "POST",       [HTTP1_PUT] = "PUT",     [HTTP1_PATCH] = "PATCH",
    [HTTP1_OPTIONS] = "OPTIONS", [HTTP1_TRACE] = "TRACE",
};

static const struct {
    unsigned status;
    const char *reason;
} reasons[] = {
    {100, "Continue"},
    {101, "Switching Protocols"},
    {200, "OK"},
    {201, "Created"},
    {202, "Accepted"},
    {204, "No Content"},
    {206, "Partial Content"},
    {301, "Moved Permanently"},
    {302, "Found"},
    {303, "See Other"},
    {304, "Not Modified"},
    {307, "Temporary Redirect"},
    {308, "Permanent Redirect"},
    {400, "Bad Request"},
    {401, "Unauthorized"},
    {403, "Forbidden"},
    {404, "Not Found"},
    {405, "Method Not Allowed"},
    {406, "Not Acceptable"},
    {408, "Request Timeout"},
    {409, "Conflict"},
    {410, "Gone"},
    {413, "Content Too Large"},
    {415, "Unsupported Media Type"},
    {416, "Range Not Satisfiable"},
    {422, "Unprocessable Entity"},
    {426, "Upgrade Required"},
    {428, "Precondition Required"},
    {429, "Too Many Requests"},
    {431, "Request Header Fields Too Large"},
    {500, "Internal Server Error"},
    {501, "Not Implemented"},
    {502, "Bad Gateway"},
    {503, "Service Unavailable"},
    {504, "Gateway Timeout"},
    {505, "HTTP Version Not Supported"},
    {507, "Insufficient Storage"},
};

bool http1_method_find(struct bytes name, enum http1_method *ret_method)
{
    for (size_t i = 0; i < ARRAY_LENGTH(methods); i++)
        if (strlen(methods[i]) == name.size_bytes &&
            memcmp(methods[i], name.data, name.size_bytes) == 0) {
            *ret_method = (enum http1_method)i;
            return true;
        }
    return false;
}

const char *http1_method_str(enum http1_method method)
{
    return methods[method];
}

const char *http1_reason(unsigned status)
{
    for (size_t i = 0; i < ARRAY_LENGTH(reasons); i++)
        if (reasons[i].status == status)
            return reasons[i].reason;
    return "Error";
}
