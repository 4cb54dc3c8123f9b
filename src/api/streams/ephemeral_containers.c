/* The pods/ephemeralcontainers subresource, used by `kubectl debug`. The pod's node stores the
 * added container with the pod and publishes it in the pod's assignment. It is not stored anywhere
 * else. */
#include <stdlib.h>
#include <string.h>

#include "api/host/exec.h"
#include "base/array.h"
#include "base/json/dump.h"
#include "base/json_foreach.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "src/api/admission/admit.h"
#include "src/api/kinds/kinds.h"
#include "src/api/lookup/lookup.h"
#include "src/api/majority/access_confirmation.h"
#include "src/api/pods/pod_defaults.h"
#include "src/api/read/read.h"
#include "src/api/request/media_types.h"
#include "src/api/streams/streams.h"
#include "src/api/write/write.h"

struct addition {
    json_t *pod; /* The pod to return, with the new container. */
};

static void addition_fini(void *state)
{
    json_decref(((struct addition *)state)->pod);
}

static void on_added(void *user, const struct error *error)
{
    struct api_request *request = request_resume(user);
    if (request != NULL && error != NULL)
        respond_with_error(request, error);
    else if (request != NULL)
        respond_json(request, 200, json_incref(((struct addition *)request->pending.state)->pod));
}

/* Returns the container that the request adds to the pod. Sends an error response and returns NULL
 * unless there is exactly one. */
static json_t *find_new(struct api_request *request, const json_t *pod, const json_t *wanted)
{
    const json_t *there = field_at(pod, "spec.ephemeralContainers");
    json_t *found = NULL;
    JSON_ARRAY_FOREACH (container, field_at(wanted, "spec.ephemeralContainers")) {
        const char *name = field_text(container, "name");
        if (field_find(there, "name", name) != NULL)
            continue;
        if (found != NULL || name[0] == '\0') {
            respond_failure(request, 422, "Invalid", NULL, "spec.ephemeralContainers: %s",
                            found != NULL ? "add one container at a time"
                                          : "each container requires a name");
            return NULL;
        }
        found = container;
    }
    if (found == NULL)
        respond_json(request, 200, json_incref((json_t *)(uintptr_t)pod));
    return found;
}

/* Rejects the fields that Kubernetes forbids in ephemeral containers. Returns false after
 * responding. */
static bool has_allowed_fields(struct api_request *request, const json_t *container)
{
    static const char *const unwanted[] = {"ports",        "livenessProbe", "readinessProbe",
                                           "startupProbe", "lifecycle",     "restartPolicy"};
    const char *field = NULL;
    for (size_t i = 0; i < ARRAY_LENGTH(unwanted); i++)
        if (json_object_get(container, unwanted[i]) != NULL)
            field = unwanted[i];
    if (json_object_size(json_object_get(container, "resources")) > 0)
        field = "resources";
    if (field != NULL)
        respond_failure(request, 422, "Invalid", NULL,
                        "spec.ephemeralContainers[].%s: cannot be set for Ephemeral Containers",
                        field);
    return field == NULL;
}

/* Builds a copy of the pod with only this container, so that the normal pod code can validate and
 * start it. */
static json_t *wrap_in_pod(struct api *api, const json_t *pod, const json_t *container)
{
    static const char *const others[] = {"containers", "initContainers", "ephemeralContainers",
                                         "nodeName"};
    json_t *spec = json_deep_copy(json_object_get(pod, "spec"));
    json_t *only = json_deep_copy(container);
    for (size_t i = 0; i < ARRAY_LENGTH(others); i++)
        json_object_del(spec, others[i]);
    json_object_del(only, "targetContainerName");
    json_object_set_new(spec, "containers", json_pack("[o]", only));
    pod_defaults_remove(api, field_text(pod, "metadata.namespace"), NULL, spec);
    return json_pack("{s:s, s:s, s:{s:s, s:s}, s:o}", "apiVersion", "v1", "kind", "Pod", "metadata",
                     "name", field_text(pod, "metadata.name"), "namespace",
                     field_text(pod, "metadata.namespace"), "spec", spec);
}

/* Appends the container to the pod's spec.ephemeralContainers. */
static void append_container(json_t *pod, json_t *container)
{
    json_t *spec = json_object_get(pod, "spec");
    json_t *list = json_object_get(spec, "ephemeralContainers");
    list = list != NULL ? json_copy(list) : json_array();
    json_array_append(list, container);
    json_object_set_new(spec, "ephemeralContainers", list);
}

