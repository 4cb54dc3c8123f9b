#include "src/api/pods/mirrors.h"
#include "base/bytes.h"
#include "model/encoding/json_parser.h"
#include "model/object/finalizers.h"
#include "model/pod/mirror.h"
#include "shoal/pod_objects.h"
#include "shoal/quarantine.h"
#include "src/api/lookup/lookup.h"

#include <string.h>

/* Reads a stored mirror. `assignment` is that of the pod with its name, or NULL. */
static void read_stored(struct api *api, const struct store_object *object,
                        const struct wire_assignment *assignment, struct pod_target *target)
{
    const bool is_own = assignment != NULL && memcmp(assignment->pod_uid, object->uid, 16) == 0;
    buf_append_bytes(&target->body, object->body);
    target->node = is_own ? assignment->node : 0;
    target->is_active = target->is_active && is_own && !model_deletion_of(object->body).marked;
    if (assignment == NULL && model_pod_mirror_read(object->body, &target->mirror) &&
        core_pod_is_pending(api->host.core, object->uid))
        target->is_active =
            core_workload_key(api->host.core, target->mirror.workload_uid, &target->workload);
}

bool pod_target_find(struct api *api, const struct model_key *key, struct pod_target *target)
{
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    struct store_object object;
    struct wire_assignment assignment;
    *target = (struct pod_target){.body = BUF_INIT};
    target->is_stored = core_raw_object(api->host.core, model_key_format(key, text), &object);
    if (target->is_stored &&
        (quarantine_shows_raw(api, &object) || !model_pod_is_mirror(object.body)))
        return false;
    bool is_assigned = pods_assignment(api, key->namespace_name, key->name, &assignment) &&
                       model_workload_key(assignment.workload_key, &target->workload) &&
                       !model_kind_info(target->workload.kind)->standalone;
    target->is_active = is_assigned && assignment.state != WIRE_ASSIGNMENT_STATE_STOPPING;
    target->has_started = is_assigned && assignment.state != WIRE_ASSIGNMENT_STATE_INTENT;
    target->seq = is_assigned ? assignment.seq : 0;
    if (target->is_stored) {
        read_stored(api, &object, is_assigned ? &assignment : NULL, target);
    } else if (!is_assigned || assignment.separate_uid.size_bytes > 0 ||
               !core_pod_mirror(api->host.core, &assignment, &target->body)) {
        return false;
    }
    return model_pod_mirror_read((struct bytes){target->body.data, target->body.size_bytes},
                                 &target->mirror);
}

json_t *pods_unstored(struct api *api, const struct model_key *key)
{
    struct pod_target target;
    json_t *json = NULL;
    if (pod_target_find(api, key, &target)) {
        json = model_stored_parse(target.body.data, target.body.size_bytes);
        json_object_set_new(json_object_get(json, "metadata"), "resourceVersion",
                            revision_json(target.seq));
    }
    buf_fini(&target.body);
    return json;
}
