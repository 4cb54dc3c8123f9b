#include "alerts/receiver.h"

#include <string.h>

#include "alerts_internal.h"
#include "base/bytes.h"
#include "base/hash.h"
#include "model/encoding/json_slice.h"
#include "shoal/quarantine.h"

bool alerts_format_find(const char *name, enum alerts_format *ret_format)
{
    static const char *const names[] = {[ALERTS_GENERIC] = "generic",
                                        [ALERTS_SLACK] = "slack",
                                        [ALERTS_ALERTMANAGER] = "alertmanager"};
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++)
        if (strcmp(names[i], name) == 0) {
            *ret_format = (enum alerts_format)i;
            return true;
        }
    return false;
}

enum alerts_format alerts_format_of(const struct core_object *receiver)
{
    enum alerts_format format = ALERTS_GENERIC;
    char name[32];
    if (slice_text(slice_member(receiver->body, "format"), name, sizeof(name)))
        (void)alerts_format_find(name, &format);
    return format;
}

void alerts_status_of(const struct core *core, const struct core_object *receiver,
                      struct alerts_status *ret_status)
{
    struct outbox outbox = {.is_dirty = false};
    journal_load(core, receiver_id(receiver), &outbox);
    *ret_status = (struct alerts_status){.delivered_wall_ms = outbox.delivered_wall_ms,
                                         .failing_wall_ms = outbox.failing_wall_ms};
    memcpy(ret_status->error, outbox.error, sizeof(outbox.error));
    OUTBOX_FOREACH (alert, &outbox) {
        ret_status->firing_count += alert->ended_wall_ms == 0;
        ret_status->pending_count += alert_pending(alert) != ALERT_NOTHING;
    }
    outbox_fini(&outbox);
}

/* ---- The sender: the first node in rendezvous order that can find problems */

struct election {
    uint64_t node, score;
};

static bool can_send(const struct core_member *member)
{
    for (size_t i = 0; i < member->problems_count; i++)
        if (bytes_equal_string(member->problems[i].reason, CORE_PROBLEM_UNSYNCHRONIZED))
            return false;
    return (member->status == CORE_MEMBER_ALIVE || member->status == CORE_MEMBER_SUSPECT) &&
           !member->banned && !bytes_equal_string(member->pressure, CORE_SAFE_MODE_PRESSURE);
}

static bool consider(void *context, const struct core_member *member)
{
    struct election *best = context;
    uint64_t score = hash64(ALERTS_PREFIX, strlen(ALERTS_PREFIX), member->node);
    if (can_send(member) && (best->node == 0 || score > best->score))
        *best = (struct election){member->node, score};
    return true;
}

uint64_t alerts_sender(const struct core *core)
{
    struct election best = {.node = 0};
    core_each_member(core, consider, &best);
    return best.node;
}
