/* Converts the compiled NetworkPolicies into rules, installs them in a worker, and reports those
 * that are not in effect. */
#include "src/agent/network/policies.h"

#include <string.h>

#include "api/api.h"
#include "base/arena.h"
#include "base/array.h"
#include "base/hash.h"
#include "base/memory.h"
#include "model/object/owner.h"
#include "pool/pool.h"
#include "shoal/durability.h"
#include "shoal/quarantine.h"
#include "src/agent/agent_internal.h"
#include "src/agent/network/network_internal.h"
#include "src/agent/state/crashes.h"
#include "src/agent/state/problems.h"

/* Batches changes that arrive together, such as the pods of a rollout. */
#define GATHER_MS 5
#define RETRY_MS  30000

/* While `working`, the worker reads data in `arena`. */
struct policy_feed {
    struct agent *agent;
    uv_timer_t timer;
    struct trail_subject suspect; /* The object to blame if the worker crashes. */
    bool working, stopped;
    uint64_t revision; /* Revision of the installed rules; 0 forces a rebuild. */
    struct arena arena;
    struct podnet_policies policies;
    struct policy_result result;
    struct error error;
    uint64_t reported_hash; /* Hash of the problems last reported as Events. */
};

/* ---- Conversion to the pod network's types */

static_assert(POLICY_ANY == PODNET_ANY, "set indexes are copied unchanged");

static struct podnet_policy_rule convert_rule(struct arena *arena, const struct policy_rule *rule)
{
    static const uint8_t protocols[] = {[MODEL_PROTOCOL_TCP] = IPPROTO_TCP,
                                        [MODEL_PROTOCOL_UDP] = IPPROTO_UDP,
                                        [MODEL_PROTOCOL_SCTP] = IPPROTO_SCTP};
    struct podnet_grant *grants = arena_alloc(arena, rule->grants_count + 1, sizeof(*grants));
    for (size_t i = 0; i < rule->grants_count; i++)
        grants[i] = (struct podnet_grant){rule->grants[i].peers, rule->grants[i].ports,
                                          protocols[rule->grants[i].protocol]};
    return (struct podnet_policy_rule){.outbound = rule->direction == MODEL_POLICY_EGRESS,
                                       .pods = rule->pods,
                                       .grants = grants,
                                       .grants_count = rule->grants_count};
}

struct podnet_policies policies_convert(const struct policy_result *result, struct arena *arena)
{
    struct podnet_tenant *tenants =
        arena_alloc(arena, result->namespaces_count + 1, sizeof(*tenants));
    for (size_t i = 0; i < result->namespaces_count; i++) {
        const struct policy_namespace *namespace_policy = &result->namespaces[i];
        struct podnet_policy_rule *rules =
            arena_alloc(arena, namespace_policy->rules_count + 1, sizeof(*rules));
        for (size_t j = 0; j < namespace_policy->rules_count; j++)
            rules[j] = convert_rule(arena, &namespace_policy->rules[j]);
        tenants[i] = (struct podnet_tenant){.pods = namespace_policy->pods,
                                            .isolated = namespace_policy->problem != NULL,
                                            .rules = rules,
                                            .rules_count = namespace_policy->rules_count};
    }
    return (struct podnet_policies){.tenants = tenants,
                                    .tenants_count = result->namespaces_count,
                                    .sets = result->sets,
                                    .sets_count = result->sets_count,
                                    .known = result->pods};
}

/* ---- In the worker */

static void install(void *context)
{
    struct policy_feed *feed = context;
    (void)podnet_set_policies(feed->agent->podnet, feed->result.active ? &feed->policies : NULL,
                              &feed->error);
}

static void work(void *context)
{
    struct policy_feed *feed = context;
    crashes_run(&feed->suspect, install, feed);
}

/* ---- Reporting */

/* Returns why the namespace's policies are not in effect, or NULL if they are. */
static const char *problem_of(const struct policy_feed *feed, size_t index)
{
    if (feed->error.code != ERROR_NONE)
        return feed->error.message;
    return feed->policies.tenants[index].rejected
               ? "the kernel rejected the rules of its NetworkPolicies; simplify them"
               : feed->result.namespaces[index].problem;
}

static void report(const struct policy_feed *feed, const struct policy_namespace *namespace_policy,
                   const char *problem)
{
    char key_text[MODEL_KEY_TEXT_BYTES_MAX], uid[MODEL_UID_TEXT_BYTES];
    struct agent *agent = feed->agent;
    struct model_key key;
    buf_auto_t message = BUF_INIT;
    bool isolated = feed->error.code == ERROR_NONE;
    const struct store_object *object =
        model_key_set(&key, MODEL_KIND_NETWORKPOLICY, namespace_policy->name,
                      namespace_policy->policy_name)
            ? core_get(agent->core, model_key_format(&key, key_text))
            : NULL;
    if (object == NULL)
        return; /* The policy was deleted meanwhile. */
    buf_printf(&message, "namespace %s is %s on node %s: %s", namespace_policy->name,
               isolated ? "isolated" : "not protected by its current policies", agent->name,
               problem);
    if (isolated)
        agent_warn("%s", buf_text(&message));
    api_object_event(agent->api, &(struct api_object_event){
                                     .kind = &model_kind_networkpolicy,
                                     .namespace_name = namespace_policy->name,
                                     .name = namespace_policy->policy_name,
                                     .uid = model_uid_format(object->uid, uid),
                                     .container = "",
                                     .warning = true,
                                     .reason = isolated ? "NamespaceIsolated" : "NotEnforced",
                                     .message = buf_text(&message)});
}

