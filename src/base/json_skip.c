/* Finds the end of a JSON string or value without parsing it. */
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

size_t json_count_values(struct bytes text)
{
    size_t count = 1;
    for (size_t at = 0; at < text.size_bytes;) {
        const uint8_t c = text.data[at];
        count += c == '{' || c == '[' || c == ',';
        at = c == '"' ? json_skip_string(text, at) : at + 1;
    }
    return count;
}
