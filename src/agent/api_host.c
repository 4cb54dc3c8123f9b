#include "api_host.h"

#include "agent_internal.h"
#include "cluster/cluster.h"
#include "cluster/peer_tunnel.h"
#include "cluster/purpose_keys.h"
#include "images/image_api.h"
#include "ingress_proxy/ingress_proxy.h"
#include "listeners/connections.h"
#include "metrics.h"
#include "network/https.h"
#include "pods/pod_exec.h"
#include "pods/pod_logs.h"
#include "pods/usage.h"
#include "seal/random.h"
#include "state/online_backup.h"
#include "step.h"
#include "submit.h"
#include "volumes/volumes.h"

static struct instant host_now(void *context)
{
    (void)context;
    return agent_now();
}

static void host_log(void *context, const char *text)
{
    (void)context;
    agent_log("%s", text);
}

static void host_random(void *context, void *ret_data, size_t size_bytes)
{
    (void)context;
    seal_random_bytes(ret_data, size_bytes);
}

static uint64_t host_iteration(void *context)
{
    const struct agent *agent = context;
    return agent->iterations.count;
}

static void host_wake(void *context)
{
    listeners_arm(context);
}

static void host_report(void *context, const struct event *event)
{
    agent_step(context, event);
}

void host_init(struct agent *agent, struct api_host *ret_host)
{
    *ret_host = (struct api_host){
        .context = agent,
        .core = agent->core,
        .now = host_now,
        .iteration = host_iteration,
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
}
