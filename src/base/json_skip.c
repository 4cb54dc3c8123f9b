#include "base/json_skip.h"

static bool closes_at(struct bytes text, size_t at)
{
    return at < text.size_bytes && (text.data[at] == '}' || text.data[at] == ']');
}

enum json_extent json_measure(struct bytes text, struct json_limits limits)
{
    size_t values_count = 1, depth = 0;
    for (size_t at = 0; at < text.size_bytes;) {
        const uint8_t c = text.data[at];
        const bool opens = c == '{' || c == '[';
        if (opens && ++depth > limits.depth_max)
            return JSON_TOO_DEEP;
        if (closes_at(text, at) && depth > 0)
            depth--;
        const bool has_first = opens && (limits.empty_counts_twice || !closes_at(text, at + 1));
        if ((has_first || c == ',') && ++values_count > limits.values_max)
            return JSON_TOO_MANY_VALUES;
        at = c == '"' ? json_skip_string(text, at) : at + 1;
    }
    return JSON_WITHIN_LIMITS;
}
