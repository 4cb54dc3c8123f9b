#include "src/core/controllers/workloads/adopted.h"

#include "base/array.h"
#include "base/hash.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_slice.h"
#include "model/object/adoption.h"
#include "model/object/finalizers.h"
#include "model/object/revision.h"
#include "model/pod/mirror.h"
#include "model/validation/canonical.h"
#include "src/core/controllers/reconcile/object_controller.h"
#include "src/core/controllers/state/assignment_order.h"
#include "src/core/controllers/state/local_pods.h"
#include "src/core/controllers/state/owner_index.h"
#include "src/core/controllers/state/workloads.h"
#include "src/core/controllers/templates/templates.h"

static uint32_t less(uint32_t count, uint32_t taken)
{
    return count > taken ? count - taken : 0;
}

/* ---- Reading objects */

static const struct kube_pod_parts *stored_template(const struct store_object *object)
{
    return KUBE_OF(workload_parts, object)->spec->template;
}

static json_t *unhashed_metadata(const struct store_object *object)
{
    const struct kube_object_meta *metadata = stored_template(object)->metadata;
    const char *label = model_kind_replicaset.revision_label;
    const bool has_others =
        metadata->labels.count > (model_pairs_get(&metadata->labels, label) != NULL);
    return object_patched(metadata->json, has_others ? json_pack("{s:{s:n}}", "labels", label)
                                                     : json_pack("{s:n}", "labels"));
}

bool adopted_is_current(const struct store *store, const char *parent_key,
                        const struct store_object *set)
{
    const struct store_object *parent = store_object(store, parent_key);
    if (parent == NULL ||
        !slice_equal(stored_template(parent)->spec->json, stored_template(set)->spec->json))
        return false;
    json_auto_t *wanted = unhashed_metadata(parent), *given = unhashed_metadata(set);
    return json_equal(wanted, given);
}

static uint64_t hash_template(const struct store_object *object)
{
    const struct bytes spec = stored_template(object)->spec->json;
    json_auto_t *json = unhashed_metadata(object);
    size_t size_bytes = 0;
    MEM_AUTO char *text = model_dump_generated(json, &size_bytes);
    return hash64(spec.data, spec.size_bytes, hash64(text, size_bytes, 0));
}

static struct adoptee read_adoptee(const struct model_kind_info *kind,
                                   const struct store_object *object)
{
    const struct bytes body = object->body;
    const struct model_kind_info *child_kind = model_adopted_kind(kind);
    struct model_owner controller;
    struct adoptee adoptee = {.is_adopted = model_controller_of(body, &controller) &&
                                            !model_deletion_of(body).marked};
    if (adoptee.is_adopted)
        memcpy(adoptee.controller_uid, controller.uid, sizeof(controller.uid));
    if (kind->standalone) {
        adoptee.is_adopted = adoptee.is_adopted && !model_pod_is_mirror(body);
        adoptee.is_bound = KUBE_OF(pod_parts, object)->spec->node_name[0] != '\0';
        return adoptee;
    }
    const int64_t replicas = adoptee.is_adopted ? model_replicas_of(body) : -1;
    adoptee.is_adopted = replicas >= 0; /* A revision has no replicas. */
    if (adoptee.is_adopted) {
        adoptee.replicas = (uint32_t)replicas;
        adoptee.revision = model_revision_of_body(body);
    }
    if (adoptee.is_adopted || (child_kind != NULL && !child_kind->standalone))
        adoptee.template_hash = hash_template(object);
    return adoptee;
}

/* Returns the fields of `object` that matter for adoption. They are cached once the object's
 * workload has been reconciled, so this is O(log n) from then on, and O(size of the object)
 * before. */
static struct adoptee adoptee_of(const struct control *control, const struct store_object *object)
{
    const struct control_workload *workload = workload_find(control, object->uid);
    return workload != NULL && workload_has_loaded(workload, object)
               ? workload->adoption.adoptee
               : read_adoptee(model_key_kind(object->key), object);
}

/* ---- Parents */

void adopted_recount(struct control *control, const uint8_t uid[static 16], boot_ms_t now_boot_ms)
{
    struct control_workload *workload = workload_find(control, uid);
    if (workload != NULL)
        workload->adoption.has_no_children = false;
    control_assignments_changed(control, uid, now_boot_ms);
}

