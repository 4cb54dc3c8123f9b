#include "src/core/controllers/autoscaling/usage_cache.h"

#include <string.h>

#include "base/array.h"
#include "base/integer.h"
#include "base/memory.h"
#include "base/minmax.h"

/* How long history is kept: the longest stabilization window. */
#define HISTORY_KEPT_MS 3600000

/* The last report of one quantity. Its kind, UID and source identify it. */
struct load_reading {
    RB_ENTRY(load_reading) link;
    enum reading_kind kind;
    uint8_t uid[16]; /* Of the pod, or for a rate of the Ingress or Service. */
    uint64_t source; /* The node that counted a rate, or the hash of a gauge's metric. */
    boot_ms_t received_boot_ms;
    union {
        struct pod_load usage;
        struct request_load rate;
        uint64_t gauge_milli;
    };
};

/* An autoscaler has at most this many metrics. */
#define SAMPLES_MAX 8

struct sample_entry {
    json_t *metric; /* NULL if the entry is unused. */
    boot_ms_t received_boot_ms;
    struct metric_sample sample;
};

struct autoscaler_entry {
    RB_ENTRY(autoscaler_entry) by_uid;
    uint8_t uid[16];
    boot_ms_t used_boot_ms;
    struct scaling_history history;
    struct sample_entry samples[SAMPLES_MAX];
};

static int compare_readings(const struct load_reading *a, const struct load_reading *b)
{
    int order = compare_u64(a->kind, b->kind);
    if (order == 0)
        order = memcmp(a->uid, b->uid, sizeof(a->uid));
    return order != 0 ? order : compare_u64(a->source, b->source);
}

TREE_GENERATE(readings, load_reading, link, compare_readings)
TREE_GENERATE_BY_ARRAY(autoscalers_by_uid, autoscaler_entry, by_uid, uid)

static void reading_free(struct autoscalers *autoscalers, struct load_reading *reading)
{
    RB_REMOVE(readings, &autoscalers->readings, reading);
    autoscalers->counts[reading->kind]--;
    mem_free(reading);
}

static void entry_free(struct autoscalers *autoscalers, struct autoscaler_entry *entry)
{
    RB_REMOVE(autoscalers_by_uid, &autoscalers->entries, entry);
    for (size_t i = 0; i < SAMPLES_MAX; i++)
        json_decref(entry->samples[i].metric);
    mem_free(entry);
}

void autoscalers_fini(struct autoscalers *autoscalers)
{
    while (RB_ROOT(&autoscalers->readings) != NULL)
        reading_free(autoscalers, RB_ROOT(&autoscalers->readings));
    while (RB_ROOT(&autoscalers->entries) != NULL)
        entry_free(autoscalers, RB_ROOT(&autoscalers->entries));
}

/* ---- Readings */

static struct load_reading reading_key(enum reading_kind kind, const uint8_t uid[static 16],
                                       uint64_t source)
{
    struct load_reading key = {.kind = kind, .source = source};
    ARRAY_COPY(key.uid, uid);
    return key;
}

static bool is_recent(const struct load_reading *reading, boot_ms_t now_boot_ms)
{
    return reading != NULL && now_boot_ms <= reading->received_boot_ms + USAGE_TTL_MS;
}

static struct load_reading *reading_find(const struct autoscalers *autoscalers,
                                         struct load_reading key)
{
    struct readings readings = autoscalers->readings; /* A copy of the head is not const. */
    return RB_FIND(readings, &readings, &key);
}

/* Replaces the reading with this key, or adds it unless there are too many of its kind. */
static void reading_put(struct autoscalers *autoscalers, struct load_reading reading,
                        boot_ms_t now_boot_ms)
{
    struct load_reading *old = reading_find(autoscalers, reading);
    if (old != NULL)
        reading_free(autoscalers, old);
    if (autoscalers->counts[reading.kind] == USAGES_MAX)
        return;
    reading.received_boot_ms = now_boot_ms;
    RB_INSERT(readings, &autoscalers->readings, mem_dup(&reading, sizeof(reading)));
    autoscalers->counts[reading.kind]++;
}

/* Records a node's request rate for an Ingress or Service. An *early* report is sent out of turn,
 * when a request is waiting. It covers only a moment instead of a whole interval, so it never
 * lowers what the last report said. */
static void record_rate(struct autoscalers *autoscalers, uint64_t node,
                        const struct wire_request_rate *rate, boot_ms_t now_boot_ms)
{
    struct load_reading reading = reading_key(READING_RATE, rate->object_uid, node);
    const struct load_reading *old = reading_find(autoscalers, reading);
    const struct request_load before = old != NULL ? old->rate : (struct request_load){0};
    reading.rate =
        (struct request_load){rate->requests_milli, rate->rejected_milli, rate->concurrent_milli};
    if (rate->is_early) {
        if (is_recent(old, now_boot_ms))
            reading.rate.requests_milli = before.requests_milli;
        reading.rate.rejected_milli = before.rejected_milli;
        reading.rate.concurrent_milli = max_u64(rate->concurrent_milli, before.concurrent_milli);
    }
    reading_put(autoscalers, reading, now_boot_ms);
}

