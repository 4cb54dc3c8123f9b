/* /metrics: agent statistics in Prometheus text format 0.0.4. There are no per-peer series, because
 * their total number would grow quadratically with the cluster size. */
#include <inttypes.h>
#include <stdio.h>

#include "api/host/images.h"
#include "api/host/logs.h"
#include "api/host/metrics.h"
#include "base/array.h"
#include "base/bytes.h"
#include "base/text.h"
#include "src/api/admission/webhook_call_order.h"
#include "src/api/hooks.h"
#include "src/api/metrics/core_stats.h"
#include "src/api/metrics/metrics.h"
#include "src/api/volumes/replicas.h"

/* Writes the HELP and TYPE lines that precede a metric's samples. Counter names end in _total. */
static void heading(struct buf *out, const char *name, bool gauge, const char *help)
{
    const char *suffix = gauge ? "" : "_total";
    buf_printf(out, "# HELP shoal_%s%s %s\n# TYPE shoal_%s%s %s\n", name, suffix, help, name,
               suffix, gauge ? "gauge" : "counter");
}

static void single(struct buf *out, const char *name, bool gauge, const char *help, uint64_t value)
{
    heading(out, name, gauge, help);
    buf_printf(out, "shoal_%s%s %" PRIu64 "\n", name, gauge ? "" : "_total", value);
}

static void put_build(struct buf *out, const struct api_host *host)
{
    heading(out, "build_info", true, "The agent's version, cluster and node name.");
    buf_append_text(out, "shoal_build_info{version=");
    metrics_quote(out, host->version);
    buf_append_text(out, ",cluster=");
    metrics_quote(out, host->cluster_id);
    buf_append_text(out, ",node=");
    metrics_quote(out, host->node_name);
    buf_append_text(out, "} 1\n");
}

static void put_members(struct buf *out, const struct core_stats *stats)
{
    const uint32_t counts[] = {
        [CORE_MEMBER_UNKNOWN] = stats->members_unknown, [CORE_MEMBER_ALIVE] = stats->members_alive,
        [CORE_MEMBER_SUSPECT] = stats->members_suspect, [CORE_MEMBER_DEAD] = stats->members_dead,
        [CORE_MEMBER_LEFT] = stats->members_left,
    };
    heading(out, "members", true, "Members by state as seen by this node, including itself.");
    for (size_t i = 0; i < ARRAY_LENGTH(counts); i++)
        buf_printf(out, "shoal_members{state=\"%s\"} %u\n",
                   core_member_status_name((enum core_member_status)i), counts[i]);
    single(out, "local_health", true, "This node's Lifeguard health score, from 0 (healthy) to 8.",
           stats->local_health);
    single(out, "failover_paused", true,
           "1 while failover is paused because most nodes are unreachable.", stats->holding);
}

static void put_stats(struct buf *out, const struct core_stats *stats)
{
    for (size_t i = 0; i < stat_infos_count(); i++) {
        const struct stat_info *info = stat_infos_at(i);
        single(out, info->name, info->gauge, info->help, stat_info_value(info, stats));
    }
}

static void put_counter(void *user, const struct api_counter *counter)
{
    char name[96];
    TEXT_FORMAT(name, "net_%s", counter->name);
    single(user, name, counter->gauge, counter->help, counter->value);
}

static void put_rejected(void *user, const struct api_rejections *rejected)
{
    struct buf *out = user;
    buf_printf(out, "shoal_net_rejected_total{type=\"%s\",reason=\"%s\"} %" PRIu64 "\n",
               rejected->what, rejected->reason, rejected->count);
}

static void put_verdicts(struct buf *out, const struct core_stats *stats)
{
    heading(out, "messages_undecoded", false, "Messages that could not be decoded, by reason.");
    for (int verdict = WIRE_OK + 1; verdict < WIRE_VERDICTS_COUNT; verdict++)
        buf_printf(out, "shoal_messages_undecoded_total{reason=\"%s\"} %" PRIu64 "\n",
                   wire_verdict_name((enum wire_verdict)verdict),
                   stats->rejected_by_verdict[verdict]);
}

static void put_limits(struct buf *out, const struct api_host *host)
{
    struct limits limits;
    host->metrics->measure_limits(host->context, &limits);
    heading(out, "limit_used", true, "Current usage of each limit in limits.md.");
    for (enum limit limit = 0; limit < LIMITS_COUNT; limit++)
        buf_printf(out, "shoal_limit_used{limit=\"%s\"} %" PRIu64 "\n", limit_info(limit)->name,
                   limits.of[limit].used);
    heading(out, "limit_max", true, "Maximum value of each limit in limits.md.");
    for (enum limit limit = 0; limit < LIMITS_COUNT; limit++)
        buf_printf(out, "shoal_limit_max{limit=\"%s\"} %" PRIu64 "\n", limit_info(limit)->name,
                   limits.of[limit].max);
}

