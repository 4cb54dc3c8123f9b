/* Least-connections load balancing. The pod with the fewest open requests is usually the fastest,
 * and a hung pod gets no more than its share.
 *
 * A pod that fails at once always looks idle, and would attract nearly all requests. After a failed
 * response, a pod therefore competes only on its round-robin turn, and after further ones on fewer
 * of its turns. No pod is ever excluded, and one good response restores it, so a client whose
 * requests fail on every pod cannot take one out of service. */
#ifndef SHOAL_ROUTING_LOAD_BALANCING_H
#define SHOAL_ROUTING_LOAD_BALANCING_H

#include <stddef.h>
#include <stdint.h>

#include "base/time.h"

/* A pod that has failed this often in a row gets one in 2^(BALANCE_FAILURES_MAX - 1) of its turns.
 */
#define BALANCE_FAILURES_MAX 4

struct balance_pod {
    uint32_t open_count;
    uint32_t failures_count; /* Consecutive failed responses, up to BALANCE_FAILURES_MAX. */
    /* After a failed connection, other pods are preferred until this time. */
    boot_ms_t avoid_until_boot_ms;
    uint32_t tried; /* The number of the last request that tried this pod. */
};

/* A pod is chosen only if none has a lower rank. */
enum balance_rank { BALANCE_USABLE, BALANCE_FAILING, BALANCE_UNREACHABLE };

#define BALANCE_NONE SIZE_MAX

void balance_note_response(struct balance_pod *pod, bool has_failed);
/* Returns the rank of `pods[index]`. The caller increments `turn` for each request. */
enum balance_rank balance_rank(struct balance_pod *const *pods, size_t count, size_t index,
                               size_t turn, boot_ms_t now_boot_ms);
/* Returns the index of the best pod, or BALANCE_NONE. Skips pods that a nonzero `request` has
 * already tried. Ties go to the first pod from index `turn % count`. */
size_t balance_choose(struct balance_pod *const *pods, size_t count, uint32_t request, size_t turn,
                      boot_ms_t now_boot_ms);

#endif
