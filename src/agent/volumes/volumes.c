#include "volumes.h"

#include "agent_internal.h"
#include "base/memory.h"
#include "nfs_servers.h"
#include "volume_review.h"
#include "volumes_internal.h"

void volumes_init(struct agent *agent)
{
    agent->volumes = MEM_NEW(struct volumes);
    agent_timer_init(agent, &agent->volumes->review_timer);
    agent_timer_init(agent, &agent->volumes->clones_timer);
}

void volumes_close(struct agent *agent)
{
    nfs_servers_close(agent);
}

void volumes_free(struct agent *agent)
{
    volume_review_close(agent);
    mem_free(agent->volumes);
}
