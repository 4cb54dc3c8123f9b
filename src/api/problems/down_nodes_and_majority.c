/* The problems of nodes and of the cluster as a whole. */
#include <stdio.h>
#include <string.h>

#include "base/bytes.h"
#include "base/text.h"
#include "model/object/backup_entry.h"
#include "model/units/timestamp.h"
#include "shoal/durability.h"
#include "shoal/majority.h"
#include "shoal/problems.h"
#include "shoal/quarantine.h"
#include "src/api/lookup/lookup.h"
#include "src/api/problems/scan.h"

/* A shorter silence does not count toward the hold time of an alert, however often it recurs. */
#define BLIP_MS 45000
/* A new node asks for the voters twice a second, and normally knows them after its first query. */
#define VOTERS_QUERY_MS 10000

const struct problem_type problem_node_down = {"NodeDown", PROBLEM_SEVERITY_ERROR, HOLD_NODE_S,
                                               HINT_NODE_DOWN};
static const struct problem_type member_blocks = {"MemberBlocks", PROBLEM_SEVERITY_WARNING,
                                                  HOLD_LONG_S, HINT_NODE_BLOCKS};
static const struct problem_type disk_pressure = {"DiskPressure", PROBLEM_SEVERITY_ERROR,
                                                  HOLD_SHORT_S, HINT_DISK_PRESSURE};
static const struct problem_type safe_mode = {"SafeMode", PROBLEM_SEVERITY_ERROR, HOLD_SHORT_S,
                                              HINT_SAFE_MODE};
static const struct problem_type network_unavailable = {
    "NetworkUnavailable", PROBLEM_SEVERITY_ERROR, HOLD_SHORT_S, HINT_NETWORK_UNAVAILABLE};
static const struct problem_type route_overlap = {"RouteOverlap", PROBLEM_SEVERITY_NOTE, 0,
                                                  HINT_ROUTE_OVERLAP};
static const struct problem_type failover_paused = {"FailoverPaused", PROBLEM_SEVERITY_ERROR,
                                                    HOLD_NODE_S, HINT_FAILOVER_PAUSED};
static const struct problem_type no_voters = {"VotersUnknown", PROBLEM_SEVERITY_ERROR, HOLD_NODE_S,
                                              HINT_NO_VOTERS};
static const struct problem_type incomplete = {"Incomplete", PROBLEM_SEVERITY_WARNING, HOLD_LONG_S,
                                               HINT_INCOMPLETE};
static const struct problem_type quarantined = {"Quarantined", PROBLEM_SEVERITY_ERROR, HOLD_NODE_S,
                                                HINT_QUARANTINED};
static const struct problem_type blocked = {"Blocked", PROBLEM_SEVERITY_ERROR, HOLD_NODE_S,
                                            HINT_BLOCKED};

/* ---- Nodes that are down */

static bool is_absent(const struct api *api, const struct core_member *member)
{
    return member->status != CORE_MEMBER_ALIVE && core_member_is_counted(api->host.core, member);
}

/* A live node with the same name means that the host was reinstalled. The new node reports
 * anything that it lacks, such as a volume. */
static bool has_namesake(struct api *api, const struct core_member *member)
{
    char name[256];
    uint64_t successor = 0;
    return member->status == CORE_MEMBER_DEAD &&
           nodes_count_named(api, nodes_name(api, member->node, name), true, &successor) > 0;
}

/* The absence of a temporary node is no problem. What waits for it is reported by itself. */
static bool is_down(struct api *api, const struct core_member *member)
{
    return is_absent(api, member) && !member->temporary && !has_namesake(api, member);
}

