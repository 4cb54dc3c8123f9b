/*
 * Which ids of the node a pod with users of its own gets: RUNTIME_USERS_COUNT in a row that nobody
 * else has. Pure.
 */
#ifndef SHOAL_RUNTIME_ID_RANGES_H
#define SHOAL_RUNTIME_ID_RANGES_H

#include <stdbool.h>
#include <stdint.h>

/* What systemd leaves to others (UIDS-GIDS, "unused"), in ids that programs with signed numbers can
 * read. */
#define ID_RANGES_FIRST 0x70000000u
#define ID_RANGES_MAX   0x0ffeu

/* Zeroed: all are free. */
struct id_ranges {
    bool taken[ID_RANGES_MAX];
};

/* Nobody gets ids from `first` on, so many. Those outside of all ranges do not matter. */
void id_ranges_take(struct id_ranges *ranges, uint64_t first, uint64_t count);
/* What a file like /etc/subuid gives to users of the machine: "name:first:count" lines. */
void id_ranges_take_delegated(struct id_ranges *ranges, const char *text);
/* The ids of users or groups: lines like those of /etc/passwd and /etc/group. */
void id_ranges_take_named(struct id_ranges *ranges, const char *text);
/* The first id of a free range; 0: there is none. Different seeds begin to look at different
 * places, so that agents which share a machine rarely meet. */
uint32_t id_ranges_choose(const struct id_ranges *ranges, uint64_t seed);

#endif
