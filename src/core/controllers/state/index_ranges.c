#include "state/index_ranges.h"

void ranges_write(const struct workload_view *workload, ranges_test is_in, struct buf *text)
{
    for (uint32_t first = 0; first < workload->slots_count; first++) {
        if (!is_in(workload, &workload->slots[first]))
            continue;
        uint32_t last = first;
        while (last + 1 < workload->slots_count && is_in(workload, &workload->slots[last + 1]))
            last++;
        buf_printf(text, "%s%u", text->size_bytes > 0 ? "," : "", first);
        if (last > first)
            buf_printf(text, "-%u", last);
        first = last;
    }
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
        if (*text == '-' && (text = read_number(text + 1, end, &last)) == NULL)
            return;
        for (; first <= last; first++)
            visit(context, first);
        if (*text != ',')
            return;
        text++;
    }
}