/* Returns what the cluster cannot do until the absent member returns or is removed, or NULL. */
static const char *find_blocked(const struct core *core, const struct core_member *member)
{
    const struct wire_member *own = core_member_record(core, core_self(core));
    const struct wire_member *record = member->record;
    bool has_key = own->keys_count == 0 || record->keys_count == 0;
    for (size_t i = 0; i < record->keys_count && !has_key; i++)
        has_key = record->keys[i] == own->keys[0];
    if (!has_key && own->keys_count > 1)
        return "it lacks the new cluster key, so the key rotation cannot finish";
    if (record->schema < own->schema && record->schema >= core_required_schema(core))
        return "it has not been upgraded, so new features stay off";
    return NULL;
}

bool node_is_down(struct api *api, uint64_t node)
{
    struct core_member member;
    return core_member(api->host.core, node, &member) && is_down(api, &member);
}

static void add_down_node(struct problem_scan *scan, const struct core_member *member,
                          struct finding finding)
{
    const struct instant now = api_now(scan->api);
    const uint64_t for_ms = now.boot_ms - member->since_boot_ms;
    char duration[TIMESTAMP_TEXT_BYTES_MAX], message[128];
    buf_auto_t prefix = BUF_INIT;
    if (scan->down_node == 0 || now.wall_ms - for_ms > scan->down_wall_ms) {
        scan->down_node = member->node;
        scan->down_wall_ms = now.wall_ms - for_ms;
    }
    const char *blocked_text =
        member->status == CORE_MEMBER_DEAD ? find_blocked(scan->api->host.core, member) : NULL;
    TEXT_FORMAT(message, "%s for %s%s%s", core_member_status_name(member->status),
                duration_format(for_ms, duration), blocked_text != NULL ? "; " : "",
                string_or_empty(blocked_text));
    finding_key_prefix(&finding, &prefix);
    finding.type = &problem_node_down;
    finding.message = message;
    finding.hides = buf_text(&prefix);
    finding.is_routine = member->status == CORE_MEMBER_SUSPECT;
    /* A node that has lost most of its peers is more likely cut off itself. */
    finding.is_muted = for_ms < BLIP_MS || scan->is_minority;
    finding.hint = finding.is_routine  ? HINT_NODE_SUSPECT
                   : scan->is_minority ? HINT_NODE_CUT_OFF
                                       : HINT_NONE;
    scan_add(scan, &finding);
}

/* Names a dead member that is not reported as down, if anything waits for it. */
static void add_blocking_member(struct problem_scan *scan, const struct core_member *member,
                                struct finding finding)
{
    finding.type = &member_blocks;
    finding.message = find_blocked(scan->api->host.core, member);
    if (has_namesake(scan->api, member)) {
        finding.hint = HINT_NODE_FORMER;
        if (finding.message != NULL || !member->temporary)
            finding.message = "an earlier node with this name and another address is still a "
                              "member, so key rotations and new features wait for it";
    }
    if (finding.message != NULL)
        scan_add(scan, &finding);
}

static bool visit_member(struct problem_scan *scan, const struct core_member *member)
{
    char name[256], label[264];
    if (member->node <= scan->after_node)
        return true;
    if (!scan_may_continue(scan))
        return false;
    scan->after_node = member->node;
    scan->nodes_count += core_member_is_counted(scan->api->host.core, member);
    TEXT_FORMAT(label, "node %s", nodes_name(scan->api, member->node, name));
    const struct finding finding = {.kind = &model_kind_node, .name = name, .label = label};
    if (is_down(scan->api, member))
        add_down_node(scan, member, finding);
    else if (member->status == CORE_MEMBER_DEAD && is_absent(scan->api, member))
        add_blocking_member(scan, member, finding);
    return true;
}

/* Returns why this node's report may lack problems, or NULL. */
static const char *explain_gaps(const struct core *core)
{
    if (core_is_in_safe_mode(core))
        return "it is in safe mode, so this report omits the problems of workloads";
    if (core_is_locked_out(core))
        return "it is locked out, so this report omits other nodes and workloads";
    if (core_awaits_administrator(core))
        return "its state file was damaged, so this report omits the problems of workloads";
    if (!core_synced(core) || core_is_behind(core))
        return "it is still catching up with its peers, so this report may be incomplete";
    return NULL;
}

