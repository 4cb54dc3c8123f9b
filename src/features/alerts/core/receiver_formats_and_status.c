/* Reads the stored receivers. */
#include <string.h>

#include "base/array.h"
#include "base/text.h"
#include "src/features/alerts/core/alerts_internal.h"

bool alerts_format_find(const char *name, enum alerts_format *ret_format)
{
    static const char *const names[] = {[ALERTS_GENERIC] = "generic",
                                        [ALERTS_SLACK] = "slack",
                                        [ALERTS_ALERTMANAGER] = "alertmanager"};
    for (size_t i = 0; i < ARRAY_LENGTH(names); i++)
        if (string_equal(names[i], name)) {
            *ret_format = (enum alerts_format)i;
            return true;
        }
    return false;
}

enum alerts_format alerts_format_of(struct bytes receiver)
{
    enum alerts_format format = ALERTS_GENERIC;
    KUBE_LOCAL(alert_receiver, decoded, receiver);
    (void)alerts_format_find(decoded->format, &format);
    return format;
}

void alerts_status_of(const struct store *store, const struct store_object *receiver,
                      struct alerts_status *ret_status)
{
    struct outbox outbox = {.is_dirty = false};
    journal_load(store, receiver_id(receiver), &outbox);
    *ret_status = (struct alerts_status){.delivered_wall_ms = outbox.delivered_wall_ms,
                                         .failing_wall_ms = outbox.failing_wall_ms};
    memcpy(ret_status->error, outbox.error, sizeof(outbox.error));
    OUTBOX_FOREACH (alert, &outbox) {
        ret_status->firing_count += alert->ended_wall_ms == 0;
        ret_status->pending_count += alert_pending(alert) != ALERT_NOTHING;
    }
    outbox_fini(&outbox);
}
