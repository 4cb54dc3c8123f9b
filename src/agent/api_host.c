/* Fills in `struct api_host` with one table of functions from each subsystem. The API performs no
 * I/O itself, so that the simulator can run it with a host of its own. */
#include "src/agent/api_host.h"

#include "api/host/node.h"
#include "api/vault.h"
#include "runtime/runtime.h"
#include "seal/random.h"
#include "src/agent/agent_internal.h"
#include "src/agent/cluster/labels.h"
#include "src/agent/cluster/peer_file.h"
#include "src/agent/cluster/peer_tunnel.h"
#include "src/agent/hooks.h"
#include "src/agent/image_load_upload.h"
#include "src/agent/ingress_proxy/ingress_proxy.h"
#include "src/agent/keys/authority_and_data_keys.h"
#include "src/agent/listeners/api_port_and_certificate.h"
#include "src/agent/metrics.h"
#include "src/agent/network/net_check.h"
#include "src/agent/network/port_watch_polling.h"
#include "src/agent/network/webhook_tls.h"
#include "src/agent/pods/pod_exec.h"
#include "src/agent/pods/pod_logs.h"
#include "src/agent/scrapes/usage_reports.h"
#include "src/agent/state/step.h"
#include "src/agent/state/submit.h"
#include "src/agent/state_copies/online_backup.h"
#include "src/agent/volumes/volumes.h"
#include "tls/certificate.h"

/* Delay between the response to `shoal node leave` and the agent's exit. */
#define LEFT_PAUSE_MS 200

static void on_left(uv_timer_t *timer)
{
    agent_stop(timer->data);
}

/* Stops the agent after a delay that lets the response reach the client. */
static void host_left(void *context)
{
    struct agent *agent = context;
    agent_log("this node has left the cluster");
    agent->has_left = true;
    peer_file_update(agent);
    uv_timer_start(&agent->left_timer, on_left, LEFT_PAUSE_MS, 0);
}

static bool host_has_outdated_shim(void *context)
{
    const struct agent *agent = context;
    return agent->runtime != NULL && runtime_has_outdated_shim(agent->runtime);
}

static const struct api_host_node host_node = {
    .set_metadata = labels_set,
    .authority = api_port_authority,
    .authority_end = api_port_authority_end,
    .net_check = net_check_begin,
    .has_outdated_shim = host_has_outdated_shim,
    .left = host_left,
    .port_owner = port_watch_owner,
};

static struct instant host_now(void *context)
{
    return agent_now();
}

static void host_log(void *context, const char *text)
{
    agent_log("%s", text);
}

static void host_random(void *context, void *ret_data, size_t size_bytes)
{
    seal_random_bytes(ret_data, size_bytes);
}

static uint64_t host_iteration(void *context)
{
    const struct agent *agent = context;
    return agent->iterations.count;
}

static bool host_is_iteration_busy(void *context)
{
    const struct agent *agent = context;
    return iterations_is_busy(&agent->iterations);
}

static void host_wake(void *context)
{
    agent_due(context, WORK_API_DEADLINE);
}

static void host_report(void *context, const struct event *event)
{
    agent_step(context, event);
}

void host_init(struct agent *agent)
{
    agent->api_host = (struct api_host){
        .context = agent,
        .core = agent->core,
        .now = host_now,
        .iteration = host_iteration,
        .is_iteration_busy = host_is_iteration_busy,
        .wake = host_wake,
        .node_name = agent->name,
        .version = SHOAL_VERSION,
        .commit = agent->options->commit,
        .cluster_id = agent->cluster_id,
        .data_dir = agent->options->data_dir,
        .random = host_random,
        .log = host_log,
        .submit = host_submit,
        .report = host_report,
        .node = &host_node,
        .peers = &host_peers,
        .keys = &host_keys,
        .logs = &host_logs,
        .exec = &host_exec,
        .dial = &host_dial,
        .https = &host_https,
        .usage = &host_usage,
        .metrics = &host_metrics,
        .images = &host_images,
        .volumes = &host_volumes,
        .ingress = &host_ingress,
        .backup = &host_backup,
    };
    HOOKS_CALL(features_agent, extend_api, &agent->api_host);
}

static int open_object(void *context, const char *key, json_t *object, struct error *error)
{
    return vault_open(&((struct agent *)context)->api_host, key, object, error);
}

static int seal_object(void *context, const char *key, struct bytes canonical, struct buf *sealed,
                       struct error *error)
{
    return vault_seal(&((struct agent *)context)->api_host, key, canonical, sealed, error);
}

const struct secrets_host *host_secrets(struct agent *agent)
{
    agent->secrets_host = (struct secrets_host){
        tls_certificate_read_validity, tls_certificate_covers, agent, open_object, seal_object};
    return &agent->secrets_host;
}
