/* Allocates an unused range of RUNTIME_USERS_COUNT host IDs for a pod's user namespace. */
#ifndef SHOAL_RUNTIME_POLICY_ID_RANGES_H
#define SHOAL_RUNTIME_POLICY_ID_RANGES_H

#include <stdint.h>

/* Host IDs for user namespaces. They are unused by systemd (see its UIDS-GIDS document) and fit in
 * a signed 32-bit integer. */
#define ID_RANGES_FIRST 0x70000000u
#define ID_RANGES_MAX   0x0ffeu

/* The ranges that are in use. A zeroed struct has all ranges free. */
struct id_ranges {
    bool taken[ID_RANGES_MAX];
};

/* Marks every range that overlaps [first, first + count) as taken. */
void id_ranges_take(struct id_ranges *ranges, uint64_t first, uint64_t count);
/* Marks as taken the IDs in the "name:first:count" lines of /etc/subuid or /etc/subgid. */
void id_ranges_take_delegated(struct id_ranges *ranges, const char *text);
/* Marks as taken the IDs listed in `text`, the contents of /etc/passwd or /etc/group. */
void id_ranges_take_named(struct id_ranges *ranges, const char *text);
/* Returns the first ID of a free range, or 0 if there is none. `seed` picks where the search
 * starts, so that agents on one host rarely collide. */
uint32_t id_ranges_choose(const struct id_ranges *ranges, uint64_t seed);

#endif
