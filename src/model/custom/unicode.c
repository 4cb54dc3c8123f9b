#include "src/model/custom/unicode.h"

#include "base/bisect.h"

int32_t unicode_value(const struct unicode_property *property, int32_t character)
{
    size_t at; /* The last run that starts at or before `character`. */
    BISECT(at, property->runs_count - 1, (int32_t)(property->runs[at + 1] >> 8) <= character);
    return (int32_t)(property->runs[at] & 0xff);
}

int32_t unicode_next_case(int32_t character)
{
    size_t at;
    BISECT(at, unicode_folds_count - 1, unicode_folds[at + 1].first <= character);
    const int32_t offset = unicode_folds[at].offset;
    return character + ((offset == 1 || offset == -1) && character % 2 == 1 ? -offset : offset);
}