static void put_prefetch(struct buf *out, const struct api_host *host)
{
    struct api_prefetch prefetch;
    host->images->measure_prefetch(host->context, &prefetch);
    single(out, "prefetch_images", true, "Images that this node holds only for a failover.",
           prefetch.stored_count);
    single(out, "prefetch_missing_images", true,
           "Images that a failover to this node would have to wait for.", prefetch.missing_count);
    single(out, "prefetch_used_bytes", true, "Disk space that prefetched images use.",
           prefetch.used_bytes);
    single(out, "prefetch_budget_bytes", true, "Disk space that prefetched images may use.",
           prefetch.budget_bytes);
    single(out, "prefetch_pulls", false, "Images prefetched.", prefetch.fetches_count);
    single(out, "prefetch_failures", false, "Prefetches that failed or did not fit.",
           prefetch.failures_count);
}

static void put_logs(struct buf *out, const struct api_host *host)
{
    const struct log_usage usage = host->logs->usage(host->context);
    single(out, "retained_logs", true,
           "Deleted pods and earlier restarts whose logs this node retains.", usage.archives_count);
    single(out, "retained_logs_max", true,
           "Deleted pods and earlier restarts whose logs this node may retain.",
           usage.archives_max);
    single(out, "retained_logs_used_bytes", true, "Disk space that retained logs use.",
           usage.size_bytes);
    single(out, "retained_logs_budget_bytes", true, "Disk space that retained logs may use.",
           usage.budget_bytes);
    single(out, "log_throttles", false,
           "Times that a container had to wait because it logged too fast.", usage.throttles_count);
}

static void put_own_problems(struct buf *out, const struct core *core)
{
    const struct core_member_details self = core_member_details(core, core_self(core));
    for (size_t i = 0; i < self.problems_count; i++) {
        const struct wire_problem *problem = &self.problems[i];
        buf_printf(out, "shoal_problem{reason=\"%.*s\",level=\"%s\"} 1\n",
                   BYTES_ARGS(problem->reason), problem->warning ? "warning" : "error");
    }
}

/* Writes the standard process metrics of Prometheus client libraries. */
static void put_process(struct buf *out, const struct api_host *host)
{
    struct api_process process = {.cpu_us = 0};
    struct instant now = host->now(host->context);
    host->metrics->process(host->context, &process);
    uint64_t started_ms = now.wall_ms - (now.boot_ms - process.started_boot_ms);
    buf_printf(out,
               "# HELP process_cpu_seconds_total Total user and system CPU time.\n"
               "# TYPE process_cpu_seconds_total counter\n"
               "process_cpu_seconds_total %" PRIu64 ".%06" PRIu64 "\n"
               "# HELP process_start_time_seconds Start time of the agent since the Unix epoch.\n"
               "# TYPE process_start_time_seconds gauge\n"
               "process_start_time_seconds %" PRIu64 ".%03" PRIu64 "\n",
               process.cpu_us / 1000000, process.cpu_us % 1000000, started_ms / 1000,
               started_ms % 1000);
    const struct {
        const char *name, *help;
        uint64_t value;
    } gauges[] = {
        {"process_resident_memory_bytes", "Resident memory size.", process.resident_bytes},
        {"process_virtual_memory_bytes", "Virtual memory size.", process.virtual_bytes},
        {"process_open_fds", "Number of open file descriptors.", process.files_count},
        {"process_max_fds", "Maximum number of open file descriptors.", process.files_max},
    };
    for (size_t i = 0; i < ARRAY_LENGTH(gauges); i++)
        buf_printf(out, "# HELP %s %s\n# TYPE %s gauge\n%s %" PRIu64 "\n", gauges[i].name,
                   gauges[i].help, gauges[i].name, gauges[i].name, gauges[i].value);
}

static void put_seconds(struct buf *out, const char *name, bool gauge, const char *help,
                        uint64_t value_ms)
{
    heading(out, name, gauge, help);
    buf_printf(out, "shoal_%s%s %" PRIu64 ".%03" PRIu64 "\n", name, gauge ? "" : "_total",
               value_ms / 1000, value_ms % 1000);
}

