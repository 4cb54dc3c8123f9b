/* The handle through which an object controller writes. */
#ifndef SHOAL_CONTROLLERS_RECONCILE_OBJECT_WRITER_H
#define SHOAL_CONTROLLERS_RECONCILE_OBJECT_WRITER_H

#include "src/core/controllers/control_internal.h"
#include "src/core/controllers/state/progress_records.h"

/* What a controller's writes leave for its caller to do. */
struct object_outcome {
    bool failed;          /* A write failed, so the controller must run again. */
    bool lacks_quota;     /* A Job has to wait for a quota. */
    bool queues_contents; /* See `object_queue_contents`. */
};

struct object_writer {
    const struct reconcile_context *ctx;
    struct model_key key; /* The object being reconciled. */
    uint8_t uid[16];
    size_t run_bytes_before; /* `control.run_bytes` when the controller was called. */
    struct object_outcome *outcome;
    uint64_t hidden_count; /* The value of `store_hidden_count` when the controller was called. */
};
/* Returns true if the controller's reads skipped a quarantined object. Its writes must then be
 * dropped. */
bool object_writer_has_missed_objects(const struct object_writer *writer);

/* Writes a record of the workload. Takes ownership of `fields`. The write may be rejected. */
void progress_write(const struct reconcile_context *ctx, const struct control_workload *workload,
                    struct progress_name name, json_t *fields);

/* Writes an object owned by `owner`, as `object_write` (reconcile/object_controller.h) does inside
 * a controller. */
void object_create_owned(const struct reconcile_context *ctx, const struct store_object *owner,
                         json_t *document);

/* Writes `document` as the next version of `object`, unless that has changed meanwhile or this node
 * is on the minority's side. A `document` of NULL deletes it. Nothing reports the outcome. */
void object_submit_if_current(const struct reconcile_context *ctx,
                              const struct store_object *object, const json_t *document);

#endif
