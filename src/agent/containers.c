/* Opens and closes the container runtime, and runs the periodic sweeps. An agent that stops with no
 * pods left also removes the shim, the cgroup and the pod network. */
#include "src/agent/containers.h"

#include "agent/docker_rules.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/pod/qos.h"
#include "network/podnet.h"
#include "service/service.h"
#include "shoal/finished.h"
#include "shoal/paths.h"
#include "shoal/problems.h"
#include "shoal/shutdown.h"
#include "src/agent/agent_internal.h"
#include "src/agent/cluster/labels.h"
#include "src/agent/csi_node_and_unmounts.h"
#include "src/agent/device_scan.h"
#include "src/agent/hooks.h"
#include "src/agent/images/images.h"
#include "src/agent/images/namespace_images.h"
#include "src/agent/images/prune.h"
#include "src/agent/images/sources/unused_copies.h"
#include "src/agent/ingress_proxy/ingress_proxy.h"
#include "src/agent/jobs.h"
#include "src/agent/keys/pod_vault.h"
#include "src/agent/network/network_watch.h"
#include "src/agent/network/pod_network.h"
#include "src/agent/network/services.h"
#include "src/agent/node_capacity.h"
#include "src/agent/pods/config_volumes.h"
#include "src/agent/pods/csi_volumes.h"
#include "src/agent/pods/model_use_and_early_download.h"
#include "src/agent/pods/pod_object_changes.h"
#include "src/agent/pods/pods.h"
#include "src/agent/pods/secret_dir.h"
#include "src/agent/podspec/devices.h"
#include "src/agent/podspec/pod_table.h"
#include "src/agent/scrapes/usage_reports.h"
#include "src/agent/state/problems.h"
#include "src/agent/state/step.h"
#include "src/agent/volumes/capture.h"
#include "src/agent/volumes/filesystems.h"
#include "src/agent/volumes/orphaned_volume_review.h"
#include "src/agent/volumes/replica_tasks.h"
#include "src/agent/volumes/usage/monitor.h"
#include "src/agent/volumes/volume_clone.h"

/* Retry interval for a pod whose image is missing. Loading an image retries immediately. */
#define IMAGE_RETRY_MS  10000
#define TEARDOWN_MS_MAX 3000 /* Maximum wait for the shim and cgroup to go away. */

static bool has_final_status(void *user, const char *pod_id)
{
    const struct agent *agent = user;
    uint8_t uid[16];
    pod_id_parse(pod_id, uid);
    return core_restores_finished_pod(agent->core, uid);
}

static void on_adoption_done(void *user)
{
    struct agent *agent = user;
    const bool serves_plugins = device_scan_open_plugins(agent);
    csi_node_open(agent, serves_plugins);
    pods_unpin_unknown(agent);
    HOOKS_CALL(features_agent, adopted, agent);
    network_start_reconciling(agent);
    configs_refresh(agent); /* Tokens may have expired while the agent was down. */
    agent_step(agent, &(struct event){.kind = EVENT_ADOPTION_DONE});
    pod_object_apply_all(agent);
    volume_review_open(agent);
    replica_tasks_open(agent);
    captures_open(agent);
    filesystems_watch(agent);
    device_scan_start(agent);
}

static void on_problem(void *user, const char *pod_id, const struct error *error)
{
    if (pod_id != NULL)
        agent_warn("pod %s: %s", pod_id, error->message);
    else
        agent_warn("containers: %s", error->message);
}

static void on_disk_low(void *user, const char *reason)
{
    struct agent *agent = user;
    struct event event = {.kind = EVENT_PRESSURE};
    if (reason != NULL)
        event.payload = bytes_of_string(reason);
    agent_log_at(reason != NULL ? AGENT_WARNING : AGENT_INFO, "this node accepts %s%s",
                 reason != NULL ? "no new pods: " : "pods again", string_or_empty(reason));
    if (reason != NULL)
        volume_monitor_on_pressure(agent);
    agent_step(agent, &event);
}

static void on_memory_pressure(void *user, bool is_active)
{
    agent_problem(user, MODEL_CONDITION_MEMORY_PRESSURE, PROBLEM_ERROR,
                  is_active
                      ? "memory ran low in the last 5 minutes, so the node takes no pods without "
                        "resource requests; see `shoal top pods`, and set memory limits"
                      : NULL);
    labels_report(user);
}

static void on_ingress_proxy(void *user, const char *problem)
{
    ingress_proxy_serving(user, problem);
}

static void on_unusable(void *user, const struct error *error)
{
    struct agent *agent = user;
    agent->fatal = *error;
    agent_stop(agent);
}

static void on_image_timer(uv_timer_t *timer)
{
    device_scan_start(timer->data);
    pods_try_waiting(timer->data);
    loaded_reconcile(timer->data);
    namespace_gc_run(timer->data);
    source_expiry_run(timer->data);
    HOOKS_CALL(features_agent, sweep, timer->data);
    volume_clone_reconcile(timer->data);
    scrub_run(timer->data);
    prune_if_full(timer->data);
}

