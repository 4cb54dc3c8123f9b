#include "mirrors.h"
#include "lookup/lookup.h"
#include "model/encoding/json_parser.h"
#include "model/object/finalizers.h"
#include "model/pod/mirror.h"
#include "shoal/pod_objects.h"
#include "shoal/quarantine.h"

#include <string.h>

bool pod_target_find(struct api *api, const struct model_key *key, struct pod_target *target)
{
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    struct core_object object;
    struct wire_assignment assignment;
    *target = (struct pod_target){.body = BUF_INIT};
    target->is_stored = core_raw_object(api->host.core, model_key_format(key, text), &object);
    if (target->is_stored &&
        (quarantine_shows_raw(api, &object) || !model_pod_is_mirror(object.body)))
        return false;
    bool is_assigned = pods_assignment(api, key->namespace_name, key->name, &assignment) &&
                       pods_workload_key(&assignment, &target->workload) &&
                       !model_kind_info(target->workload.kind)->standalone;
    target->is_running = is_assigned && assignment.state != WIRE_ASSIGNMENT_STATE_STOPPING;
    target->seq = is_assigned ? assignment.seq : 0;
    if (target->is_stored) {
        buf_append(&target->body, object.body.data, object.body.size_bytes);
        target->is_running = target->is_running && !model_deletion_of(object.body).marked &&
                             memcmp(assignment.pod_uid, object.uid, sizeof(object.uid)) == 0;
    } else if (!is_assigned || !core_pod_mirror(api->host.core, &assignment, &target->body)) {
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
        (void)json_object_set_new(json_object_get(json, "metadata"), "resourceVersion",
                                  revision_json(target.seq));
    }
    buf_fini(&target.body);
    return json;
}
