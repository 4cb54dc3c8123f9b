/* What the files of the HorizontalPodAutoscaler controller share. */
#ifndef SHOAL_CONTROLLERS_AUTOSCALING_AUTOSCALER_H
#define SHOAL_CONTROLLERS_AUTOSCALING_AUTOSCALER_H

#include "src/core/controllers/control_internal.h"
#include "src/core/controllers/reconcile/object_controller.h"

/* The contents of a ScaleDecision. */
struct decision {
    uint32_t replicas;
    uint32_t from_replicas; /* The count of a custom object before the decision; otherwise 0. */
    const char *reason;
    const char *limit;           /* See `struct scaling_history`. */
    json_t *metrics;             /* The metrics as shown to users; may be NULL. */
    uint64_t node;               /* See `model_decided_node`. */
    wall_ms_t requested_wall_ms; /* See `struct yielding`. */
    /* A model's backoff, or NULL for none. Unless `sets_backoff` is true, the stored one stays. */
    json_t *backoff;
    bool sets_backoff;
    bool is_unused; /* All metrics that are known are 0. It is not stored. */
    /* The type of a metric without which the autoscaler cannot work, and a MODEL_CAUSE; or NULL. */
    const char *failed_type, *cause;
};

/* apply_replica_count.c: stores the decision, unless it has nothing new or another autoscaler
 * scales `target`. `current` is the count before the decision. */
void decision_write(const struct object_writer *writer, const struct store_object *autoscaler,
                    const struct store_object *target, const struct decision *decision,
                    uint32_t current);
/* apply_replica_count.c: writes a decision on any node. It keeps the metrics that users see. */
void decision_override(const struct reconcile_context *ctx, const struct store_object *autoscaler,
                       const struct store_object *target, struct decision decision);

/* gpus/model_workloads.c: returns the target if the autoscaler may scale it to zero, and no user
 * has done so; or NULL. */
const struct store_object *autoscaler_on_demand_target(const struct store *store,
                                                       const struct store_object *autoscaler);
/* gpus/model_workloads.c: notes that requests for a model are waiting at this node. Returns true if
 * its ScaleDecision does not show that yet, and must be written. */
bool models_note_request(const struct reconcile_context *ctx, struct control_workload *workload,
                         const struct store_object *target);
/* gpus/model_workloads.c: updates `workload->yielding`. For a model, it also corrects the
 * ScaleDecision with what this node has observed, such as a pod that has yielded or failed. */
void models_follow(const struct reconcile_context *ctx, struct control_workload *workload);
/* gpus/model_workloads.c: schedules the workloads that the autoscaler at `key` may make models. */
void autoscaler_changed(struct control *control, const char *key, boot_ms_t now_boot_ms);

/* scale_from_zero.c: gives `target` a replica if the autoscaler has scaled it to zero. `is_early`
 * is true if a waiting request has caused the report, and false for a periodic one. */
void autoscaler_wake(const struct reconcile_context *ctx, const struct store_object *autoscaler,
                     const struct store_object *target, bool is_early);
/* scale_from_zero.c: deletes a decision of 0 that the autoscaler made for an object that it no
 * longer names, because nothing could wake that object. Returns true if it has written. */
bool autoscaler_release(const struct object_view *view, const struct object_writer *writer);

#endif
