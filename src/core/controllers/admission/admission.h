/* Admission of the pods of workloads by webhooks and policies (docs/adr/0114,
 * proto/placement.md 15). admission/admitter.c explains the mechanism.
 *
 * A workload is *matched* if a webhook or policy (a *hook*) may apply to its pods, or if they have
 * schedulingGates or another scheduler. The result of admitting one pod is a replicated *record*. A
 * slot of a matched workload gets a new pod only from a *fresh* record: one that is newer than the
 * record of the slot's last started pod. The workload's coordinator obtains the records from its
 * driver, which calls the webhooks. */
#ifndef SHOAL_CONTROLLERS_ADMISSION_ADMISSION_H
#define SHOAL_CONTROLLERS_ADMISSION_ADMISSION_H

#include "base/status/cause.h"
#include "controllers/control.h"
#include "src/core/controllers/admission/records.h"
#include "src/core/controllers/admission/reviews.h"
#include "src/core/controllers/admission/webhook_matching.h"
#include "src/core/controllers/workloads/controller.h"

struct version;

struct admission_slot {
    uint64_t used_id; /* The highest record ID of the slot's started pods. */
    /* The template whose admission has failed since the slot last started a pod, or 0. */
    uint64_t failed_hash;
    boot_ms_t lost_boot_ms; /* When the slot's last pod was found on a dead node; or 0. */
};

/* Exists only while the workload is matched or has records. */
struct workload_admission {
    bool is_template_matched; /* A hook matches the current template. */
    /* A hook matches the current template, or an old one from which a pod is about to be
     * created. */
    bool is_matched;
    /* Webhooks usually change all pods of a workload in the same way. The newest record of the
     * current template is therefore applied to the workload's `spec`, as the *representative* of
     * all its pods. These are that record's mutation, and `model_admitted_placement` of the
     * result. */
    uint64_t mutation, placement;
    bool has_changed; /* A record or failure has changed since they were computed. */
    struct admission_slot *slots;
    uint32_t slots_count;
    /* The template of the pods that run without a record, because they are older than the hooks. */
    uint64_t unrecorded_hash;
    char unrecorded_digest[MODEL_DIGEST_TEXT_BYTES];

    /* The state of admitter.c. */
    uint32_t failures_count, successes_count; /* Consecutive failed and successful admissions. */
    uint32_t next_ordinal;                    /* The slot after the last one that failed. */
    boot_ms_t retry_boot_ms;
    /* A webhook has just failed to respond. Until this time, replacements reuse their slots'
     * previous records instead of calling it. */
    boot_ms_t unavailable_until_boot_ms;
    boot_ms_t waiting_boot_ms; /* Since when slots have waited without any progress. */

    /* The state of record_cleanup.c. */
    boot_ms_t sweep_boot_ms; /* 0 if no sweep is planned. */
    struct buf condemned;    /* The sorted IDs of the records that the last sweep found unused. */
};

/* A slot that lacks a fresh record. */
struct admission_need {
    uint32_t ordinal;
    bool is_vacant;
    uint64_t template_hash;
};

/* ---- admitted_slots.c */
/* Reports a changed key. Schedules the affected workloads if it is that of a hook or a record. */
void admission_key_changed(struct control *control, const char *key, boot_ms_t now_boot_ms);
/* Matches the workload's decoded version against the hooks, if either has changed. Returns true if
 * its spec must be decoded again. O(1) if there are no hooks. */
bool admission_refresh(const struct reconcile_context *ctx, struct control_workload *workload,
                       struct bytes body);
/* Applies the representative record to the spec that was just decoded from `body`. */
void admission_mutate_spec(const struct reconcile_context *ctx, struct control_workload *workload,
                           struct bytes body);
/* Returns true if the workload is matched, so that its pods need records. */
bool admission_is_required(const struct control_workload *workload);
/* Finds the slot's newest record for a template, and returns true if it is fresh. A record that
 * names a Pending pod is no longer fresh once that Pod has been deleted or has got a node. */
bool admission_find_fresh(const struct control *control, const struct store *store,
                          const struct control_workload *workload, uint32_t ordinal,
                          uint64_t template_hash, struct admission_record *ret_record);
/* Returns false if the slot may not get a pod of `version` now. Otherwise sets `ret_record` and, if
 * admission is required, decodes `ret_version`. Free that with `version_fini` in any case. */
