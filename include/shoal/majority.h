/* Whether this node is on the side of the voters' majority (proto/commits.md 8). */
#ifndef SHOAL_MAJORITY_H
#define SHOAL_MAJORITY_H

#include "shoal/core.h"

/* The problem of a node whose peers run, but use a key that it lacks. It is told to get that key,
 * and neither to take over nor to remove them. */
#define CORE_PROBLEM_LOCKED_OUT "LockedOut"
bool core_is_locked_out(const struct core *core);

/* Returns true if this node reaches a majority of the voters, as far as it knows. It turns false
 * within 5 s of a partition. After a start or a pause, it is false until the voters have responded.
 * In a two-node cluster, the only voter is the majority. O(voters log members). */
bool core_sees_majority(const struct core *core);
/* Returns true if it also has caught up since it last did not (docs/adr/0300). */
bool core_is_current(const struct core *core);
/* Returns true if this node knows that a peer has more changes than an ordinary exchange brings. */
bool core_is_behind(const struct core *core);
/* Fails with ERROR_UNAVAILABLE and the remedy while this node rejects the writes that need a
 * majority. Coordinated writes check this by themselves. */
int core_require_majority(const struct core *core, struct error *error);
/* Returns true if only a reset of the voters gives this node a majority without the nodes that are
 * down. Sets the empty `names` to those that must be off for that, separated by spaces. */
bool core_needs_takeover(const struct core *core, struct buf *names);

#define CORE_VOTERS_MAX 14 /* The old and the new ones, during a change. */

struct core_voter {
    uint64_t node;
    bool hands_over;   /* Its vote moves if it is cordoned, or the voters are changing now. */
    bool is_essential; /* Other nodes are up, and they have no majority without it. */
};

/* Lists the voters that this node knows of, and returns their number. O(voters * members). */
size_t core_voters(const struct core *core, struct core_voter ret_voters[static CORE_VOTERS_MAX]);
/* Returns the number of members that count toward a majority, whether they are up or not. */
size_t core_permanent_count(const struct core *core);
/* Returns true if any member is temporary. */
bool core_has_temporary_nodes(const struct core *core);
/* With two permanent nodes, appends what the failure of its only voter would cause. */
void core_voter_notice(const struct core *core, struct buf *notice);

#endif
