/* Constrains a pod to the node that has the data of its PersistentVolumeClaims. */
#include "src/core/controllers/volumes/placement_constraints.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/bytes.h"
#include "base/status/cause.h"
#include "base/text.h"
#include "controllers/storage_classes.h"
#include "controllers/volume_replicas.h"
#include "model/object/finalizers.h"
#include "model/object/replication.h"
#include "model/object/storage_class.h"
#include "model/object/volume_copy.h"
#include "model/units/quantity.h"
#include "model/units/timestamp.h"
#include "src/core/controllers/failover/silence.h"
#include "src/core/controllers/state/members.h"
#include "src/core/controllers/volumes/colocation.h"
#include "src/core/controllers/volumes/duplicate_claims.h"
#include "src/core/controllers/volumes/pv_matching.h"

/* The cost of reading one PVC's binding, added to `read_bytes`. */
#define BINDING_BYTES 128

const struct store_object *volumes_pvc(const struct control_view *view,
                                       const struct model_workload *spec, size_t index,
                                       uint32_t ordinal)
{
    struct model_key key;
    return model_claim_of_slot(spec, &spec->claims[index], ordinal, &key)
               ? store_object(view->store, MODEL_KEY_TEXT(&key))
               : NULL;
}

bool volumes_binding(const struct control_view *view, const struct store_object *pvc,
                     struct model_binding *ret_binding)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    const struct store_object *binding =
        model_binding_key(pvc->key, pvc->uid, key) ? store_object(view->store, key) : NULL;
    return binding != NULL && MODEL_BINDING_OF(binding, ret_binding);
}

__attribute__((format(printf, 3, 4))) static void forbid(struct volume_constraints *place,
                                                         enum cause cause, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(place->reason.text, sizeof(place->reason.text), format, arguments);
    va_end(arguments);
    place->reason.cause = cause;
    place->nowhere = true;
}

/* Restricts the pod to the nodes that a PersistentVolume or a StorageClass allows. Accepts NULL. */
static void note_topology(const struct store_object *object, struct volume_constraints *place)
{
    if (!KUBE_OF(persistent_volume, object)->spec->node_affinity->is_set &&
        KUBE_OF(storage_class, object)->allowed_topologies.count == 0)
        return;
    for (size_t i = 0; i < place->topologies_count; i++)
        if (place->topologies[i] == object)
            return;
    if (place->topologies_count < VOLUME_TOPOLOGIES_MAX)
        place->topologies[place->topologies_count++] = object;
    else
        forbid(place, CAUSE_OTHER, "the pod has more than %d volumes with a node affinity",
               VOLUME_TOPOLOGIES_MAX);
}

/* Restricts the pod to the nodes with the driver of a PersistentVolume or a StorageClass, if it has
 * one. The class must have room for `size_bytes`, unless that is 0. */
static void note_driver(const struct store_object *object, uint64_t size_bytes,
                        struct volume_constraints *place)
{
    struct driver_need need = {.class = size_bytes > 0 ? object : NULL, .size_bytes = size_bytes};
    if (!driver_of(object, need.driver))
        return;
    for (size_t i = 0; i < place->drivers_count; i++) {
        struct driver_need *known = &place->drivers[i];
        if (known->class != need.class || !string_equal(known->driver, need.driver))
            continue;
        if (size_bytes > known->size_bytes)
            known->size_bytes = size_bytes;
        return;
    }
    if (place->drivers_count < VOLUME_DRIVERS_MAX)
        place->drivers[place->drivers_count++] = need;
    else
        forbid(place, CAUSE_OTHER, "the pod uses more than %d CSI drivers and classes",
               VOLUME_DRIVERS_MAX);
}

static void note_volume(const struct store_object *pv, struct volume_constraints *place)
{
    note_topology(pv, place);
    note_driver(pv, 0, place);
}

