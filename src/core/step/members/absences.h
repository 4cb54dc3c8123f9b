/* What this node knows about absent nodes outlives its agent (docs/adr/0306). */
#ifndef SHOAL_STEP_MEMBERS_ABSENCES_H
#define SHOAL_STEP_MEMBERS_ABSENCES_H

#include "shoal/core.h"

struct absences {
    /* Between `absences_restore` and the start: the stored list, and the nodes with their pods. */
    struct buf stored_list, stored_pods;
    /* All peers were absent when the last agent stopped, and none has returned. */
    bool has_all_peers;
    uint64_t *changed_nodes; /* Their pods have to be stored again, or deleted. */
    size_t changed_count, changed_capacity;
    uint64_t revision;  /* The `member_revision` that `list_hash` reflects. */
    uint64_t list_hash; /* Identifies the stored list, without its times. 0 if it is empty. */
    boot_ms_t refresh_boot_ms; /* When to store the times again. */
};

void absences_fini(struct absences *absences);
/* Ignores other keys of EFFECT_TABLE_META. */
void absences_restore(struct absences *absences, struct bytes key, struct bytes payload);
/* Declares the stored nodes dead again. Call this after `member_start`, and flush its output. */
void absences_start(struct core *core);
/* Then passes each stored assignment of a node that is still absent to `apply`. */
void absences_load_pods(struct core *core,
                        void (*apply)(struct core *core, const struct wire_message *assignment));
/* Reports that the node's assignments became stale or valid, or that a stale one has changed. */
void absences_pods_changed(struct core *core, uint64_t node);
/* Writes what has changed. O(1) unless something has, and then O(members + pods of one node). */
void absences_settle(struct core *core);
boot_ms_t absences_deadline(const struct core *core);

#endif
