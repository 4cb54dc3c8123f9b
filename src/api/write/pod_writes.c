#include "src/api/write/pod_writes.h"

#include <string.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/error.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_slice.h"
#include "model/object/finalizers.h"
#include "model/pod/mirror.h"
#include "model/pod/scheduling.h"
#include "src/api/admission/admit.h"
#include "src/api/kinds/kinds.h"
#include "src/api/lookup/lookup.h"
#include "src/api/pods/mirrors.h"
#include "src/api/request/failures.h"
#include "src/api/write/field_managers.h"
#include "src/api/write/quarantine.h"

/* Checks the preconditions of the first write against the assignment, and turns it into a creation.
 * Sends an error response and returns false on failure. */
static bool begin_storing(struct api_request *request, const struct model_object *object,
                          const struct pod_target *target, struct core_request *core_request)
{
    const struct core *core = request->api->host.core;
    const uint8_t *uid = target->mirror.pod_uid;
    const char *conflict = NULL;
    if (core_request->precondition_uid != NULL &&
        memcmp(core_request->precondition_uid, uid, 16) != 0)
        conflict = "the pod with that name has a different UID";
    else if (core_request->precondition_hlc != 0 && core_request->precondition_hlc != target->seq)
        conflict = CONFLICT_MESSAGE;
    else if (core_is_deleted(core, core_request->key, uid))
        conflict = "the pod has been deleted";
    if (conflict != NULL) {
        respond_failure(request, 409, "Conflict", NULL,
                        "Operation cannot be fulfilled on pods \"%s\": %s", object->key.name,
                        conflict);
        return false;
    }
    core_request->verb = CORE_APPLY;
    core_request->precondition_hlc = 0;
    core_request->precondition_uid = NULL;
    return true;
}

/* Returns the workload that could release the pod, or an empty body. */
static struct bytes workload_of(struct api *api, const struct pod_target *target)
{
    const struct store_object *object =
        target->is_active ? core_get(api->host.core, MODEL_KEY_TEXT(&target->workload)) : NULL;
    if (object != NULL && ARRAY_EQUAL(object->uid, target->mirror.workload_uid))
        return object->body;
    return (struct bytes){.data = NULL};
}

/* A pod runs the images of its object, and one that had schedulingGates also the rest of its spec
 * and its annotations. The rules for a standalone Pod therefore apply to such changes. */
static bool spec_update_is_allowed(struct api_request *request, const char *key,
                                   struct bytes before, const struct model_object *after)
{
    const struct bytes body = model_object_body(after);
    if (slice_equal(slice_member(before, "spec"), slice_member(body, "spec")) &&
        slice_equal(slice_member(slice_from_member(before, "metadata"), "annotations"),
                    slice_member(slice_from_member(body, "metadata"), "annotations")))
        return true;
    return write_may_update(request, before, body) && admission_allows_usage(request, key, after);
}

static bool has_no_retries(struct bytes workload)
{
    const struct bytes spec = slice_member(workload, "spec");
    return bytes_equal_string(slice_member(spec, "backoffLimit"), "0") ||
           bytes_equal_string(slice_member(spec, "backoffLimitPerIndex"), "0");
}

/* Builds the body to store. Sends an error response and returns false if the update is invalid. */
static bool build_update(struct api_request *request, const struct model_object *object,
                         const struct pod_target *target, const struct core_request *core_request,
                         struct buf *ret_body)
{
    const struct model_kind_info *kind = model_kind_info(target->workload.kind);
    const struct bytes before = {target->body.data, target->body.size_bytes};
    const struct bytes workload = workload_of(request->api, target);
    enum model_mirror_update update =
        model_pod_mirror_update(before, core_request->body, kind, workload, ret_body);
    const char *problem = NULL;
    if (update == MODEL_MIRROR_SPEC_CHANGED)
        problem = "spec: Forbidden: only the metadata of a workload's pod can be changed, and the "
                  "images of an active one that stays in a workload other than a Job; change the "
                  "workload's template instead";
    else if (write_is_resize(request) &&
             (!target->has_started || (target->is_stored && target->node == 0)))
        problem = "spec: Forbidden: a workload's pod is placed by its template, and cannot be "
                  "resized until it has a node; change the workload's template instead";
    else if (update == MODEL_MIRROR_RELEASED && kind->name_label != NULL)
        problem = "metadata: Forbidden: the pod cannot leave its workload, which needs its name; "
                  "keep the labels that the workload selects";
    else if (update == MODEL_MIRROR_RELEASED && !target->has_started && has_no_retries(workload))
        problem = "metadata: Forbidden: the pod cannot leave a Job without retries before it has "
                  "started, because it could then run twice";
    if (problem != NULL) {
        respond_failure(request, 422, "Invalid", NULL, "Pod \"%s\" is invalid: %s",
                        object->key.name, problem);
        return false;
    }
    const struct model_object after = {.key = object->key,
                                       .canonical = (char *)ret_body->data,
                                       .size_bytes = ret_body->size_bytes};
    const bool has_new_spec =
        !slice_equal(slice_member(before, "spec"), slice_member(core_request->body, "spec"));
    const bool is_binding = string_equal(request->url.subresource, "binding");
    if (!is_binding && (has_new_spec || target->mirror.mutation != 0) &&
        !spec_update_is_allowed(request, core_request->key, before, &after))
        return false;
    /* The first finalizer uses quota, because the object can then outlast the pod. */
    const bool gains_finalizer = !model_deletion_of(before).has_finalizers &&
                                 model_deletion_of(bytes_of_buf(ret_body)).has_finalizers;
    if (update == MODEL_MIRROR_KEPT)
        return !gains_finalizer || quotas_allow(request, core_request->key, &after);
    /* The workload replaces a released pod, so the namespace gains one. */
    return admission_allows_usage(request, core_request->key, object);
}