static void keep_volumes(void *agent, const char *pod_id, const char *directory)
{
    HOOKS_CALL(features_agent, pod_keep_volumes, agent, pod_id, directory);
}

int containers_open(struct agent *agent, struct error *error)
{
    const struct runtime_callbacks callbacks = {
        .user = agent,
        .on_status = pods_on_status,
        .on_adopted = pods_on_adopted,
        .has_final_status = has_final_status,
        .on_adoption_done = on_adoption_done,
        .on_problem = on_problem,
        .on_disk_low = on_disk_low,
        .on_memory_pressure = on_memory_pressure,
        .on_usage = usage_on_samples,
        .on_unusable = on_unusable,
        .prepare_devices = devices_prepare_restart,
        .confirm_volumes = csi_volumes_confirm,
        .on_ingress_proxy = on_ingress_proxy,
    };
    const struct runtime_config config = {
        .loop = agent->loop,
        .data_dir = agent->options->data_dir,
        .run_dir = agent->options->run_dir,
        .log_dir = agent->options->log_dir,
        .log_retention_ms = agent->options->log_retention_ms,
        .log_budget_bytes = agent->options->log_budget_bytes,
        .log_file_bytes_max = agent->options->log_file_bytes,
        .log_bytes_per_s = agent->options->log_bytes_per_s,
        .cgroup_parent = agent->options->cgroup_parent,
        .node_name = agent->name,
        .host_address = agent->local_address,
        .pods_memory_bytes_max = agent->pods_memory_bytes,
        .memory_threshold_bytes = host_eviction_memory_bytes(),
        .pods_pids_max = host_pods_pids(),
        .network = network_of_runtime(agent),
        .cipher = pod_vault_of(agent),
        .keep_volumes = keep_volumes,
        .keep_volumes_user = agent,
    };
    HOOKS_FOREACH (table, features_agent, open)
        if ((*table)->open(agent, error) < 0)
            return -1;
    agent->jobs = jobs_new(agent->loop, agent);
    images_open(agent);
    if (runtime_open(&config, &callbacks, &agent->runtime, error) < 0)
        return -1;
    agent_timer_init(agent, &agent->sweep_timer);
    uv_timer_start(&agent->sweep_timer, on_image_timer, IMAGE_RETRY_MS, IMAGE_RETRY_MS);
    return 0;
}

struct teardown {
    uv_timer_t limit;
    bool is_done, complete;
};

static void on_torn_down(void *user)
{
    struct teardown *teardown = user;
    teardown->is_done = teardown->complete = true;
}

static void on_teardown_limit(uv_timer_t *timer)
{
    struct teardown *teardown = timer->data;
    teardown->is_done = true;
}

/* Removes the shim, the cgroup and then the bridge when no pods remain. Takes milliseconds. The
 * bridge stays if the shim hangs or holds unreported pods. */
static void tear_down(struct agent *agent)
{
    struct error error = ERROR_INIT;
    struct teardown *teardown = MEM_NEW(struct teardown);
    loop_timer_init(agent, &teardown->limit, teardown);
    uv_timer_start(&teardown->limit, on_teardown_limit, TEARDOWN_MS_MAX, 0);
    runtime_shutdown(agent->runtime, 0, on_torn_down, teardown);
    while (!teardown->is_done)
        uv_run(agent->loop, UV_RUN_ONCE);
    uv_close((uv_handle_t *)&teardown->limit, loop_free_data);
    if (!teardown->complete)
        return;
    secret_dir_remove(agent->options->run_dir);
    docker_rules_remove(agent->options->data_dir);
    /* A node that is only restarting must not become a router (docs/adr/0154). */
    if ((agent->has_left || !podnet_shares_forwarding(agent->podnet)) &&
        podnet_destroy(agent->podnet, &error) < 0)
        agent_warn("%s", error.message);
}

static bool find_address(void *context, const struct service *service)
{
    bool *found = context;
    *found = service->cluster_ip != 0;
    return !*found;
}

/* Returns true if clients may be using this node to reach pods on other nodes. If so, forwarding
 * must continue after the agent stops, because it may only be restarting. */
static bool forwards(struct agent *agent)
{
    bool found = agent->serves_http || core_is_relay(agent->core);
    if (agent->has_left || core_shutdown_is_done(agent->core) ||
        core_is_banned(agent->core, agent->identity.id))
        return false;
    if (!found)
        services_each(core_services(agent->core), NULL, find_address, &found);
    return found;
}

void containers_close(struct agent *agent)
{
    if (runtime_pods_count(agent->runtime) == 0 && !forwards(agent))
        tear_down(agent);
    runtime_close(agent->runtime);
    pod_watch_close(agent);
    pods_close(agent);
    csi_node_close(agent);
    devices_close_plugins(agent);
}