/* Adds the constraints of a PVC that a CSI driver has yet to provision. */
static void note_external(const struct control_view *view, const struct store_object *pvc,
                          uint64_t size_bytes, struct volume_constraints *place)
{
    const struct store_object *class = control_class_of(view->store, pvc);
    char driver[MODEL_DRIVER_CHARS_MAX + 1];
    if (driver_of(class, driver) && model_class_decode(KUBE_OF(storage_class, class)).is_immediate)
        forbid(place, CAUSE_CLAIM_PROVISIONING,
               "claim \"%.60s\" waits for CSI driver %s to provision its volume",
               model_key_name(pvc->key), driver);
    note_topology(class, place);
    /* The driver's free capacity is checked only until a node has been selected. After that, it may
     * have dropped because of this very volume. */
    note_driver(class, siblings_selected_node(view, pvc) == NULL ? size_bytes : 0, place);
}

static void note_binding(struct volume_constraints *place, const struct store_object *object,
                         const struct model_binding *binding)
{
    const char *pvc = strrchr(object->key, '/') + 1;
    if (binding->moving_to != 0) {
        forbid(place, CAUSE_CLAIM_BUSY,
               "the data of claim \"%.60s\" is being moved from %.60s to %.60s", pvc,
               binding->node_name, binding->moving_to_name);
        return;
    }
    if (place->node != 0 && place->node != binding->node) {
        forbid(place, CAUSE_OTHER, "the pod's claims are on different nodes: \"%.60s\" is on %.60s",
               pvc, binding->node_name);
        return;
    }
    place->node = binding->node;
    place->pvc = object;
    place->fails_over = binding->leased;
    place_reason_set(&place->reason, CAUSE_OTHER, "the data of claim \"%.60s\" is on %.60s", pvc,
                     binding->node_name);
}

/* Adds the constraints of a PVC cloned from `source`. The node with the source's data copies it and
 * binds the new PVC. */
static void note_copy(const struct control_view *view, const struct store_object *pvc,
                      const char *source, struct volume_constraints *place)
{
    struct model_key own;
    struct model_binding binding;
    const char *name = own.name;
    const struct store_object *object =
        model_key_parse(pvc->key, &own)
            ? object_named(view->store, MODEL_KIND_PERSISTENTVOLUMECLAIM, own.namespace_name,
                           source)
            : NULL;
    const char *obstacle = object == NULL                             ? "does not exist"
                           : !volumes_binding(view, object, &binding) ? "has no data yet"
                           : binding.anywhere
                               ? "nodes share: copy the data with a pod that mounts both volumes"
                               : NULL;
    if (obstacle != NULL)
        forbid(place, CAUSE_CLAIM_BUSY, "claim \"%.60s\" cannot clone \"%.60s\", which %s", name,
               source, obstacle);
    else
        forbid(place, CAUSE_CLAIM_BUSY,
               "the data of claim \"%.60s\" is being copied from \"%.60s\"", name, source);
}

/* Adds the constraints of an unbound PVC, which will get an existing or a new volume. */
static void note_free(const struct control_view *view, const struct store_object *pvc,
                      const char *name, struct volume_constraints *place)
{
    struct pv_choice choice;
    pv_choose(view, pvc, &choice);
    place->read_bytes += choice.read_bytes;
    if (choice.kind == PV_COPY)
        note_copy(view, pvc, choice.source, place);
    else if (choice.adopts)
        forbid(place, CAUSE_CLAIM_BUSY,
               "claim \"%.60s\" waits for `shoal restore` or `shoal volume adopt` to finish", name);
    else if (choice.kind == PV_NONE)
        forbid(place, CAUSE_CLAIM_UNMATCHED, "no PersistentVolume matches claim \"%.100s\"", name);
    else if (choice.kind == PV_EXTERNAL)
        note_external(view, pvc, choice.size_bytes, place);
    else if (choice.kind == PV_FOUND)
        note_volume(choice.object, place);
    else
        note_topology(control_class_of(view->store, pvc), place);
    if (choice.kind == PV_NEW && choice.size_bytes > place->size_bytes)
        place->size_bytes = choice.size_bytes;
}

