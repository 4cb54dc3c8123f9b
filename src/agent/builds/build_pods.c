/* The pods in which builds run, and their image (model/pod/build_pod.h). */
#include <stdio.h>
#include <string.h>

#include "agent_internal.h"
#include "base/bytes.h"
#include "build_deadlines.h"
#include "builds_internal.h"
#include "model/pod/build_pod.h"
#include "podspec/pod_table.h"
#include "runtime/runtime.h"
#include "state/submit.h"

/* ---- Pods */

/* Finds the Pod object of a pod that no workload created. */
static bool find_object(struct agent *agent, const uint8_t uid[static 16],
                        char key[static MODEL_KEY_TEXT_BYTES_MAX], struct core_object *ret_object)
{
    const struct wire_assignment *assignment = core_assignment_of_pod(agent->core, uid);
    if (assignment == NULL)
        return false;
    (void)snprintf(key, MODEL_KEY_TEXT_BYTES_MAX, "%.*s", (int)assignment->workload_key.size_bytes,
                   (const char *)assignment->workload_key.data);
    return model_key_kind(key) == &model_kind_pod && core_object(agent->core, key, ret_object) &&
           memcmp(ret_object->uid, assignment->slot.workload_uid, sizeof(ret_object->uid)) == 0;
}

/* Also rejects the settings that the steps would silently lack. */
static bool is_build_pod(const struct model_pod *spec)
{
    const struct model_container *container = &spec->containers[0];
    return spec->containers_count == 1 && spec->init_containers_count == 0 &&
           strcmp(container->image, MODEL_BUILD_IMAGE) == 0 &&
           container->security.seccomp_profile[0] == '\0';
}

struct podspec *build_pod_read(struct agent *agent, const uint8_t uid[static 16], bool cluster_wide,
                               struct error *error)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    struct core_object object;
    const struct agent_pod *pod = agent_pod_find(agent, uid);
    /* Use the spec with which the pod started, because the object can be edited. */
    struct podspec *podspec =
        pod != NULL && pod->body.size_bytes > 0 && find_object(agent, uid, key, &object)
            ? podspec_new(bytes_of_buf(&pod->body), error)
            : NULL;
    if (podspec == NULL || !is_build_pod(&podspec->spec))
        (void)error_set(error, ERROR_INVALID,
                        "a build needs a new Pod with one container of " MODEL_BUILD_IMAGE
                        ", and without a Localhost seccomp profile");
    else if (cluster_wide &&
             strcmp(podspec->spec.namespace_name, MODEL_BUILD_CLUSTER_NAMESPACE) != 0)
        (void)error_set(
            error, ERROR_INVALID,
            "a build for the whole cluster needs a Pod in " MODEL_BUILD_CLUSTER_NAMESPACE);
    else
        return podspec;
    podspec_free(podspec);
    return NULL;
}

bool build_pod_is_abandoned(struct agent *agent, const uint8_t uid[static 16])
{
    char id[RUNTIME_POD_ID_CHARS + 1], key[MODEL_KEY_TEXT_BYTES_MAX];
    struct runtime_status status;
    struct core_object object;
    struct error ignored = ERROR_INIT;
    static const char image[] = "\"image\":\"" MODEL_BUILD_IMAGE "\"";
    pod_id_format(uid, id);
    return find_object(agent, uid, key, &object) &&
           memmem(object.body.data, object.body.size_bytes, image, strlen(image)) != NULL &&
           runtime_pod_status(agent->runtime, id, &status, &ignored) == 0 && !status.terminating &&
           build_client_is_overdue(&status, agent_now().wall_ms);
}

static void on_deleted(void *user, enum error_code code, const char *message, struct bytes object)
{
    (void)user, (void)object;
    if (code != ERROR_NONE && code != ERROR_NOT_FOUND && code != ERROR_CONFLICT)
        agent_warn("cannot delete the pod of a build: %s", message);
}

void build_pod_delete(struct agent *agent, const uint8_t uid[static 16])
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    struct core_object object;
    if (!find_object(agent, uid, key, &object))
        return;
    const struct core_request request = {
        .verb = CORE_DELETE, .key = key, .precondition_uid = object.uid};
    host_submit(agent, &request, on_deleted, NULL);
}
