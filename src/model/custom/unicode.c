#include "unicode.h"

int32_t unicode_value(const struct unicode_property *property, int32_t character)
{
    size_t low = 0, high = property->runs_count;
    while (low + 1 < high) {
        const size_t middle = (low + high) / 2;
        *((int32_t)(property->runs[middle] >> 8) <= character ? &low : &high) = middle;
    }
    return (int32_t)(property->runs[low] & 0xff);
}

int32_t unicode_next_case(int32_t character)
{
    size_t low = 0, high = unicode_folds_count;
    while (low + 1 < high) {
        const size_t middle = (low + high) / 2;
        *(unicode_folds[middle].first <= character ? &low : &high) = middle;
    }
    const int32_t offset = unicode_folds[low].offset;
    return character + ((offset == 1 || offset == -1) && character % 2 == 1 ? -offset : offset);
}
