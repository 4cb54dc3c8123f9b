#include "routing/canary.h"

#include "base/assert.h"
#include "base/bytes.h"
#include "base/hash.h"
#include "routing/fields.h"

bool canary_selects(const struct canary *canary, const struct http1_head *head, uint64_t draw)
{
    struct bytes value;
    ASSERT(canary->weight_total > 0);
    if (canary->header[0] != '\0' && fields_find(head, canary->header, &value)) {
        bool any = canary->header_value[0] == '\0';
        if (bytes_equal_string(value, any ? "always" : canary->header_value))
            return true;
        if (any && bytes_equal_string(value, "never"))
            return false;
    }
    if (canary->cookie[0] != '\0' && fields_find_cookie(head, canary->cookie, &value)) {
        if (bytes_equal_string(value, "always"))
            return true;
        if (bytes_equal_string(value, "never"))
            return false;
        draw = hash64(value.data, value.size_bytes, 0);
    }
    return draw % canary->weight_total < canary->weight;
}
