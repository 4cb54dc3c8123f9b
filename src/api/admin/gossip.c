/* /shoal/v1/gossip: membership and gossip statistics, as seen by this node. */
#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "api/host/keys.h"
#include "api/host/metrics.h"
#include "api/host/node.h"
#include "base/array.h"
#include "base/text.h"
#include "shoal/majority.h"
#include "shoal/paths.h"
#include "src/api/admin/admin.h"
#include "src/api/hooks.h"
#include "src/api/lookup/lookup.h"
#include "src/api/metrics/core_stats.h"

static json_t *id_of(uint64_t node)
{
    char id[17];
    TEXT_FORMAT(id, "%016" PRIx64, node);
    return json_string(id);
}

/* Adds the elapsed time, unless `at_boot_ms` is 0, which means never. */
static void add_ago(json_t *json, const char *name, boot_ms_t now_boot_ms, boot_ms_t at_boot_ms)
{
    if (at_boot_ms != 0)
        json_object_set_new(json, name, json_integer((json_int_t)(now_boot_ms - at_boot_ms)));
}

static void add_link(struct api *api, json_t *json, const struct core_member *member)
{
    static const char *const names[] = {[CORE_PATH_DATAGRAM] = "direct",
                                        [CORE_PATH_STREAM] = "tcp",
                                        [CORE_PATH_RELAY] = "relay",
                                        [CORE_PATH_NONE] = "none"};
    const struct core_link link = core_link(api->host.core, member->node);
    char text[ADDRESS_TEXT_BYTES_MAX];
    add_ago(json, "lastDirectMsAgo", api_now(api).boot_ms, link.direct_boot_ms);
    json_object_set_new(json, "behindNat", json_boolean(member->record->behind_nat));
    if (member->self ||
        (member->status != CORE_MEMBER_ALIVE && member->status != CORE_MEMBER_SUSPECT))
        return;
    json_object_set_new(json, "path", json_string(names[link.path]));
    json_object_set_new(json, "endpoint", json_string(address_format(&link.endpoint, text)));
    json_object_set_new(json, "lossPercent", json_integer(link.loss_percent));
    if (link.relay != 0 && link.path != CORE_PATH_NONE)
        json_object_set_new(json, "relay", id_of(link.relay));
}

static void add_member(struct api *api, json_t *items, const struct core_member *member)
{
    const struct core_member_details details = core_member_details(api->host.core, member->node);
    struct address address = {.port = 1};
    char text[ADDRESS_TEXT_BYTES_MAX] = "";
    boot_ms_t now_boot_ms = api_now(api).boot_ms;
    json_t *accusers = json_array();
    for (size_t i = 0; i < member->accusers_count; i++)
        json_array_append_new(accusers, id_of(member->accusers[i]));
    address.port = member->record->address.port;
    ARRAY_COPY(address.ip, member->record->address.ip);
    address_format(&address, text);
    json_t *json = json_pack(
        "{s:o, s:o, s:s, s:s, s:b, s:I, s:I, s:I, s:I, s:o, s:o, s:b}", "id", id_of(member->node),
        "name", present_text(member->record->name), "address", text, "state",
        member->banned    ? "banned"
        : member->removed ? "removed"
                          : core_member_status_name(member->status),
        "self", (int)member->self, "generation", (json_int_t)member->record->generation,
        "incarnation", (json_int_t)member->record->incarnation, "rttUs", (json_int_t)member->rtt_us,
        "inStateForMs", (json_int_t)(now_boot_ms - member->since_boot_ms), "accusers", accusers,
        "software", present_text(member->record->software), "assignmentsComplete",
        (int)details.assignments_complete);
    add_ago(json, "lastHeardMsAgo", now_boot_ms, member->last_heard_boot_ms);
    add_link(api, json, member);
    add_ago(json, "digestEqualMsAgo", now_boot_ms, details.digest_equal_boot_ms);
    add_ago(json, "digestDiffersMsAgo", now_boot_ms, details.digest_differs_boot_ms);
    wall_ms_t now_wall_ms = api_now(api).wall_ms;
    wall_ms_t newest_wall_ms = details.records_seq >> 16; /* `records_seq` is an HLC timestamp. */
    if (newest_wall_ms > 0)
        add_ago(json, "newestRecordMsAgo",
                now_wall_ms > newest_wall_ms ? now_wall_ms : newest_wall_ms, newest_wall_ms);
    json_object_set_new(json, "evictable", json_boolean(member->evictable));
    if (details.name_shared)
        json_object_set_new(json, "nameShared", json_true());
    json_array_append_new(items, json);
}

static void add_counter(void *user, const struct api_counter *counter)
{
    json_object_set_new(user, counter->name, json_integer((json_int_t)counter->value));
}

/* Adds a counter with a name such as "datagrams_replayed" or "streams_bad_version". */
static void add_reason(json_t *rejected, const char *what, const char *reason, uint64_t count)
{
    char name[96];
    TEXT_FORMAT(name, "%s_%s", what, reason);
    for (char *c = name; *c != '\0'; c++)
        *c = *c == ' ' || *c == '-' ? '_' : *c;
    json_object_set_new(rejected, name, json_integer((json_int_t)count));
}

