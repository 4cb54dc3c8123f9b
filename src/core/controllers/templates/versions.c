/* Looks up the workload version that a pod runs. A pod is admitted, started and counted by the
 * version in its assignment, whether current or historical. An edit affects a slot's next pod,
 * never an existing assignment (docs/adr/0009). */
#include <string.h>

#include "control_internal.h"
#include "model/object/scale_decision.h"

struct version_search {
    const struct control_workload *workload;
    uint64_t generation;
    uint64_t template_hash;
    bool or_newer;
    struct version *version;
    bool found;
};

/* Returns true if the object has the wanted UID and generation. This avoids decoding other
 * versions. */
static bool may_be_meant(const struct version_search *search, const struct store_object *object)
{
    uint64_t generation = object->version.hlc;
    bool fits =
        search->or_newer ? generation >= search->generation : generation == search->generation;
    return fits && memcmp(object->uid, search->workload->uid, sizeof(object->uid)) == 0;
}

struct bytes workload_decision(const struct store *store, const char *key)
{
    char decision[MODEL_KEY_TEXT_BYTES_MAX];
    const struct store_object *object =
        model_decision_key(key, decision) ? store_object(store, decision) : NULL;
    return object != NULL ? object->body : (struct bytes){.data = NULL};
}

void workload_apply_autoscaling(const struct store *store, const char *key,
                                struct model_workload *spec)
{
    const struct bytes decision = workload_decision(store, key);
    const struct store_object *target = decision.size_bytes > 0 ? store_object(store, key) : NULL;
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

static bool decode(const struct store_object *object, struct version *version)
{
    return version_decode(object->body, object->version.hlc, version);
}

static bool decode_if_meant(void *context, const struct store_object *object)
{
    struct version_search *search = context;
    if (!may_be_meant(search, object))
        return true;
    struct version *version = search->version;
    if (!decode(object, version))
        return false;
    search->found = version->decoded.template_hash == search->template_hash;
    if (search->found)
        return false;
    version_fini(version);
    return search->or_newer;
}

bool version_current(const struct control_view *view, const struct control_workload *workload,
                     struct version *ret_version)
{
    const struct store_object *object = store_object_by_uid(view->store, workload->uid);
    *ret_version = (struct version){.spec = NULL};
    if (object == NULL || !workload->spec_valid)
        return false;
    ret_version->body = object->body;
    ret_version->generation = workload->generation;
    ret_version->spec = workload->spec;
    if (workload->spec != NULL)
        return true;
    bool valid = decode(object, ret_version);
    if (valid)
        workload_apply_autoscaling(view->store, workload->key, &ret_version->decoded);
    return valid;
}

static bool find(const struct control_view *view, const struct control_workload *workload,
                 uint64_t generation, uint64_t template_hash, bool or_newer,
                 struct version *ret_version)
{
    *ret_version = (struct version){.spec = NULL};
    /* Use the current version if it has the same template. Other differences, such as replicas, do
     * not affect the pod. */
    if (workload->spec_valid && workload->template_hash == template_hash) {
        bool is_mutated = workload->admission != NULL && workload->admission->mutation != 0;
        return version_current(view, workload, ret_version) &&
               (!is_mutated || workload->spec == NULL ||
                version_decode(ret_version->body, ret_version->generation, ret_version));
    }
    struct version_search search = {.workload = workload,
                                    .generation = generation,
                                    .template_hash = template_hash,
                                    .or_newer = or_newer,
                                    .version = ret_version};
    store_each_version(view->store, workload->key, decode_if_meant, &search);
    /* Also try the newest version, which may not have been reconciled yet. */
    const struct store_object *newest = store_object_by_uid(view->store, workload->uid);
    if (!search.found && newest != NULL)
        (void)decode_if_meant(&search, newest);
    return search.found;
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
        return find(view, workload, assignment->object_generation, assignment->template_hash, false,
                    ret_version);
    *ret_version = (struct version){.spec = NULL};
    const struct bytes body = mutated_body(view->store, workload, assignment);
    return body.size_bytes > 0 && version_decode(body, assignment->object_generation, ret_version);
}

bool version_is_stored(const struct control_view *view, const struct control_workload *workload,
                       struct slot_history history)
{
    struct version version = {.spec = NULL};
    const bool is_stored =
        history.template_hash == workload->template_hash ||
        find(view, workload, history.generation, history.template_hash, true, &version);
    version_fini(&version);
    return is_stored;
}

bool version_newest_of(const struct control_view *view, const struct control_workload *workload,
                       uint64_t generation, uint64_t template_hash, struct version *ret_version)
{
    return find(view, workload, generation, template_hash, true, ret_version);
}

struct bytes control_assignment_body(const struct control *control, const struct control_view *view,
                                     const struct wire_assignment *assignment)
{
    const struct control_workload *workload = workload_find(control, assignment->slot.workload_uid);
    struct version version = {.spec = NULL};
    struct bytes body = {.data = NULL};
    if (workload != NULL && assignment->mutation != 0)
        return mutated_body(view->store, workload, assignment);
    if (workload != NULL && version_newest_of(view, workload, assignment->object_generation,
                                              assignment->template_hash, &version))
        body = version.body;
    version_fini(&version);
    return body;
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
