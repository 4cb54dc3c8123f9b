#include "routing/load_balancing.h"

void balance_note_response(struct balance_pod *pod, bool has_failed)
{
    if (!has_failed)
        pod->failures_count = 0;
    else if (pod->failures_count < BALANCE_FAILURES_MAX)
        pod->failures_count++;
}

enum balance_rank balance_rank(struct balance_pod *const *pods, size_t count, size_t index,
                               size_t turn, boot_ms_t now_boot_ms)
{
    const struct balance_pod *pod = pods[index];
    if (pod->avoid_until_boot_ms > now_boot_ms)
        return BALANCE_UNREACHABLE;
    if (pod->failures_count == 0)
        return BALANCE_USABLE;
    return turn % (count << (pod->failures_count - 1)) == index ? BALANCE_USABLE : BALANCE_FAILING;
}

size_t balance_choose(struct balance_pod *const *pods, size_t count, uint32_t request, size_t turn,
                      boot_ms_t now_boot_ms)
{
    size_t best = BALANCE_NONE;
    enum balance_rank best_rank = BALANCE_UNREACHABLE;
    for (size_t i = 0; i < count; i++) {
        const size_t index = (turn + i) % count;
        const struct balance_pod *pod = pods[index];
        if (request != 0 && pod->tried == request)
            continue;
        const enum balance_rank rank = balance_rank(pods, count, index, turn, now_boot_ms);
        if (best == BALANCE_NONE || rank < best_rank ||
            (rank == best_rank && pod->open_count < pods[best]->open_count)) {
            best = index;
            best_rank = rank;
        }
    }
    return best;
}
