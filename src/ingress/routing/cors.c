#include "routing/cors.h"

#include <ctype.h>
#include <string.h>

#include "base/bytes.h"
#include "base/text.h"
#include "routing/fields.h"

/* Returns true if `origin` matches the first item of the list `pattern`. */
static bool matches_origin(const char *pattern, struct bytes origin)
{
    size_t at = 0;
    for (; *pattern != ',' && *pattern != '\0'; pattern++) {
        const size_t start = at;
        if (*pattern == '*')
            while (at < origin.size_bytes && (isalnum(origin.data[at]) || origin.data[at] == '-'))
                at++;
        else if (at < origin.size_bytes &&
                 tolower(origin.data[at]) == tolower((unsigned char)*pattern))
            at++;
        if (at == start)
            return false;
    }
    return at == origin.size_bytes;
}

static bool lists_origin(const char *origins, struct bytes origin)
{
    for (const char *end; (end = strchr(origins, ',')) != NULL; origins = end + 1)
        if (matches_origin(origins, origin))
            return true;
    return false;
}

bool cors_write_edits(const struct cors_policy *policy, const struct http1_head *request,
                      struct buf *edits)
{
    /* The length of a scheme, a DNS name and a port. It bounds the work for each wildcard. */
    enum { ORIGIN_BYTES_MAX = 320 };
    struct bytes origin = bytes_of_string("*");
    if (!string_equal(policy->origins, "*")) {
        /* Without this field, a cache would give the response for one origin to the others. */
        buf_append_text(edits, "+Vary: Origin\n");
        if (!fields_find(request, "origin", &origin) || origin.size_bytes > ORIGIN_BYTES_MAX ||
            !lists_origin(policy->origins, origin))
            return false;
    }
    buf_printf(edits, "-Access-Control-Allow-Origin\n+Access-Control-Allow-Origin: %.*s\n%s",
               BYTES_ARGS(origin), policy->edits);
    return true;
}
