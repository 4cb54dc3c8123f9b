/* Passes queued effects and due work to the subsystems, just before the event loop waits.
 * Subsystems step the core, so executing its effects at once would reenter them. */
#include "src/agent/dispatch.h"

#include <string.h>

#include "base/assert.h"
#include "base/memory.h"
#include "model/decode/gateway.h"
#include "shoal/quarantine.h"
#include "src/agent/agent_internal.h"
#include "src/agent/cluster/peer_file.h"
#include "src/agent/hooks.h"
#include "src/agent/images/loaded_images.h"
#include "src/agent/images/pulls.h"
#include "src/agent/ingress_proxy/ingress_proxy.h"
#include "src/agent/listeners/api_port_and_certificate.h"
#include "src/agent/listeners/connections.h"
#include "src/agent/network/floating.h"
#include "src/agent/network/metadata_access.h"
#include "src/agent/network/network_watch.h"
#include "src/agent/network/port_watch_polling.h"
#include "src/agent/network/services.h"
#include "src/agent/pods/config_volumes.h"
#include "src/agent/pods/csi_volumes.h"
#include "src/agent/pods/model_use_and_early_download.h"
#include "src/agent/pods/pod_object_changes.h"
#include "src/agent/pods/pod_resize.h"
#include "src/agent/pods/pods.h"
#include "src/agent/state/step.h"
#include "src/agent/volumes/filesystems.h"
#include "src/agent/volumes/orphaned_volume_review.h"
#include "src/agent/volumes/replica_tasks.h"
#include "src/agent/volumes/volume_clone.h"

/* For each kind, what this node must update when an object changes. */
static const struct dependents {
    bool pod, pod_files, pull_credentials, clones, volumes, autoscalers, backends;
    bool frontends, grants, backoffs;
    enum ingress_scope ingresses;
} dependents_by_kind[MODEL_KINDS_COUNT] = {
    [MODEL_KIND_POD] = {.pod = true},
    [MODEL_KIND_CONFIGMAP] = {.pod_files = true},
    [MODEL_KIND_SECRET] = {.pod_files = true,
                           .pull_credentials = true,
                           .ingresses = INGRESS_SCOPE_NAMESPACE},
    [MODEL_KIND_SERVICEACCOUNT] = {.pod_files = true},
    [MODEL_KIND_NAMESPACE] = {.pod_files = true, .frontends = true},
    [MODEL_KIND_CLUSTERROLE] = {.grants = true},
    [MODEL_KIND_CLUSTERROLEBINDING] = {.grants = true},
    [MODEL_KIND_PERSISTENTVOLUMECLAIM] = {.clones = true, .volumes = true},
    [MODEL_KIND_VOLUMEBINDING] = {.clones = true, .volumes = true},
    [MODEL_KIND_PERSISTENTVOLUME] = {.volumes = true},
    [MODEL_KIND_INGRESS] = {.autoscalers = true, .ingresses = INGRESS_SCOPE_OBJECT},
    [MODEL_KIND_SERVICE] = {.backends = true, .ingresses = INGRESS_SCOPE_ON_DEMAND},
    [MODEL_KIND_HORIZONTALPODAUTOSCALER] = {.ingresses = INGRESS_SCOPE_ON_DEMAND},
    [MODEL_KIND_SCALEDECISION] = {.backoffs = true},
    [MODEL_KIND_CANARYPROGRESS] = {.ingresses = INGRESS_SCOPE_NAMESPACE},
    [MODEL_KIND_INGRESSCLASS] = {.ingresses = INGRESS_SCOPE_ALL},
};

static void update_dependents(struct agent *agent, const char *text)
{
    struct model_key key;
    if (!model_key_parse(text, &key))
        return;
    const struct dependents *dependents = &dependents_by_kind[key.kind];
    if (dependents->pull_credentials)
        pulls_secret_changed(agent, strchr(text, '/') + 1);
    if (dependents->pod)
        pod_object_changed(agent, text);
    if (dependents->pod_files)
        configs_object_changed(agent, text);
    if (dependents->frontends)
        services_namespace_changed(agent, key.name);
    if (dependents->grants)
        services_grants_changed(agent);
    if (dependents->clones)
        volume_clone_check_soon(agent);
    if (dependents->backends)
        ingress_proxy_service_changed(agent, &key);
    if (dependents->backoffs)
        ingress_proxy_object_changed(agent, &key, INGRESS_SCOPE_ON_DEMAND);
    if (dependents->volumes) {
        volume_review_soon(agent);
        filesystems_review_soon(agent);
    }
    const enum ingress_scope scope = model_gateway_kind_of(text) < MODEL_GATEWAY_KINDS_COUNT
                                         ? INGRESS_SCOPE_OBJECT
                                     : model_kind_info(key.kind)->scalable ? INGRESS_SCOPE_ON_DEMAND
                                                                           : dependents->ingresses;
    if (scope == INGRESS_SCOPE_ON_DEMAND || dependents->autoscalers)
        services_autoscaling_changed(agent, key.namespace_name);
    ingress_proxy_object_changed(agent, &key, scope);
}

