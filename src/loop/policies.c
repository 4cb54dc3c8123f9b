#include "policies.h"

#include <stdio.h>
#include <string.h>

#include "agent_internal.h"
#include "base/arena.h"
#include "base/assert.h"
#include "base/memory.h"

/* Changes that come together, such as the pods of a rollout, are worked off together. */
#define GATHER_MS 5
#define RETRY_MS  30000

/* Invariant: `arena` holds what the worker reads while `working`. */
struct policy_feed {
    struct agent *agent;
    uv_timer_t timer;
    uv_work_t work;
    bool working, stopped;
    uint64_t revision; /* of what the fences were made from; 0: make them in any case */
    struct arena arena;
    struct podnet_fence *fences;
    struct policy_result result;
    struct error error;
    char told[ERROR_MESSAGE_BYTES_MAX]; /* the last error, in the log */
};

/* ---- the same in the words of the pod network */

static struct podnet_subnet *subnets_of(struct arena *arena, const struct spec_subnet *subnets,
                                        size_t count)
{
    struct podnet_subnet *converted = arena_alloc(arena, count + 1, sizeof(*converted));
    for (size_t i = 0; i < count; i++)
        converted[i] = (struct podnet_subnet){subnets[i].network, subnets[i].prefix_bits};
    return converted;
}

static struct podnet_grant grant_of(struct arena *arena, const struct policy_grant *grant)
{
    static const uint8_t protocols[] = {[SPEC_PROTOCOL_TCP] = IPPROTO_TCP,
                                        [SPEC_PROTOCOL_UDP] = IPPROTO_UDP,
                                        [SPEC_PROTOCOL_SCTP] = IPPROTO_SCTP};
    struct podnet_ports *ports = arena_alloc(arena, grant->ports_count + 1, sizeof(*ports));
    for (size_t i = 0; i < grant->ports_count; i++)
        ports[i] = (struct podnet_ports){protocols[grant->ports[i].protocol], grant->ports[i].first,
                                         grant->ports[i].last};
    return (struct podnet_grant){.ips = grant->ips,
                                 .ips_count = grant->ips_count,
                                 .block = grant->block != NULL ? subnets_of(arena, grant->block, 1)
                                                               : NULL,
                                 .except = subnets_of(arena, grant->except, grant->except_count),
                                 .except_count = grant->except_count,
                                 .ports = ports,
                                 .ports_count = grant->ports_count};
}

static void convert(struct policy_feed *feed)
{
    struct arena *arena = &feed->arena;
    feed->fences = arena_alloc(arena, feed->result.fences_count + 1, sizeof(feed->fences[0]));
    for (size_t i = 0; i < feed->result.fences_count; i++) {
        const struct policy_fence *fence = &feed->result.fences[i];
        struct podnet_grant *grants = arena_alloc(arena, fence->grants_count + 1, sizeof(*grants));
        for (size_t j = 0; j < fence->grants_count; j++)
            grants[j] = grant_of(arena, &fence->grants[j]);
        feed->fences[i] = (struct podnet_fence){.outbound = fence->direction == SPEC_POLICY_EGRESS,
                                                .ips = fence->ips,
                                                .ips_count = fence->ips_count,
                                                .grants = grants,
                                                .grants_count = fence->grants_count};
    }
}

/* ---- the worker's part */

static void work(uv_work_t *request)
{
    struct policy_feed *feed = request->data;
    (void)podnet_set_fences(feed->agent->podnet, feed->fences, feed->result.fences_count,
                            feed->result.ips, feed->result.ips_count, &feed->error);
}

/* ---- the loop's part */

static void on_timer(uv_timer_t *timer);

static void plan(struct policy_feed *feed, uint64_t delay_ms)
{
    if (!feed->working && !feed->stopped)
        (void)uv_timer_start(&feed->timer, on_timer, delay_ms, 0);
}

static void on_worked(uv_work_t *request, int status)
{
    struct policy_feed *feed = request->data;
    const struct error *error = &feed->error;
    (void)status;
    feed->working = false;
    if (feed->stopped)
        return;
    bool failed = error->code != ERROR_NONE;
    if (failed && strcmp(feed->told, error->message) != 0)
        agent_log(feed->agent, "what NetworkPolicies say is not kept on this machine: %s",
                  error->message);
    (void)snprintf(feed->told, sizeof(feed->told), "%s", failed ? error->message : "");
    if (failed)
        feed->revision = 0;
    plan(feed, failed ? RETRY_MS : GATHER_MS);
}

static void on_timer(uv_timer_t *timer)
{
    struct policy_feed *feed = timer->data;
    struct brain *brain = feed->agent->brain;
    /* Until it has heard of all pods, the fences of the agent before it know better. */
    uint64_t revision = 1 + services_policies_revision(brain_services(brain));
    if (revision == feed->revision || !feed->agent->listening)
        return;
    arena_clear(&feed->arena);
    feed->result = brain_fences(brain, &feed->arena);
    feed->revision = revision;
    feed->error = ERROR_INIT;
    convert(feed);
    feed->working = true;
    ASSERT(uv_queue_work(feed->agent->loop, &feed->work, work, on_worked) == 0);
}

void policies_look(struct agent *agent)
{
    /* Not put off by each further change, but what failed is tried again at once. */
    if (agent->policies != NULL && (!uv_is_active((uv_handle_t *)&agent->policies->timer) ||
                                    uv_timer_get_due_in(&agent->policies->timer) > GATHER_MS))
        plan(agent->policies, GATHER_MS);
}

void policies_again(struct agent *agent)
{
    if (agent->policies == NULL)
        return;
    agent->policies->revision = 0;
    policies_look(agent);
}

void policies_open(struct agent *agent)
{
    struct policy_feed *feed = MEM_NEW(struct policy_feed);
    feed->agent = agent;
    arena_init(&feed->arena, SIZE_MAX);
    ASSERT(uv_timer_init(agent->loop, &feed->timer) == 0);
    feed->timer.data = feed->work.data = feed;
    agent->policies = feed;
}

void policies_close(struct agent *agent)
{
    if (agent->policies == NULL)
        return;
    agent->policies->stopped = true;
    uv_close((uv_handle_t *)&agent->policies->timer, NULL);
}

void policies_release(struct agent *agent)
{
    if (agent->policies == NULL)
        return;
    arena_fini(&agent->policies->arena);
    mem_free(agent->policies);
    agent->policies = NULL;
}