static void put_snapshots(struct buf *out, const struct api_host *host)
{
    struct api_snapshot_stats stats;
    host->metrics->snapshots(host->context, &stats);
    single(out, "volume_snapshots", false,
           "Snapshots taken of volumes, including those for clones, replicas and backups.",
           stats.taken_count);
    single(out, "volume_snapshot_failures", false, "Snapshots that could not be taken or stored.",
           stats.failures_count);
    single(out, "volume_freezes", false, "Times that pods were frozen for a snapshot.",
           stats.freezes_count);
    put_seconds(out, "volume_freeze_seconds", false, "Total duration of those freezes.",
                stats.frozen_ms);
    put_seconds(out, "volume_freeze_longest_seconds", true,
                "Longest freeze since the agent started.", stats.longest_freeze_ms);
}

static void put_agent(const struct api_host *host, struct buf *out)
{
    struct core_stats stats;
    core_stats(host->core, &stats);
    put_build(out, host);
    put_members(out, &stats);
    put_stats(out, &stats);
    put_limits(out, host);
    put_prefetch(out, host);
    put_logs(out, host);
    heading(out, "problem", true, "1 for each current problem of this node.");
    put_own_problems(out, host->core);
    put_verdicts(out, &stats);
    host->metrics->each_counter(host->context, put_counter, out);
    heading(out, "net_rejected", false, "Inbound datagrams and streams rejected, by reason.");
    host->metrics->each_rejection(host->context, put_rejected, out);
    put_snapshots(out, host);
    metrics_put_requests(host, out);
    HOOKS_CALL(features_api, put_metrics, host, out);
    put_process(out, host);
}

void metrics_respond(struct api_request *request, struct buf *text)
{
    respond_buf(request, 200, "text/plain; version=0.0.4; charset=utf-8", text);
    *text = BUF_INIT;
}

struct volume_series {
    struct buf capacity, used, available;
};

static void put_volume(void *user, const struct api_volume_stats *stats)
{
    struct volume_series *series = user;
    struct model_key key;
    if (!model_key_parse(stats->claim_key, &key))
        return;
    buf_auto_t labels = BUF_INIT;
    buf_printf(&labels, "{namespace=\"%s\",persistentvolumeclaim=\"%s\"}", key.namespace_name,
               key.name);
    buf_printf(&series->capacity, "kubelet_volume_stats_capacity_bytes%s %" PRIu64 "\n",
               buf_text(&labels), stats->size_bytes);
    buf_printf(&series->used, "kubelet_volume_stats_used_bytes%s %" PRIu64 "\n", buf_text(&labels),
               stats->used_bytes);
    buf_printf(&series->available, "kubelet_volume_stats_available_bytes%s %" PRIu64 "\n",
               buf_text(&labels),
               stats->size_bytes > stats->used_bytes ? stats->size_bytes - stats->used_bytes : 0);
}

static void put_volume_gauge(struct buf *out, const char *name, const char *help,
                             struct buf *series)
{
    buf_printf(out, "# HELP kubelet_volume_stats_%s %s\n# TYPE kubelet_volume_stats_%s gauge\n%s",
               name, help, name, buf_text(series));
    buf_fini(series);
}

/* These have the kubelet's names, so that existing alerting rules apply. */
static void put_volumes(const struct api_host *host, struct buf *out)
{
    struct volume_series series = {BUF_INIT, BUF_INIT, BUF_INIT};
    host->metrics->each_volume(host->context, put_volume, &series);
    put_volume_gauge(out, "capacity_bytes", "Size that the PVC of a volume on this node requests.",
                     &series.capacity);
    put_volume_gauge(out, "used_bytes", "Disk space that the volume's files use.", &series.used);
    put_volume_gauge(out, "available_bytes",
                     "What remains of the size, or 0 if the volume exceeds it.", &series.available);
}

static void respond_metrics(struct api_request *request, bool of_agent, bool of_pods)
{
    buf_auto_t out = BUF_INIT;
    if (of_agent) {
        put_agent(&request->api->host, &out);
        replicas_put_metrics(request->api, &out);
        put_volumes(&request->api->host, &out);
        webhooks_put_metrics(request->api, &out);
    }
    if (of_pods)
        metrics_put_pods(&request->api->host, &out);
    if (of_agent)
        metrics_respond_with_state(request, &out);
    else
        metrics_respond(request, &out);
}

void metrics_handle(struct api_request *request)
{
    respond_metrics(request, true, true);
}

void metrics_agent_handle(struct api_request *request)
{
    respond_metrics(request, true, false);
}

void metrics_pods_handle(struct api_request *request)
{
    respond_metrics(request, false, true);
}
