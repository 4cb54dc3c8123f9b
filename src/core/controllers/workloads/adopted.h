/* Counts what a workload has adopted (workloads/adoption.c). Adopted objects run their own pods. A
 * workload of interchangeable replicas has that many fewer slots. In a StatefulSet or DaemonSet, an
 * adopted Pod holds the slot of its name or node (docs/adr/0183). */
#ifndef SHOAL_CONTROLLERS_WORKLOADS_ADOPTED_H
#define SHOAL_CONTROLLERS_WORKLOADS_ADOPTED_H

#include "controllers/control.h"
#include "src/core/controllers/workloads/controller.h"
#include "store/assignments.h"
#include "store/objects.h"

struct reconcile_context;
struct control_workload;

/* What counting needs to know of an object's version. Its workload keeps this, because reading it
 * takes several passes over the object, and each count asks it of every child. */
struct adoptee {
    bool is_adopted; /* It has a controller, runs its own pods, and is not terminating. */
    bool is_bound;   /* It is a Pod with a nodeName. */
    uint8_t controller_uid[16];
    uint32_t replicas;
    long revision;
    /* Equal if `adopted_is_current`. Only for counting, because users can provoke a collision. */
    uint64_t template_hash;
};

/* Sets the workload's parent and `adoptee` from its current version. */
void adopted_note_spec(const struct reconcile_context *ctx, struct control_workload *workload,
                       const struct store_object *stored);
/* Makes the workload with this UID, if there is one, reconcile and count again. */
void adopted_recount(struct control *control, const uint8_t uid[static 16], boot_ms_t now_boot_ms);
/* Makes the workload's parent, if it has one, count again. */
void adopted_wake_parent(const struct reconcile_context *ctx,
                         const struct control_workload *workload);
/* Returns how many of `slots_count` slots the workload needs. Its spec must be decoded. */
uint32_t adopted_limit_slots(const struct reconcile_context *ctx, struct control_workload *workload,
                             uint32_t slots_count);
/* Adds the adopted pods to `ret_view`. O(1) if the workload has adopted nothing. */
void adopted_show(const struct control *control, const struct control_view *view,
                  const struct control_workload *workload, struct workload_view *ret_view);

/* An adopted Pod's `object_generation` in a slot. It is older than any version of the workload. */
#define ADOPTED_GENERATION 0
typedef void (*slot_pod_visit)(void *context, const struct store_assignment_brief *assignment);
/* Visits the workload's assignments, and then those of the adopted Pods in its slots as if they
 * were its own. An adopted Pod has the workload's `template_hash` if it is up to date, and
 * OUTDATED_TEMPLATE otherwise. */
void adopted_each_in_slots(const struct control *control, const struct store *store,
                           const struct control_workload *workload, slot_pod_visit visit,
                           void *context);
/* Returns true if a new pod must wait because its name or node is taken: by a standalone Pod if
 * `workload` is a StatefulSet or DaemonSet, and by a StatefulSet's pod if it is a Pod. */
bool adopted_blocks_slot(const struct reconcile_context *ctx,
                         const struct control_workload *workload, uint32_t ordinal);
/* Returns true if the object has no controller, and could be adopted. */
bool adopted_is_free(const struct control *control, const struct store *store,
                     const struct store_object *child);
/* Returns true if the workload with this key and body may adopt the object, or keep it. */
bool adopted_matches(const char *parent_key, struct bytes parent, const struct store_object *child);

/* Returns the object with `key` if the workload with this key and UID has adopted it, else NULL. */
const struct store_object *adopted_object(const struct control *control, const struct store *store,
                                          const char *parent_key,
                                          const uint8_t parent_uid[static 16], const char *key);
/* Returns true if the ReplicaSet has the Deployment's current template, whatever its name. */
bool adopted_is_current(const struct store *store, const char *parent_key,
                        const struct store_object *set);
enum adopted_pod { ADOPTED_POD_ACTIVE, ADOPTED_POD_ABSENT, ADOPTED_POD_FINISHED };
/* Returns whether a standalone Pod counts as a replica. A Pod that is bound to a node and does not
 * run there is absent, because its node may have failed. */
enum adopted_pod adopted_pod_state(const struct control *control, const struct store *store,
                                   const struct store_object *pod);

#endif