void adopted_wake_parent(const struct reconcile_context *ctx,
                         const struct control_workload *workload)
{
    struct control_workload *parent =
        workload->adoption.has_parent ? workload_find(ctx->control, workload->adoption.parent_uid)
                                      : NULL;
    /* Notify only a parent that is neither a Pod nor of the child's own kind, so that notifications
     * cannot form a cycle. */
    if (parent == NULL || parent->controller->standalone ||
        parent->controller == workload->controller)
        return;
    adopted_recount(ctx->control, parent->uid, ctx->view->now.boot_ms);
}

void adopted_note_spec(const struct reconcile_context *ctx, struct control_workload *workload,
                       const struct store_object *stored)
{
    const struct bytes body = stored->body;
    struct model_owner parent;
    struct model_mirror mirror;
    bool has_parent = workload->is_mirror && model_pod_mirror_read(body, &mirror);
    if (has_parent)
        ARRAY_COPY(parent.uid, mirror.workload_uid);
    else
        has_parent =
            model_controller_of(body, &parent) && model_adopted_kind(model_key_kind(parent.key)) ==
                                                      model_kind_info(workload->controller->kind);
    /* An owner reference is user input, and can pair any UID with any kind and name. Ignore it if
     * the UID belongs to a different object. */
    if (has_parent) {
        const struct store_object *object = store_object_by_uid(ctx->view->store, parent.uid);
        has_parent = workload->is_mirror || object == NULL || string_equal(object->key, parent.key);
    }
    if (!has_parent || !ARRAY_EQUAL(parent.uid, workload->adoption.parent_uid))
        adopted_wake_parent(ctx, workload);
    workload->adoption.has_parent = has_parent;
    workload->adoption.adoptee = read_adoptee(model_kind_info(workload->controller->kind), stored);
    if (has_parent)
        memcpy(workload->adoption.parent_uid, parent.uid, sizeof(parent.uid));
}

/* ---- Children */

const struct store_object *adopted_object(const struct control *control, const struct store *store,
                                          const char *parent_key,
                                          const uint8_t parent_uid[static 16], const char *key)
{
    const struct model_kind_info *kind = model_key_kind(key);
    const struct store_object *object = store_object(store, key);
    if (object == NULL || kind == NULL || kind != model_adopted_kind(model_key_kind(parent_key)))
        return NULL;
    const struct adoptee adoptee = adoptee_of(control, object);
    return adoptee.is_adopted && memcmp(adoptee.controller_uid, parent_uid, 16) == 0 ? object
                                                                                     : NULL;
}

enum adopted_pod adopted_pod_state(const struct control *control, const struct store *store,
                                   const struct store_object *pod)
{
    const struct control_workload *workload = workload_find(control, pod->uid);
    enum adopted_pod state = ADOPTED_POD_ABSENT;
    if (workload != NULL && workload->once.has_ended)
        return ADOPTED_POD_FINISHED;
    STORE_BRIEFS_FOREACH (assignment, store, .workload_uid = pod->uid) {
        if (!state_is_finished(assignment->state))
            return ADOPTED_POD_ACTIVE;
        state = ADOPTED_POD_FINISHED;
    }
    if (state == ADOPTED_POD_ABSENT && !adoptee_of(control, pod).is_bound)
        return ADOPTED_POD_ACTIVE;
    return state;
}

bool adopted_is_free(const struct control *control, const struct store *store,
                     const struct store_object *child)
{
    struct model_owner owners[MODEL_OWNERS_MAX];
    size_t count = model_owners_of(child->body, owners);
    /* A ReplicaSet or ControllerRevision belongs to its first owner, whether or not that is marked
     * as its controller. It is therefore free only if it has no owner. */
    if (!model_key_kind(child->key)->standalone)
        return count == 0;
    return count < MODEL_OWNERS_MAX && !model_controller_of(child->body, &owners[0]) &&
           !model_pod_is_mirror(child->body) &&
           adopted_pod_state(control, store, child) != ADOPTED_POD_FINISHED;
}

/* ---- Pods that hold slots */

static bool adopts_into_slots(const struct control_workload *workload)
{
    return workload->controller->leased || workload->controller->per_node;
}

