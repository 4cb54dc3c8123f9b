#include "src/core/controllers/deletion/namespaces.h"

#include <string.h>

#include "base/array.h"
#include "base/text.h"
#include "model/object/finalizers.h"
#include "model/object/namespace.h"
#include "src/core/controllers/control_internal.h"
#include "src/core/controllers/deletion/custom_objects.h"
#include "store/hlc.h"

/* A terminating Namespace is reconciled whenever one of its objects is deleted, but not when a pod
 * stops, so it also polls. The interval grows with the time that it has been terminating. */
#define RECHECK_MS_MIN  50
#define RECHECK_MS_MAX  2000
#define RECHECK_DIVISOR 30

/* Returns true if the object was created in a Namespace whose deletion this node has not seen.
 * That Namespace may not have arrived yet. `terminating` may be NULL. */
static bool is_in_other_namespace(const struct store *store, const char *namespace_key,
                                  const struct store_object *terminating,
                                  const struct store_object *object)
{
    const uint8_t *uid = store_namespace_uid(store, object->key);
    return uid != NULL && !store_has_tombstone(store, namespace_key, uid) &&
           (terminating == NULL || !ARRAY_EQUAL(terminating->uid, uid));
}

/* Returns true if a terminating Namespace deletes the object now. A newer object is left to the
 * rules for deleted namespaces. Objects that only controllers write are deleted with their owners,
 * which need them until then. */
static bool deletes(const struct store *store, const struct store_object *namespace,
                    const struct store_object *object)
{
    return model_key_kind(object->key)->writable &&
           (object->version.hlc < namespace->version.hlc ||
            object->created_wall_ms < hlc_wall_ms(namespace->version.hlc)) &&
           !is_in_other_namespace(store, namespace->key, namespace, object);
}

/* Applies the rules of proto/state.md 3.11. An object records the UID of the Namespace in which it
 * was created, and is kept unless this node has seen the deletion of that UID. Timestamps can only
 * save further objects, and never override that check. */
bool namespaces_has_lost(const struct object_view *view)
{
    const struct store_object *object = view->object;
    struct model_key key, namespace;
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    if (!model_key_parse(object->key, &key) || key.namespace_name[0] == '\0' ||
        !model_key_set(&namespace, MODEL_KIND_NAMESPACE, "", key.namespace_name))
        return false;
    const struct store_object *current =
        store_object(view->store, model_key_format(&namespace, text));
    if (current != NULL && model_deletion_of(current->body).marked &&
        deletes(view->store, current, object))
        return true;
    uint64_t deleted_hlc = store_last_deletion(view->store, text);
    if (deleted_hlc == 0 || is_in_other_namespace(view->store, text, NULL, object))
        return false;
    wall_ms_t deleted_wall_ms = hlc_wall_ms(deleted_hlc);
    bool is_older = object->version.hlc < deleted_hlc;
    if (current != NULL)
        return is_older && object->created_wall_ms < deleted_wall_ms &&
               object->created_wall_ms < current->created_wall_ms;
    if (store_namespace_uid(view->store, object->key) != NULL &&
        !model_kind_info(key.kind)->owns_volume_data)
        return true;
    /* Compare both the version and the creation time with the deletion (proto/state.md 2). */
    return object->created_wall_ms <= deleted_wall_ms &&
           (is_older || !hlc_is_future(deleted_wall_ms, view->now.wall_ms));
}

/* ---- Pods go first (docs/adr/0143) */

static bool runs_pods(const struct model_kind_info *kind)
{
    return kind->pod_keys != NULL || kind->jobs != NULL;
}

static bool isolates_pods(const struct model_kind_info *kind)
{
    static const bool kinds[MODEL_KINDS_COUNT] = {[MODEL_KIND_NETWORKPOLICY] = true};
    return kinds[kind->kind];
}

static bool waits_for(const struct model_kind_info *kind, enum namespace_pods pods)
{
    return pods == NAMESPACE_PODS_STOPPING ? !runs_pods(kind)
                                           : pods == NAMESPACE_PODS_KEPT && isolates_pods(kind);
}

struct pod_search {
    const struct object_view *view;
    enum namespace_pods pods;
};

/* Finds a pod of a deleted workload that has not stopped. A pod on an unreachable node does not
 * count, because that node may never return. */
static bool find_pod(void *context, const struct wire_assignment *assignment)
{
    struct pod_search *search = context;
    const struct store *store = search->view->store;
    if (state_is_finished(assignment->state) ||
        store_assignment_is_awaited(store, assignment->node, assignment->pod_uid))
        return true;
    const struct store_object *workload = store_object_by_uid(store, assignment->slot.workload_uid);
    if (workload == NULL)
        search->pods = NAMESPACE_PODS_STOPPING;
    else if (model_deletion_of(workload->body).marked)
        search->pods = model_deletion_of(workload->body).foreground ? NAMESPACE_PODS_STOPPING
                                                                    : NAMESPACE_PODS_KEPT;
    return search->pods != NAMESPACE_PODS_STOPPING;
}

