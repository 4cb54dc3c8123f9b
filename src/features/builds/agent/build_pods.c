/* The pods in which builds run, and their image (model/pod/build_pod.h). */
#include <stdio.h>
#include <string.h>

#include "base/bytes.h"
#include "base/text.h"
#include "model/object/workspace.h"
#include "model/pod/build_pod.h"
#include "runtime/runtime.h"
#include "src/agent/agent_internal.h"
#include "src/agent/podspec/objects.h"
#include "src/agent/podspec/pod_table.h"
#include "src/agent/state/submit.h"
#include "src/features/builds/agent/build_deadlines.h"
#include "src/features/builds/agent/builds_internal.h"

/* ---- Pods */

/* Also rejects the settings that the steps would silently lack. */
static bool is_build_pod(const struct model_pod *spec)
{
    const struct kube_container *container = spec->fields.containers.items[0];
    return spec->fields.containers.count == 1 && spec->fields.init_containers.count == 0 &&
           string_equal(container->image, MODEL_BUILD_IMAGE) &&
           container->security_context->seccomp_profile->localhost_profile[0] == '\0';
}

struct podspec *build_pod_read(struct agent *agent, const uint8_t uid[static 16], bool cluster_wide,
                               struct error *error)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    const struct agent_pod *pod = agent_pod_find(agent, uid);
    /* Use the spec with which the pod started, because the object can be edited. */
    struct podspec *podspec = pod != NULL && pod->body.size_bytes > 0 &&
                                      pod_object_find_standalone(agent, uid, key) != NULL
                                  ? podspec_new(bytes_of_buf(&pod->body), error)
                                  : NULL;
    if (podspec == NULL || !is_build_pod(&podspec->spec))
        error_set(error, ERROR_INVALID,
                  "a build needs a new Pod with one container of " MODEL_BUILD_IMAGE
                  ", and without a Localhost seccomp profile");
    else if (cluster_wide &&
             !string_equal(podspec->spec.namespace_name, MODEL_BUILD_CLUSTER_NAMESPACE))
        error_set(error, ERROR_INVALID,
                  "a build for the whole cluster needs a Pod in " MODEL_BUILD_CLUSTER_NAMESPACE);
    else
        return podspec;
    podspec_free(podspec);
    return NULL;
}

bool build_pod_is_abandoned(struct agent *agent, const uint8_t uid[static 16])
{
    char id[RUNTIME_POD_ID_CHARS + 1];
    struct runtime_status status;
    struct error ignored = ERROR_INIT;
    pod_id_format(uid, id);
    return pod_object_has_build_image(agent, uid) &&
           runtime_pod_status(agent->runtime, id, &status, &ignored) == 0 && !status.terminating &&
           !string_equal(status.containers[0].name, MODEL_VOLUME_READER) &&
           build_client_is_overdue(&status, agent_now().wall_ms);
}

static void on_deleted(void *user, enum error_code code, const char *message, struct bytes object)
{
    if (code != ERROR_NONE && code != ERROR_NOT_FOUND && code != ERROR_CONFLICT)
        agent_warn("cannot delete the pod of a build: %s", message);
}

void build_pod_delete(struct agent *agent, const uint8_t uid[static 16])
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    uint8_t object_uid[16];
    const struct store_object *object = pod_object_find_standalone(agent, uid, key);
    if (object == NULL)
        return;
    memcpy(object_uid, object->uid, sizeof(object_uid));
    const struct core_request request = {
        .verb = CORE_DELETE, .key = key, .precondition_uid = object_uid};
    host_submit(agent, &request, on_deleted, NULL);
}
