/* The table of core statistics, shared by `gossip status` and /metrics. */
#include <string.h>

#include "base/array.h"
#include "src/api/metrics/core_stats.h"

#define STAT_INFO(field, name, gauge, help)                                                        \
    {name, help, gauge, offsetof(struct core_stats, field), sizeof(((struct core_stats *)0)->field)}
#define COUNTER(field, name, help) STAT_INFO(field, name, false, help)
#define GAUGE(field, name, help)   STAT_INFO(field, name, true, help)

static const struct stat_info stat_infos[] = {
    COUNTER(datagrams_received, "datagrams_received", "Datagrams processed by the core."),
    COUNTER(streams_received, "streams_received", "Stream messages processed by the core."),
    COUNTER(messages_rejected, "messages_rejected", "Messages rejected as malformed or invalid."),
    COUNTER(records_forged, "records_forged", "Member records with an invalid signature."),
    COUNTER(records_implausible, "records_implausible",
            "Assignments that their node cannot have written."),
    COUNTER(versions_ahead, "versions_ahead",
            "Versions written by a clock that is ahead of this node's clock."),
    COUNTER(versions_ahead_rejected, "versions_ahead_rejected",
            "Versions rejected for being too far in the future."),
    COUNTER(banned_rejected, "banned_rejected",
            "Rejected messages from banned nodes, and records about them."),
    COUNTER(probes_sent, "probes_sent", "Probes sent to members."),
    COUNTER(probes_failed, "probes_failed", "Probes that received no response."),
    COUNTER(verifications, "verifications",
            "Failure reports from other nodes that this node verified."),
    COUNTER(suspicions_raised, "suspicions_raised", "Members that this node marked as suspect."),
    COUNTER(refutations, "refutations", "Suspicions about this node that it refuted."),
    COUNTER(deaths_declared, "deaths_declared", "Members that this node declared dead."),
    COUNTER(restarts, "restarts", "Member restarts observed."),
    COUNTER(push_pulls, "push_pulls", "Full member list exchanges."),
    COUNTER(stale_messages, "stale_messages", "Outdated membership messages received."),
    COUNTER(name_conflicts, "name_conflicts", "Members seen with the same name as another member."),
    COUNTER(gaps, "process_pauses", "Times that this process was paused or scheduled late."),
    GAUGE(updates_system_queued, "membership_updates_queued",
          "Membership updates waiting to be gossiped."),
    GAUGE(updates_state_queued, "state_updates_queued",
          "Object and pod updates waiting to be gossiped."),
    GAUGE(updates_bytes, "updates_queued_bytes", "Bytes of updates waiting to be gossiped."),
    COUNTER(updates_accepted, "updates_enqueued", "Updates added to the gossip queue."),
    COUNTER(updates_sent, "updates_sent", "Times that an update was included in a packet."),
    COUNTER(updates_hinted, "updates_hinted",
            "Times that only the key and version of an update were sent."),
    COUNTER(updates_superseded, "updates_superseded",
            "Queued updates replaced by a newer version."),
    COUNTER(updates_dropped, "updates_dropped", "Updates dropped because the queue was full."),
    COUNTER(anti_entropy_rounds, "anti_entropy_rounds",
            "Peer digests compared with this node's digest."),
    COUNTER(anti_entropy_equal, "anti_entropy_equal",
            "Peer digests that matched this node's digest."),
    COUNTER(anti_entropy_repairs, "anti_entropy_repairs",
            "Records sent to peers that lacked them."),
    GAUGE(objects, "objects", "Objects stored."),
    GAUGE(versions, "versions", "Object versions stored, including history."),
    GAUGE(tombstones, "tombstones", "Tombstones of deleted objects stored."),
    GAUGE(assignments, "assignments", "Pod assignments stored."),
    GAUGE(declines, "declines", "Slot declines stored."),
    GAUGE(records_bytes, "records_bytes", "Total size of the replicated state in bytes."),
    COUNTER(conflicts_lost, "conflicts_lost", "Writes of users that lost to a concurrent write."),
    COUNTER(workload_reconciles, "workload_reconciles", "Workload reconciliations."),
    GAUGE(writes_unpersisted, "writes_unpersisted", "Writes that are not on disk yet."),
    GAUGE(replies_queued, "replies_queued", "Replies waiting for a disk write."),
};

size_t stat_infos_count(void)
{
    return ARRAY_LENGTH(stat_infos);
}

const struct stat_info *stat_infos_at(size_t index)
{
    return &stat_infos[index];
}

uint64_t stat_info_value(const struct stat_info *stat_info, const struct core_stats *stats)
{
    uint64_t wide = 0;
    uint32_t narrow = 0;
    const uint8_t *at = (const uint8_t *)stats + stat_info->offset_bytes;
    if (stat_info->size_bytes == sizeof(wide)) {
        memcpy(&wide, at, sizeof(wide));
        return wide;
    }
    memcpy(&narrow, at, sizeof(narrow));
    return narrow;
}
