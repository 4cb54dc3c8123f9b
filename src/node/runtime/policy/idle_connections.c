#include "src/node/runtime/policy/idle_connections.h"

#include <stddef.h>

/* After this many, which take at least 1.4 s, the client is presumed to be gone. */
#define CLOSE_RETRIES_MAX 3
/* The default timeout of a probe. */
#define CHECK_MS_MAX 1000

struct connection_use connection_use_update(const struct connection_use *before,
                                            const struct connection_counters *counters,
                                            uint64_t now_ms)
{
    if (before == NULL || before->counters.received_bytes != counters->received_bytes ||
        before->counters.sent_bytes != counters->sent_bytes)
        return (struct connection_use){*counters, now_ms};
    /* The occasional probes of an ordinary client do not make a silent connection busy again. */
    const bool is_probed = before->counters.segments_count != counters->segments_count &&
                           now_ms - before->heard_ms < CONNECTION_PROBED_MS_MAX;
    return (struct connection_use){*counters, is_probed ? now_ms : before->heard_ms};
}

static bool awaits_response(const struct connection_counters *counters)
{
    return counters->received_bytes > 0 &&
           (counters->sent_bytes == 0 || counters->received_ago_ms < counters->sent_ago_ms);
}

bool connection_outlasts_check(const struct connection_counters *counters)
{
    const uint64_t ended_ago_ms = awaits_response(counters) ? 0 : counters->sent_ago_ms;
    return counters->received_ago_ms >= ended_ago_ms + CHECK_MS_MAX;
}

bool connection_has_request(const struct connection_use *use, uint32_t idle_ms, uint64_t now_ms)
{
    const struct connection_counters *counters = &use->counters;
    if (counters->close_retries >= CLOSE_RETRIES_MAX)
        return false;
    const bool is_streaming = counters->sent_bytes > 0 && counters->sent_ago_ms < idle_ms;
    return awaits_response(counters) || is_streaming || counters->queued_bytes > 0 ||
           now_ms - use->heard_ms < CONNECTION_PROBED_MS_MAX;
}