/* Returns true if the PVC has a selected node, to which this restricts the pod. */
static bool note_selected(const struct control_view *view, const struct store_object *pvc,
                          struct volume_constraints *place)
{
    const struct control_member *member = siblings_selected_node(view, pvc);
    if (member == NULL)
        return false;
    place->node = member->node;
    place->pvc = pvc;
    place_reason_set(&place->reason, CAUSE_OTHER, "claim \"%.60s\" has selected node %.*s",
                     model_key_name(pvc->key), BYTES_ARGS(member->record->name));
    return true;
}

static bool may_lead(const struct control_view *view, const struct sibling *sibling)
{
    struct model_binding binding;
    return sibling->is_mutual && !model_deletion_of(sibling->pvc->body).marked &&
           !volumes_binding(view, sibling->pvc, &binding);
}

/* Handles a volume group of which no PVC has a node yet. Its first unbound PVC is the *leader*,
 * which every pod binds before its own. If several pods start at the same time, the register of
 * that one PVC thus decides the node for all of them. */
static void note_leader(const struct control_view *view, const struct siblings *siblings,
                        struct volume_constraints *place)
{
    for (size_t i = 0; i < siblings->count && place->leader == NULL && !place->nowhere; i++) {
        const struct sibling *sibling = &siblings->items[i];
        if (sibling->pvc == NULL) {
            forbid(place, CAUSE_CLAIM_MISSING,
                   "persistentvolumeclaim \"%.*s\" of the volume group not found",
                   BYTES_ARGS(sibling->name));
        } else if (may_lead(view, sibling)) {
            place->leader = sibling->pvc;
            note_free(view, sibling->pvc, model_key_name(sibling->pvc->key), place);
        }
    }
}

/* Handles the PVC whose selected node is that of its group. A CSI driver can reject the node until
 * it has provisioned the volume. The PVC stays the leader for that long, because another one that
 * selected the same node would keep the group there. */
static void note_provisional(const struct control_view *view, const struct sibling *sibling,
                             struct volume_constraints *place)
{
    struct pv_choice choice;
    if (!may_lead(view, sibling))
        return;
    pv_choose(view, sibling->pvc, &choice);
    place->read_bytes += choice.read_bytes;
    if (choice.kind == PV_EXTERNAL)
        place->leader = sibling->pvc;
}

static void note_siblings(const struct control_view *view, const struct siblings *siblings,
                          struct volume_constraints *place)
{
    for (size_t i = 0; i < siblings->count; i++) {
        const struct store_object *pvc = siblings->items[i].pvc;
        struct model_binding binding;
        if (pvc != NULL && volumes_binding(view, pvc, &binding) && !binding.anywhere) {
            note_binding(place, pvc, &binding);
            return;
        }
    }
    for (size_t i = 0; i < siblings->count; i++) {
        const struct sibling *sibling = &siblings->items[i];
        if (sibling->pvc != NULL && note_selected(view, sibling->pvc, place)) {
            note_provisional(view, sibling, place);
            return;
        }
    }
    note_leader(view, siblings, place);
}

/* Returns true if the pod has already listed this PVC. The list is sorted, so only the previous
 * entry need be compared. */
static bool repeats_claim(const struct model_workload *spec, size_t index)
{
    return index > 0 && spec->claims[index].per_slot == spec->claims[index - 1].per_slot &&
           string_equal(spec->claims[index].name, spec->claims[index - 1].name);
}

/* Applies the annotations of unbound PVCs that select a node or name a volume group. They only
 * choose a node for new volumes, so they do not apply to a pod that already has data on one. Only
 * the first PVC with such an annotation is considered, which bounds the work. */
