#include "src/agent/network/self_test.h"

#include "base/big_endian.h"
#include "base/memory.h"
#include "src/agent/agent_internal.h"
#include "src/agent/network/net_probes.h"
#include "src/agent/network/network_internal.h"
#include "src/agent/network/peer_paths.h"
#include "src/agent/state/problems.h"
#include "src/agent/state/step.h"

/* The first test waits as long, by when the DNS server has started (docs/adr/0024). */
#define TEST_MS   10000
#define RETEST_MS 3000 /* After a failure. */
/* A probe is reported after failing this many times in a row, which outlasts a restart of the DNS
 * server or a reload of the firewall. */
#define FAILURES_MIN 4

#define REASON_FORWARDING "PodTrafficBlocked"

struct self_test {
    struct agent *agent;
    uv_timer_t timer;
    bool is_closed;
    uint32_t failures_counts[NET_LOCAL_DNS_SERVICE + 1];
    struct firewall_survey firewalls;
};

/* Sets an error that consists of `symptom` and the commands that allow `traffic`. */
static void report_blocked(const struct self_test *test, const char *reason, const char *symptom,
                           unsigned traffic)
{
    buf_auto_t commands = BUF_INIT, message = BUF_INIT;
    firewall_advise(&test->firewalls, traffic, &commands);
    buf_printf(&message, "%s; on the node, run: %s", symptom, buf_text(&commands));
    if (commands.size_bytes == 0 || message.size_bytes > WIRE_PROBLEM_MESSAGE_BYTES_MAX) {
        buf_clear(&message);
        buf_printf(&message, "%s; `shoal net check` %s", symptom,
                   commands.size_bytes > 0 ? "prints the commands to run" : "shows details");
    }
    agent_problem(test->agent, reason, PROBLEM_ERROR, buf_text(&message));
}

/* ---- This node's pods */

static bool keeps_failing(const struct self_test *test, enum net_local_probe probe)
{
    return test->failures_counts[probe] >= FAILURES_MIN;
}

static void report_local(const struct self_test *test)
{
    static const char reason[] = "PodDNSUnavailable";
    if (keeps_failing(test, NET_LOCAL_POD))
        report_blocked(test, REASON_FORWARDING, "a firewall drops pod traffic", FIREWALL_FORWARDED);
    else
        agent_problem(test->agent, REASON_FORWARDING, PROBLEM_ERROR, NULL);

    if (keeps_failing(test, NET_LOCAL_DNS_SERVER))
        agent_problem(test->agent, reason, PROBLEM_ERROR,
                      "the DNS server does not respond; see the agent's log, and look for another "
                      "program on port 553 with `ss -lnp sport = 553`");
    else if (keeps_failing(test, NET_LOCAL_DNS))
        report_blocked(test, reason, "a firewall blocks the pods' DNS (port 553)",
                       FIREWALL_TO_NODE);
    else if (keeps_failing(test, NET_LOCAL_DNS_SERVICE))
        agent_problem(test->agent, reason, PROBLEM_ERROR,
                      "pods reach DNS, but not through its Service; look for another program's "
                      "rules for the Service range, such as kube-proxy's, with `nft list ruleset`");
    else
        agent_problem(test->agent, reason, PROBLEM_ERROR, NULL);
}

/* ---- Other nodes */

/* The peers that have one problem. */
struct affected {
    struct bytes first_name;
    struct podnet_paths first;
    size_t count;
};

struct peer_findings {
    struct affected unreachable, without_path, exposed;
};

static void add_affected(struct affected *affected, const struct core_member *member,
                         const struct podnet_paths *paths)
{
    if (affected->count++ == 0)
        *affected = (struct affected){member->record->name, *paths, 1};
}

static bool is_in_safe_mode(const struct core *core, const struct core_member *member)
{
    return core_member_details(core, member->node).is_in_safe_mode;
}

/* Returns true if the member cannot respond to probes, and reports that itself. */
static bool explains_its_silence(const struct core *core, const struct core_member *member)
{
    const struct core_member_details details = core_member_details(core, member->node);
    for (size_t i = 0; i < details.problems_count; i++)
        if (bytes_equal_string(details.problems[i].reason, REASON_FORWARDING))
            return true;
    return is_in_safe_mode(core, member);
}

static struct peer_findings examine_peers(const struct agent *agent)
{
    struct peer_findings findings = {0};
    CORE_MEMBERS_FOREACH (member, agent->core) {
        struct podnet_paths paths;
        if (member->status != CORE_MEMBER_ALIVE || !peer_paths_find(agent, member, &paths) ||
            !paths.has_route || explains_its_silence(agent->core, member))
            continue;
        const enum podnet_path path = podnet_chosen_path(&paths);
        if (path == PODNET_PATH_NONE)
            add_affected(&findings.without_path, member, &paths);
        else if (paths.peer.is_unreachable)
            add_affected(&findings.unreachable, member, &paths);
        if (paths.is_public && (path == PODNET_PATH_LINK || path == PODNET_PATH_VXLAN))
            add_affected(&findings.exposed, member, &paths);
    }
    return findings;
}

