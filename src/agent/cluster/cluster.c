#include "cluster.h"

#include <string.h>

#include "agent_internal.h"
#include "base/memory.h"
#include "cluster_internal.h"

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