static void note_unplaced(const struct control_view *view, const struct model_workload *spec,
                          uint32_t ordinal, struct volume_constraints *place)
{
    for (size_t i = 0; i < spec->claims_count && !place->nowhere && place->node == 0; i++) {
        const struct store_object *pvc =
            repeats_claim(spec, i) ? NULL : volumes_pvc(view, spec, i, ordinal);
        struct model_binding binding;
        struct siblings siblings;
        place->read_bytes += pvc != NULL ? BINDING_BYTES : 0;
        if (pvc == NULL || volumes_binding(view, pvc, &binding) ||
            driver_volume_of(view->store, pvc) != NULL || note_selected(view, pvc, place))
            continue;
        siblings_find(view, pvc, &siblings);
        place->read_bytes += siblings.read_bytes;
        note_siblings(view, &siblings, place);
        if (siblings.count > 0)
            return;
    }
}

void volume_constraints(const struct control_view *view, const struct model_workload *spec,
                        uint32_t ordinal, struct volume_constraints *ret_place)
{
    *ret_place = (struct volume_constraints){.store = view->store};
    for (size_t i = 0; i < spec->claims_count && !ret_place->nowhere; i++) {
        struct model_binding binding;
        struct model_key key = {.name = ""};
        if (repeats_claim(spec, i))
            continue;
        const struct store_object *pvc = volumes_pvc(view, spec, i, ordinal);
        (void)model_claim_of_slot(spec, &spec->claims[i], ordinal, &key);
        if (pvc == NULL && view->is_plan && spec->claims[i].per_slot)
            continue;
        ret_place->read_bytes += pvc != NULL ? BINDING_BYTES : 0;
        if (pvc == NULL)
            forbid(ret_place, CAUSE_CLAIM_MISSING, "persistentvolumeclaim \"%.100s\" not found",
                   key.name[0] != '\0' ? key.name : spec->claims[i].name);
        else if (model_deletion_of(pvc->body).marked)
            forbid(ret_place, CAUSE_CLAIM_DELETING,
                   "persistentvolumeclaim \"%.100s\" is being deleted", key.name);
        else if (!volumes_binding(view, pvc, &binding) &&
                 !duplicates_find_bound(view->store, pvc, &binding))
            note_free(view, pvc, key.name, ret_place);
        else if (binding.anywhere)
            note_volume(pv_find(view->store, binding.volume), ret_place);
        else
            note_binding(ret_place, pvc, &binding);
    }
    note_unplaced(view, spec, ordinal, ret_place);
}

bool volumes_allow(const struct volume_constraints *place, const struct wire_member *member,
                   struct place_reason *reason)
{
    uint64_t disk_bytes = member->capacity.ephemeral_bytes;
    if (place->nowhere || (place->node != 0 && place->node != member->node)) {
        *reason = place->reason;
        return false;
    }
    for (size_t i = 0; i < place->topologies_count; i++) {
        const char *key = place->topologies[i]->key;
        if (pv_is_on_node(place->topologies[i], member))
            continue;
        place_reason_set(reason, CAUSE_OTHER, "the node cannot access %s %.60s",
                         model_key_kind(key)->name, model_key_name(key));
        return false;
    }
    for (size_t i = 0; i < place->drivers_count; i++)
        if (!driver_allows(place->store, &place->drivers[i], member, reason))
            return false;
    if (disk_bytes == 0 || place->size_bytes <= disk_bytes)
        return true;
    char requested[MODEL_QUANTITY_TEXT_BYTES_MAX], has[MODEL_QUANTITY_TEXT_BYTES_MAX];
    place_reason_set(reason, CAUSE_OTHER,
                     "the node's disk is too small: a claim requests %s, the disk has %s",
                     model_quantity_format_whole(place->size_bytes, requested),
                     model_quantity_format_whole(disk_bytes >> 20 << 20, has));
    return false;
}

