#include "tests/sim/src/scenario/stats.h"

#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/memory.h"
#include "base/text.h"

#define UPDATE_PREFIX "configmaps/default/u"

void stats_init(struct sim *sim)
{
    sim->stats = MEM_NEW(struct stats);
    stats_reset(sim);
}

static void drop_updates(struct stats *stats)
{
    for (size_t i = 0; i < stats->updates_count; i++)
        mem_free(stats->updates[i].seen);
    stats->updates_count = 0;
    stats->latencies_count = 0;
}

void stats_free(struct sim *sim)
{
    drop_updates(sim->stats);
    mem_free(sim->stats->updates);
    mem_free(sim->stats->latencies_ms);
    mem_free(sim->stats->samples);
    mem_free(sim->stats);
}

void stats_reset(struct sim *sim)
{
    struct stats *stats = sim->stats;
    drop_updates(stats);
    stats->begin_ms = sim->now_ms;
    stats->begin_datagrams = sim->result->datagrams;
    stats->begin_datagram_bytes = sim->result->datagram_bytes;
    stats->begin_streams = sim->result->streams;
    stats->begin_stream_bytes = sim->result->stream_bytes;
    stats->deaths = stats->false_positives = stats->false_positives_minus = 0;
    stats->false_evictions = stats->pods_started = stats->pods_stopped = 0;
    for (uint32_t i = 0; i < sim->options.nodes; i++)
        sim->nodes[i].disturbed = sim->nodes[i].core == NULL || sim->nodes[i].stalled;
}

/* ---- Members */

void stats_member(struct sim *sim, const struct sim_node *node, uint64_t node_id)
{
    struct core_member member;
    if (!core_member(node->core, node_id, &member) || member.status != CORE_MEMBER_DEAD)
        return;
    const struct sim_node *subject = sim_node_of(sim, &member);
    sim->stats->deaths++;
    if (subject->disturbed || subject->node_id != node_id)
        return;
    sim->stats->false_positives++;
    sim->stats->false_positives_minus += !node->disturbed;
}

void stats_count_evictions(struct sim *sim)
{
    for (uint32_t i = 0; i < sim->options.nodes; i++)
        if (sim->nodes[i].core != NULL && !sim->nodes[i].stalled)
            CORE_MEMBERS_FOREACH (member, sim->nodes[i].core) {
                const struct sim_node *subject = sim_node_of(sim, member);
                if (member->status == CORE_MEMBER_DEAD && member->evictable &&
                    subject->node_id == member->node && !subject->disturbed)
                    sim->stats->false_evictions++;
            }
}

void stats_sample(struct sim *sim)
{
    struct stats *stats = sim->stats;
    struct stats_sample sample = {.at_ms = sim->now_ms, .alive_min = UINT32_MAX};
    for (uint32_t i = 0; i < sim->options.nodes; i++) {
        struct core_stats core;
        if (sim->nodes[i].core == NULL)
            continue;
        core_stats(sim->nodes[i].core, &core);
        sample.running_count++;
        if (core.members_alive < sample.alive_min)
            sample.alive_min = core.members_alive;
        if (core.members_alive > sample.alive_max)
            sample.alive_max = core.members_alive;
    }
    if (sample.running_count == 0)
        sample.alive_min = 0;
    MEM_GROW(stats->samples, stats->samples_count, stats->samples_capacity);
    stats->samples[stats->samples_count++] = sample;
}

/* ---- Updates */

uint32_t stats_update(struct sim *sim, char key[static 64])
{
    struct stats *stats = sim->stats;
    ASSERT(stats->updates_count < STATS_UPDATES_MAX);
    MEM_GROW(stats->updates, stats->updates_count, stats->updates_capacity);
    struct stats_update *update = &stats->updates[stats->updates_count++];
    *update = (struct stats_update){.at_ms = sim->now_ms, .number = stats->updates_numbered++};
    update->seen = mem_alloc(sim->options.nodes / 8 + 1, 1);
    memset(update->seen, 0, sim->options.nodes / 8 + 1);
    snprintf(key, 64, UPDATE_PREFIX "%u", update->number);
    return update->number;
}

void stats_object(struct sim *sim, const struct sim_node *node, const char *key)
{
    struct stats *stats = sim->stats;
    if (stats->updates_count == 0 || !string_has_prefix(key, UPDATE_PREFIX))
        return;
    unsigned long number = strtoul(key + strlen(UPDATE_PREFIX), NULL, 10);
    if (number < stats->updates[0].number)
        return; /* The write predates this measurement window. */
    struct stats_update *update = &stats->updates[number - stats->updates[0].number];
    uint8_t bit = (uint8_t)(1U << node->index % 8);
    if ((update->seen[node->index / 8] & bit) != 0)
        return;
    update->seen[node->index / 8] |= bit;
    update->seen_count++;
    MEM_GROW(stats->latencies_ms, stats->latencies_count, stats->latencies_capacity);
    stats->latencies_ms[stats->latencies_count++] = (uint32_t)(sim->now_ms - update->at_ms);
}

