/* Reads and writes the PodAdmissions of a workload (docs/adr/0114). A *record* admits one pod of
 * one slot and template, and never changes. A *failure* says why a pod was not created. */
#ifndef SHOAL_CONTROLLERS_ADMISSION_RECORDS_H
#define SHOAL_CONTROLLERS_ADMISSION_RECORDS_H

#include "model/kind.h"
#include "model/pod/admitted.h"
#include "store/objects.h"

struct control;
struct control_output;
struct control_workload;
struct reconcile_context;

/* The parts of a record's name. `slot` is the ordinal, or the node of a per-node workload. A later
 * record of a slot has a higher ID. */
struct record_name {
    uint64_t template_hash, slot, id;
};

/* A decoded record. `workload` points into the store, and is valid until that changes. */
struct admission_record {
    struct record_name name;
    uint64_t mutation;     /* A nonzero hash of the mutated template; 0 if it is unchanged. */
    struct bytes workload; /* The mutated workload (model/pod/admitted.h); empty if unchanged. */
    bool is_gated;         /* The pod has schedulingGates, or waits for another scheduler. */
    bool has_pod;          /* Clients know the pod as `pod_uid`, because it has or had gates. */
    uint8_t pod_uid[16];
    /* `model_admitted_digest` of the template that was admitted unchanged; or empty. */
    char digest[MODEL_DIGEST_TEXT_BYTES];
};

uint64_t records_slot(const struct control_workload *workload, uint32_t ordinal, uint64_t node);
struct record_name records_name_of(const struct control_workload *workload,
                                   const struct wire_assignment *assignment);
/* Returns true if `key` is that of a PodAdmission, and then sets the UID of its workload. */
bool records_workload_of(const char *key, uint8_t ret_uid[static 16]);

/* Finds the record `name`. If its ID is 0, finds the newest one of the template and slot. */
bool records_find(const struct store *store, const struct control_workload *workload,
                  struct record_name name, struct admission_record *ret_record);
/* Returns the names of the workload's records in order, followed by one whose ID is 0. Free the
 * result with `mem_free`. */
struct record_name *records_list(const struct store *store,
                                 const struct control_workload *workload);
/* Returns true if this item of such a list is the newest record of its template and slot. */
bool records_is_newest(const struct record_name *name);
/* Writes a record, of which `mutation` and `is_gated` are ignored. Returns
 * false if the store rejects it. */
bool records_write(const struct reconcile_context *ctx, const struct control_workload *workload,
                   const struct admission_record *record);
/* Submits a deleted record again if a local pod runs its mutated template. */
void records_rewrite(const struct control *control, const struct store *store,
                     const struct control_workload *workload, const struct store_object *deleted,
                     const struct control_output *output);
void records_delete(const struct reconcile_context *ctx, const struct control_workload *workload,
                    struct record_name name);

/* Returns the stored failure, or NULL. A workload has at most one, except that a DaemonSet has one
 * for each node. A `node` of 0 selects any. */
const struct store_object *records_failure(const struct store *store,
                                           const struct control_workload *workload, uint64_t node);
/* Appends the message of a failure. */
void records_failure_message(const struct store_object *failure, struct buf *message);
/* Sets the failure, or deletes it if `message` is NULL. */
void records_set_failure(const struct reconcile_context *ctx,
                         const struct control_workload *workload, uint64_t node,
                         const char *message);
/* Returns a node that has a stored failure of this DaemonSet but is no longer a live member, or
 * 0. */
uint64_t records_abandoned_failure(const struct reconcile_context *ctx,
                                   const struct control_workload *workload);

#endif