bool volumes_can_provision(const struct control_view *view, const struct store_object *pvc,
                           uint64_t size_bytes)
{
    struct volume_constraints place = {.size_bytes = size_bytes};
    struct place_reason reason;
    note_topology(control_class_of(view->store, pvc), &place);
    for (size_t i = 0; i < view->members_count; i++)
        if (volumes_allow(&place, view->members[i].record, &reason))
            return true;
    return false;
}

bool volumes_pin_pod(const struct control_view *view, const struct model_workload *spec,
                     uint32_t ordinal)
{
    for (size_t i = 0; i < spec->claims_count; i++) {
        struct model_binding binding;
        const struct store_object *pvc = volumes_pvc(view, spec, i, ordinal);
        if (pvc == NULL || !volumes_binding(view, pvc, &binding) || !binding.anywhere)
            return true;
    }
    return false;
}

struct replica_search {
    /* The newest replica, the one that is withheld, and the newest orphaned volume. */
    struct model_replica newest, withheld, orphan;
    struct model_copy_choice replicas, volumes;
};

static void note_replica(const struct control_view *view, struct replica_search *search,
                         const struct store_object *object)
{
    struct model_replica replica;
    if (!MODEL_REPLICA_OF(object, &replica) || member_of(view, replica.node) == NULL)
        return;
    const struct model_copy copy = {.epoch = replica.epoch,
                                    .position = replica.instant_wall_ms,
                                    .is_usable = replica.instant_wall_ms != 0};
    const struct model_copy orphan = {.position = replica.orphan_revision};
    if (model_copy_choose(&search->replicas, copy) == MODEL_COPY_CHOSEN)
        search->newest = replica;
    if (replica.withheld[0] != '\0')
        search->withheld = replica;
    if (model_copy_choose(&search->volumes, orphan) == MODEL_COPY_NEWER)
        search->orphan = replica;
}

/* Reads what the nodes that are up have published about the PVC. */
static void search_replicas(const struct control_view *view, const struct store_object *pvc,
                            struct replica_search *ret_search)
{
    char prefix[MODEL_KEY_TEXT_BYTES_MAX];
    *ret_search = (struct replica_search){.newest.node = 0};
    if (model_replica_key(pvc->key, pvc->uid, 0, prefix))
        STORE_OBJECTS_FOREACH (object, view->store, prefix)
            note_replica(view, ret_search, object);
}

bool control_volume_has_newer_orphan(const struct control_view *view, const char *claim_key,
                                     struct buf *advice)
{
    const struct store_object *pvc = store_object(view->store, claim_key);
    struct replica_search search;
    struct model_binding binding;
    struct model_key key;
    if (pvc == NULL)
        return false;
    search_replicas(view, pvc, &search);
    if (search.orphan.node == 0 || !volumes_binding(view, pvc, &binding) ||
        !model_key_parse(claim_key, &key))
        return false;
    (void)model_copy_choose(&search.volumes,
                            (struct model_copy){.position = binding.revision, .is_usable = true});
    if (!search.volumes.passes_over)
        return false;
    if (advice != NULL)
        buf_printf(advice,
                   "%s has newer data, which the restored cluster state does not know of. Use it "
                   "with `shoal volume adopt %s %s -n %s --node %s --replace`",
                   search.orphan.node_name, binding.volume, key.name, key.namespace_name,
                   search.orphan.node_name);
    return true;
}

/* Returns true unless the volume's VolumeReplication disables automatic failover. It also copies
 * the failover delay from there to `binding`, because a VolumeBinding is not published again when
 * only that changes. */
static bool is_failover_automatic(const struct store *store, const struct store_object *pvc,
                                  struct model_binding *binding)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_replication plan;
    const struct store_object *object =
        model_replication_key(pvc->key, pvc->uid, key) ? store_object(store, key) : NULL;
    if (!MODEL_REPLICATION_OF(object, &plan))
        return true;
    binding->lease_ms = plan.failover_ms;
    return plan.fails_over;
}

