/* The table of core statistics, shared by `gossip status` and /metrics. */
#include <string.h>

#include "core_stats.h"

#define STAT_INFO(field, json, gauge, help)                                                        \
    {                                                                                              \
#field, json, help, gauge, offsetof(struct core_stats, field),                             \
            sizeof(((struct core_stats *)0)->field)                                                \
    }
#define COUNTER(field, json, help) STAT_INFO(field, json, false, help)
#define GAUGE(field, json, help)   STAT_INFO(field, json, true, help)

static const struct stat_info stat_infos[] = {
    COUNTER(datagrams_received, "datagramsReceived", "Datagrams processed by the core."),
    COUNTER(streams_received, "streamsReceived", "Stream messages processed by the core."),
    COUNTER(messages_rejected, "messagesRefused", "Messages rejected as malformed or invalid."),
    COUNTER(records_forged, "recordsForged", "Member records with an invalid signature."),
    COUNTER(records_implausible, "recordsImplausible",
            "Assignments that their node cannot have written."),
    COUNTER(versions_ahead, "versionsAhead",
            "Versions written by a clock that is ahead of this node's clock."),
    COUNTER(versions_ahead_rejected, "versionsAheadRefused",
            "Versions rejected for being too far in the future."),
    COUNTER(banned_rejected, "bannedRefused",
            "Rejected messages from banned nodes, and records about them."),
    COUNTER(probes_sent, "probesSent", "Probes sent to members."),
    COUNTER(probes_failed, "probesFailed", "Probes that received no response."),
    COUNTER(verifications, "verifications",
            "Failure reports from other nodes that this node verified."),
    COUNTER(suspicions_raised, "suspicionsRaised", "Members that this node marked as suspect."),
    COUNTER(refutations, "refutations", "Suspicions about this node that it refuted."),
    COUNTER(deaths_declared, "deathsDeclared", "Members that this node declared dead."),
    COUNTER(restarts, "restarts", "Member restarts observed."),
    COUNTER(push_pulls, "pushPulls", "Full member list exchanges."),
    COUNTER(stale_messages, "staleMessages", "Outdated membership messages received."),
    COUNTER(name_conflicts, "nameConflicts", "Members seen with the same name as another member."),
    COUNTER(gaps, "gaps", "Times that this process was paused or scheduled late."),
    GAUGE(updates_system_queued, "rumoursSystemQueued",
          "Membership updates waiting to be gossiped."),
    GAUGE(updates_state_queued, "rumoursStateQueued",
          "Object and pod updates waiting to be gossiped."),
    GAUGE(updates_bytes, "rumoursBytes", "Bytes of updates waiting to be gossiped."),
    COUNTER(updates_accepted, "rumoursTaken", "Updates added to the gossip queue."),
    COUNTER(updates_sent, "rumoursTold", "Times that an update was included in a packet."),
    COUNTER(updates_hinted, "rumoursHinted",
            "Times that only the key and version of an update were sent."),
    COUNTER(updates_superseded, "rumoursSuperseded", "Queued updates replaced by a newer version."),
    COUNTER(updates_dropped, "rumoursDropped", "Updates dropped because the queue was full."),
    COUNTER(anti_entropy_rounds, "antiEntropyRounds",
            "Peer digests compared with this node's digest."),
    COUNTER(anti_entropy_equal, "antiEntropyEqual",
            "Peer digests that matched this node's digest."),
    COUNTER(anti_entropy_repairs, "antiEntropyRepairs", "Records sent to peers that lacked them."),
    GAUGE(objects, "objects", "Objects stored."),
    GAUGE(versions, "versions", "Object versions stored, including history."),
    GAUGE(tombstones, "tombstones", "Tombstones of deleted objects stored."),
    GAUGE(assignments, "claims", "Pod assignments stored."),
    GAUGE(declines, "declines", "Slot declines stored."),
    GAUGE(records_bytes, "recordsBytes", "Total size of the replicated state in bytes."),
    COUNTER(conflicts_lost, "conflictsLost", "Concurrent writes that lost a conflict."),
    COUNTER(workload_reconciles, "workloadLooks", "Workload reconciliations."),
    GAUGE(writes_unpersisted, "writesUnpersisted", "Writes that are not on disk yet."),
    GAUGE(replies_queued, "repliesQueued", "Replies waiting for a disk write."),
};

size_t stat_infos_count(void)
{
    return sizeof(stat_infos) / sizeof(stat_infos[0]);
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