static void add_minority(struct problem_scan *scan)
{
    buf_auto_t message = BUF_INIT;
    const struct core *core = scan->api->host.core;
    size_t live_count = 0;
    CORE_MEMBERS_FOREACH (member, core)
        live_count += !member->temporary && (member->status == CORE_MEMBER_ALIVE ||
                                             member->status == CORE_MEMBER_SUSPECT);
    buf_printf(&message,
               "node %s reaches only %zu of %zu %snodes, so it replaces only the pods of "
               "Deployments, and preempts nothing",
               scan->api->host.node_name, live_count, core_permanent_count(core),
               core_has_temporary_nodes(core) ? "permanent " : "");
    scan_add(scan,
             &(struct finding){.type = &failover_paused,
                               .label = "failover is paused",
                               .message = buf_text(&message),
                               .is_muted = scan_now_wall_ms(scan) < scan->down_wall_ms + BLIP_MS});
}

/* A node that is still joining, or whose state file was damaged, reports that instead. */
static bool lacks_voters(struct api *api)
{
    const struct core *core = api->host.core;
    struct core_voter voters[CORE_VOTERS_MAX];
    struct core_member self;
    return core_has_synchronized(core) && core_member(core, core_self(core), &self) &&
           api_now(api).boot_ms >= self.since_boot_ms + VOTERS_QUERY_MS &&
           core_problem(core, "VotesLost").message[0] == '\0' && core_voters(core, voters) == 0;
}

void diagnose_membership(struct problem_scan *scan)
{
    const struct core *core = scan->api->host.core;
    struct core_stats stats;
    core_stats(core, &stats);
    scan->is_minority = stats.holding && !core_is_locked_out(core);
    CORE_MEMBERS_FOREACH (member, core)
        if (core_is_locked_out(core) || !visit_member(scan, member))
            break;
    if (scan->is_paused)
        return;
    if (scan->is_minority)
        add_minority(scan);
    if (lacks_voters(scan->api))
        scan_add(scan,
                 &(struct finding){
                     .type = &no_voters,
                     .label = "this node",
                     .message = "no node has told it who the voters are, so it cannot use leases"});
    if (explain_gaps(core) != NULL)
        scan_add(scan, &(struct finding){.type = &incomplete,
                                         .label = "this node",
                                         .message = explain_gaps(core),
                                         .hides = "namespace/",
                                         .is_routine = true,
                                         .is_public = true});
}

/* ---- What live nodes report about themselves (docs/adr/0069) */

static void add_condition(struct problem_scan *scan, struct finding finding,
                          const struct problem_type *type, const char *effect, struct bytes detail)
{
    /* The reasons that other nodes report when a node fails. */
    static const char *const consequences[] = {"NoMajority", "CronJobsBlocked", "VolumeMoveStuck",
                                               NULL};
    /* The reasons whose messages name commands, and quote only validated names. Any other may quote
     * a container, such as the output of a snapshot's hook. */
    static const char *const trusted[] = {
        "MemoryPressure",  "NoMajority",        "NotSynchronized",
        "ObjectsSetAside", "OrphanedVolumes",   "PodDNSUnavailable",
        "PodsUnreachable", "PodTrafficBlocked", "VolumeMissing",
        "VolumeMoveStuck", "VolumeRecovery",    "VoteSuspended",
        "VotesLost",       "FormerVolumes",     NULL};
    buf_auto_t message = BUF_INIT;
    if (detail.size_bytes == 0)
        return;
    buf_append_text(&message, effect);
    buf_append_bytes(&message, detail);
    finding.type = type;
    finding.message = buf_text(&message);
    finding.quotes_tenant = !string_in_list(type->reason, trusted);
    finding.down_node = string_in_list(type->reason, consequences) ? scan->down_node : 0;
    scan_add(scan, &finding);
}