/* Splits the key of a Pod such as "db-2" into the key of a StatefulSet and an ordinal. */
static bool parse_member(const char *pod_key, char ret_set_key[static MODEL_KEY_TEXT_BYTES_MAX],
                         uint32_t *ret_ordinal)
{
    struct model_key pod, set;
    int64_t ordinal = 0;
    char *dash = model_key_parse(pod_key, &pod) ? strrchr(pod.name, '-') : NULL;
    if (dash == NULL || !model_number_parse(dash + 1, strlen(dash + 1), &ordinal) ||
        ordinal >= SLOTS_MAX || (dash[1] == '0' && dash[2] != '\0'))
        return false;
    *dash = '\0';
    *ret_ordinal = (uint32_t)ordinal;
    return model_key_set(&set, MODEL_KIND_STATEFULSET, pod.namespace_name, pod.name) &&
           model_key_format(&set, ret_set_key) != NULL;
}

/* Finds the slot that a Pod can hold. A StatefulSet has one only for the names of its pods. */
static bool find_slot(const char *parent_key, const char *pod_key, uint32_t *ret_ordinal)
{
    char set_key[MODEL_KEY_TEXT_BYTES_MAX];
    *ret_ordinal = 0;
    return !controller_of(parent_key)->leased ||
           (parse_member(pod_key, set_key, ret_ordinal) && string_equal(set_key, parent_key));
}

bool adopted_matches(const char *parent_key, struct bytes parent, const struct store_object *child)
{
    uint32_t ordinal;
    return (!model_key_kind(child->key)->standalone ||
            find_slot(parent_key, child->key, &ordinal)) &&
           model_workload_selects(model_key_kind(parent_key), parent, child->body);
}

/* Returns true if the workload has adopted the Pod `pod`. A deleted Pod still counts, because it
 * holds its slot until its containers have stopped. */
static bool is_child(const struct store *store, const struct control_workload *workload,
                     const struct control_workload *pod)
{
    const struct store_object *object = workload_object(store, pod);
    struct model_owner owner;
    if (object == NULL)
        return pod->adoption.has_parent && memcmp(pod->adoption.parent_uid, workload->uid, 16) == 0;
    return model_controller_of(object->body, &owner) && memcmp(owner.uid, workload->uid, 16) == 0 &&
           !model_pod_is_mirror(object->body);
}

/* Returns true if the Pod's controller-revision-hash names the workload's current template. */
static bool is_updated(const struct control_workload *workload, const struct store_object *pod)
{
    const struct model_kind_info *kind = model_kind_info(workload->controller->kind);
    char hash[MODEL_REVISION_HASH_BYTES];
    const char *label =
        model_pairs_text(&KUBE_METADATA(pod)->labels, kind->revisions->revision_label);
    const char *dash = strrchr(label, '-'); /* A StatefulSet puts its name before the hash. */
    return string_equal(dash != NULL ? dash + 1 : label,
                        model_revision_hash(kind, workload->template_hash, hash));
}

/* Stands for the template of an adopted Pod that differs from the workload's. */
#define OUTDATED_TEMPLATE 1

/* Returns the number of adopted Pods in slots. `visit` may be NULL. O(Pods in the namespace). */
static size_t each_slot_pod(const struct control *control, const struct store *store,
                            const struct control_workload *workload, slot_pod_visit visit,
                            void *context)
{
    struct model_key key;
    size_t count = 0;
    if (workload->adoption.has_no_children || !adopts_into_slots(workload) ||
        !model_key_parse(workload->key, &key))
        return 0;
    UNFINISHED_FOREACH (other, control, MODEL_KEY_PREFIX(&model_kind_pod, key.namespace_name)) {
        uint32_t ordinal;
        if (!find_slot(workload->key, other->key, &ordinal) || !is_child(store, workload, other))
            continue;
        const struct store_object *object = workload_object(store, other);
        const bool is_deleted = object == NULL || model_deletion_of(object->body).marked;
        const uint64_t template_hash = object != NULL && is_updated(workload, object)
                                           ? workload->template_hash
                                           : OUTDATED_TEMPLATE;
        if (visit != NULL)
            STORE_BRIEFS_FOREACH (assignment, store, .workload_uid = other->uid) {
                struct store_assignment_brief own = *assignment;
                own.ordinal = ordinal;
                own.template_hash = template_hash;
                own.object_generation = ADOPTED_GENERATION;
                /* Show a deleted Pod as stopping, even if its node has not reported that yet. */
                if (is_deleted) {
                    own.state = WIRE_ASSIGNMENT_STATE_STOPPING;
                    own.ready = false;
                }
                visit(context, &own);
            }
        count++;
    }
    return count;
}

