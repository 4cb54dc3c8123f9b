#include "src/core/controllers/state/index_ranges.h"

#include "base/buf.h"

json_t *ranges_write(uint32_t end, ranges_test is_in, const void *context)
{
    buf_auto_t text = BUF_INIT;
    for (uint32_t first = 0; first < end; first++) {
        if (!is_in(context, first))
            continue;
        uint32_t last = first;
        while (last + 1 < end && is_in(context, last + 1))
            last++;
        buf_printf(&text, "%s%u", text.size_bytes > 0 ? "," : "", first);
        if (last > first)
            buf_printf(&text, "-%u", last);
        first = last;
    }
    return json_string(buf_text(&text));
}

/* Returns the position after the number, or NULL if there is no valid number. */
static const char *read_number(const char *text, uint32_t end, uint32_t *ret_number)
{
    uint64_t number = 0;
    const char *at = text;
    for (; *at >= '0' && *at <= '9' && number < end; at++)
        number = number * 10 + (uint64_t)(*at - '0');
    *ret_number = (uint32_t)number;
    return at == text || number >= end ? NULL : at;
}

void ranges_read(const char *text, uint32_t end, void (*visit)(void *context, uint32_t ordinal),
                 void *context)
{
    uint32_t first, last;
    while ((text = read_number(text, end, &first)) != NULL) {
        last = first;
        if (*text == '-' && (text = read_number(text + 1, UINT32_MAX, &last)) == NULL)
            return;
        for (; first <= last && first < end; first++)
            visit(context, first);
        if (*text != ',')
            return;
        text++;
    }
}
