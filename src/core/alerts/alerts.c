/* Follows the receivers, and plans the writes and requests for each. */
#include <stdio.h>
#include <string.h>

#include "alerts_internal.h"
#include "base/bytes.h"
#include "base/memory.h"

/* A new sender waits for the last journal of its predecessor to arrive. */
#define TAKEOVER_MS 3000
/* The pause after a request. It doubles with each failure. */
#define PAUSE_MS     5000
#define PAUSE_MS_MAX 300000
/* How long a write waits to reach the other nodes, and the pause after it has failed. */
#define SPREAD_MS      2000
#define WRITE_RETRY_MS 30000
/* Alertmanager keeps alerts only in memory, and ends those that are not repeated. The lifetime is
 * long, so that an alert does not seem to end while the whole cluster is down. */
#define REFRESH_MS       60000
#define LIFETIME_MS      86400000
#define TEST_LIFETIME_MS 300000
/* A journal may arrive before its receiver. */
#define ORPHAN_MS 10000

struct receiver {
    uint64_t id; /* 0 if this entry is free. */
    char key[ALERTS_KEY_BYTES];
    enum alerts_format format;
    uint64_t version, fingerprint;
    struct outbox outbox;
    bool exists, is_busy;
    uint32_t failures_count;
    boot_ms_t post_boot_ms, refresh_boot_ms, write_boot_ms; /* The earliest time for each. */
};

struct alerts {
    uint64_t node;
    char *node_name, *cluster_id;
    boot_ms_t sender_boot_ms; /* Since when this node has been the sender; 0 if it is not. */
    bool is_sending;
    struct watch watch;
    struct receiver receivers[ALERTS_RECEIVERS_MAX];
    bool is_cleaning;
    boot_ms_t clean_boot_ms;
};

struct alerts *alerts_new(uint64_t node, const char *node_name, const char *cluster_id)
{
    struct alerts *alerts = MEM_NEW(struct alerts);
    alerts->node = node;
    alerts->node_name = mem_strdup(node_name);
    alerts->cluster_id = mem_strdup(cluster_id);
    return alerts;
}

void alerts_free(struct alerts *alerts)
{
    if (alerts == NULL)
        return;
    for (size_t i = 0; i < ALERTS_RECEIVERS_MAX; i++)
        outbox_fini(&alerts->receivers[i].outbox);
    watch_clear(&alerts->watch);
    mem_free(alerts->node_name);
    mem_free(alerts->cluster_id);
    mem_free(alerts);
}

bool alerts_is_sending(const struct alerts *alerts)
{
    return alerts->is_sending;
}

void alerts_observe(struct alerts *alerts, struct instant now,
                    const struct alerts_problem *problems, size_t count)
{
    if (!alerts->is_sending)
        return;
    watch_update(&alerts->watch, now.boot_ms, problems, count);
    for (size_t i = 0; i < ALERTS_RECEIVERS_MAX; i++)
        if (alerts->receivers[i].exists)
            outbox_update(&alerts->receivers[i].outbox, &alerts->watch, now);
}

/* ---- Following the cluster's state */

/* Finds a free entry if `id` is 0. */
static struct receiver *find(struct alerts *alerts, uint64_t id)
{
    for (size_t i = 0; i < ALERTS_RECEIVERS_MAX; i++)
        if (alerts->receivers[i].id == id)
            return &alerts->receivers[i];
    return NULL;
}

static bool visit_receiver(void *context, const struct core_object *object)
{
    struct alerts *alerts = context;
    struct receiver *receiver = find(alerts, receiver_id(object));
    if (receiver == NULL && alerts->sender_boot_ms != 0 && strlen(object->key) < ALERTS_KEY_BYTES)
        receiver = find(alerts, 0);
    if (receiver == NULL)
        return true;
    receiver->id = receiver_id(object);
    receiver->exists = true;
    if (receiver->version != object->version.hlc) { /* The URL may have been corrected. */
        (void)snprintf(receiver->key, sizeof(receiver->key), "%s", object->key);
        receiver->version = object->version.hlc;
        receiver->format = alerts_format_of(object);
        receiver->failures_count = 0;
        receiver->post_boot_ms = receiver->refresh_boot_ms = 0;
    }
    return true;
}

static bool is_taking_over(const struct alerts *alerts, boot_ms_t now_boot_ms)
{
    return alerts->sender_boot_ms != 0 && now_boot_ms < alerts->sender_boot_ms + TAKEOVER_MS;
}