static enum namespace_pods find_pods(const struct object_view *view, const char *name)
{
    struct pod_search search = {.view = view, .pods = NAMESPACE_PODS_NONE};
    MODEL_KINDS_FOREACH (info) {
        if (runs_pods(info))
            STORE_OBJECTS_FOREACH (object, view->store, MODEL_KEY_PREFIX(info, name))
                /* A workload that has yet to be deleted, or a Pod that its finalizers keep. */
                if (model_deletion_of(object->body).marked
                        ? info->standalone
                        : namespaces_has_lost(&(struct object_view){
                              .object = object, .store = view->store, .now = view->now}))
                    return NAMESPACE_PODS_STOPPING;
    }
    store_each_assignment_by_name(view->store, name, NULL, find_pod, &search);
    return search.pods;
}

bool namespaces_defer_deletion(const struct object_view *view, boot_ms_t *ret_retry_boot_ms)
{
    const struct model_kind_info *kind = model_key_kind(view->object->key);
    struct namespace_survey *survey = view->survey;
    struct model_key key, namespace;
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    if (kind == NULL || !kind->writable || runs_pods(kind) ||
        !model_key_parse(view->object->key, &key) ||
        !model_key_set(&namespace, MODEL_KIND_NAMESPACE, "", key.namespace_name))
        return false;
    const struct store_object *current =
        store_object(view->store, model_key_format(&namespace, text));
    if (current != NULL ? !model_deletion_of(current->body).marked
                        : !isolates_pods(kind) || store_last_deletion(view->store, text) == 0)
        return false;
    if (!string_equal(survey->name, key.namespace_name)) {
        TEXT_COPY(survey->name, key.namespace_name);
        survey->pods = find_pods(view, key.namespace_name);
    }
    *ret_retry_boot_ms = current != NULL ? BOOT_MS_NEVER : view->now.boot_ms + RECHECK_MS_MAX;
    return waits_for(kind, survey->pods);
}

/* ---- The controller */

struct search {
    const struct store *store;
    const struct store_object *namespace;
    enum namespace_pods pods;
    bool found;
    bool can_delete; /* One of the objects can be deleted now. */
};

static void find_objects(struct search *search, const char *prefix)
{
    STORE_OBJECTS_FOREACH (object, search->store, prefix) {
        const bool is_marked = model_deletion_of(object->body).marked;
        if (!is_marked && !deletes(search->store, search->namespace, object))
            continue;
        search->found = true;
        search->can_delete = !is_marked && !waits_for(model_key_kind(object->key), search->pods);
        if (search->can_delete)
            return;
    }
}

static void find_contents(struct search *search, const char *name)
{
    char prefix[MODEL_KEY_TEXT_BYTES_MAX];
    for (int kind = 0; kind < MODEL_KINDS_COUNT && !search->can_delete; kind++) {
        const struct model_kind_info *info = model_kind_info((enum model_kind)kind);
        if (info->namespaced && info->writable)
            find_objects(search, model_key_prefix(info, name, prefix));
    }
    prefix[0] = '\0';
    while (!search->can_delete && custom_objects_next_prefix(search->store, name, prefix))
        find_objects(search, prefix);
}

static boot_ms_t recheck_delay_ms(const struct object_view *view)
{
    wall_ms_t since_ms = hlc_wall_ms(view->object->version.hlc);
    uint64_t delay_ms =
        view->now.wall_ms > since_ms ? (view->now.wall_ms - since_ms) / RECHECK_DIVISOR : 0;
    return delay_ms < RECHECK_MS_MIN   ? RECHECK_MS_MIN
           : delay_ms > RECHECK_MS_MAX ? RECHECK_MS_MAX
                                       : delay_ms;
}

static bool concerns(const struct object_view *view)
{
    return model_key_kind(view->object->key) == &model_kind_namespace &&
           model_deletion_of(view->object->body).marked;
}

static boot_ms_t reconcile(const struct object_view *view, const struct object_writer *writer)
{
    struct model_key key;
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    buf_auto_t body = BUF_INIT;
    if (!model_key_parse(view->object->key, &key))
        return BOOT_MS_NEVER;
    struct search search = {
        .store = view->store, .namespace = view->object, .pods = find_pods(view, key.name)};
    if (search.pods != NAMESPACE_PODS_STOPPING)
        find_contents(&search, key.name);
    if (search.can_delete)
        object_queue_contents(writer);
    if (search.found || search.pods != NAMESPACE_PODS_NONE)
        return view->now.boot_ms + recheck_delay_ms(view);
    if (model_namespace_release(view->object->body, &body))
        object_submit(writer, &(struct control_write){.key = model_key_format(&key, text),
                                                      .body = {body.data, body.size_bytes}});
    return BOOT_MS_NEVER;
}

const struct object_controller object_controller_namespaces = {
    .concerns = concerns, .finalizes = true, .reconcile = reconcile};
