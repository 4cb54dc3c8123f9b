#include "cluster.h"

#include <string.h>

#include "agent_internal.h"
#include "base/memory.h"
#include "cluster_internal.h"
#include "labels.h"
#include "listeners/api_port.h"
#include "network/net_check.h"
#include "peer_file.h"
#include "runtime/runtime.h"
#include "webhook.h"

/* Delay between the response to `shoal leave` and the agent's exit. */
#define LEFT_PAUSE_MS 200

void cluster_init(struct agent *agent)
{
    agent->cluster = MEM_NEW(struct cluster);
    agent_timer_init(agent, &agent->cluster->secrets_timer);
    agent_timer_init(agent, &agent->cluster->resolve_timer);
}

void cluster_free(struct agent *agent)
{
    struct cluster *cluster = agent->cluster;
    json_decref(cluster->labels);
    seal_cluster_fini(&cluster->keys);
    seal_cluster_fini(&cluster->token);
    buf_fini(&cluster->ring);
    explicit_bzero(cluster->secrets, sizeof(cluster->secrets));
    mem_free(cluster);
}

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
    (void)uv_timer_start(&agent->left_timer, on_left, LEFT_PAUSE_MS, 0);
}

static bool host_has_outdated_shim(void *context)
{
    const struct agent *agent = context;
    return agent->runtime != NULL && runtime_has_outdated_shim(agent->runtime);
}

const struct api_host_node host_node = {
    .set_metadata = labels_set,
    .authority = api_port_authority,
    .net_check = net_check_begin,
    .post = webhook_post,
    .has_outdated_shim = host_has_outdated_shim,
    .left = host_left,
};
