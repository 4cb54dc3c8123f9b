/* Removes the protection finalizer from a deleted PVC once no pod uses it. The deletion adds that
 * finalizer (step/records/finalizers.c), and placement_constraints.c keeps new pods from using the
 * PVC. */
#include "controllers/pvc_protection.h"

#include <string.h>

#include "base/bytes.h"
#include "base/text.h"
#include "model/encoding/json_search.h"
#include "model/object/finalizers.h"
#include "src/core/controllers/reconcile/object_controller.h"
#include "src/core/controllers/state/members.h"
#include "src/core/controllers/state/workloads.h"
#include "src/core/controllers/volumes/placement_constraints.h"

/* Nothing triggers this controller when a pod stops, so it polls at this interval. */
#define RECHECK_MS 500
/* The work budget that ruling out one pod uses; see RUN_BYTES_MAX. */
#define POD_SEARCH_BYTES 32

struct user_search {
    const struct control *control;
    struct control_view view;
    struct model_key pvc;
    uint64_t node; /* The only node on which a pod can mount the PVC, or 0. */
    /* The template of the previous assignment, which most of its workload's pods share. */
    uint8_t workload_uid[16];
    uint64_t template_hash, mutation;
    struct model_workload spec;
    bool has_template; /* False if this node does not have it. `spec` is then meaningless. */
    size_t cost_bytes; /* What to add to `control.run_bytes`. */
    bool found;
};

static bool decode_template(struct user_search *search, struct bytes body)
{
    struct error ignored = ERROR_INIT;
    search->cost_bytes += 2 * body.size_bytes; /* Finding the body may have decoded it too. */
    model_workload_fini(&search->spec);
    search->spec = (struct model_workload){.name = NULL};
    return body.size_bytes > 0 && model_workload_decode(body, &search->spec, &ignored) == 0;
}

static void load_template(struct user_search *search, const struct wire_assignment *assignment)
{
    if (memcmp(search->workload_uid, assignment->slot.workload_uid, 16) == 0 &&
        search->template_hash == assignment->template_hash &&
        search->mutation == assignment->mutation)
        return;
    memcpy(search->workload_uid, assignment->slot.workload_uid, 16);
    search->template_hash = assignment->template_hash;
    search->mutation = assignment->mutation;
    search->has_template = decode_template(
        search, control_assignment_body(search->control, &search->view, assignment));
}

/* Returns false if the pod certainly does not mount the PVC, which rules out most pods without
 * decoding their template. A pod can mount it only if the workload's text contains the PVC's name,
 * or if that name contains the workload's, as with a StatefulSet. */
static bool may_mount(struct user_search *search, const struct wire_assignment *assignment)
{
    const uint8_t *uid = assignment->slot.workload_uid;
    const struct control_workload *workload = workload_find(search->control, uid);
    const struct store_object *object =
        workload != NULL ? workload_object(search->view.store, workload) : NULL;
    if (object == NULL || !workload->spec_valid || assignment->mutation != 0 ||
        workload->hlc != object->version.hlc ||
        workload->template_hash != assignment->template_hash)
        return true;
    search->cost_bytes += POD_SEARCH_BYTES;
    return model_json_contains(bytes_of_string(search->pvc.name), model_key_name(object->key), 0) ||
           model_json_contains(object->body, search->pvc.name, 0);
}

static bool find_user(void *context, const struct wire_assignment *assignment)
{
    struct user_search *search = context;
    const struct model_workload *spec = &search->spec;
    const uint32_t ordinal = assignment->slot.ordinal;
    if (state_is_finished(assignment->state) ||
        store_assignment_is_awaited(search->view.store, assignment->node, assignment->pod_uid) ||
        !may_mount(search, assignment))
        return true;
    load_template(search, assignment);
    /* Without the template, assume that the pod mounts the PVC if its node has access to the
     * data. */
    if (!search->has_template) {
        search->found = search->node == 0 || search->node == assignment->node;
        return !search->found;
    }
    for (size_t i = 0; i < spec->claims_count && !search->found; i++) {
        struct model_key key;
        search->found = model_claim_of_slot(spec, &spec->claims[i], ordinal, &key) &&
                        string_equal(key.name, search->pvc.name);
    }
    return !search->found;
}

/* Returns the node that has the PVC's data, or 0 if it is not known or any node can mount it. */
static uint64_t find_only_node(const struct store *store, const char *pvc_key)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_binding binding;
    const struct store_object *pvc = store_object(store, pvc_key);
    const struct store_object *object =
        pvc != NULL && model_binding_key(pvc_key, pvc->uid, key) ? store_object(store, key) : NULL;
    return MODEL_BINDING_OF(object, &binding) && !binding.anywhere && binding.moving_to == 0
               ? binding.node
               : 0;
}

static bool has_user(const struct control *control, const struct store *store, const char *key,
                     size_t *cost_bytes)
{
    struct user_search search = {.control = control, .view = {.store = store}};
    if (model_key_kind(key) != &model_kind_persistentvolumeclaim ||
        !model_key_parse(key, &search.pvc))
        return false;
    search.node = find_only_node(store, key);
    store_each_assignment_by_name(store, search.pvc.namespace_name, NULL, find_user, &search);
    model_workload_fini(&search.spec);
    *cost_bytes += search.cost_bytes;
    return search.found;
}

bool control_pvc_is_in_use(const struct control *control, const struct store *store,
                           const char *key)
{
    size_t cost_bytes = 0;
    return has_user(control, store, key, &cost_bytes);
}

/* Returns true if the volume's node may be running its pods on the other side of a partition. */
static bool may_have_hidden_users(const struct object_view *view)
{
    struct model_binding binding;
    return view->lacks_majority && volumes_binding(view->cluster, view->object, &binding) &&
           (binding.anywhere || member_of(view->cluster, binding.node) == NULL);
}

static bool concerns(const struct object_view *view)
{
    if (model_key_kind(view->object->key) != &model_kind_persistentvolumeclaim)
        return false;
    const struct model_deletion deletion = model_deletion_of(view->object->body);
    return deletion.marked && deletion.protects;
}

static boot_ms_t reconcile(const struct object_view *view, const struct object_writer *writer)
{
    size_t cost_bytes = 0;
    const bool is_kept = may_have_hidden_users(view) ||
                         has_user(view->control, view->store, view->object->key, &cost_bytes);
    object_writer_charge(writer, cost_bytes);
    if (is_kept)
        return view->now.boot_ms + RECHECK_MS;
    object_release(writer, MODEL_FINALIZER_PVC_PROTECTION);
    return BOOT_MS_NEVER;
}

const struct object_controller object_controller_pvc_protection = {
    .concerns = concerns, .finalizes = true, .reconcile = reconcile};
