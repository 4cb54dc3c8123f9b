/* The interface of cluster/: membership, and nodes that leave, shut down or are banned. */
#ifndef SHOAL_STEP_CLUSTER_CLUSTER_H
#define SHOAL_STEP_CLUSTER_CLUSTER_H

#include "src/core/step/core_internal.h"

/* ---- flapping.c */
/* Ignores other keys of EFFECT_TABLE_META. */
void flapping_restore(struct core *core, struct bytes key, struct bytes payload);
/* Call this after `side_settle`. */
void flapping_settle(struct core *core);

/* ---- temporary_setting.c */
void temporary_settle(struct core *core);

/* ---- floating_address_holders.c */
void floating_reallocate(struct core *core);
void floating_take_report(struct core *core, const struct floating_report *report);

/* ---- disruption_budget_evictions.c */
void evictions_note(struct core *core, const struct eviction *eviction);

/* ---- leave.c */
void leaving_begin(struct core *core, const struct core_request *request);
void leaving_tick(struct core *core); /* Runs after each step once leaving has begun. */
boot_ms_t leaving_deadline(const struct core *core);

/* ---- fault_taints.c */
void node_health_note_problems(struct core *core);
void node_health_settle(struct core *core);

/* ---- shutdown.c */
void shutdown_begin(struct core *core);
void shutdown_tick(struct core *core);
boot_ms_t shutdown_deadline(const struct core *core);

/* ---- membership.c */
struct member_table *swim_new_table(const struct core_config *config, struct instant now);
void swim_start(struct core *core);
/* Call this once objects may be read. */
void swim_load_absent_pods(struct core *core);
/* Changes the address at which peers reach this node. */
void swim_moved(struct core *core, const struct address *address);
void swim_pod_subnet(struct core *core, struct bytes subnet);
void swim_flush(struct core *core);
/* Makes the assignments of one evictable node stale, if there is such a node. */
void swim_evict_next(struct core *core);
/* Replaces and announces this node's member record. */
void swim_update_self(struct core *core, const struct wire_member *record);

/* ---- bans.c */
/* Expels the banned nodes, if the list has changed. */
void bans_settle(struct core *core);
/* Returns true, and counts the message, if it is a banned node's record and must be dropped. */
bool bans_should_drop(struct core *core, const struct wire_message *message);

/* ---- outdated_agents.c */
/* Returns true if the packet must be dropped, because its sender is too old for the objects. */
bool outdated_rejects(struct core *core, const struct event *event);
void outdated_settle(struct core *core);
boot_ms_t outdated_deadline(const struct core *core);

/* ---- removals.c */
/* Applies the removals. O(1) unless a removal or a member has changed, and then O(removals). */
void removals_settle(struct core *core);

/* ---- cloned_disks.c: agents that are about to start as an existing node (proto/gossip.md 4.9)
 */
void clones_respond(struct core *core, const struct wire_identity_query *query,
                    struct buf *response);
void clones_tick(struct core *core);

/* ---- extended_resources.c */
void resources_note_devices(struct core *core, const struct wire_resources *capacity);
/* Updates the allocator and the member record if the extended resources have changed. */
void resources_publish(struct core *core);
void swim_set_metadata(struct core *core, struct bytes encoded);

#endif