boot_ms_t volumes_wait_end(const struct control_view *view, const struct model_binding *binding)
{
    const struct control_node node = node_find(view, binding->node);
    const struct silence_cost cost = {.action = SILENCE_FAIL_OVER,
                                      .toleration_s = binding->lease_ms / 1000};
    return binding->promoting || node.presence == CONTROL_NODE_PRESENT
               ? 0
               : silence_deadline(view, &node, cost);
}

static enum cause explain_promotion(const struct control_view *view,
                                    const struct volume_constraints *place, struct buf *why)
{
    struct model_binding binding;
    const bool is_bound = volumes_binding(view, place->pvc, &binding);
    if (!place->fails_over || !is_bound ||
        !is_failover_automatic(view->store, place->pvc, &binding)) {
        if (is_bound && member_of(view, place->node) == NULL) {
            buf_printf(why, "`shoal node remove %s` promotes", binding.node_name);
            return CAUSE_DATA_AWAITS_REMOVAL;
        }
        buf_append_text(why, "`shoal volume failover` promotes");
        return CAUSE_DATA_AWAITS_FAILOVER;
    }
    const boot_ms_t end_boot_ms = volumes_wait_end(view, &binding);
    buf_append_text(why, "is promoted automatically ");
    if (end_boot_ms == BOOT_MS_NEVER)
        buf_append_text(why, "when most nodes are reachable");
    else if (end_boot_ms > view->now.boot_ms)
        buf_printf(why, "in %llu s",
                   (unsigned long long)(end_boot_ms - view->now.boot_ms + 999) / 1000);
    else
        buf_append_text(why, "once the volume's lease has expired");
    buf_append_text(why, ", if it is recent enough and the pod may run there");
    return CAUSE_DATA_FAILS_OVER;
}

/* Appends what happens next to a pod whose volumes are on a node that is down. */
static enum cause explain_absence(const struct control_view *view,
                                  const struct volume_constraints *place, struct buf *why)
{
    struct replica_search search;
    char time[TIMESTAMP_TEXT_BYTES_MAX];
    buf_append_text(why, member_of(view, place->node) == NULL ? ", which is down; "
                                                              : ", whose disk has failed; ");
    if (control_volume_has_newer_orphan(view, place->pvc->key, why))
        return CAUSE_DATA_NEWER;
    search_replicas(view, place->pvc, &search);
    if (search.withheld.node != 0) {
        model_replica_explain_withheld(place->pvc->key, search.withheld.withheld, why);
        return CAUSE_DATA_AWAITS_FAILOVER;
    }
    if (search.newest.node == 0) {
        buf_printf(why, "the pod starts there when the %s",
                   member_of(view, place->node) == NULL ? "node returns" : "disk works again");
        return CAUSE_DATA_AWAITS_NODE;
    }
    buf_printf(why, "%s has a replica from %s, which ", search.newest.node_name,
               timestamp_format(search.newest.instant_wall_ms, time));
    return explain_promotion(view, place, why);
}

enum cause volumes_why(const struct control_view *view, const struct model_workload *spec,
                       uint32_t ordinal, struct buf *why)
{
    struct volume_constraints place;
    volume_constraints(view, spec, ordinal, &place);
    bool away = place.node != 0 && (member_of(view, place.node) == NULL ||
                                    node_health(view, place.node).fault == NODE_DISK_FAILED);
    if (!place.nowhere && !away)
        return CAUSE_NONE;
    buf_append_text(why, place.reason.text);
    if (!away)
        return place.reason.cause;
    const enum cause absence = explain_absence(view, &place, why);
    /* The return of the node would not help a pod that also has a problem with another PVC. */
    return place.nowhere && place.reason.cause != CAUSE_CLAIM_BUSY ? place.reason.cause : absence;
}