void autoscalers_record(struct autoscalers *autoscalers, uint64_t node,
                        const struct wire_usage *usage, boot_ms_t now_boot_ms)
{
    for (size_t i = 0; i < usage->usages_count; i++) {
        const struct wire_pod_usage *pod = &usage->usages[i];
        struct load_reading reading = reading_key(READING_USAGE, pod->pod_uid, 0);
        reading.usage = (struct pod_load){pod->cpu_milli, pod->memory_kib};
        reading_put(autoscalers, reading, now_boot_ms);
    }
    for (size_t i = 0; i < usage->rates_count; i++)
        record_rate(autoscalers, node, &usage->rates[i], now_boot_ms);
    for (size_t i = 0; i < usage->metrics_count; i++) {
        const struct wire_pod_metric *metric = &usage->metrics[i];
        struct load_reading reading =
            reading_key(READING_GAUGE, metric->pod_uid, metric->metric_hash);
        reading.gauge_milli = metric->value_milli;
        reading_put(autoscalers, reading, now_boot_ms);
    }
}

bool autoscalers_gauge_of(const struct autoscalers *autoscalers, const uint8_t pod_uid[static 16],
                          uint64_t metric_hash, boot_ms_t now_boot_ms, uint64_t *ret_milli)
{
    const struct load_reading *reading =
        reading_find(autoscalers, reading_key(READING_GAUGE, pod_uid, metric_hash));
    if (!is_recent(reading, now_boot_ms))
        return false;
    *ret_milli = reading->gauge_milli;
    return true;
}

bool autoscalers_rate_of(const struct autoscalers *autoscalers, const uint8_t object_uid[static 16],
                         boot_ms_t now_boot_ms, struct request_load *ret_load)
{
    struct readings readings = autoscalers->readings;
    struct load_reading first = reading_key(READING_RATE, object_uid, 0);
    struct load_reading *reading = RB_NFIND(readings, &readings, &first);
    bool heard = false;
    *ret_load = (struct request_load){.requests_milli = 0};
    for (; reading != NULL && reading->kind == READING_RATE &&
           memcmp(reading->uid, object_uid, 16) == 0;
         reading = RB_NEXT(readings, &readings, reading)) {
        if (!is_recent(reading, now_boot_ms))
            continue;
        heard = true;
        ret_load->requests_milli += reading->rate.requests_milli;
        ret_load->rejected_milli += reading->rate.rejected_milli;
        ret_load->concurrent_milli += reading->rate.concurrent_milli;
    }
    return heard;
}

const struct pod_load *autoscalers_usage_of(const struct autoscalers *autoscalers,
                                            const uint8_t pod_uid[static 16], boot_ms_t now_boot_ms)
{
    const struct load_reading *reading =
        reading_find(autoscalers, reading_key(READING_USAGE, pod_uid, 0));
    return is_recent(reading, now_boot_ms) ? &reading->usage : NULL;
}

/* ---- Autoscalers */

static struct autoscaler_entry *use_entry(struct autoscalers *autoscalers,
                                          const uint8_t uid[static 16], boot_ms_t now_boot_ms)
{
    struct autoscaler_entry probe = {.used_boot_ms = 0};
    ARRAY_COPY(probe.uid, uid);
    struct autoscaler_entry *entry = RB_FIND(autoscalers_by_uid, &autoscalers->entries, &probe);
    if (entry == NULL) {
        entry = MEM_NEW(struct autoscaler_entry);
        ARRAY_COPY(entry->uid, uid);
        RB_INSERT(autoscalers_by_uid, &autoscalers->entries, entry);
    }
    entry->used_boot_ms = now_boot_ms;
    return entry;
}

struct scaling_history *autoscalers_history(struct autoscalers *autoscalers,
                                            const uint8_t uid[static 16], boot_ms_t now_boot_ms)
{
    return &use_entry(autoscalers, uid, now_boot_ms)->history;
}

/* Returns the entry of the metric, or else the oldest one. */
static struct sample_entry *find_sample(struct autoscaler_entry *entry, const json_t *metric)
{
    struct sample_entry *oldest = &entry->samples[0];
    for (size_t i = 0; i < SAMPLES_MAX; i++) {
        if (json_equal(entry->samples[i].metric, metric))
            return &entry->samples[i];
        if (entry->samples[i].received_boot_ms < oldest->received_boot_ms)
            oldest = &entry->samples[i];
    }
    return oldest;
}

struct metric_sample *autoscalers_put_sample(struct autoscalers *autoscalers,
                                             const uint8_t uid[static 16], const json_t *metric,
                                             boot_ms_t now_boot_ms)
{
    struct sample_entry *entry = find_sample(use_entry(autoscalers, uid, now_boot_ms), metric);
    json_decref(entry->metric);
    entry->metric = json_deep_copy(metric);
    entry->received_boot_ms = now_boot_ms;
    return &entry->sample;
}

const struct metric_sample *autoscalers_sample_of(struct autoscalers *autoscalers,
                                                  const uint8_t uid[static 16],
                                                  const json_t *metric, boot_ms_t now_boot_ms)
{
    const struct sample_entry *entry =
        find_sample(use_entry(autoscalers, uid, now_boot_ms), metric);
    return json_equal(entry->metric, metric) &&
                   entry->received_boot_ms + USAGE_TTL_MS >= now_boot_ms
               ? &entry->sample
               : NULL;
}

void autoscalers_expire(struct autoscalers *autoscalers, boot_ms_t now_boot_ms)
{
    struct load_reading *reading = NULL, *next_reading = NULL;
    struct autoscaler_entry *entry = NULL, *next = NULL;
    RB_FOREACH_SAFE (reading, readings, &autoscalers->readings, next_reading)
        if (!is_recent(reading, now_boot_ms))
            reading_free(autoscalers, reading);
    RB_FOREACH_SAFE (entry, autoscalers_by_uid, &autoscalers->entries, next)
        if (entry->used_boot_ms + HISTORY_KEPT_MS < now_boot_ms)
            entry_free(autoscalers, entry);
}