static void add_rejected(void *user, const struct api_rejections *rejected)
{
    add_reason(user, rejected->what, rejected->reason, rejected->count);
}

static json_t *rejected_of(const struct api_host *host, const struct core_stats *stats)
{
    json_t *rejected = json_object();
    uint64_t undecoded = 0;
    host->metrics->each_rejection(host->context, add_rejected, rejected);
    for (int verdict = WIRE_OK + 1; verdict < WIRE_VERDICTS_COUNT; verdict++) {
        add_reason(rejected, "messages", wire_verdict_name((enum wire_verdict)verdict),
                   stats->rejected_by_verdict[verdict]);
        undecoded += stats->rejected_by_verdict[verdict];
    }
    add_reason(rejected, "messages", "invalid", stats->messages_rejected - undecoded);
    add_reason(rejected, "records", "forged", stats->records_forged);
    add_reason(rejected, "records", "implausible", stats->records_implausible);
    add_reason(rejected, "messages", "banned", stats->banned_rejected);
    return rejected;
}

static void add_key(void *user, uint8_t key_id, bool primary)
{
    json_array_append_new(
        user, json_pack("{s:I, s:b}", "id", (json_int_t)key_id, "primary", (int)primary));
}

static json_t *protocol_of(const struct core_stats *stats)
{
    json_t *protocol = json_object();
    buf_auto_t key = BUF_INIT;
    for (size_t i = 0; i < stat_infos_count(); i++) {
        const struct stat_info *info = stat_infos_at(i);
        buf_clear(&key);
        for (const char *c = info->name; *c != '\0'; c++) /* "probes_sent" becomes "probesSent". */
            buf_append_byte(&key, (uint8_t)(*c == '_' ? toupper(*++c) : *c));
        json_object_set_new(protocol, buf_text(&key),
                            json_integer((json_int_t)stat_info_value(info, stats)));
    }
    return protocol;
}

static json_t *clock_of(const struct core *core)
{
    struct core_clocks clocks;
    core_clocks(core, &clocks);
    json_t *json = json_pack("{s:I, s:i, s:b}", "aheadMs", (json_int_t)clocks.ahead_ms, "peers",
                             (int)clocks.peers_count, "writesRejected", (int)clocks.rejects_writes);
    if (clocks.last_writer != 0)
        json_object_set_new(json, "lastWriterAhead",
                            json_pack("{s:o, s:I}", "node", id_of(clocks.last_writer), "aheadMs",
                                      (json_int_t)clocks.last_ahead_ms));
    return json;
}

static json_t *limits_of(const struct api_host *host)
{
    struct limits limits;
    json_t *json = json_object();
    host->metrics->measure_limits(host->context, &limits);
    for (enum limit limit = 0; limit < LIMITS_COUNT; limit++)
        json_object_set_new(json, limit_info(limit)->name,
                            json_pack("{s:I, s:I}", "used", (json_int_t)limits.of[limit].used,
                                      "max", (json_int_t)limits.of[limit].max));
    return json;
}

static json_t *roster_of(struct api *api)
{
    struct core_voter voters[CORE_VOTERS_MAX];
    buf_auto_t notice = BUF_INIT;
    json_t *items = json_array();
    char name[256];
    for (size_t i = 0, count = core_voters(api->host.core, voters); i < count; i++)
        json_array_append_new(items, json_pack("{s:s, s:b, s:b}", "name",
                                               nodes_name(api, voters[i].node, name), "handsOver",
                                               (int)voters[i].hands_over, "essential",
                                               (int)voters[i].is_essential));
    core_voter_notice(api->host.core, &notice);
    return json_pack("{s:o, s:s}", "voters", items, "notice", buf_text(&notice));
}

void gossip_handle(struct api_request *request)
{
    struct api *api = request->api;
    const struct api_host *host = &api->host;
    struct core_stats stats;
    json_t *members = json_array();
    json_t *net = json_object(), *keys = json_array();
    char digest[17], view[17];
    core_stats(host->core, &stats);
    CORE_MEMBERS_FOREACH (member, host->core)
        add_member(api, members, member);
    host->metrics->each_counter(host->context, add_counter, net);
    host->keys->each(host->context, add_key, keys);
    TEXT_FORMAT(digest, "%016" PRIx64, stats.digest_root);
    TEXT_FORMAT(view, "%016" PRIx64, stats.members_hash);
    json_t *status = json_pack(
        "{s:s, s:s, s:s, s:s, s:s, s:I, s:b, s:b, s:b, s:o, s:o, s:o, s:o, s:o, s:o, s:o,"
        " s:b, s:o*}",
        "kind", "GossipStatus", "node", host->node_name, "clusterId", host->cluster_id, "digest",
        digest, "view", view, "localHealth", (json_int_t)stats.local_health, "failoverPaused",
        (int)stats.holding, "synced", (int)core_synced(host->core), "hasState",
        (int)core_has_synchronized(host->core), "members", members, "protocol", protocol_of(&stats),
        "net", net, "rejected", rejected_of(host, &stats), "keys", keys, "clock",
        clock_of(host->core), "limits", limits_of(host), "shimOutdated",
        (int)host->node->has_outdated_shim(host->context), "roster", roster_of(api));
    HOOKS_CALL(features_api, describe_cluster, api, status);
    respond_json(request, 200, status);
}