/* A client may write back the node that it saw before that node has bound the mirror. */
static void bind_early(struct api *api, struct pod_target *target, struct bytes update)
{
    char name[256];
    struct buf bound = BUF_INIT;
    if (target->node == 0 || target->mirror.node != 0 ||
        slice_member(slice_from_member(update, "spec"), "nodeName").size_bytes == 0)
        return;
    model_pod_mirror_bind(bytes_of_buf(&target->body), target->node,
                          bytes_of_string(nodes_name(api, target->node, name)), &bound);
    buf_fini(&target->body);
    target->body = bound;
}

bool pods_write(struct write *write)
{
    struct api_request *request = write->request;
    const struct model_object *object = &write->object;
    struct core_request *core_request = &write->core_request;
    struct pod_target target;
    bool is_done = !pod_target_find(write->api, &object->key, &target);
    bind_early(write->api, &target, core_request->body);
    if (!is_done && core_request->verb == CORE_CREATE) {
        respond_failure(request, 409, "AlreadyExists", NULL, "pods \"%s\" already exists",
                        object->key.name);
    } else if (!is_done && quarantine_admits(request, &object->key) &&
               (target.is_stored || begin_storing(request, object, &target, core_request)) &&
               build_update(request, object, &target, core_request, &write->text)) {
        core_request->body = bytes_of_buf(&write->text);
        is_done = write_continue(write, write_submit_stages);
    }
    buf_fini(&target.body);
    return is_done;
}

/* ---- Deferred scheduling */

/* Returns why the pod, as clients see it, cannot be bound, or NULL. */
static const char *binding_conflict(const json_t *pod)
{
    if (field_at(pod, "metadata.deletionTimestamp") != NULL)
        return "the pod is being deleted";
    if (field_at(pod, "spec.schedulingGates") != NULL)
        return "the pod has schedulingGates";
    return field_at(pod, "spec.nodeName") != NULL ? "the pod is already assigned to a node" : NULL;
}

static bool is_placed_by_workload(struct api *api, const struct resource_path *path)
{
    struct pod_target target = {.body = BUF_INIT};
    struct model_key key;
    const bool found = model_key_set(&key, MODEL_KIND_POD, path->namespace_name, path->name) &&
                       pod_target_find(api, &key, &target) &&
                       model_pod_hold_of(bytes_of_buf(&target.body)) != MODEL_HOLD_SCHEDULER;
    buf_fini(&target.body);
    return found;
}

static bool read_binding(struct write *write)
{
    write->present = created_status;
    if (!write_keep(&write->body, body_document(write->request)))
        return false;
    admit_complete(write->request, write->body);
    (void)managed_response(write->request, NULL, write->body);
    return true;
}

static bool admit_binding(struct write *write)
{
    return admit_subresource(write, &write->body, NULL);
}

static bool check_binding(struct write *write)
{
    struct api_request *request = write->request;
    const struct resource_path *path = &write->path;
    const char *target_kind = field_text(write->body, "target.kind");
    (void)write_keep(&write->current, pods_find(write->api, path->namespace_name, path->name));
    const char *conflict = binding_conflict(write->current);
    if (conflict == NULL && is_placed_by_workload(write->api, path))
        conflict = "only its workload can place the pod";
    if (field_text(write->body, "target.name")[0] == '\0' ||
        (target_kind[0] != '\0' && !string_equal(target_kind, model_kind_node.name)))
        respond_failure(request, 422, "Invalid", NULL, "target: must name a Node");
    else if (write->current == NULL)
        respond_not_found(request, path->kind, path->name);
    else if (conflict != NULL)
        respond_failure(request, 409, "Conflict", NULL,
                        "Operation cannot be fulfilled on pods/binding \"%s\": %s", path->name,
                        conflict);
    else
        return true;
    return false;
}

static bool bind_pod(struct write *write)
{
    static const char *const preconditions[] = {"uid", "resourceVersion"};
    if (!write_keep(&write->document, write_current(write)))
        return false;
    json_t *pod = write->document;
    json_object_set(json_object_get(pod, "spec"), "nodeName", field_at(write->body, "target.name"));
    for (size_t i = 0; i < ARRAY_LENGTH(preconditions); i++) {
        json_t *value = json_object_get(json_object_get(write->body, "metadata"), preconditions[i]);
        if (json_string_length(value) > 0)
            json_object_set(json_object_get(pod, "metadata"), preconditions[i], value);
    }
    return write_binding(write);
}

void binding_handle(struct api_request *request, const struct resource_path *path)
{
    static const struct write_stage stages[] = {
        {WRITE_READING, write_read_options}, {WRITE_READING, read_binding},
        {WRITE_REVIEWING, admit_binding},    {WRITE_VALIDATING, check_binding},
        {WRITE_VALIDATING, bind_pod},        WRITE_STAGES_END,
    };
    write_start(request, stages);
}