/* A former sender keeps a receiver until it has recorded what it sent. */
static void follow_receiver(struct alerts *alerts, const struct core *core,
                            struct receiver *receiver, boot_ms_t now_boot_ms)
{
    if (receiver->id == 0 || receiver->is_busy)
        return;
    if (!receiver->exists || (alerts->sender_boot_ms == 0 && !receiver->outbox.is_dirty)) {
        outbox_fini(&receiver->outbox);
        *receiver = (struct receiver){.id = 0};
        return;
    }
    uint64_t fingerprint = journal_fingerprint(core, receiver->id, alerts->node);
    /* After a power loss, peers may have a newer version of this node's own journal. */
    if (fingerprint != receiver->fingerprint || is_taking_over(alerts, now_boot_ms))
        journal_load(core, receiver->id, &receiver->outbox);
    receiver->fingerprint = fingerprint;
}

static void follow(struct alerts *alerts, const struct core *core, boot_ms_t now_boot_ms)
{
    if (alerts_sender(core) != alerts->node || !core_synced(core) || !core_has_synchronized(core))
        alerts->sender_boot_ms = 0;
    else if (alerts->sender_boot_ms == 0)
        alerts->sender_boot_ms = now_boot_ms;
    for (size_t i = 0; i < ALERTS_RECEIVERS_MAX; i++)
        alerts->receivers[i].exists = false;
    core_each_object(core, ALERTS_RECEIVER_PREFIX, visit_receiver, alerts);
    alerts->is_sending = false;
    for (size_t i = 0; i < ALERTS_RECEIVERS_MAX; i++) {
        follow_receiver(alerts, core, &alerts->receivers[i], now_boot_ms);
        if (alerts->receivers[i].exists && alerts->sender_boot_ms != 0)
            alerts->is_sending = true;
    }
    if (!alerts->is_sending)
        watch_clear(&alerts->watch);
}

/* ---- Planning */

static bool plan_write(struct alerts *alerts, struct receiver *receiver, struct instant now,
                       struct alerts_action *action)
{
    if (!receiver->outbox.is_dirty || now.boot_ms < receiver->write_boot_ms)
        return false;
    action->verb = ALERTS_SUBMIT;
    (void)journal_key(receiver->id, alerts->node, action->key);
    journal_write(&receiver->outbox, &action->body);
    receiver->outbox.is_dirty = false;
    return true;
}

static struct message message_of(const struct alerts *alerts, enum alerts_format format,
                                 struct instant now, uint64_t lifetime_ms)
{
    return (struct message){.format = format,
                            .cluster_id = alerts->cluster_id,
                            .node_name = alerts->node_name,
                            .now_wall_ms = now.wall_ms,
                            .lifetime_ms = lifetime_ms};
}

/* Puts what is pending into one request, as far as it fits. The keys of the cluster's own problems
 * sort first. */
static bool plan_post(struct alerts *alerts, struct receiver *receiver, struct instant now,
                      struct alerts_action *action)
{
    struct message message = message_of(alerts, receiver->format, now, LIFETIME_MS);
    bool refreshes =
        receiver->format == ALERTS_ALERTMANAGER && now.boot_ms >= receiver->refresh_boot_ms;
    if (alerts->sender_boot_ms == 0 || is_taking_over(alerts, now.boot_ms) ||
        now.boot_ms < receiver->post_boot_ms)
        return false;
    OUTBOX_FOREACH (alert, &receiver->outbox) {
        alert->in_flight = message_is_full(&message) ? ALERT_NOTHING : alert_pending(alert);
        if (alert->in_flight != ALERT_NOTHING)
            message_add(&message, alert, alert->in_flight);
        else if (refreshes && alert->ended_wall_ms == 0)
            message_add(&message, alert, ALERT_START);
    }
    if (message.items == NULL) {
        /* The request that failed is no longer needed, so there will be no retry. */
        receiver->outbox.is_dirty |= outbox_set_error(&receiver->outbox, "");
        receiver->outbox.failing_wall_ms = 0;
        return false;
    }
    if (refreshes)
        receiver->refresh_boot_ms = now.boot_ms + REFRESH_MS;
    action->verb = ALERTS_POST;
    memcpy(action->key, receiver->key, sizeof(action->key));
    message_finish(&message, &action->body);
    return true;
}

struct cleanup {
    struct alerts *alerts;
    const struct core *core;
    wall_ms_t now_wall_ms;
    char *key;
};

/* Finds a journal whose receiver was removed, or whose node is gone and has been superseded. */
static bool find_garbage(void *context, const struct core_object *journal)
{
    struct cleanup *cleanup = context;
    struct core_member member;
    uint64_t receiver = 0, node = 0;
    if (!journal_parse_key(journal->key, &receiver, &node) ||
        cleanup->now_wall_ms < (journal->version.hlc >> 16) + ORPHAN_MS)
        return true;
    if (find(cleanup->alerts, receiver) != NULL && (core_member(cleanup->core, node, &member) ||
                                                    !journal_is_superseded(cleanup->core, journal)))
        return true;
    (void)journal_key(receiver, node, cleanup->key);
    return false;
}

