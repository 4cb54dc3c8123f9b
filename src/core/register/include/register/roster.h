/* The roster: the set of nodes that vote on registers (proto/registers.md 4).
 *
 * Invariant: `voters` and `next` are strictly ascending and nonzero. `voters_count` is 1 to
 * `ROSTER_VOTERS_MAX`, or 0 with epoch 0 if no roster is known. `next_count` is nonzero only during
 * a change, when a quorum needs a majority of both sets. */
#ifndef SHOAL_REGISTER_ROSTER_H
#define SHOAL_REGISTER_ROSTER_H

#include <stddef.h>
#include <stdint.h>

#include "wire/wire.h"

#define ROSTER_VOTERS_MAX WIRE_ROSTER_VOTERS_COUNT_MAX
#define ROSTER_EPOCH_MAX  UINT64_C(4194303)
/* A reset skips this many epochs, which the lost voters may have used without this node's
 * knowledge. */
#define ROSTER_RESET_EPOCHS 64

struct register_roster {
    uint64_t origin;
    uint32_t resets;
    uint64_t epoch; /* 0 if there is no roster. */
    uint64_t voters[ROSTER_VOTERS_MAX];
    size_t voters_count;
    uint64_t next[ROSTER_VOTERS_MAX];
    size_t next_count;
    /* Epoch of the last roster change that copied all registers to the new voters, or 0. */
    uint64_t copied;
};

/* Returns false if the received roster breaks the invariant. */
bool register_roster_of_wire(const struct wire_roster *wire, struct register_roster *ret_roster);
/* The result points into `roster` and is read-only. */
struct wire_roster register_roster_to_wire(const struct register_roster *roster);

bool register_roster_has(const struct register_roster *roster,
                         uint64_t node); /* Returns true if `node` is in `voters` or `next`. */
/* Returns true if `node` is in `voters`. */
bool register_roster_is_voter(const struct register_roster *roster, uint64_t node);
/* Returns true if `a` replaces `b` (proto/registers.md 4.5). */
bool register_roster_supersedes(const struct register_roster *a, const struct register_roster *b);
void register_roster_validate(const struct register_roster *roster);

/* ---- Quorums. A mask has one bit per target. */

#define ROSTER_TARGETS_MAX (2 * ROSTER_VOTERS_MAX)

struct register_quorum {
    uint64_t targets[ROSTER_TARGETS_MAX]; /* The voters, followed by the other members of `next`. */
    size_t targets_count;
    uint32_t voters_mask, next_mask;
    size_t voters_needed, next_needed; /* `next_needed` is 0 unless the quorum is joint. */
};

/* Computes the roster's quorum. `of_old` ignores `next`, because only the current voters decide a
 * roster change. */
void register_quorum_of(const struct register_roster *roster, bool of_old,
                        struct register_quorum *ret_quorum);
/* Returns the node's bit, or 0 if it has no vote. */
uint32_t register_quorum_bit(const struct register_quorum *quorum, uint64_t node);
bool register_quorum_is_met(const struct register_quorum *quorum, uint32_t responded);
/* Returns true if the rejections make a quorum impossible. */
bool register_quorum_is_lost(const struct register_quorum *quorum, uint32_t rejected);
uint32_t register_quorum_count(uint32_t mask);

/* ---- Choosing voters (proto/registers.md 4.3) */

/* A voter hands its vote to a member with a lower value. If there is none, it keeps the vote. */
enum register_handicap {
    REGISTER_FIT,
    REGISTER_REMOTE, /* Many nodes reach it only through a relay. */
    REGISTER_CORDONED,
    REGISTER_STOPPING, /* Only the voter itself knows this. Also an unhealthy member. */
    REGISTER_ABSENT,   /* Down for longer than a reboot takes. */
};

struct register_member {
    uint64_t node;
    uint64_t zone_hash; /* 0 if the member has no zone. */
    bool live;          /* Alive in this node's view. */
    bool stable;        /* The member has been alive long enough to vote. */
    bool gone;          /* The member is leaving, has left, or was removed or reinstalled. */
    enum register_handicap handicap;
};

/* Computes the desired voters from `members`, which is in node ID order, and returns their count.
 * They equal the current voters if no change is needed. */
size_t register_roster_plan(const struct register_roster *roster,
                            const struct register_member *members, size_t members_count,
                            uint64_t ret_voters[static ROSTER_VOTERS_MAX]);

#endif
