/* The versions of a workload from which pods are created, and the Pod objects of those pods. */
#ifndef SHOAL_CONTROLLERS_TEMPLATES_TEMPLATES_H
#define SHOAL_CONTROLLERS_TEMPLATES_TEMPLATES_H

#include "src/core/controllers/admission/records.h"
#include "src/core/controllers/control_internal.h"
#include "src/core/controllers/state/workloads.h"

/* A version of a workload, from which pods are created. */
struct version {
    uint64_t generation;
    const struct model_workload *spec; /* Points to the workload's spec or to `decoded`. */
    struct bytes body;                 /* Canonical JSON; valid until the store changes. */
    struct model_workload decoded;     /* Owned. */
};

/* ---- old_template_growth.c */
/* Returns true if slots that do not have this old template may get it. Parses both templates. */
bool template_may_grow(const struct reconcile_context *ctx, const struct control_workload *workload,
                       uint64_t template_hash);

/* ---- pod_builder.c */
/* Returns true if the workload with `uid` owns the revision. An earlier workload of the same name
 * may have left revisions behind. */
bool revision_is_of(const uint8_t uid[static 16], const struct store_object *object);
/* Returns true if the Pod with this key and UID is terminating or gone. */
bool mirrors_is_deleted(const struct store *store, const char *key, const uint8_t uid[static 16]);
/* Returns true if no pod may be assigned to the slot now. */
bool mirrors_block_slot(const struct reconcile_context *ctx,
                        const struct control_workload *workload, uint32_t ordinal);
/* These describe a pod that no node has taken, from the template hash and the `pod_uid` of `record`
 * and, for the mirror, its `mutation` and `workload`. The first returns `text`. */
const char *records_pod_key(const struct control_workload *workload,
                            const struct admission_record *record, uint32_t ordinal,
                            char text[static MODEL_KEY_TEXT_BYTES_MAX]);
bool records_pod_mirror(const struct reconcile_context *ctx,
                        const struct control_workload *workload,
                        const struct admission_record *record, uint32_t ordinal,
                        struct buf *ret_body);
/* Returns the request to create that pod as a new reference, or NULL. */
json_t *records_pod_request(const struct reconcile_context *ctx,
                            const struct control_workload *workload,
                            const struct admission_record *record, uint32_t ordinal);

/* ---- versions.c */
/* Returns false if there is no valid current version. Free the result with `version_fini`. */
bool version_current(const struct control_view *view, const struct control_workload *workload,
                     struct version *ret_version);
/* Finds the version that a pod runs, as webhooks mutated it. Returns false if it is not stored on
 * this node. */
bool version_of(const struct control_view *view, const struct control_workload *workload,
                const struct wire_assignment *assignment, struct version *ret_version);
bool version_decode(struct bytes body, uint64_t generation, struct version *ret_version);
/* Returns true if a pod can be created from a slot's previous template. */
bool version_is_stored(const struct control_view *view, const struct control_workload *workload,
                       struct slot_history history);
/* Finds the newest version with this template and at least this generation, for creating a pod of
 * an old template. It must be the newest, because the slot may already have run that version on
 * this node. */
bool version_newest_of(const struct control_view *view, const struct control_workload *workload,
                       uint64_t generation, uint64_t template_hash, struct version *ret_version);
/* Finds the version from which a new pod of the template is created. */
bool version_of_template(const struct control_view *view, const struct control_workload *workload,
                         uint64_t template_hash, struct version *ret_version);
void version_fini(struct version *version);
/* The type of a local version that is freed when it goes out of scope. */
#define version_auto_t __attribute__((cleanup(version_fini))) struct version
/* Overrides the replica count in `spec` with an autoscaler's decision, if there is one. */
void workload_apply_autoscaling(const struct store *store, const char *key,
                                struct model_workload *spec);
/* Returns the workload's ScaleDecision; unset if it has none. */
const struct kube_scale_decision *workload_decision(const struct store *store, const char *key);

#endif