static void add_conditions(struct problem_scan *scan, const struct core_member *member)
{
    const struct core_member_details details =
        core_member_details(scan->api->host.core, member->node);
    char name[256], label[264], reason[WIRE_PROBLEM_REASON_BYTES_MAX + 1];
    const struct finding node = {.kind = &model_kind_node, .name = name, .label = label};
    TEXT_FORMAT(label, "node %s", nodes_name(scan->api, member->node, name));
    if (details.is_in_safe_mode)
        add_condition(scan, node, &safe_mode, "manages no pods: ", details.pressure);
    else
        add_condition(scan, node, &disk_pressure, "takes no new pods: ", details.pressure);
    add_condition(scan, node, &network_unavailable,
                  "its pods cannot reach other nodes: ", details.network_problem);
    add_condition(scan, node, &route_overlap,
                  "some addresses may be unreachable: ", details.overlap);
    for (size_t i = 0; i < details.problems_count; i++) {
        const struct wire_problem *problem = &details.problems[i];
        TEXT_FORMAT(reason, "%.*s", BYTES_ARGS(problem->reason));
        const enum hint hint = hint_of_condition(reason); /* A newer agent has more reasons. */
        struct problem_type type = {
            reason, problem->warning ? PROBLEM_SEVERITY_WARNING : PROBLEM_SEVERITY_ERROR,
            HOLD_SHORT_S, hint != HINT_NONE ? hint : HINT_UNKNOWN_CONDITION};
        if (string_equal(reason, "FormerVolumes")) /* The user may keep them for good. */
            type = (struct problem_type){reason, PROBLEM_SEVERITY_NOTE, 0, hint};
        add_condition(scan, node, &type, "", problem->message);
    }
}

void diagnose_nodes(struct problem_scan *scan)
{
    if (scan->namespace_name[0] != '\0')
        return;
    CORE_MEMBERS_FOREACH (member, scan->api->host.core) {
        if (member->status != CORE_MEMBER_ALIVE || member->node <= scan->after_node)
            continue;
        if (!scan_may_continue(scan))
            break;
        scan->after_node = member->node;
        add_conditions(scan, member);
    }
}

/* ---- Quarantines */

static bool visit_quarantine(void *context, const struct core_quarantine *quarantine,
                             bool is_current)
{
    struct problem_scan *scan = context;
    struct model_key key;
    buf_auto_t label = BUF_INIT, prefix = BUF_INIT;
    if (!model_key_parse(quarantine->key, &key))
        return true;
    struct finding finding = {.type = &quarantined,
                              .kind = model_kind_info(key.kind),
                              .namespace_name = key.namespace_name,
                              .name = key.name,
                              .message =
                                  "quarantined because it crashed an agent; edit or delete it"};
    buf_printf(&label, "%s/%s%s%s", finding.kind->singular, key.name,
               key.namespace_name[0] != '\0' ? " in " : "", key.namespace_name);
    finding_key_prefix(&finding, &prefix);
    finding.label = buf_text(&label);
    finding.hides = buf_text(&prefix);
    if (finding.kind->is_custom || finding.kind->by_group_only || !finding.kind->writable)
        finding.hint = HINT_QUARANTINED_OTHER;
    if (is_current)
        scan_add(scan, &finding);
    buf_clear(&label);
    buf_printf(&label, "namespace %s", key.namespace_name);
    finding = (struct finding){.type = &blocked,
                               .namespace_name = key.namespace_name,
                               .label = buf_text(&label),
                               .message = "blocked because its objects crashed agents repeatedly"};
    if (scan_find(scan, &finding) == NULL &&
        core_namespace_is_blocked(scan->api->host.core, key.namespace_name))
        scan_add(scan, &finding);
    return true;
}

void diagnose_quarantines(struct problem_scan *scan)
{
    core_each_quarantine(scan->api->host.core, visit_quarantine, scan);
}
