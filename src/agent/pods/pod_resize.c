/* Passes a pod's new sizes to the runtime, and updates what the downward API says about them. */
#include "src/agent/pods/pod_resize.h"

#include <string.h>

#include "base/bytes.h"
#include "base/text.h"
#include "model/pod/command_and_env.h"
#include "model/pod/config_refs.h"
#include "model/pod/sizes.h"
#include "runtime/runtime.h"
#include "src/agent/agent_internal.h"
#include "src/agent/pods/config_volumes.h"
#include "src/agent/pods/pod_images.h"
#include "src/agent/pods/service_account.h"
#include "src/agent/pods/service_links.h"
#include "src/agent/podspec/objects.h"
#include "src/agent/podspec/pod_table.h"
#include "src/agent/podspec/podspec.h"

static bool reads_own_size(const struct kube_container *spec)
{
    KUBE_FOREACH (variable, spec->env)
        if (variable->value_from->resource_field_ref->is_set)
            return true;
    return false;
}

/* Returns true if the variable `name` is an amount, or may expand to one. */
static bool may_hold_size(const struct kube_container *spec, const char *name)
{
    for (size_t i = spec->env.count; i > 0; i--) {
        const struct kube_env_var *variable = spec->env.items[i - 1];
        if (string_equal(variable->name, name))
            return variable->value_from->resource_field_ref->is_set ||
                   strstr(variable->value, "$(") != NULL;
    }
    return false;
}

/* Evaluates the variables and arguments again. Without the image, the result is the end of `argv`.
 */
static int rebuild_process(struct podspec *podspec, const struct kube_container *spec,
                           struct runtime_resize *resize, struct error *error)
{
    struct model_process process;
    struct model_process_fault fault;
    if (model_process_build(&podspec->spec, spec, &(struct model_process_image){0}, &podspec->facts,
                            &podspec->arena, &process, &fault, error) < 0)
        return -1;
    struct runtime_env *env = arena_alloc(&podspec->arena, process.env_count + 1, sizeof(*env));
    for (size_t i = 0; i < process.env_count; i++)
        if (may_hold_size(spec, process.env[i].key))
            env[resize->env_count++] =
                (struct runtime_env){process.env[i].key, process.env[i].value};
    resize->env = env;
    resize->last_args = process.argv;
    resize->last_args_count = process.argv_count;
    return 0;
}

static bool restarts_for(const struct kube_container *spec, const char *resource)
{
    const struct kube_container_resize_policy *policy =
        KUBE_FIND(spec->resize_policy, resource_name, resource);
    return policy != NULL && policy->restart_policy == KUBE_RESIZE_RESTART_RESTART_CONTAINER;
}

static void resize_in_runtime(struct agent *agent, struct podspec *podspec,
                              const struct podspec_place *place)
{
    const struct model_pod *pod = &podspec->spec;
    const size_t count = pod->all_containers.count;
    struct runtime_resize resizes[POD_CONTAINERS_MAX];
    struct error error = ERROR_INIT;
    service_links_add(agent, podspec);
    service_account_add(agent, podspec);
    const bool has_configs = configs_read(agent, podspec, place, &error) == 0;
    podspec_set_facts(podspec, place);
    for (size_t i = 0; i < count; i++) {
        const struct kube_container *spec = podspec->spec.all_containers.items[i];
        resizes[i] = (struct runtime_resize){
            .size = model_size_of(spec->resources),
            .restarts_for_cpu = restarts_for(spec, "cpu"),
            .restarts_for_memory = restarts_for(spec, "memory"),
            .oom_score_adj = model_oom_score_adj(pod, spec, place->pods_memory_bytes)};
        if (reads_own_size(spec) &&
            (!has_configs || model_config_check(pod, podspec->configs, &error) < 0 ||
             rebuild_process(podspec, spec, &resizes[i], &error) < 0))
            agent_warn("pod %s: container %s keeps its variables after a resize: %s", podspec->id,
                       spec->name, error.message);
    }
    const struct container_size size = {.cpu_request_milli = model_pod_cpu_request_milli(pod),
                                        .memory_request_bytes =
                                            model_pod_memory_request_bytes(pod)};
    runtime_resize_pod(agent->runtime, podspec->id, size, resizes, count);
}

void pod_resize(struct agent *agent, const struct effect *effect)
{
    char host_ip[ADDRESS_TEXT_BYTES_MAX];
    struct agent_pod *pod = agent_pod_find(agent, effect->pod_uid);
    struct error error = ERROR_INIT;
    struct model_sizes sizes;
    struct podspec_place place;
    if (pod == NULL)
        return;
    model_sizes_read(effect->body, &sizes);
    if (pod->body.size_bytes > 0) { /* The pod may still wait for its images. */
        struct buf body = BUF_INIT;
        model_sizes_write(bytes_of_buf(&pod->body), &sizes, &body);
        buf_fini(&pod->body);
        pod->body = body;
    }
    configs_resize(agent, pod->uid, &sizes);
    struct podspec *podspec = podspec_new(effect->body, &error);
    if (podspec == NULL) {
        agent_warn("cannot resize pod %s: %s", (const char *)effect->key.data, error.message);
        return;
    }
    podspec_place_here(agent, pod->uid, (const char *)effect->key.data, host_ip, &place);
    pod_object_read(agent, &place, podspec);
    resize_in_runtime(agent, podspec, &place);
    podspec_free(podspec);
}
