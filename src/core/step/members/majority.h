/* Polls the voters, to find out whether this node is on the side of their majority and to choose
 * the term of its writes (proto/commits.md 8). A healthy, idle node sends no polls. */
#ifndef SHOAL_STEP_MEMBERS_MAJORITY_H
#define SHOAL_STEP_MEMBERS_MAJORITY_H

#include "src/core/step/core_internal.h"

/* Polls are numbered consecutively, and one runs at a time. */
struct majority {
    uint64_t started, answered; /* Equal unless a poll is running. */
    uint64_t wanted;            /* Polls run until this one is answered. */
    uint64_t proof;             /* The first poll after this node's last absence. */
    uint64_t probes_failed;     /* The count of the membership module, when it was last read. */
    boot_ms_t absent_boot_ms;   /* When this node last did not see the majority. */

    /* The running poll. */
    uint64_t responders[ROSTER_TARGETS_MAX];
    size_t responders_count;
    uint32_t sends_count;
    uint64_t waited_ms;      /* The sum of the planned intervals that have passed. */
    uint64_t interval_ms;    /* The one that is passing. */
    boot_ms_t send_boot_ms;  /* Between polls, the earliest time of a periodic one. */
    uint64_t announced_term; /* 0 if the poll only asks. */

    uint64_t term;
    uint64_t term_poll;    /* The poll from whose responses `term` was chosen. */
    uint64_t changed_poll; /* The last one that started before a coordinator may have changed. */
    uint64_t highest_term; /* The highest term in any poll or response. */
    bool wants_term;       /* The next poll announces a term. */
};

/* `number` must differ from the numbers that earlier runs and the commits use. */
void majority_init(struct majority *majority, uint64_t number);
/* Returns true if most voters are not live, or have ignored a poll for too long. */
bool majority_is_lost(const struct core *core);
/* Returns true if the writes that need a majority fail for that reason. */
bool majority_rejects_writes(const struct core *core);
/* Requests a poll that starts no earlier than now, and returns its number. */
uint64_t majority_poll(struct core *core);
/* Returns a term that was chosen after the last possible change of a coordinator. If there is none,
 * works toward one and returns 0. */
uint64_t majority_term(struct core *core);
/* Call this whenever a key may have a new coordinator. */
void majority_expire_term(struct core *core);
/* Repeats the running poll at once, and makes the waiting writes list the voters again. */
void majority_voters_changed(struct core *core);
void majority_member_changed(struct core *core, const struct member_output_item *item);
/* Fills in the response to a peer's poll. */
void majority_answer(struct core *core, const struct wire_commit *poll,
                     struct wire_commit_result *result);
/* Ignores a result that is not for the running poll. */
void majority_take_result(struct core *core, const struct wire_commit_result *result);
void majority_settle(struct core *core);
boot_ms_t majority_deadline(const struct core *core);

#endif
