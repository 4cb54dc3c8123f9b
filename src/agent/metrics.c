#include "src/agent/metrics.h"

#include <sys/resource.h>

#include "base/array.h"
#include "src/agent/agent_internal.h"
#include "src/agent/node_capacity.h"
#include "src/agent/periodic_checks.h"
#include "src/agent/state/step.h"
#include "src/agent/volumes/capture_report.h"
#include "src/agent/volumes/usage/monitor.h"
#include "transport/net.h"

typedef void (*counter_each)(void *user, const struct api_counter *counter);

static void each_datagram(const struct net_stats *stats, counter_each each, void *user)
{
    const struct api_counter counters[] = {
        {"datagrams_in", "Authentic datagrams received.", stats->datagrams_in, false},
        {"datagrams_out", "Datagrams sent.", stats->datagrams_out, false},
        {"datagram_bytes_in", "UDP payload received, including rejected datagrams.",
         stats->datagram_bytes_in, false},
        {"datagram_bytes_out", "UDP payload sent.", stats->datagram_bytes_out, false},
        {"datagrams_send_failed", "Datagrams that the local kernel failed to send.",
         stats->datagrams_send_failed, false},
        {"unreachable", "Datagrams that a host or router reported as undeliverable.",
         stats->unreachable, false},
        {"unreachable_unverified",
         "ICMP errors ignored because they match no datagram that was sent.",
         stats->unreachable_unverified, false},
        {"replay_windows", "Senders tracked for replay protection.", stats->senders_count, true},
    };
    for (size_t i = 0; i < ARRAY_LENGTH(counters); i++)
        each(user, &counters[i]);
}

static void each_stream(const struct net_stats *stats, counter_each each, void *user)
{
    const struct api_counter counters[] = {
        {"streams_opened", "Streams opened by this agent.", stats->streams_opened, false},
        {"streams_accepted", "Streams opened by peers.", stats->streams_accepted, false},
        {"streams_failed", "Outgoing streams that failed to connect or were interrupted.",
         stats->streams_failed, false},
        {"streams_timed_out", "Handshakes that timed out.", stats->streams_timed_out, false},
        {"streams_over_limit", "Streams closed because there were too many.",
         stats->streams_over_limit, false},
        {"stream_bytes_in", "Bytes received on streams.", stats->stream_bytes_in, false},
        {"stream_bytes_out", "Bytes sent on streams.", stats->stream_bytes_out, false},
        {"messages_in", "Messages received on streams.", stats->messages_in, false},
        {"messages_out", "Messages sent on streams.", stats->messages_out, false},
        {"connections", "Open TCP connections.", stats->connections_count, true},
        {"tunnels", "Open streams that carry API requests.", stats->tunnels_count, true},
    };
    for (size_t i = 0; i < ARRAY_LENGTH(counters); i++)
        each(user, &counters[i]);
}

static void metrics_counter_each(void *context, counter_each each, void *user)
{
    struct agent *agent = context;
    const struct net_stats *stats = net_stats(agent->net);
    each_datagram(stats, each, user);
    each(user, &(struct api_counter){"datagrams_dropped",
                                     "Datagrams that the agent was too busy to process.",
                                     stepper_dropped_count(agent), false});
    each_stream(stats, each, user);
    each(user,
         &(struct api_counter){
             "event_loop_longest_us",
             "Longest event loop iteration in the last 30 to 60 seconds; pings may wait this long.",
             iterations_longest_us(&agent->iterations), true});
    each(user, &(struct api_counter){
                   "event_loop_longest_cpu_us",
                   "Most CPU time used by one event loop iteration in the last 30 to 60 seconds.",
                   iterations_longest_cpu_us(&agent->iterations), true});
    each(user,
         &(struct api_counter){"event_loop_stalls",
                               "Event loop iterations that took more than 200 ms of CPU time.",
                               agent->iterations.stalls_count, false});
}

static void metrics_rejected_each(void *context,
                                  void (*each)(void *user, const struct api_rejections *rejected),
                                  void *user)
{
    struct agent *agent = context;
    const struct net_stats *stats = net_stats(agent->net);
    for (int verdict = SEAL_TOO_SHORT; verdict < SEAL_VERDICTS_COUNT; verdict++) {
        const char *reason = seal_verdict_name((enum seal_verdict)verdict);
        each(user,
             &(struct api_rejections){"datagrams", reason, stats->datagrams_rejected[verdict]});
        each(user, &(struct api_rejections){"streams", reason, stats->streams_rejected[verdict]});
    }
}

const struct api_host_metrics host_metrics = {
    .measure_limits = health_measure_limits,
    .each_counter = metrics_counter_each,
    .each_rejection = metrics_rejected_each,
    .process = metrics_process,
    .snapshots = capture_report_stats,
    .each_volume = volume_monitor_each,
};
