#include "src/node/runtime/policy/error_line.h"

#include <string.h>
#include <strings.h>

#include "base/array.h"

static bool is_blank_byte(uint8_t byte)
{
    return byte == ' ' || byte == '\t' || byte == '\0';
}

static bool mentions_error(struct bytes line)
{
    static const char *const words[] = {"error",   "exception", "fatal",  "panic", "fail",
                                        "refused", "denied",    "cannot", "can't", "not found"};
    for (size_t i = 0; i < ARRAY_LENGTH(words); i++)
        for (size_t at = 0; at + strlen(words[i]) <= line.size_bytes; at++)
            if (strncasecmp((const char *)line.data + at, words[i], strlen(words[i])) == 0)
                return true;
    return false;
}

struct bytes telling_line(struct bytes output)
{
    struct bytes last = {output.data, 0}, last_error = last;
    for (size_t begin = 0, end = 0; begin < output.size_bytes; begin = ++end) {
        /* Progress meters end their lines with a carriage return. */
        while (end < output.size_bytes && output.data[end] != '\n' && output.data[end] != '\r')
            end++;
        struct bytes line = {output.data + begin, end - begin};
        while (line.size_bytes > 0 && is_blank_byte(line.data[line.size_bytes - 1]))
            line.size_bytes--;
        while (line.size_bytes > 0 && is_blank_byte(line.data[0]))
            line = (struct bytes){line.data + 1, line.size_bytes - 1};
        if (line.size_bytes > 0)
            last = line;
        if (line.data == output.data + begin && mentions_error(line))
            last_error = line;
    }
    return last_error.size_bytes > 0 ? last_error : last;
}