static void on_object(struct agent *agent, struct bytes key)
{
    const char *text = (const char *)key.data;
    if (agent->options->safe_mode || key.size_bytes >= MODEL_KEY_TEXT_BYTES_MAX)
        return;
    core_enter(agent->core, text);
    loaded_changed(agent, key);
    metadata_access_changed(agent, text);
    port_watch_changed(agent, text);
    HOOKS_CALL(features_agent, object_changed, agent, text);
    update_dependents(agent, text);
    core_leave(agent->core);
}

/* Handles a change of a member's record or of its node status. */
static void on_node(struct agent *agent, enum effect_table table)
{
    if (table == EFFECT_TABLE_MEMBER) {
        peer_file_member_changed(agent);
        network_member_changed(agent);
        services_member_changed(agent);
        ingress_proxy_peers_changed(agent);
        if (api_port_update_trust(agent))
            configs_refresh(agent);
    }
    floating_changed(agent);
}

static void renew_credentials(struct agent *agent)
{
    (void)api_port_update_trust(agent);
    api_port_reconcile(agent);
    configs_refresh(agent);
    ingress_proxy_keys_changed(agent);
}

static void execute_effect(struct agent *agent, const struct effect *effect)
{
    switch (effect->kind) {
    case EFFECT_POD_FETCH:
        pod_watch_fetch(agent, effect);
        return;
    case EFFECT_POD_START:
        pods_start(agent, effect);
        return;
    case EFFECT_POD_STOP:
        pods_stop(agent, effect);
        return;
    case EFFECT_POD_RESIZE:
        pod_resize(agent, effect);
        return;
    case EFFECT_POD_UNTIL:
        pods_limit(agent, effect);
        return;
    case EFFECT_FEATURE:
        HOOKS_FOREACH (table, features_agent, execute)
            if ((*table)->core == effect->feature)
                (*table)->execute(agent, effect);
        return;
    case EFFECT_SERVICES:
        ingress_proxy_services_changed(agent);
        services_changed(agent);
        pod_watch_drains(agent);
        return;
    case EFFECT_REPLICA_TASK:
        replica_tasks_start(agent, effect->replica_task);
        return;
    case EFFECT_KEYS:
        renew_credentials(agent);
        return;
    case EFFECT_NOTIFY:
        if (effect->table == EFFECT_TABLE_OBJECT)
            on_object(agent, effect->key);
        else
            on_node(agent, effect->table);
        return;
    default:
        UNREACHABLE();
    }
}

static void (*const work_functions[WORK_COUNT])(struct agent *agent) = {
    [WORK_WAITING_PODS] = pods_try_waiting,
    [WORK_ENDED_PODS] = csi_volumes_release,
    [WORK_PULL_PROGRESS] = pods_report_progress,
    [WORK_SAVED_FILES] = pods_report_saved,
    [WORK_DNS_ADDRESS] = ingress_proxy_update_listeners,
    [WORK_API_ADDRESSES] = api_port_host_changed,
    [WORK_API_PORT] = api_port_reconcile,
    [WORK_CREDENTIALS] = renew_credentials,
    [WORK_API_DEADLINE] = listeners_serve,
};

/* Returns false if nothing was left to do. Effects go first, so that work sees what they change. */
static bool dispatch_one(struct agent *agent)
{
    struct queued_effect *queued = stepper_take_effect(agent);
    if (queued != NULL) {
        execute_effect(agent, &queued->effect);
        mem_free(queued);
        return true;
    }
    if (agent_flush(agent))
        return true;
    if (agent->due == 0)
        return false;
    const int work = __builtin_ctz(agent->due);
    agent->due &= ~(1u << work);
    work_functions[work](agent);
    return true;
}

void dispatch_all(struct agent *agent)
{
    while (!agent->shut_down && dispatch_one(agent))
        continue;
}

static void on_prepare(uv_prepare_t *prepare)
{
    dispatch_all(prepare->data);
}

void dispatch_open(struct agent *agent)
{
    ASSERT(uv_prepare_init(agent->loop, &agent->dispatcher) == 0);
    agent->dispatcher.data = agent;
    ASSERT(uv_prepare_start(&agent->dispatcher, on_prepare) == 0);
}