void adopted_each_in_slots(const struct control *control, const struct store *store,
                           const struct control_workload *workload, slot_pod_visit visit,
                           void *context)
{
    STORE_BRIEFS_FOREACH (assignment, store, .workload_uid = workload->uid)
        visit(context, assignment);
    (void)each_slot_pod(control, store, workload, visit, context);
}

/* Returns true if a StatefulSet, even a deleted one, has a pod with the name of this Pod. */
static bool set_has_name(const struct reconcile_context *ctx, const char *pod_key)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    uint32_t ordinal;
    if (!parse_member(pod_key, key, &ordinal))
        return false;
    NAMESAKES_FOREACH (set, ctx->control, key) {
        const struct wire_slot slot = workload_slot(set, ordinal);
        STORE_BRIEFS_FOREACH (assignment, ctx->view->store, .slot = &slot)
            if (!state_is_finished(assignment->state))
                return true;
    }
    return false;
}

/* Returns true if a standalone Pod has the name of the StatefulSet's pod. An adopted one that runs
 * nowhere does not count, so that the slot fails over. */
static bool pod_has_name(const struct reconcile_context *ctx, const struct control_workload *set,
                         uint32_t ordinal)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    NAMESAKES_FOREACH (pod, ctx->control,
                       records_pod_key(set, &(struct admission_record){0}, ordinal, key)) {
        const struct store_object *object = workload_object(ctx->view->store, pod);
        if (workload_holder(ctx->view, pod) != 0 ||
            (object != NULL && !model_pod_is_mirror(object->body) &&
             !is_child(ctx->view->store, set, pod)))
            return true;
    }
    return false;
}

