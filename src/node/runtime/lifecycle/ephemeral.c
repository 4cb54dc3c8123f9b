/* Adds ephemeral (debug) containers to a running pod. */
#include <string.h>

#include "base/bytes.h"
#include "base/memory.h"
#include "src/node/runtime/codecs.h"
#include "src/node/runtime/runtime_internal.h"

static size_t count_ephemeral(const struct managed_pod *pod)
{
    size_t count = 0;
    for (size_t i = 0; i < pod->spec.containers_count; i++)
        count += pod->spec.containers[i].ephemeral != NULL;
    return count;
}

static int check(struct managed_pod *pod, const struct runtime_container *container,
                 struct error *error)
{
    if (pod->stage != POD_UP || managed_pod_is_terminating(pod) || !pod->stored)
        return error_set(error, ERROR_CONFLICT, "pod %s is not running", pod->spec.name);
    if (managed_pod_find_container(pod, container->name) != NULL)
        return error_set(error, ERROR_EXISTS, "pod %s already has a container named %s",
                         pod->spec.name, container->name);
    if (container->target != NULL && managed_pod_find_container(pod, container->target) == NULL)
        return error_set(error, ERROR_NOT_FOUND, "pod %s has no container %s", pod->spec.name,
                         container->target);
    if (count_ephemeral(pod) == RUNTIME_EPHEMERAL_MAX ||
        pod->spec.containers_count == RUNTIME_CONTAINERS_MAX)
        return error_set(error, ERROR_LIMIT, "a pod can have at most %d ephemeral containers",
                         RUNTIME_EPHEMERAL_MAX);
    return 0;
}

/* Deep-copies a container by encoding and decoding it. */
static int copy(struct arena *arena, const struct runtime_container *from,
                struct runtime_container *to, struct error *error)
{
    buf_auto_t bytes = {.limit_bytes = RUNTIME_POD_BYTES_MAX};
    int result = 0;
    runtime_container_encode(from, &bytes);
    if (bytes.overflowed)
        result = error_set(error, ERROR_LIMIT, "the ephemeral container's spec is too large");
    else if (runtime_container_decode(bytes_of_buf(&bytes), arena, to) != CODEC_OK)
        result = error_set(error, ERROR_INVALID, "the ephemeral container's spec is invalid");
    return result;
}

/* Validates the pod as it would be with `container` added. Call this before copying the container
 * into the pod's arena, where a rejected copy could not be freed. */
static int check_extended(const struct runtime_pod *pod, const struct runtime_container *container,
                          struct error *error)
{
    struct runtime_pod next = *pod;
    MEM_AUTO struct runtime_container *list =
        MEM_NEW_ARRAY(struct runtime_container, pod->containers_count + 1);
    buf_auto_t bytes = {.limit_bytes = RUNTIME_POD_BYTES_MAX};
    memcpy(list, pod->containers, pod->containers_count * sizeof(*list));
    list[next.containers_count++] = *container;
    next.containers = list;
    int result = runtime_pod_validate(&next, error);
    if (result == 0)
        runtime_pod_encode(&next, &bytes);
    if (bytes.overflowed)
        result = error_set(error, ERROR_LIMIT, "pod %s would be larger than %zu bytes", pod->name,
                           RUNTIME_POD_BYTES_MAX);
    return result;
}

int runtime_add_container(struct runtime *runtime, const char *pod_id,
                          const struct runtime_container *container, struct error *error)
{
    struct managed_pod *pod = runtime_find(runtime, pod_id);
    if (pod == NULL)
        return fail_absent_pod(runtime, pod_id, error);
    if (check(pod, container, error) < 0 || check_extended(&pod->spec, container, error) < 0)
        return -1;
    /* Leave the old array intact, because the worker may be reading it. */
    size_t count = pod->spec.containers_count;
    struct runtime_container *list =
        ARENA_NEW_ARRAY(&pod->arena, struct runtime_container, count + 1);
    memcpy(list, pod->spec.containers, count * sizeof(*list));
    if (copy(&pod->arena, container, &list[count], error) < 0)
        return -1;
    /* Mark it as a sidecar, so that it stops after the main containers. */
    list[count].sidecar = true;
    pod->spec.containers = list;
    pod->spec.containers_count = pod->record.containers_count = count + 1;
    /* The worker reads the records only once the pod has stopped. */
    pod->record.containers =
        mem_realloc(pod->record.containers, count + 1, sizeof(*pod->record.containers));
    memset(&pod->record.containers[count], 0, sizeof(pod->record.containers[count]));
    pod->containers[count] = container_new(pod, count);
    job_save_pod(pod);
    managed_pod_check(pod);
    return 0;
}
