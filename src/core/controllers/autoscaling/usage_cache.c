#include "src/core/controllers/autoscaling/usage_cache.h"

#include <string.h>

#include "base/memory.h"

/* How long history is kept: the longest stabilization window. */
#define HISTORY_KEPT_MS 3600000

struct usage_entry {
    RB_ENTRY(usage_entry) by_pod;
    struct wire_pod_usage use;
    boot_ms_t received_boot_ms;
};

struct rate_entry {
    RB_ENTRY(rate_entry) by_object;
    struct wire_request_rate rate;
    uint64_t node;
    boot_ms_t received_boot_ms;
};

struct gauge_entry {
    RB_ENTRY(gauge_entry) by_pod;
    struct wire_pod_metric metric;
    boot_ms_t received_boot_ms;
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

static int compare_rates(const struct rate_entry *a, const struct rate_entry *b)
{
    int order = memcmp(a->rate.object_uid, b->rate.object_uid, sizeof(a->rate.object_uid));
    return order != 0 ? order : a->node < b->node ? -1 : a->node > b->node;
}

static int compare_gauges(const struct gauge_entry *a, const struct gauge_entry *b)
{
    const uint64_t left = a->metric.metric_hash, right = b->metric.metric_hash;
    int order = memcmp(a->metric.pod_uid, b->metric.pod_uid, sizeof(a->metric.pod_uid));
    return order != 0 ? order : left < right ? -1 : left > right;
}

TREE_GENERATE(gauges_by_pod, gauge_entry, by_pod, compare_gauges)
TREE_GENERATE_BY_ARRAY(usages_by_pod, usage_entry, by_pod, use.pod_uid)
TREE_GENERATE(rates_by_object, rate_entry, by_object, compare_rates)
TREE_GENERATE_BY_ARRAY(autoscalers_by_uid, autoscaler_entry, by_uid, uid)

static void usage_free(struct autoscalers *autoscalers, struct usage_entry *entry)
{
    RB_REMOVE(usages_by_pod, &autoscalers->usages, entry);
    autoscalers->usages_count--;
    mem_free(entry);
}

static void rate_free(struct autoscalers *autoscalers, struct rate_entry *entry)
{
    RB_REMOVE(rates_by_object, &autoscalers->rates, entry);
    autoscalers->rates_count--;
    mem_free(entry);
}

static void gauge_free(struct autoscalers *autoscalers, struct gauge_entry *entry)
{
    RB_REMOVE(gauges_by_pod, &autoscalers->gauges, entry);
    autoscalers->gauges_count--;
    mem_free(entry);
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
    while (RB_ROOT(&autoscalers->usages) != NULL)
        usage_free(autoscalers, RB_ROOT(&autoscalers->usages));
    while (RB_ROOT(&autoscalers->rates) != NULL)
        rate_free(autoscalers, RB_ROOT(&autoscalers->rates));
    while (RB_ROOT(&autoscalers->gauges) != NULL)
        gauge_free(autoscalers, RB_ROOT(&autoscalers->gauges));
    while (RB_ROOT(&autoscalers->entries) != NULL)
        entry_free(autoscalers, RB_ROOT(&autoscalers->entries));
}

static void record_usage(struct autoscalers *autoscalers, const struct wire_pod_usage *use,
                         boot_ms_t now_boot_ms)
{
    struct usage_entry probe = {.use = *use};
    struct usage_entry *entry = RB_FIND(usages_by_pod, &autoscalers->usages, &probe);
    if (entry == NULL && autoscalers->usages_count == USAGES_MAX)
        return;
    if (entry == NULL) {
        entry = MEM_NEW(struct usage_entry);
        entry->use = *use;
        RB_INSERT(usages_by_pod, &autoscalers->usages, entry);
        autoscalers->usages_count++;
    }
    entry->use =
        (struct wire_pod_usage){.cpu_milli = use->cpu_milli, .memory_kib = use->memory_kib};
    memcpy(entry->use.pod_uid, use->pod_uid, sizeof(entry->use.pod_uid));
    entry->received_boot_ms = now_boot_ms;
}

static struct rate_entry rate_probe(const uint8_t object_uid[static 16], uint64_t node)
{
    struct rate_entry probe = {.node = node};
    memcpy(probe.rate.object_uid, object_uid, sizeof(probe.rate.object_uid));
    return probe;
}

static void record_rate(struct autoscalers *autoscalers, uint64_t node,
                        const struct wire_request_rate *rate, boot_ms_t now_boot_ms)
{
    struct rate_entry probe = rate_probe(rate->object_uid, node);
    struct rate_entry *entry = RB_FIND(rates_by_object, &autoscalers->rates, &probe);
    if (entry == NULL && autoscalers->rates_count == USAGES_MAX)
        return;
    if (entry == NULL) {
        entry = MEM_NEW(struct rate_entry);
        *entry = probe;
        RB_INSERT(rates_by_object, &autoscalers->rates, entry);
        autoscalers->rates_count++;
    }
    if (!rate->is_early || entry->received_boot_ms + USAGE_TTL_MS < now_boot_ms)
        entry->rate.requests_milli = rate->requests_milli;
    if (!rate->is_early)
        entry->rate.rejected_milli = rate->rejected_milli;
    if (!rate->is_early || rate->concurrent_milli > entry->rate.concurrent_milli)
        entry->rate.concurrent_milli = rate->concurrent_milli;
    entry->received_boot_ms = now_boot_ms;
}

static struct gauge_entry gauge_probe(const uint8_t pod_uid[static 16], uint64_t metric_hash)
{
    struct gauge_entry probe = {.metric.metric_hash = metric_hash};
    memcpy(probe.metric.pod_uid, pod_uid, sizeof(probe.metric.pod_uid));
    return probe;
}

static void record_gauge(struct autoscalers *autoscalers, const struct wire_pod_metric *metric,
                         boot_ms_t now_boot_ms)
{
    struct gauge_entry probe = gauge_probe(metric->pod_uid, metric->metric_hash);
    struct gauge_entry *entry = RB_FIND(gauges_by_pod, &autoscalers->gauges, &probe);
    if (entry == NULL && autoscalers->gauges_count == USAGES_MAX)
        return;
    if (entry == NULL) {
        entry = MEM_NEW(struct gauge_entry);
        *entry = probe;
        RB_INSERT(gauges_by_pod, &autoscalers->gauges, entry);
        autoscalers->gauges_count++;
    }
    entry->metric.value_milli = metric->value_milli;
    entry->received_boot_ms = now_boot_ms;
}

bool autoscalers_gauge_of(const struct autoscalers *autoscalers, const uint8_t pod_uid[static 16],
                          uint64_t metric_hash, boot_ms_t now_boot_ms, uint64_t *ret_milli)
{
    /* Copy the head to drop const; RB_FIND only reads. */
    struct gauges_by_pod gauges = autoscalers->gauges;
    struct gauge_entry probe = gauge_probe(pod_uid, metric_hash);
    const struct gauge_entry *entry = RB_FIND(gauges_by_pod, &gauges, &probe);
    if (entry == NULL || entry->received_boot_ms + USAGE_TTL_MS < now_boot_ms)
        return false;
    *ret_milli = entry->metric.value_milli;
    return true;
}

void autoscalers_record(struct autoscalers *autoscalers, uint64_t node,
                        const struct wire_usage *usage, boot_ms_t now_boot_ms)
{
    for (size_t i = 0; i < usage->usages_count; i++)
        record_usage(autoscalers, &usage->usages[i], now_boot_ms);
    for (size_t i = 0; i < usage->rates_count; i++)
        record_rate(autoscalers, node, &usage->rates[i], now_boot_ms);
    for (size_t i = 0; i < usage->metrics_count; i++)
        record_gauge(autoscalers, &usage->metrics[i], now_boot_ms);
}

bool autoscalers_rate_of(const struct autoscalers *autoscalers, const uint8_t object_uid[static 16],
                         boot_ms_t now_boot_ms, struct request_load *ret_load)
{
    /* Copy the head to drop const; RB_NFIND only reads. */
    struct rates_by_object rates = autoscalers->rates;
    struct rate_entry probe = rate_probe(object_uid, 0);
    struct rate_entry *entry = RB_NFIND(rates_by_object, &rates, &probe);
    bool heard = false;
    *ret_load = (struct request_load){.requests_milli = 0};
    for (; entry != NULL && memcmp(entry->rate.object_uid, object_uid, 16) == 0;
         entry = RB_NEXT(rates_by_object, &rates, entry)) {
        if (entry->received_boot_ms + USAGE_TTL_MS < now_boot_ms)
            continue;
        heard = true;
        ret_load->requests_milli += entry->rate.requests_milli;
        ret_load->rejected_milli += entry->rate.rejected_milli;
        ret_load->concurrent_milli += entry->rate.concurrent_milli;
    }
    return heard;
}

bool autoscalers_usage_of(const struct autoscalers *autoscalers, const uint8_t pod_uid[static 16],
                          boot_ms_t now_boot_ms, struct wire_pod_usage *ret_usage)
{
    /* Copy the head to drop const; RB_FIND only reads. */
    struct usages_by_pod usages = autoscalers->usages;
    struct usage_entry probe = {.received_boot_ms = 0};
    memcpy(probe.use.pod_uid, pod_uid, sizeof(probe.use.pod_uid));
    const struct usage_entry *entry = RB_FIND(usages_by_pod, &usages, &probe);
    if (entry == NULL || entry->received_boot_ms + USAGE_TTL_MS < now_boot_ms)
        return false;
    *ret_usage = entry->use;
    return true;
}

static struct autoscaler_entry *use_entry(struct autoscalers *autoscalers,
                                          const uint8_t uid[static 16], boot_ms_t now_boot_ms)
{
    struct autoscaler_entry probe = {.used_boot_ms = 0};
    memcpy(probe.uid, uid, sizeof(probe.uid));
    struct autoscaler_entry *entry = RB_FIND(autoscalers_by_uid, &autoscalers->entries, &probe);
    if (entry == NULL) {
        entry = MEM_NEW(struct autoscaler_entry);
        memcpy(entry->uid, uid, sizeof(entry->uid));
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
    struct usage_entry *use = NULL, *next_use = NULL;
    struct rate_entry *rate = NULL, *next_rate = NULL;
    struct gauge_entry *gauge = NULL, *next_gauge = NULL;
    struct autoscaler_entry *entry = NULL, *next = NULL;
    RB_FOREACH_SAFE (gauge, gauges_by_pod, &autoscalers->gauges, next_gauge)
        if (gauge->received_boot_ms + USAGE_TTL_MS < now_boot_ms)
            gauge_free(autoscalers, gauge);
    for (use = RB_MIN(usages_by_pod, &autoscalers->usages); use != NULL; use = next_use) {
        next_use = RB_NEXT(usages_by_pod, &autoscalers->usages, use);
        if (use->received_boot_ms + USAGE_TTL_MS < now_boot_ms)
            usage_free(autoscalers, use);
    }
    for (rate = RB_MIN(rates_by_object, &autoscalers->rates); rate != NULL; rate = next_rate) {
        next_rate = RB_NEXT(rates_by_object, &autoscalers->rates, rate);
        if (rate->received_boot_ms + USAGE_TTL_MS < now_boot_ms)
            rate_free(autoscalers, rate);
    }
    for (entry = RB_MIN(autoscalers_by_uid, &autoscalers->entries); entry != NULL; entry = next) {
        next = RB_NEXT(autoscalers_by_uid, &autoscalers->entries, entry);
        if (entry->used_boot_ms + HISTORY_KEPT_MS < now_boot_ms)
            entry_free(autoscalers, entry);
    }
}