/* Returns true if this node runs a Pod that the DaemonSet is about to adopt. */
static bool awaits_adoption(const struct reconcile_context *ctx, const struct control_workload *set)
{
    const struct store *store = ctx->view->store;
    const struct store_object *parent = workload_object(store, set);
    char prefix[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_key key;
    if (parent == NULL || !model_key_parse(set->key, &key))
        return false;
    model_key_prefix(&model_kind_pod, key.namespace_name, prefix);
    PODS_FOREACH (pod, ctx->control) {
        const struct store_object *object = workload_object(store, pod->workload);
        if (object != NULL && string_has_prefix(object->key, prefix) && pod_is_active(pod) &&
            adopted_is_free(ctx->control, store, object) &&
            adopted_matches(set->key, parent->body, object))
            return true;
    }
    return false;
}

bool adopted_blocks_slot(const struct reconcile_context *ctx,
                         const struct control_workload *workload, uint32_t ordinal)
{
    if (workload->controller->standalone)
        return set_has_name(ctx, workload->key);
    if (workload->controller->per_node)
        return awaits_adoption(ctx, workload);
    return workload->controller->leased && pod_has_name(ctx, workload, ordinal);
}

/* ---- Counting */

struct tally {
    const struct control *control;
    const struct control_view *view;
    const struct model_workload *spec; /* The spec of the topmost workload. */
    const char *key;
    const uint8_t *uid;
    struct adopted adopted;
};

static struct tally tally_of(const struct control *control, const struct control_view *view,
                             const struct model_workload *spec, const char *key,
                             const uint8_t uid[static 16])
{
    return (struct tally){control, view, spec, key, uid, {.changes_boot_ms = BOOT_MS_NEVER}};
}

static void count_pod(struct tally *tally, const struct store_assignment_brief *assignment)
{
    const struct instant now = tally->view->now;
    const struct pod_info pod_info = pod_info_of(assignment);
    uint64_t in_ms;
    if (!state_is_active(pod_info.state))
        return;
    tally->adopted.pods.active++;
    tally->adopted.pods.ready += pod_info.ready;
    tally->adopted.pods.available +=
        pod_info_is_available(&pod_info, tally->spec->min_ready_seconds, now.wall_ms, &in_ms);
    if (in_ms != UINT64_MAX && now.boot_ms + in_ms < tally->adopted.changes_boot_ms)
        tally->adopted.changes_boot_ms = now.boot_ms + in_ms;
}

static void add_counts(struct pod_counts *sum, const struct pod_counts *more)
{
    sum->active += more->active;
    sum->ready += more->ready;
    sum->available += more->available;
    sum->updated += more->updated;
}

static void count_child(struct tally *tally, const char *key)
{
    const struct store *store = tally->view->store;
    const struct store_object *object =
        adopted_object(tally->control, store, tally->key, tally->uid, key);
    if (object == NULL)
        return;
    struct adopted *sum = &tally->adopted;
    struct tally child = tally_of(tally->control, tally->view, tally->spec, key, object->uid);
    struct pod_counts *pods = &child.adopted.pods;
    sum->any = true;
    STORE_BRIEFS_FOREACH (assignment, store, .workload_uid = object->uid)
        count_pod(&child, assignment);
    if (model_key_kind(key)->standalone) {
        uint32_t active = adopted_pod_state(tally->control, store, object) == ADOPTED_POD_ACTIVE;
        *pods = (struct pod_counts){.active = active,
                                    .ready = active && pods->ready > 0,
                                    .available = active && pods->available > 0};
        sum->current += active;
    } else {
        const struct store_object *parent = store_object(store, tally->key);
        const struct adoptee set = adoptee_of(tally->control, object);
        const uint32_t replicas = set.replicas;
        OWNED_FOREACH (owned, &tally->control->tasks, key)
            count_child(&child, owned->child);
        if (parent != NULL &&
            adoptee_of(tally->control, parent).template_hash == set.template_hash) {
            sum->revision = set.revision;
            pods->updated = pods->active;
            sum->current += replicas;
        } else {
            sum->old += replicas > pods->active ? replicas : pods->active;
            sum->old_available += pods->available;
        }
    }
    add_counts(&sum->pods, pods);
    if (child.adopted.changes_boot_ms < sum->changes_boot_ms)
        sum->changes_boot_ms = child.adopted.changes_boot_ms;
}

static struct adopted count(const struct control *control, const struct control_view *view,
                            const struct control_workload *workload,
                            const struct model_workload *spec)
{
    struct tally tally = tally_of(control, view, spec, workload->key, workload->uid);
    if (!workload->adoption.has_no_children && !adopts_into_slots(workload) &&
        model_adopted_kind(model_kind_info(spec->kind)) != NULL)
        OWNED_FOREACH (owned, &control->tasks, workload->key)
            count_child(&tally, owned->child);
    return tally.adopted;
}

uint32_t adopted_limit_slots(const struct reconcile_context *ctx, struct control_workload *workload,
                             uint32_t slots_count)
{
    const struct model_workload *spec = workload->spec;
    const struct adopted adopted = count(ctx->control, ctx->view, workload, spec);
    uint32_t used_count = 0, last_ordinal = 0;
    uint32_t surge, unavailable;
    workload->adoption.has_no_children =
        !adopted.any && each_slot_pod(ctx->control, ctx->view->store, workload, NULL, NULL) == 0;
    slots_count = less(slots_count, adopted.current);
    if (adopted.old == 0)
        return slots_count;
    /* Old replicas use up the surge, but never cause a running pod to stop. */
    model_strategy_resolve(&spec->strategy, spec->replicas, &surge, &unavailable);
    STORE_BRIEFS_FOREACH (assignment, ctx->view->store, .workload_uid = workload->uid) {
        /* Assignments are ordered by slot. A scale-down leaves gaps between the slots. */
        used_count += used_count == 0 || assignment->ordinal != last_ordinal;
        last_ordinal = assignment->ordinal;
    }
    uint32_t allowed =
        spec->strategy.recreate || spec->paused ? 0 : less(slots_count + surge, adopted.old);
    allowed = allowed > used_count ? allowed : used_count;
    return allowed < slots_count ? allowed : slots_count;
}

void adopted_show(const struct control *control, const struct control_view *view,
                  const struct control_workload *workload, struct workload_view *ret_view)
{
    ret_view->adopted = count(control, view, workload, ret_view->spec);
    add_counts(&ret_view->pods, &ret_view->adopted.pods);
    if (ret_view->adopted.changes_boot_ms < ret_view->changes_boot_ms)
        ret_view->changes_boot_ms = ret_view->adopted.changes_boot_ms;
}