/* Responds with the pod and its new container. `object` is the result of `wrap_in_pod`. */
static void start(struct api_request *request, const struct wire_assignment *assignment,
                  json_t *pod, json_t *container, const struct model_object *object,
                  const char *text)
{
    const struct api_host *host = &request->api->host;
    const char *dry_run = request_query(request, "dryRun");
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    if (!confirm_trust(request->write))
        return;
    append_container(pod, container);
    if (dry_run != NULL && dry_run[0] != '\0') {
        respond_json(request, 200, json_incref(pod));
        return;
    }
    struct addition *addition =
        request_suspend(request, sizeof(*addition), (struct pending){.release = addition_fini});
    addition->pod = json_incref(pod);
    TEXT_FORMAT(key, "%s/%s", object->key.namespace_name, object->key.name);
    host->exec->add_container(
        host->context, assignment->pod_uid, key,
        (struct bytes){(const uint8_t *)object->canonical, object->size_bytes},
        field_text(container, "targetContainerName"), text, on_added,
        request_await(request, false));
}

static void add(struct api_request *request, const struct wire_assignment *assignment, json_t *pod,
                json_t *container)
{
    struct model_object object;
    struct model_issues issues;
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    json_auto_t *around = wrap_in_pod(request->api, pod, container);
    char *text = json_dump_text(container, JSON_COMPACT);
    int result = model_load_json_as(around, NULL, MODEL_UNKNOWN_REJECTED, &object, &issues);
    if (result < 0)
        respond_issues(request, 422, "Invalid", &issues);
    else if (strlen(text) > WIRE_CONTAINER_STATUS_EPHEMERAL_BYTES_MAX)
        respond_failure(request, 413, "RequestEntityTooLarge", NULL,
                        "an ephemeral container's spec must be at most %d bytes",
                        WIRE_CONTAINER_STATUS_EPHEMERAL_BYTES_MAX);
    else if (admission_allows(request, model_key_format(&object.key, key), &object))
        start(request, assignment, pod, container, &object, text);
    if (result == 0)
        model_object_fini(&object);
    model_issues_fini(&issues);
    free(text);
}

/* Returns the pod with the container after admission, or NULL if the request cannot continue. */
static json_t *admit(struct api_request *request, json_t *pod, json_t *container)
{
    json_t *wanted = json_deep_copy(pod);
    append_container(wanted, container);
    if (admit_subresource(request->write, &wanted, pod))
        return wanted;
    json_decref(wanted);
    return NULL;
}

static void serve(struct api_request *request, const struct wire_assignment *assignment)
{
    json_auto_t *body = body_json(request, &ERROR_INIT);
    json_auto_t *pod = pods_present(request->api, assignment);
    if (!json_is_object(body) || pod == NULL)
        respond_failure(request, 400, "BadRequest", NULL,
                        "the body must be a Pod or a merge patch for a Pod, in JSON");
    else {
        json_t *container = find_new(request, pod, body);
        json_auto_t *wanted = container != NULL ? admit(request, pod, container) : NULL;
        container = wanted != NULL ? find_new(request, pod, wanted) : NULL;
        if (container != NULL && has_allowed_fields(request, container))
            add(request, assignment, pod, container);
    }
}

/* Responds with the pod if it has no node and the request adds no container. */
static bool serve_unscheduled(struct api_request *request, const struct resource_path *path)
{
    json_auto_t *pod = pods_find(request->api, path->namespace_name, path->name);
    json_auto_t *body = body_json(request, &ERROR_INIT);
    bool is_unchanged = pod != NULL && field_at(pod, "spec.nodeName") == NULL &&
                        json_is_object(body) &&
                        json_array_size(field_at(body, "spec.ephemeralContainers")) == 0;
    if (is_unchanged)
        respond_json(request, 200, json_incref(pod));
    return is_unchanged;
}

/* Unlike a stream, this is forwarded as a write, because the pod's node may send it back to have
 * its user confirmed. */
static bool add_ephemeral(struct write *write)
{
    struct api_request *request = write->request;
    struct wire_assignment assignment;
    if (serve_unscheduled(request, &write->path) ||
        !target_find(request, &write->path, "debug", "no container can be added to it",
                     &assignment))
        return false;
    if (assignment.node == relay_self(write->api) || request->client.from_peer)
        target_serve(request, &assignment, serve);
    else if (write->has_forwarded)
        respond_failure(request, 502, "BadGateway", NULL, "the pod's node is not responding");
    else
        return write_forward(write, assignment.node, "the pod's node");
    return false;
}

void ephemeral_handle(struct api_request *request, const struct resource_path *path)
{
    static const struct write_stage stages[] = {{WRITE_VALIDATING, add_ephemeral},
                                                WRITE_STAGES_END};
    if (request->method != HTTP1_GET)
        write_start(request, stages);
    else if (media_types_allow(request))
        get_handle(request, &(struct resource_path){.kind = path->kind,
                                                    .namespace_name = path->namespace_name,
                                                    .name = path->name});
}
