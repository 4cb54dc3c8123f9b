#include "base/json_skip.h"

typedef uint8_t block_t __attribute__((vector_size(16)));
typedef uint64_t halves_t __attribute__((vector_size(16)));

/* From outside a string, skips the blocks that have no bracket or backslash. Only the number of
 * their quotes matters. Returns an offset that is outside a string again. */
static size_t skip_flat(struct bytes text, size_t at)
{
    halves_t quotes = {0, 0};
    for (block_t block; text.size_bytes - at >= sizeof(block); at += sizeof(block)) {
        memcpy(&block, text.data + at, sizeof(block));
        const halves_t stops = (halves_t)((block | 0x20) - '{' < 3); /* One of [\]{|}. */
        if ((stops[0] | stops[1]) != 0)
            break;
        quotes ^= (halves_t)(block == '"');
    }
    const bool is_in_string = __builtin_parityll((quotes[0] ^ quotes[1]) & 0x0101010101010101);
    return is_in_string ? json_skip_string(text, at - 1) : at;
}

size_t json_skip_value(struct bytes text, size_t at)
{
    size_t depth = 0;
    while (at < text.size_bytes) {
        const uint8_t c = text.data[at];
        if (c == '"') {
            at = json_skip_string(text, at);
            continue;
        }
        const bool closes = c == '}' || c == ']';
        if (depth == 0 && (closes || c == ','))
            break;
        depth = depth + (c == '{' || c == '[') - closes;
        at = c == ',' ? skip_flat(text, at + 1) : at + 1;
    }
    return at;
}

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
