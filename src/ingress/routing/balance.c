#include "routing/balance.h"

#include <stdbool.h>

size_t balance_choose(struct balance_pod *const *pods, size_t count, uint32_t open_max,
                      uint32_t request, size_t start, boot_ms_t now_boot_ms)
{
    size_t best = BALANCE_NONE;
    bool best_is_avoided = false;
    for (size_t i = 0; i < count; i++) {
        size_t index = (start + i) % count;
        const struct balance_pod *pod = pods[index];
        bool is_avoided = pod->avoid_until_boot_ms > now_boot_ms;
        if (pod->open_count >= open_max || (request != 0 && pod->tried == request))
            continue;
        if (best == BALANCE_NONE || (best_is_avoided && !is_avoided) ||
            (best_is_avoided == is_avoided && pod->open_count < pods[best]->open_count)) {
            best = index;
            best_is_avoided = is_avoided;
        }
    }
    return best;
}
