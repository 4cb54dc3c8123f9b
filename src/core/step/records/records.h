/* The interface of records/: the consequences of each change of the store. */
#ifndef SHOAL_STEP_RECORDS_RECORDS_H
#define SHOAL_STEP_RECORDS_RECORDS_H

#include "src/core/step/core_internal.h"

/* Maximum sequence number of a record; only forged records reach it. A node exits if it receives a
 * record of its own above RECORD_SEQ_OWN_MAX, so that it never runs out of numbers. */
#define RECORD_SEQ_MAX     (UINT64_C(1) << 62)
#define RECORD_SEQ_OWN_MAX (UINT64_C(1) << 61)

/* ---- records.c */
/* Propagates a store change to the disk, peers, readers and controllers. */
void record_changed(struct core *core, const struct store_change *change);
/* Applies a received record. Returns its key hash if further copies can be ignored, else 0. */
uint64_t records_apply(struct core *core, const struct wire_message *message, struct buf *response);
/* Merges a version that this node accepts as its coordinator, and broadcasts it as its own. */
void records_commit(struct core *core, const struct wire_object *record);
/* Returns true if merging `record` has changed a status in a way that the resourceVersion of its
 * object may not show (proto/state.md 3.8). A client could then replace it without having read it.
 */
bool records_status_is_late(const struct core *core, const struct wire_object *record,
                            const struct store_change *change);
/* Reissues such a status in a later millisecond. Call it after the change was propagated. */
void records_reissue_status(struct core *core, const char *key);
/* Hashes the body of the status `key`, which may be NULL. Returns 0 for any other key, and if the
 * clock of this node's version is not `hlc`. */
uint64_t records_status_hash(const struct core *core, const char *key, uint64_t hlc);
void records_publish_status(struct core *core);
void records_announce_complete(struct core *core);

/* ---- notify.c */
void notify_change(struct core *core, const struct store_change *change);
/* Implements `control_output.await_assignment`. */
/* Returns true for a finished pod whose node is unreachable. Readers still see it. */
bool pod_is_left_behind(const struct core *core, const struct wire_assignment *assignment);
/* Reports that such a pod is gone, if `key` and `uid` are those of its new tombstone. */
void notify_pod_tombstone(struct core *core, const char *key, const uint8_t uid[static 16]);
void notify_await_assignment(void *context, uint64_t node, const uint8_t pod_uid[static 16],
                             bool awaited);
/* Notifies readers that a node's assignments up to `generation_max` were removed. O(assignments of
 * the node). */
void notify_assignments_of(struct core *core, uint64_t node, uint64_t generation_max);
/* Notifies them that its assignments may have changed visibility. `lost_generation` is the one that
 * has just become stale, or 0. */
void notify_staleness(struct core *core, uint64_t node, uint64_t lost_generation);
/* Encodes a node ID as a big-endian key, as the member table does. */
struct bytes node_key(uint64_t node, uint8_t key[static 8]);
bool is_workload(const struct store_object *object); /* Returns false if `object` is NULL. */
/* Notifies the controllers and Services that the object has changed. */
void records_mark_object(struct core *core, const char *key);
/* Schedules the workloads and Services that have pods on the node for reconciliation. */
void records_schedule_node(struct core *core, uint64_t node);
/* Appends the object's wire record to `payload`. */
void object_encode(const struct store_object *object, struct buf *payload);

/* ---- quarantine.c */
bool quarantine_is_record(const char *key);
/* Hides the objects that have a quarantine record or crashed this node. Runs at startup and when a
 * record changes. */
void quarantine_apply(struct core *core);
/* Writes quarantine records for objects that crashed this node, and deletes expired records. Cheap,
 * except once an hour. */
void quarantine_tick(struct core *core);
bool quarantine_allows_controller(const struct core *core, const struct control_write *write);

/* ---- finalizers.c */
/* Applies finalizer rules to a write. While finalizers remain, a deletion only marks the object,
 * and later writes keep the mark. The write that removes the last finalizer deletes it. `write` may
 * point into `body` afterward. */
int deletion_apply_finalizers(const struct core *core, const struct store_object *current,
                              bool foreground, struct store_request *write, struct buf *body,
                              struct error *error);

#endif
