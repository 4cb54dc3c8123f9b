/* Adoption and orphaning (docs/adr/0077).
 *
 * A ReplicaSet, ReplicationController, StatefulSet or DaemonSet adopts the standalone Pods that
 * match its selector and have no controller, and a Deployment adopts such ReplicaSets. Each
 * releases what no longer matches, and removes the adopted replicas that it does not need (a Pod in
 * a slot is removed by pods/stop_duplicates.c). workloads/adopted.c counts the others. */
#include "model/object/adoption.h"

#include "base/array.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_slice.h"
#include "model/object/finalizers.h"
#include "model/pod/mirror.h"
#include "src/core/controllers/reconcile/object_controller.h"
#include "src/core/controllers/state/members.h"
#include "src/core/controllers/state/owner_index.h"
#include "src/core/controllers/state/workloads.h"

/* Delay before a pass resumes after it has used up its budget. */
#define PAUSE_MS 20

struct keys {
    char **items;
    size_t count, capacity;
};

static void keys_add(struct keys *keys, const char *key)
{
    MEM_GROW(keys->items, keys->count, keys->capacity);
    keys->items[keys->count++] = mem_strdup(key);
}

static void keys_fini(struct keys *keys)
{
    for (size_t i = 0; i < keys->count; i++)
        mem_free(keys->items[i]);
    mem_free(keys->items);
}

static void set_replicas(const struct object_writer *writer, struct bytes body, uint32_t replicas)
{
    object_change(writer, object_patched(body, json_pack("{s:{s:I}}", "spec", "replicas",
                                                         (json_int_t)replicas)));
}

/* ---- Adopting and releasing */

struct pass {
    const struct object_view *view;
    const struct object_writer *writer;
    struct model_key key; /* The object being reconciled. */
    uint8_t uid[16];
};

/* Adopts or releases one object. */
static void consider(struct pass *pass, const char *parent_key, const char *child_key)
{
    const struct store *store = pass->view->store;
    const struct store_object *parent = store_object(store, parent_key);
    const struct store_object *child = store_object(store, child_key);
    struct model_key key;
    if (parent == NULL || child == NULL || !model_key_parse(parent_key, &key))
        return;
    bool is_owned =
        adopted_object(pass->view->control, store, parent_key, parent->uid, child_key) != NULL;
    if ((!is_owned && !adopted_is_free(pass->view->control, store, child)) ||
        is_owned == adopted_matches(parent_key, parent->body, child) ||
        model_deletion_of(parent->body).marked || model_deletion_of(child->body).marked ||
        model_is_revision(parent_key, parent->body))
        return;
    buf_auto_t body = BUF_INIT;
    if (is_owned)
        model_remove_owner(child->body, parent->uid, &body);
    else
        model_add_owner(child->body, &key, parent->uid, &body);
    object_submit(pass->writer,
                  &(struct control_write){.key = child_key, .body = {body.data, body.size_bytes}});
}

/* Pairs the object with each workload of `kind` in its namespace. Iterating over workloads rather
 * than objects skips the many revisions. Writes add workloads, but never remove one. */
static void consider_all(struct pass *pass, const struct model_kind_info *kind, bool are_parents)
{
    char own[MODEL_KEY_TEXT_BYTES_MAX];
    model_key_format(&pass->key, own);
    UNFINISHED_FOREACH (other, pass->view->control,
                        MODEL_KEY_PREFIX(kind, pass->key.namespace_name)) {
        if (object_writer_is_over_budget(pass->writer))
            return;
        consider(pass, are_parents ? other->key : own, are_parents ? own : other->key);
    }
}

static bool has_shared_history(const struct model_kind_info *kind)
{
    return kind->revisions != NULL && kind->revisions->shares_revisions;
}

