#include "src/agent/cluster/cluster.h"

#include <string.h>

#include "base/memory.h"
#include "src/agent/agent_internal.h"
#include "src/agent/cluster/cluster_internal.h"
#include "src/agent/keys/authority_and_data_keys.h"
#include "src/agent/keys/keys.h"
#include "src/agent/state/submit.h"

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
    mem_free(cluster);
}

/* How long a node waits to receive a missing key from a peer before it generates the key itself. */
#define CREATE_MS 10000

static void on_created(void *user, enum error_code code, const char *message, struct bytes object)
{
    if (code != ERROR_NONE && code != ERROR_EXISTS)
        agent_warn("cannot create a cluster key: %s", message);
}

static void create_missing(uv_timer_t *timer)
{
    struct agent *agent = timer->data;
    bool missing = false;
    for (size_t i = 0; i < AGENT_PURPOSES; i++) {
        struct wire_ring_key key;
        if (keys_secret(agent, purpose_at(i), 0, &key))
            continue;
        missing = true;
        secrets_generate(agent, purpose_at(i), &key);
        const struct core_request request = {.verb = CORE_KEY_INSTALL, .ring_key = &key};
        host_submit(agent, &request, on_created, agent);
        memset(&key, 0, sizeof(key));
    }
    if (!missing)
        uv_timer_stop(timer);
}

void secrets_open(struct agent *agent)
{
    uv_timer_start(&agent->cluster->secrets_timer, create_missing, CREATE_MS, CREATE_MS);
}
