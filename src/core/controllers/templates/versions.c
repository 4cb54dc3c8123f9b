/* Looks up the workload version that a pod runs. A pod is admitted, started and counted by the
 * version in its assignment, whether current or historical. An edit affects a slot's next pod,
 * never an existing assignment (docs/adr/0009). */
#include "model/object/scale_decision.h"
#include "src/core/controllers/admission/admission.h"
#include "src/core/controllers/state/workloads.h"
#include "src/core/controllers/templates/template_retention.h"
#include "src/core/controllers/templates/templates.h"

const struct kube_scale_decision *workload_decision(const struct store *store, const char *key)
{
    char decision[MODEL_KEY_TEXT_BYTES_MAX];
    const struct store_object *object =
        model_decision_key(key, decision) ? store_object(store, decision) : NULL;
    return KUBE_OF(scale_decision, object);
}

void workload_apply_autoscaling(const struct store *store, const char *key,
                                struct model_workload *spec)
{
    const struct kube_scale_decision *decision = workload_decision(store, key);
    const struct store_object *target = decision->is_set ? store_object(store, key) : NULL;
    if (target != NULL)
        spec->replicas =
            model_decided_replicas(decision, model_scale_basis(target->body), spec->replicas);
}

bool version_decode(struct bytes body, uint64_t generation, struct version *ret_version)
{
    struct error error = ERROR_INIT;
    if (model_workload_decode(body, &ret_version->decoded, &error) < 0)
        return false;
    ret_version->generation = generation;
    ret_version->spec = &ret_version->decoded;
    ret_version->body = body;
    return true;
}

bool version_current(const struct control_view *view, const struct control_workload *workload,
                     struct version *ret_version)
{
    const struct store_object *object = workload_object(view->store, workload);
    *ret_version = (struct version){.spec = NULL};
    if (object == NULL || !workload->spec_valid)
        return false;
    ret_version->body = object->body;
    ret_version->generation = workload->generation;
    ret_version->spec = workload->spec;
    if (workload->spec != NULL)
        return true;
    /* The workload's own spec has been evicted from the cache. Use a shallow copy of the decoded
     * value that the store shares, which is borrowed from the store just as `body` is. */
    const struct model_workload *shared = MODEL_WORKLOAD_OF(object);
    if (shared == NULL)
        return false;
    ret_version->generation = object->version.hlc;
    ret_version->decoded = *shared;
    ret_version->decoded.arena.chunks = NULL;
    ret_version->spec = &ret_version->decoded;
    workload_apply_autoscaling(view->store, workload->key, &ret_version->decoded);
    return true;
}

/* Returns the current version if it is loaded and has this template. Other differences, such as
 * replicas, do not affect a pod. */
static const struct store_object *current_with(const struct store *store,
                                               const struct control_workload *workload,
                                               uint64_t template_hash)
{
    const struct store_object *object =
        workload->template_hash == template_hash ? workload_object(store, workload) : NULL;
    return object != NULL && workload_has_loaded(workload, object) ? object : NULL;
}

/* Returns the mutated workload that the pod runs, or nothing if its record is missing. */
static struct bytes mutated_body(const struct store *store, const struct control_workload *workload,
                                 const struct wire_assignment *assignment)
{
    struct admission_record record;
    const struct record_name name = records_name_of(workload, assignment);
    return records_find(store, workload, name, &record) && record.mutation == assignment->mutation
               ? record.workload
               : (struct bytes){.data = NULL};
}

bool version_of(const struct control_view *view, const struct control_workload *workload,
                const struct wire_assignment *assignment, struct version *ret_version)
{
    if (assignment->mutation == 0)
        return version_newest_of(view, workload, assignment->object_generation,
                                 assignment->template_hash, ret_version);
    *ret_version = (struct version){.spec = NULL};
    const struct bytes body = mutated_body(view->store, workload, assignment);
    return body.size_bytes > 0 && version_decode(body, assignment->object_generation, ret_version);
}

bool version_is_stored(const struct control_view *view, const struct control_workload *workload,
                       struct slot_history history)
{
    return history.template_hash == workload->template_hash ||
           (history.template_hash != 0 &&
            retention_find(view->store, workload, history.generation, history.template_hash)
                    .generation != 0);
}

bool version_newest_of(const struct control_view *view, const struct control_workload *workload,
                       uint64_t generation, uint64_t template_hash, struct version *ret_version)
{
    *ret_version = (struct version){.spec = NULL};
    if (current_with(view->store, workload, template_hash) != NULL) {
        bool is_mutated = workload->admission != NULL && workload->admission->mutation != 0;
        return version_current(view, workload, ret_version) &&
               (!is_mutated || workload->spec == NULL ||
                version_decode(ret_version->body, ret_version->generation, ret_version));
    }
    const struct saved_template old =
        retention_find(view->store, workload, generation, template_hash);
    return old.body.size_bytes > 0 && version_decode(old.body, old.generation, ret_version);
}

struct bytes control_assignment_body(const struct control *control, const struct control_view *view,
                                     const struct wire_assignment *assignment)
{
    const struct control_workload *workload = workload_find(control, assignment->slot.workload_uid);
    if (workload == NULL)
        return (struct bytes){.data = NULL};
    if (assignment->mutation != 0)
        return mutated_body(view->store, workload, assignment);
    const struct store_object *current =
        current_with(view->store, workload, assignment->template_hash);
    if (current != NULL)
        return current->body;
    return retention_find(view->store, workload, assignment->object_generation,
                          assignment->template_hash)
        .body;
}

bool version_of_template(const struct control_view *view, const struct control_workload *workload,
                         uint64_t template_hash, struct version *ret_version)
{
    return template_hash == workload->template_hash
               ? version_current(view, workload, ret_version)
               : version_newest_of(view, workload, 0, template_hash, ret_version);
}

void version_fini(struct version *version)
{
    if (version->spec == &version->decoded)
        model_workload_fini(&version->decoded);
    *version = (struct version){.spec = NULL};
}