/* Adopts the ControllerRevisions that an earlier workload of the same name has orphaned. */
static void adopt_history(struct pass *pass, const struct model_kind_info *kind)
{
    char prefix[MODEL_KEY_TEXT_BYTES_MAX], own[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_key revision;
    struct keys keys = {.items = NULL};
    if (!has_shared_history(kind) || !model_revision_key(&pass->key, 0, &revision))
        return;
    model_key_format(&revision, prefix);
    strrchr(prefix, '-')[1] = '\0';
    STORE_OBJECTS_FOREACH (object, pass->view->store, prefix)
        keys_add(&keys, object->key);
    for (size_t i = 0; i < keys.count; i++)
        consider(pass, model_key_format(&pass->key, own), keys.items[i]);
    keys_fini(&keys);
}

/* ---- Removing surplus replicas */

/* Scales the old ReplicaSets down as far as maxUnavailable allows. */
static void scale_sets_down(const struct pass *pass, const char *key, const struct keys *owned)
{
    const struct workload_view *workload = pass->view->workload;
    const struct model_workload *spec = workload->spec;
    uint32_t surge, unavailable;
    model_strategy_resolve(&spec->strategy, spec->replicas, &surge, &unavailable);
    uint32_t covered = workload->pods.available - workload->adopted.old_available + unavailable;
    uint32_t needed = spec->replicas > covered ? spec->replicas - covered : 0;
    uint32_t wanted = spec->replicas;
    for (size_t i = 0;
         i < owned->count && !spec->paused && !object_writer_is_over_budget(pass->writer); i++) {
        const struct store_object *set =
            adopted_object(pass->view->control, pass->view->store, key, pass->uid, owned->items[i]);
        if (set == NULL)
            continue;
        uint32_t *left = adopted_is_current(pass->view->store, key, set) ? &wanted : &needed;
        uint32_t replicas = (uint32_t)model_replicas_of(set->body);
        if (replicas > *left)
            set_replicas(pass->writer, set->body, *left);
        *left -= replicas < *left ? replicas : *left;
    }
}

/* Scales down the ReplicaSets that the workload has adopted. Surplus adopted Pods are not handled
 * here: the node that ranks the pods for a scale-down deletes them (rollouts/planner.c). */
static void remove_surplus(const struct pass *pass, const struct model_kind_info *adopted)
{
    const struct object_view *view = pass->view;
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    struct keys owned = {.items = NULL};
    if (view->workload == NULL || !view->workload->adopted.any || adopted->standalone)
        return;
    OWNED_FOREACH (item, &view->control->tasks, view->object->key)
        keys_add(&owned, item->child);
    scale_sets_down(pass, model_key_format(&pass->key, key), &owned);
    keys_fini(&owned);
}

/* ---- The controller */

/* Returns true if the namespace of the object has a workload of this kind. Without `control`,
 * assumes that it has. */
static bool has_neighbors(const struct object_view *view, const struct model_kind_info *kind)
{
    return view->control == NULL || namespace_has_workloads(view->control, kind, view->object->key);
}

static bool concerns(const struct object_view *view)
{
    const struct model_kind_info *kind = model_key_kind(view->object->key);
    const struct model_kind_info *adopted = model_adopted_kind(kind);
    bool found = adopted != NULL && (has_shared_history(kind) || has_neighbors(view, adopted));
    for (int other = 0; other < MODEL_KINDS_COUNT && kind != NULL && !found; other++) {
        const struct model_kind_info *parent = model_kind_info((enum model_kind)other);
        found = model_adopted_kind(parent) == kind && has_neighbors(view, parent);
    }
    return found && !model_is_revision(view->object->key, view->object->body);
}

static boot_ms_t reconcile(const struct object_view *view, const struct object_writer *writer)
{
    struct pass pass = {.view = view, .writer = writer};
    if (!model_key_parse(view->object->key, &pass.key))
        return BOOT_MS_NEVER;
    const struct model_kind_info *kind = model_kind_info(pass.key.kind);
    const struct model_kind_info *adopted = model_adopted_kind(kind);
    ARRAY_COPY(pass.uid, view->object->uid);
    if (adopted != NULL) {
        remove_surplus(&pass, adopted);
        adopt_history(&pass, kind);
        consider_all(&pass, adopted, false);
    }
    for (int other = 0; other < MODEL_KINDS_COUNT; other++)
        if (model_adopted_kind(model_kind_info((enum model_kind)other)) == kind)
            consider_all(&pass, model_kind_info((enum model_kind)other), true);
    if (object_writer_is_over_budget(writer))
        return view->now.boot_ms + PAUSE_MS;
    return BOOT_MS_NEVER;
}

const struct object_controller object_controller_adoption = {.concerns = concerns,
                                                             .reconcile = reconcile};

/* ---- Orphaning */

/* Returns the replicas of an owned ReplicaSet, or of a revision's orphaned pods. */
static uint32_t replicas_of(const struct object_view *view, const char *key)
{
    const struct store_object *revision = store_object(view->store, key);
    uint32_t count = 0;
    if (revision == NULL || model_adopted_kind(model_key_kind(key)) == NULL)
        return 0;
    if (model_replicas_of(revision->body) >= 0)
        return (uint32_t)model_replicas_of(revision->body);
    /* Any Pod can name the revision as its owner. Only one with the revision's spec shows that such
     * a replica was admitted. */
    json_auto_t *admitted = model_pod_mirror_spec(revision->body);
    OWNED_FOREACH (owned, &view->control->tasks, key) {
        const struct store_object *pod =
            adopted_object(view->control, view->store, key, revision->uid, owned->child);
        if (pod == NULL ||
            adopted_pod_state(view->control, view->store, pod) == ADOPTED_POD_FINISHED)
            continue;
        json_auto_t *spec = slice_parse(KUBE_OF(pod_parts, pod)->spec->json);
        json_object_del(spec, "nodeName");
        count += json_equal(spec, admitted) != 0;
    }
    return count;
}

/* Turns a Deployment's revisions into ReplicaSets that keep their pods. The current one also gets
 * the replicas that had no pod. */
static void revive_revisions(const struct object_view *view, const struct object_writer *writer,
                             const struct keys *owned)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    const struct model_workload *spec = view->workload->spec;
    uint32_t total = 0;
    TEXT_COPY(key, view->object->key);
    for (size_t i = 0; i < owned->count; i++)
        total += replicas_of(view, owned->items[i]);
    for (size_t i = 0; i < owned->count && !object_writer_is_over_budget(writer); i++) {
        const struct store_object *object = store_object(view->store, owned->items[i]);
        if (object == NULL || !model_is_revision(object->key, object->body) ||
            !model_kind_is_workload(model_key_kind(object->key)))
            continue;
        bool fills = spec->replicas > total && adopted_is_current(view->store, key, object);
        set_replicas(writer, object->body,
                     replicas_of(view, object->key) + (fills ? spec->replicas - total : 0));
    }
}