bool stats_delivered(const struct sim *sim)
{
    for (size_t i = 0; i < sim->stats->updates_count; i++)
        for (uint32_t j = 0; j < sim->options.nodes; j++)
            if (sim->nodes[j].core != NULL &&
                (sim->stats->updates[i].seen[j / 8] >> j % 8 & 1) == 0)
                return false;
    return true;
}

/* ---- Metrics */

static int compare_latencies(const void *a, const void *b)
{
    uint32_t left, right;
    memcpy(&left, a, sizeof(left));
    memcpy(&right, b, sizeof(right));
    return left < right ? -1 : left > right;
}

static double latency_at(struct stats *stats, size_t per_thousand)
{
    if (stats->latencies_count == 0)
        return 0;
    qsort(stats->latencies_ms, stats->latencies_count, sizeof(uint32_t), compare_latencies);
    return stats->latencies_ms[(stats->latencies_count - 1) * per_thousand / 1000];
}

static double per_node_second(const struct sim *sim, uint64_t count)
{
    double seconds = (double)(sim->now_ms - sim->stats->begin_ms) / 1000;
    return seconds > 0 ? (double)count / seconds / sim->options.nodes : 0;
}

enum metric {
    METRIC_DEATHS,
    METRIC_FALSE_POSITIVES,
    METRIC_FALSE_POSITIVES_MINUS,
    METRIC_FALSE_EVICTIONS,
    METRIC_PODS_STARTED,
    METRIC_PODS_STOPPED,
    METRIC_LATENCY_P50,
    METRIC_LATENCY_P99,
    METRIC_LATENCY_MAX,
    METRIC_BYTES,
    METRIC_BYTES_PER_POD,
    METRIC_MESSAGES,
    METRICS_COUNT,
};

const char *const stats_metric_names[] = {
    [METRIC_DEATHS] = "deaths",
    [METRIC_FALSE_POSITIVES] = "false-positives",
    [METRIC_FALSE_POSITIVES_MINUS] = "false-positives-minus",
    [METRIC_FALSE_EVICTIONS] = "false-evictions",
    [METRIC_PODS_STARTED] = "pods-started",
    [METRIC_PODS_STOPPED] = "pods-stopped",
    [METRIC_LATENCY_P50] = "latency-p50",
    [METRIC_LATENCY_P99] = "latency-p99",
    [METRIC_LATENCY_MAX] = "latency-max",
    [METRIC_BYTES] = "bytes-per-node-second",
    [METRIC_BYTES_PER_POD] = "bytes-per-node-pod",
    [METRIC_MESSAGES] = "messages-per-node-second",
    [METRICS_COUNT] = NULL,
};

static double metric_value(struct sim *sim, enum metric metric)
{
    struct stats *stats = sim->stats;
    const struct sim_result *result = sim->result;
    uint64_t sent_bytes = result->datagram_bytes - stats->begin_datagram_bytes +
                          result->stream_bytes - stats->begin_stream_bytes;
    switch (metric) {
    case METRIC_DEATHS:
        return (double)stats->deaths;
    case METRIC_FALSE_POSITIVES:
        return (double)stats->false_positives;
    case METRIC_FALSE_POSITIVES_MINUS:
        return (double)stats->false_positives_minus;
    case METRIC_FALSE_EVICTIONS:
        return (double)stats->false_evictions;
    case METRIC_PODS_STARTED:
        return (double)stats->pods_started;
    case METRIC_PODS_STOPPED:
        return (double)stats->pods_stopped;
    case METRIC_LATENCY_P50:
        return latency_at(stats, 500);
    case METRIC_LATENCY_P99:
        return latency_at(stats, 990);
    case METRIC_LATENCY_MAX:
        return latency_at(stats, 1000);
    case METRIC_BYTES:
        return per_node_second(sim, sent_bytes);
    case METRIC_BYTES_PER_POD:
        return (double)sent_bytes / sim->options.nodes /
               (double)(stats->pods_started > 0 ? stats->pods_started : 1);
    case METRIC_MESSAGES:
        return per_node_second(sim, result->datagrams - stats->begin_datagrams + result->streams -
                                        stats->begin_streams);
    case METRICS_COUNT:
        break;
    }
    UNREACHABLE();
}

bool stats_metric(struct sim *sim, const char *name, double *ret_value)
{
    for (int i = 0; i < METRICS_COUNT; i++)
        if (string_equal(stats_metric_names[i], name)) {
            *ret_value = metric_value(sim, (enum metric)i);
            return true;
        }
    return false;
}
