/* Implements the per-pod functions of runtime/runtime.h. */
#include <string.h>
#include <time.h>

#include "base/status/cause.h"
#include "base/text.h"
#include "os/clock.h"
#include "src/node/runtime/lifecycle/finished_pods.h"
#include "src/node/runtime/runtime_internal.h"

int runtime_start_pod(struct runtime *runtime, const struct runtime_pod *spec, struct error *error)
{
    if (runtime_pod_validate(spec, error) < 0)
        return -1;
    if (runtime->quitting)
        return error_set(error, ERROR_UNAVAILABLE, "the node is shutting down");
    if (runtime_find(runtime, spec->id) != NULL || runtime_is_retired(runtime, spec->id))
        return error_set(error, ERROR_EXISTS, "pod %s already exists", spec->id);
    if (runtime->pods_count >= RUNTIME_PODS_MAX)
        return error_set(error, ERROR_LIMIT, "this node has reached its limit of %d pods",
                         RUNTIME_PODS_MAX);
    struct managed_pod *pod = managed_pod_new(runtime, spec);
    if (pod == NULL)
        return error_set(error, ERROR_LIMIT, "pod %s is larger than %zu bytes", spec->id,
                         RUNTIME_POD_BYTES_MAX);
    pod->record.started_wall_ms = wall_now_ms();
    deadline_set(&runtime->deadlines, &pod->transient_timer, RUNTIME_TRANSIENT_MS_MAX);
    managed_pod_arm_deadline(pod);
    managed_pod_begin(pod);
    return 0;
}

int fail_absent_pod(const struct runtime *runtime, const char *id, struct error *error)
{
    return runtime_is_retired(runtime, id)
               ? error_set_cause(error, ERROR_CONFLICT, CAUSE_NOT_RUNNING,
                                 "the pod is not running: it has finished")
               : error_set(error, ERROR_NOT_FOUND, "the pod is not on this node");
}

static struct managed_pod *find_or_fail(const struct runtime *runtime, const char *id,
                                        struct error *error)
{
    struct managed_pod *pod = runtime_find(runtime, id);
    if (pod == NULL && runtime_is_retired(runtime, id)) {
        (void)fail_absent_pod(runtime, id, error);
        return NULL;
    }
    if (pod == NULL || pod->gone) {
        error_set(error, ERROR_NOT_FOUND, "there is no pod %s on this node", id ? id : "(none)");
        return NULL;
    }
    return pod;
}

int runtime_stop_pod(struct runtime *runtime, const char *id, uint32_t grace_ms, const char *reason,
                     struct error *error)
{
    if (retired_remove(runtime, id))
        return 0;
    struct managed_pod *pod = find_or_fail(runtime, id, error);
    if (pod == NULL)
        return -1;
    managed_pod_stop(pod, grace_ms, reason);
    return 0;
}

void runtime_limit_pod(struct runtime *runtime, const char *id, boot_ms_t until_boot_ms)
{
    struct managed_pod *pod = runtime_find(runtime, id);
    if (pod == NULL)
        return;
    pod->until_boot_ms = until_boot_ms;
    if (pod->stage == POD_PAUSE || pod->stage == POD_UP)
        call_limit_pod(pod);
}

void runtime_shorten_deadline(struct runtime *runtime, const char *id, uint64_t active_ms_max)
{
    struct managed_pod *pod = runtime_find(runtime, id);
    if (pod == NULL || active_ms_max == 0 ||
        (pod->spec.active_ms_max != 0 && pod->spec.active_ms_max <= active_ms_max))
        return;
    pod->spec.active_ms_max = active_ms_max;
    managed_pod_arm_deadline(pod);
}

bool managed_pod_is_expired(const struct managed_pod *pod)
{
    return pod->until_boot_ms != 0 && pod->until_boot_ms <= clock_ms(CLOCK_BOOTTIME);
}

int runtime_pod_status(const struct runtime *runtime, const char *id,
                       struct runtime_status *ret_status, struct error *error)
{
    const struct managed_pod *pod = find_or_fail(runtime, id, error);
    if (pod == NULL)
        return -1;
    status_fill(pod, ret_status);
    return 0;
}

int choose_container(const struct managed_pod *pod, const char *name, size_t *ret_index,
                     struct error *error)
{
    size_t mains = 0;
    buf_auto_t names = BUF_INIT;
    for (size_t i = 0; i < pod->spec.containers_count; i++) {
        const struct runtime_container *container = &pod->spec.containers[i];
        if (name != NULL && string_equal(container->name, name)) {
            *ret_index = i;
            return 0;
        }
        buf_printf(&names, "%s%s", names.size_bytes ? ", " : "", container->name);
        if (name == NULL && !container->init_container && container->ephemeral == NULL) {
            *ret_index = i;
            mains++;
        }
    }
    int result = 0;
    if (name != NULL)
        result =
            error_set(error, ERROR_NOT_FOUND, "no container \"%s\" in pod %s; choose one of: %s",
                      name, pod->spec.name, buf_text(&names));
    else if (mains != 1)
        result = error_set(error, ERROR_INVALID,
                           "a container name must be specified for pod %s; choose one of: %s",
                           pod->spec.name, buf_text(&names));
    return result;
}