static bool plan_cleanup(struct alerts *alerts, const struct core *core, struct instant now,
                         struct alerts_action *action)
{
    struct cleanup cleanup = {alerts, core, now.wall_ms, action->key};
    if (alerts->is_cleaning || alerts->sender_boot_ms == 0 || is_taking_over(alerts, now.boot_ms) ||
        now.boot_ms < alerts->clean_boot_ms)
        return false;
    core_each_object(core, JOURNAL_PREFIX, find_garbage, &cleanup);
    alerts->clean_boot_ms = now.boot_ms + PAUSE_MS;
    alerts->is_cleaning = action->key[0] != '\0';
    return alerts->is_cleaning;
}

bool alerts_next(struct alerts *alerts, const struct core *core, struct instant now,
                 struct alerts_action *ret_action)
{
    *ret_action = (struct alerts_action){.verb = ALERTS_SUBMIT};
    follow(alerts, core, now.boot_ms);
    for (size_t i = 0; i < ALERTS_RECEIVERS_MAX; i++) {
        struct receiver *receiver = &alerts->receivers[i];
        /* An alert is written before it is sent, so that a successor knows to end it. If the write
         * fails, as on a full disk, the alert is needed all the more. */
        if (receiver->exists && !receiver->is_busy &&
            (plan_write(alerts, receiver, now, ret_action) ||
             plan_post(alerts, receiver, now, ret_action))) {
            receiver->is_busy = true;
            ret_action->id = receiver->id;
            return true;
        }
    }
    return plan_cleanup(alerts, core, now, ret_action);
}

struct core_request alerts_request(const struct alerts_action *action)
{
    return (struct core_request){.verb = action->body.size_bytes > 0 ? CORE_APPLY : CORE_DELETE,
                                 .key = action->key,
                                 .body = bytes_of_buf(&action->body),
                                 .ack = CORE_ACK_SHOWN,
                                 .ack_timeout_ms = SPREAD_MS};
}

/* ---- Outcomes */

static void on_delivered(struct receiver *receiver, struct instant now)
{
    struct outbox *outbox = &receiver->outbox;
    OUTBOX_FOREACH (alert, outbox) {
        alert->is_start_sent |= alert->in_flight == ALERT_START;
        alert->is_end_sent |= alert->in_flight == ALERT_END;
        outbox->is_dirty |= alert->in_flight != ALERT_NOTHING;
    }
    outbox->is_dirty |= outbox_set_error(outbox, "");
    outbox->failing_wall_ms = 0;
    if (outbox->is_dirty) /* A mere refresh is not worth a write. */
        outbox->delivered_wall_ms = now.wall_ms;
    receiver->failures_count = 0;
    receiver->post_boot_ms = now.boot_ms + PAUSE_MS;
}

static void on_failed(struct receiver *receiver, struct instant now, const char *error)
{
    struct outbox *outbox = &receiver->outbox;
    uint64_t pause_ms = (uint64_t)PAUSE_MS << receiver->failures_count;
    receiver->failures_count += pause_ms < PAUSE_MS_MAX;
    receiver->post_boot_ms = now.boot_ms + (pause_ms < PAUSE_MS_MAX ? pause_ms : PAUSE_MS_MAX);
    receiver->refresh_boot_ms = 0;
    outbox->is_dirty |= outbox_set_error(outbox, error);
    if (outbox->failing_wall_ms == 0)
        outbox->failing_wall_ms = now.wall_ms;
}

void alerts_done(struct alerts *alerts, struct instant now, struct alerts_action *action,
                 const char *error)
{
    struct receiver *receiver = action->id != 0 ? find(alerts, action->id) : NULL;
    buf_fini(&action->body);
    if (receiver == NULL) {
        alerts->is_cleaning = false;
        return;
    }
    receiver->is_busy = false;
    if (action->verb == ALERTS_POST && error == NULL) {
        on_delivered(receiver, now);
    } else if (action->verb == ALERTS_POST) {
        on_failed(receiver, now, error);
    } else if (error != NULL) {
        receiver->outbox.is_dirty = true;
        receiver->write_boot_ms = now.boot_ms + WRITE_RETRY_MS;
    }
}

void alerts_write_test(const struct alerts *alerts, enum alerts_format format, struct instant now,
                       struct buf *body)
{
    struct message message = message_of(alerts, format, now, TEST_LIFETIME_MS);
    struct alert alert = {.started_wall_ms = now.wall_ms};
    alert_text_set(&alert.text, &(struct alerts_problem){.key = "cluster/Test",
                                                         .reason = "Test",
                                                         .severity = "warning",
                                                         .namespace_name = "",
                                                         .summary = "this is a test alert",
                                                         .hint = "No action is needed."});
    message_add(&message, &alert, ALERT_START);
    message_finish(&message, body);
    alert_text_fini(&alert.text);
}