bool admission_allows_pod(const struct reconcile_context *ctx, struct control_workload *workload,
                          const struct version *version, uint32_t ordinal,
                          struct admission_record *ret_record, struct version *ret_version);
/* Decodes the slot's next pod into `ret_version` if webhooks have changed it differently from the
 * workload's `spec`. Returns false if that spec describes the pod. */
bool admission_slot_version(const struct reconcile_context *ctx,
                            const struct control_workload *workload, uint32_t ordinal,
                            uint64_t template_hash, struct version *ret_version);
/* Returns false if `body` is not the template that the assignment's record has admitted. */
bool admission_allows_start(const struct store *store, const struct control_workload *workload,
                            const struct wire_assignment *assignment, struct bytes body);
/* Marks the record of a pod that starts on this node as used. */
void admission_note_start(struct control_workload *workload,
                          const struct wire_assignment *assignment);
/* Appends why a vacant slot has no admitted pod, and returns the cause. Returns CAUSE_NONE if
 * admission is not the reason. */
enum cause admission_why(const struct control *control, const struct control_view *view,
                         const struct control_workload *workload, uint32_t ordinal, uint64_t node,
                         struct buf *why);
/* Adds the ReplicaFailure condition if pods cannot be created. */
void admission_status(const struct store *store, const struct control_workload *workload,
                      json_t *status);
/* Allocates `workload->admission` if that is NULL. */
void admission_ensure(struct control_workload *workload);
/* Makes the next `admission_refresh` match the workload against the hooks again. Call it when the
 * workload has a new version. */
void admission_forget_match(struct control_workload *workload);
void admission_free(struct control_workload *workload);
bool admission_is_matched(const struct reconcile_context *ctx,
                          const struct control_workload *workload, const struct version *version);
struct admission_slot *admission_slot_at(struct workload_admission *state, uint32_t ordinal);

/* ---- quotas/webhook_added_usage.c */
/* Adds what the workload's mutated pods use beyond its template to `used`. */
void admission_add_usage(const struct control *control, const struct store *store,
                         const uint8_t workload_uid[static 16],
                         const struct kube_resource_quota *quota, json_t *used);
json_int_t quota_amount_of(const json_t *amounts, const char *resource);
/* Returns the usage of one pod of the workload, as a new reference. */
json_t *quota_usage_of(const struct store *store, const struct kube_resource_quota *quota,
                       struct bytes workload);
/* Returns by how much `amounts` exceeds `base`. */
json_int_t quota_excess_of(const json_t *amounts, const json_t *base, const char *resource);
/* Adds that excess to `used`, for each resource. */
void quota_add_excess(json_t *amounts, const json_t *base, json_t *used);

/* ---- admitter.c */
/* Obtains records for the slots in `needs`, if it is this node's turn to do so. */
void admitter_run(const struct reconcile_context *ctx, struct control_workload *workload,
                  const struct admission_need *needs, size_t needs_count);
/* Writes `record` as the slot's newest, and sets its name. Returns false if the store rejects
 * it. */
bool admitter_write(const struct reconcile_context *ctx, struct control_workload *workload,
                    uint32_t ordinal, struct admission_record *record);
/* Returns this node's position among those that admit the workload's pods. */
uint32_t admitter_rank(const struct reconcile_context *ctx,
                       const struct control_workload *workload);

/* ---- scheduling_gates.c */
/* Creates the Pod of a gated record, and writes a new record once the gates are removed or the
 * pod is bound. Deletes a pod that is bound to a missing node. */
void gates_reconcile(const struct reconcile_context *ctx, struct control_workload *workload,
                     uint32_t ordinal, const struct admission_record *record);

/* ---- quotas/reject_mutated_pods.c */
/* Appends a message and returns false if the mutated workload's pod does not fit the quotas. */
bool admission_fits_quotas(const struct reconcile_context *ctx,
                           const struct control_workload *workload,
                           const struct admission_record *record, struct bytes original,
                           struct buf *message);

/* ---- unadmitted_pods.c */
/* Changes `actions` so that no pod is created before it is admitted, and requests the missing
 * admissions. */
void admission_restrict(const struct reconcile_context *ctx, struct control_workload *workload,
                        const struct slot_assignments *slots, struct slot_action *actions);

/* ---- record_cleanup.c */
/* Deletes the records that no pod needs. Frees the workload's state if nothing is left. */
void admission_sweep(const struct reconcile_context *ctx, struct control_workload *workload);

#endif
