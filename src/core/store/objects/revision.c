/* Computes the resourceVersion that clients see. */
#include "store/revision.h"

#include "base/hash.h"
#include "store/hlc.h"

/* Range of the low bits that `revision_join` produces. HLC counters stay below this range, because
 * no node writes 4,096 times per millisecond. Bit 15 is reserved for list revisions. */
#define JOINED_MIN   0x1000u
#define JOINED_COUNT 0x7000u
#define LOW_MASK     ((UINT64_C(1) << HLC_COUNTER_BITS) - 1)

static uint64_t low_bits(uint64_t version_hlc)
{
    return JOINED_MIN + hash64_pair(version_hlc, 1) % JOINED_COUNT;
}

uint64_t revision_join(uint64_t version_hlc, uint64_t changed_hlc)
{
    if (changed_hlc <= version_hlc)
        return version_hlc;
    return hlc_from_wall_ms(hlc_wall_ms(changed_hlc)) | low_bits(version_hlc);
}

/* Returns the low bits that identify a revision's version. They are computed if `revision` is a
 * plain version, not a result of `revision_join`. */
static uint64_t low_bits_of(uint64_t revision)
{
    uint64_t low = revision & LOW_MASK;
    return low >= JOINED_MIN ? low : low_bits(revision);
}

uint64_t revision_raise(uint64_t revision, uint64_t above)
{
    return hlc_from_wall_ms(hlc_wall_ms(above) + 1) | low_bits_of(revision);
}

bool revision_matches(uint64_t revision, uint64_t version_hlc)
{
    return revision == version_hlc ||
           (revision > version_hlc && (revision & LOW_MASK) == low_bits(version_hlc));
}
