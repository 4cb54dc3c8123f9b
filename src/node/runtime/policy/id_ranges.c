#include "src/node/runtime/policy/id_ranges.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "runtime/pod.h"

void id_ranges_take(struct id_ranges *ranges, uint64_t first, uint64_t count)
{
    const uint64_t end = ID_RANGES_FIRST + (uint64_t)ID_RANGES_MAX * RUNTIME_USERS_COUNT;
    if (count == 0 || first >= end || count > UINT64_MAX - first ||
        first + count <= ID_RANGES_FIRST)
        return;
    uint64_t last = first + count > end ? end - 1 : first + count - 1;
    if (first < ID_RANGES_FIRST)
        first = ID_RANGES_FIRST;
    for (uint64_t i = (first - ID_RANGES_FIRST) / RUNTIME_USERS_COUNT;
         i <= (last - ID_RANGES_FIRST) / RUNTIME_USERS_COUNT; i++)
        ranges->taken[i] = true;
}

static const char *next_line(const char *line)
{
    const char *end = strchr(line, '\n');
    return end != NULL ? end + 1 : NULL;
}

void id_ranges_take_delegated(struct id_ranges *ranges, const char *text)
{
    for (const char *line = text; line != NULL; line = next_line(line)) {
        uint64_t first = 0, count = 0;
        if (sscanf(line, "%*[^:\n]:%" SCNu64 ":%" SCNu64, &first, &count) == 2)
            id_ranges_take(ranges, first, count);
    }
}

void id_ranges_take_named(struct id_ranges *ranges, const char *text)
{
    for (const char *line = text; line != NULL; line = next_line(line)) {
        uint64_t id = 0;
        /* The second field, the password, may be empty. */
        if (sscanf(line, "%*[^:\n]:%*[^:\n]:%" SCNu64, &id) == 1 ||
            sscanf(line, "%*[^:\n]::%" SCNu64, &id) == 1)
            id_ranges_take(ranges, id, 1);
    }
}

uint32_t id_ranges_choose(const struct id_ranges *ranges, uint64_t seed)
{
    for (uint32_t i = 0; i < ID_RANGES_MAX; i++) {
        uint32_t at = (uint32_t)((seed % ID_RANGES_MAX + i) % ID_RANGES_MAX);
        if (!ranges->taken[at])
            return ID_RANGES_FIRST + at * RUNTIME_USERS_COUNT;
    }
    return 0;
}