/* Reports all problems, unless they are the same as last time. */
static void report_all(struct policy_feed *feed)
{
    const struct policy_result *result = &feed->result;
    uint64_t hash = 0;
    for (size_t i = 0; i < result->namespaces_count; i++) {
        const char *parts[] = {problem_of(feed, i), result->namespaces[i].name,
                               result->namespaces[i].policy_name};
        for (size_t j = 0; j < ARRAY_LENGTH(parts) && parts[0] != NULL; j++)
            hash = hash64(parts[j], strlen(parts[j]), hash);
    }
    for (size_t i = 0; i < result->namespaces_count && hash != feed->reported_hash; i++)
        if (problem_of(feed, i) != NULL)
            report(feed, &result->namespaces[i], problem_of(feed, i));
    feed->reported_hash = hash;
}

/* Reports the first isolated namespace as a node problem, because Events expire. */
static void report_isolation(const struct policy_feed *feed)
{
    buf_auto_t message = BUF_INIT;
    for (size_t i = 0; i < feed->result.namespaces_count && message.size_bytes == 0; i++)
        if (feed->error.code == ERROR_NONE && problem_of(feed, i) != NULL)
            buf_printf(&message, "namespace %s is isolated: %s", feed->result.namespaces[i].name,
                       problem_of(feed, i));
    agent_problem(feed->agent, "NamespaceIsolated", PROBLEM_ERROR, buf_text(&message));
}

/* ---- On the event loop */

static void on_timer(uv_timer_t *timer);

static void schedule(struct policy_feed *feed, uint64_t delay_ms)
{
    if (!feed->working && !feed->stopped)
        uv_timer_start(&feed->timer, on_timer, delay_ms, 0);
}

static void on_worked(void *context)
{
    struct policy_feed *feed = context;
    const struct error *error = &feed->error;
    feed->working = false;
    if (feed->stopped)
        return;
    bool failed = error->code != ERROR_NONE;
    agent_failure(feed->agent, "PoliciesNotEnforced", "NetworkPolicies are not enforced", error);
    report_all(feed);
    report_isolation(feed);
    if (failed)
        feed->revision = 0;
    schedule(feed, failed ? RETRY_MS : GATHER_MS);
}

static void on_timer(uv_timer_t *timer)
{
    struct policy_feed *feed = timer->data;
    struct core *core = feed->agent->core;
    /* The previous agent's rules stay until this agent knows the pods of its peers, but not once it
     * accepts writes: a new policy or pod needs its rules, even if they admit too few clients. */
    uint64_t revision = 1 + services_policies_revision(core_services(core));
    if (revision == feed->revision || !feed->agent->serves_api || core_awaits_lost_objects(core))
        return;
    arena_clear(&feed->arena);
    static const char *const sources[] = {"networkpolicies.networking.k8s.io/", NULL};
    core_enter_newest(core, sources, agent_now().wall_ms);
    crashes_capture(&feed->suspect);
    feed->result = core_network_policies(core, &feed->arena);
    feed->revision = revision;
    feed->error = ERROR_INIT;
    feed->policies = policies_convert(&feed->result, &feed->arena);
    core_leave(core);
    feed->working = true;
    pool_submit(feed->agent->loop, POOL_NETWORK, work, on_worked, feed);
}

void policies_update(struct agent *agent)
{
    /* Schedule the update within GATHER_MS. This shortens a retry delay, but never postpones a
     * pending update. */
    if (agent->network->policies != NULL &&
        (!uv_is_active((uv_handle_t *)&agent->network->policies->timer) ||
         uv_timer_get_due_in(&agent->network->policies->timer) > GATHER_MS))
        schedule(agent->network->policies, GATHER_MS);
}

bool policies_are_active(const struct agent *agent)
{
    return agent->network->policies != NULL && agent->network->policies->result.active;
}

uint32_t policies_budget_percent(const struct agent *agent)
{
    return agent->network->policies != NULL ? agent->network->policies->result.budget_percent : 0;
}

void policies_reinstall(struct agent *agent)
{
    if (agent->network->policies == NULL)
        return;
    agent->network->policies->revision = 0;
    policies_update(agent);
}

void policies_open(struct agent *agent)
{
    struct policy_feed *feed = MEM_NEW(struct policy_feed);
    feed->agent = agent;
    arena_init(&feed->arena, SIZE_MAX);
    loop_timer_init(agent, &feed->timer, feed);
    agent->network->policies = feed;
}

void policies_close(struct agent *agent)
{
    if (agent->network->policies == NULL)
        return;
    agent->network->policies->stopped = true;
    uv_close((uv_handle_t *)&agent->network->policies->timer, NULL);
}

void policies_release(struct agent *agent)
{
    if (agent->network->policies == NULL)
        return;
    arena_fini(&agent->network->policies->arena);
    mem_free(agent->network->policies);
    agent->network->policies = NULL;
}