/* Returns `prefix`, the affected peers and `suffix`, or NULL if there are none. */
static const char *name_affected(const struct affected *affected, const char *prefix,
                                 const char *suffix, struct buf *text)
{
    const size_t name_bytes = affected->first_name.size_bytes;
    if (affected->count == 0)
        return NULL;
    buf_clear(text);
    /* The limit of a DNS label leaves room for the advice. */
    buf_printf(text, "%s %.*s", prefix, name_bytes < 63 ? (int)name_bytes : 63,
               (const char *)affected->first_name.data);
    if (affected->count > 1)
        buf_append_text(text, " and other nodes"); /* A count would change with every probe. */
    buf_append_text(text, suffix);
    return buf_text(text);
}

/* Returns true if a peer is unreachable. */
static bool report_peers(const struct self_test *test)
{
    static const char reason[] = "PodsUnreachable";
    static const char *const advice[] = {
        [PODNET_PATH_NONE] = "; run `modprobe wireguard` on both nodes, and restart their agents",
        [PODNET_PATH_WIREGUARD] = "; allow UDP port 7602 between the nodes",
        [PODNET_PATH_VXLAN] = "; allow UDP port 7601 between the nodes"};
    const struct peer_findings findings = examine_peers(test->agent);
    buf_auto_t text = BUF_INIT;
    const struct affected *unreachable = &findings.unreachable;
    if (unreachable->count > 0 && !keeps_failing(test, NET_LOCAL_POD))
        report_blocked(test, reason,
                       name_affected(unreachable, "pods cannot reach those of",
                                     unreachable->first.is_relayed
                                         ? " through a relay; check the firewall of the relay that "
                                           "`shoal gossip status` names"
                                         : advice[unreachable->first.tunnel],
                                     &text),
                       FIREWALL_FORWARDED | FIREWALL_TUNNELS);
    else
        agent_problem(test->agent, reason, PROBLEM_ERROR,
                      name_affected(&findings.without_path, "there is no tunnel to the pods of",
                                    advice[PODNET_PATH_NONE], &text));
    agent_problem(test->agent, "PodTrafficUnencrypted", PROBLEM_WARNING,
                  name_affected(&findings.exposed,
                                "a kernel lacks WireGuard, so pod traffic crosses a public network "
                                "unencrypted to",
                                advice[PODNET_PATH_NONE], &text));
    return unreachable->count > 0;
}

/* Lets Services avoid those peers. The pods of an agent in safe mode work without its probes. */
static void report_unreachable_pods(struct agent *agent)
{
    buf_auto_t nodes = BUF_INIT;
    CORE_MEMBERS_FOREACH (member, agent->core) {
        struct podnet_paths paths;
        uint8_t id[8];
        store_be(id, member->node, sizeof(id));
        if (peer_paths_find(agent, member, &paths) && paths.peer.is_unreachable &&
            !is_in_safe_mode(agent->core, member))
            buf_append(&nodes, id, sizeof(id));
    }
    agent_step(agent,
               &(struct event){.kind = EVENT_PODS_UNREACHABLE, .payload = bytes_of_buf(&nodes)});
}

/* ---- Scheduling */

static void on_test_due(uv_timer_t *timer);

static void on_tested(void *user, const struct net_probes *results)
{
    struct self_test *test = user;
    bool has_failed = false;
    if (test->is_closed)
        return;
    for (size_t i = 0; i <= NET_LOCAL_DNS_SERVICE; i++) {
        const bool failed = i < results->count && results->items[i].errnum != 0;
        test->failures_counts[i] = failed ? test->failures_counts[i] + 1 : 0;
        has_failed |= failed;
    }
    test->firewalls = results->firewalls;
    report_local(test);
    has_failed |= report_peers(test);
    report_unreachable_pods(test->agent);
    uv_timer_start(&test->timer, on_test_due, has_failed ? RETEST_MS : TEST_MS, 0);
}

static void on_test_due(uv_timer_t *timer)
{
    struct self_test *test = timer->data;
    const struct peer_findings findings = examine_peers(test->agent);
    struct net_probes probes = {.needs_firewalls = findings.unreachable.count > 0};
    net_probes_add_local(test->agent, &probes);
    net_probes_run(test->agent, &probes, on_tested, test);
}

void self_test_open(struct agent *agent)
{
    struct self_test *test = MEM_NEW(struct self_test);
    test->agent = agent;
    loop_timer_init(agent, &test->timer, test);
    uv_timer_start(&test->timer, on_test_due, TEST_MS, 0);
    agent->network->self_test = test;
}

void self_test_close(struct agent *agent)
{
    struct self_test *test = agent->network->self_test;
    if (test == NULL)
        return;
    test->is_closed = true;
    uv_close((uv_handle_t *)&test->timer, NULL);
}

void self_test_free(struct agent *agent)
{
    mem_free(agent->network->self_test);
}
