/* The interface of object controllers: small pure functions that reconcile one object by writing
 * others. They run when something relevant to the object changes, or at a time they request. The
 * object's coordinator runs them immediately. Each further node in the preference list follows one
 * second later, and finds nothing to do unless the coordinator is dead. A controller must therefore
 * write only the difference between actual and desired state, and be idempotent.
 *
 * A controller writes only objects that it created, except for rollbacks and restarts. Their UIDs
 * derive from the owner and the name, so two nodes that act at once create the same object. */
#ifndef SHOAL_CONTROLLERS_RECONCILE_OBJECT_CONTROLLER_H
#define SHOAL_CONTROLLERS_RECONCILE_OBJECT_CONTROLLER_H

#include <jansson.h>

#include "controllers/control.h"
#include "model/kube/shoal.h"
#include "src/core/controllers/workloads/controller.h"
#include "store/objects.h"

/* `struct object_view` is the object being reconciled. It is valid until the first write. */
struct autoscalers;
struct namespace_survey;
struct object_view {
    const struct store_object *object; /* The current version. */
    const struct store *store;
    /* For reading other workloads; NULL during the `concerns` callback. */
    const struct control *control;
    const struct control_view *cluster; /* The members; NULL whenever `control` is. */
    struct instant now;
    bool lacks_majority;             /* As in `control_view`. */
    struct autoscalers *autoscalers; /* This node's autoscaler data (autoscaling/usage_cache.h). */
    /* The workload's assignments; NULL for per-node workloads and other objects. */
    const struct workload_view *workload;
    struct namespace_survey *survey; /* See deletion/namespaces.h; NULL whenever `control` is. */
};

/* The handle through which a controller writes. Owned by the work queue. */
struct object_writer;
/* Writes an object that the reconciled object owns, adding the owner reference. Takes ownership of
 * `document`. Skips the write if nothing changed, or if `never_again` is set and the object was
 * deleted. */
void object_write(const struct object_writer *writer, json_t *document, bool never_again);
/* Like `object_write`, for a canonical body that already has the owner reference. */
void object_write_body(const struct object_writer *writer, const char *key, struct bytes body);
/* Writes an object without an owner, unless one with its name exists. The UID derives from the name
 * and the Namespace alone, unless another object has that UID. */
void object_write_once(const struct object_writer *writer, json_t *document);
/* Returns stored JSON as a document, with a JSON merge patch applied. Takes ownership of `patch`.
 */
json_t *object_patched(struct bytes body, json_t *patch);
/* Derives the UID of a dependent. It is the same on all nodes, and changes with `follows_hlc`, the
 * key's last deletion. */
void object_derive_uid(const uint8_t owner_uid[static 16], const char *key, uint64_t follows_hlc,
                       uint8_t ret_uid[static 16]);
/* Returns true once the controller has used up its write budget. It should then return and ask to
 * be called again. */
bool object_writer_is_over_budget(const struct object_writer *writer);
/* Counts expensive reads toward the budget of the run (`control.run_bytes`). */
void object_writer_charge(const struct object_writer *writer, size_t cost_bytes);
/* Logs a message about the object on this node. */
void object_report(const struct object_writer *writer, const char *message);
/* Adds or removes this object as an owner of the object with `key`. */
void object_own(const struct object_writer *writer, const char *key, bool owns);
/* Requests an EFFECT_FEATURE on this node, with the key of the object being reconciled. */
void object_effect(const struct object_writer *writer, const struct core_hooks *feature);
/* Submits a write unchanged. The controller runs again if the write fails. */
void object_submit(const struct object_writer *writer, const struct control_write *write);
void object_delete(const struct object_writer *writer, const char *key);
/* Call this before a deletion that is based on a field of the object `key`, such as an owner
 * reference or a time to live. If this node was in a minority, that field may come from a write
 * that will lose when the partition heals, but the tombstone would win. In that case it returns
 * true, and the controller is run again later. */
bool object_defer_deletion(const struct object_writer *writer, const char *key);
/* Queues the objects in the Namespace being reconciled, without waiting for their coordinators. */
void object_queue_contents(const struct object_writer *writer);
/* Deletes the object being reconciled, because its time to live is over. It may be deferred. */
void object_expire(const struct object_writer *writer);
/* Writes a new version of an existing object, whoever created it. Takes ownership of `document`,
 * which is the complete object, derived from its canonical form. */
void object_change(const struct object_writer *writer, json_t *document);
/* Removes a finalizer from the object being reconciled, which may delete the object. */
void object_release(const struct object_writer *writer, const char *finalizer);

struct object_controller {
    /* The controller reconciles all objects of `kind`. If that is NULL, it reconciles the objects
     * that `concerns` selects. */
    const struct model_kind_info *kind;
    bool (*concerns)(const struct object_view *view);
    bool finalizes; /* The controller also runs for terminating objects. */
    /* Returns when to reconcile again if nothing changes, or BOOT_MS_NEVER. */
    boot_ms_t (*reconcile)(const struct object_view *view, const struct object_writer *writer);
};

/* Adds "message" and "images" to a Job's progress (jobs/termination_messages.c). */
void termination_write_last(const struct store *store, const uint8_t workload_uid[static 16],
                            bool succeeded, json_t *document);
/* Adds "messages": the termination messages of all indexes that have succeeded so far. */
void termination_write_all(const struct store *store, const struct model_key *job,
                           const uint8_t uid[static 16], json_t *document);

/* Removes the object's references from its dependents, once its pods have become standalone Pods.
 * Returns true if nothing is left to do (workloads/adoption.c). */
bool adoption_orphan_dependents(const struct object_view *view, const struct object_writer *writer);

extern const struct object_controller object_controller_garbage, object_controller_adoption,
    object_controller_revisions, object_controller_autoscaler, object_controller_job,
    object_controller_cronjob, object_controller_volumes, object_controller_claim_templates,
    object_controller_rollout, object_controller_canary, object_controller_duplicates,
    object_controller_reloader, object_controller_pvc_protection, object_controller_reservations,
    object_controller_external_volumes, object_controller_attachments,
    object_controller_pinned_volumes;

/* Visits the keys of the StatefulSets, existing or not, that could have created this PVC. "a-b-c-0"
 * is template "a" of set "b-c", or template "a-b" of set "c". */
void claim_templates_each_set(const char *pvc_key, void (*visit)(void *context, const char *key),
                              void *context);

#endif
