/* Asks the live peers for their rosters before the voters are reset (proto/registers.md 4.6). */
#ifndef SHOAL_STEP_REGISTERS_ROSTER_CHECK_H
#define SHOAL_STEP_REGISTERS_ROSTER_CHECK_H

#include "base/buf.h"
#include "base/time.h"
#include "membership/member.h"

struct core;

struct roster_check {
    uint64_t peers[MEMBER_PICK_MAX]; /* Those that have not responded yet. */
    size_t peers_count;
    boot_ms_t query_boot_ms, until_boot_ms;
};

enum roster_check_outcome {
    ROSTER_CHECK_RUNNING,
    ROSTER_CHECK_DONE, /* This node's roster is at least as new as those of the peers. */
    ROSTER_CHECK_FAILED,
};

/* Asks a peer for its roster, even if that is no newer. Returns when to ask again. */
boot_ms_t roster_ask_peer(struct core *core, uint64_t node);
/* Chooses the peers. `roster_check_continue` sends the queries. */
void roster_check_begin(struct core *core, struct roster_check *ret_check);
/* Call this when a node has sent its roster. */
void roster_check_heard(struct roster_check *check, uint64_t node);
/* Sends the queries that are due. If the check has failed, appends the reason to `why`. It needs no
 * deadline, because a node with live peers takes several steps per second for its probes. */
enum roster_check_outcome roster_check_continue(struct core *core, struct roster_check *check,
                                                struct buf *why);

#endif