bool adoption_orphan_dependents(const struct object_view *view, const struct object_writer *writer)
{
    struct keys owned = {.items = NULL};
    uint8_t uid[16];
    bool done = true;
    ARRAY_COPY(uid, view->object->uid);
    if (!model_key_kind(view->object->key)->standalone)
        STORE_BRIEFS_FOREACH (assignment, view->store, .workload_uid = uid)
            if (member_of(view->cluster, assignment->node) != NULL)
                return false;
    if (pending_from(view->control, uid, 0) != NULL)
        return false;
    OWNED_FOREACH (item, &view->control->tasks, view->object->key)
        keys_add(&owned, item->child);
    if (view->workload != NULL)
        revive_revisions(view, writer, &owned);
    for (size_t i = 0; i < owned.count; i++) {
        const struct store_object *object = store_object(view->store, owned.items[i]);
        if (object == NULL || !model_key_kind(object->key)->writable ||
            !model_is_owned_by(object->body, uid))
            continue;
        done = false; /* The next pass verifies the write. */
        bool awaits_replicas = model_kind_is_workload(model_key_kind(object->key)) &&
                               model_is_revision(object->key, object->body);
        if (!object_writer_is_over_budget(writer) && !awaits_replicas)
            object_own(writer, owned.items[i], false);
    }
    keys_fini(&owned);
    return done;
}
