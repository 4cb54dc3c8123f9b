/* The controller that decides which alerts to send, and when. It follows the receivers, plans the
 * writes and requests for each, and costs nothing while no receiver exists. */
#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/backoff.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "base/text.h"
#include "src/features/alerts/core/alerts_internal.h"
#include "store/count.h"

#define TICK_MS 1000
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
#define REFRESH_MS  60000
#define LIFETIME_MS 86400000
/* A journal may arrive before its receiver. */
#define ORPHAN_MS 10000

struct receiver {
    struct alerts *alerts;
    uint64_t id; /* 0 if this entry is free. */
    char key[ALERTS_KEY_BYTES];
    enum alerts_format format;
    uint64_t version, fingerprint;
    struct outbox outbox;
    bool exists, is_busy;
    uint32_t failures_count;
    boot_ms_t post_boot_ms, refresh_boot_ms, write_boot_ms; /* Not before these times. */
};

struct alerts {
    uint64_t node;
    struct buf node_name;
    char *cluster_id;
    boot_ms_t sender_boot_ms; /* Since when this node has been the sender; 0 if it is not. */
    bool is_sending;
    struct watch watch;
    struct receiver receivers[ALERTS_RECEIVERS_MAX];
    bool is_cleaning;
    boot_ms_t clean_boot_ms, due_boot_ms;
};

static void *alerts_new(const struct core_config *config)
{
    struct alerts *alerts = MEM_NEW(struct alerts);
    alerts->node = config->self.node;
    alerts->due_boot_ms = BOOT_MS_NEVER;
    buf_append_bytes(&alerts->node_name, config->self.name);
    alerts->cluster_id = mem_strdup(config->cluster_id);
    return alerts;
}

static void alerts_free(void *state)
{
    struct alerts *alerts = state;
    for (size_t i = 0; i < ALERTS_RECEIVERS_MAX; i++)
        outbox_fini(&alerts->receivers[i].outbox);
    watch_clear(&alerts->watch);
    buf_fini(&alerts->node_name);
    mem_free(alerts->cluster_id);
    mem_free(alerts);
}

static void alerts_object_changed(void *state, const struct store *store, const char *key,
                                  boot_ms_t now_boot_ms)
{
    struct alerts *alerts = state;
    if (string_has_prefix(key, ALERTS_PREFIX))
        alerts->due_boot_ms = now_boot_ms;
}

static boot_ms_t alerts_deadline(const void *state)
{
    const struct alerts *alerts = state;
    return alerts->due_boot_ms;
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

static void note_receiver(struct alerts *alerts, const struct store_object *object)
{
    struct receiver *receiver = find(alerts, receiver_id(object));
    if (receiver == NULL && alerts->sender_boot_ms != 0 && strlen(object->key) < ALERTS_KEY_BYTES)
        receiver = find(alerts, 0);
    if (receiver == NULL)
        return;
    receiver->alerts = alerts;
    receiver->id = receiver_id(object);
    receiver->exists = true;
    if (receiver->version != object->version.hlc) { /* The URL may have been corrected. */
        TEXT_COPY(receiver->key, object->key);
        receiver->version = object->version.hlc;
        receiver->format = alerts_format_of(object->body);
        receiver->failures_count = 0;
        receiver->post_boot_ms = receiver->refresh_boot_ms = 0;
    }
}

static bool is_taking_over(const struct alerts *alerts, boot_ms_t now_boot_ms)
{
    return alerts->sender_boot_ms != 0 && now_boot_ms < alerts->sender_boot_ms + TAKEOVER_MS;
}

/* A former sender keeps a receiver until it has recorded what it sent. */
static void follow_receiver(struct alerts *alerts, const struct store *store,
                            struct receiver *receiver, boot_ms_t now_boot_ms)
{
    if (receiver->id == 0 || receiver->is_busy)
        return;
    if (!receiver->exists || (alerts->sender_boot_ms == 0 && !receiver->outbox.is_dirty)) {
        outbox_fini(&receiver->outbox);
        *receiver = (struct receiver){.id = 0};
        return;
    }
    uint64_t fingerprint = journal_fingerprint(store, receiver->id, alerts->node);
    /* After a power loss, peers may have a newer version of this node's own journal. */
    if (fingerprint != receiver->fingerprint || is_taking_over(alerts, now_boot_ms))
        journal_load(store, receiver->id, &receiver->outbox);
    receiver->fingerprint = fingerprint;
}

static void follow(struct alerts *alerts, const struct store *store, bool is_sender,
                   boot_ms_t now_boot_ms)
{
    if (!is_sender)
        alerts->sender_boot_ms = 0;
    else if (alerts->sender_boot_ms == 0)
        alerts->sender_boot_ms = now_boot_ms;
    for (size_t i = 0; i < ALERTS_RECEIVERS_MAX; i++)
        alerts->receivers[i].exists = false;
    STORE_OBJECTS_FOREACH (object, store, ALERTS_RECEIVER_PREFIX)
        note_receiver(alerts, object);
    alerts->is_sending = false;
    for (size_t i = 0; i < ALERTS_RECEIVERS_MAX; i++) {
        follow_receiver(alerts, store, &alerts->receivers[i], now_boot_ms);
        if (alerts->receivers[i].exists && alerts->sender_boot_ms != 0)
            alerts->is_sending = true;
    }
    if (!alerts->is_sending)
        watch_clear(&alerts->watch);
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
    receiver->post_boot_ms =
        now.boot_ms + backoff_ms(++receiver->failures_count, PAUSE_MS, PAUSE_MS_MAX);
    receiver->refresh_boot_ms = 0;
    outbox->is_dirty |= outbox_set_error(outbox, error);
    if (outbox->failing_wall_ms == 0)
        outbox->failing_wall_ms = now.wall_ms;
}

static void release(struct receiver *receiver, struct instant now)
{
    ASSERT(receiver->is_busy);
    receiver->is_busy = false;
    receiver->alerts->due_boot_ms = now.boot_ms;
}

static void on_written(void *user, struct instant now, enum error_code code, const char *message,
                       struct effects *effects)
{
    struct receiver *receiver = user;
    release(receiver, now);
    if (code == ERROR_NONE)
        return;
    receiver->outbox.is_dirty = true;
    receiver->write_boot_ms = now.boot_ms + WRITE_RETRY_MS;
}

static void on_cleaned(void *user, struct instant now, enum error_code code, const char *message,
                       struct effects *effects)
{
    /* The next cleanup retries a failure. */
    ((struct alerts *)user)->is_cleaning = false;
}

static void on_posted(struct receiver *receiver, struct instant now, const char *error,
                      struct effects *effects)
{
    release(receiver, now);
    if (error == NULL) {
        on_delivered(receiver, now);
        return;
    }
    effects_trace(effects, "cannot send alerts to %s: %s",
                  receiver->key + strlen(ALERTS_RECEIVER_PREFIX), error);
    on_failed(receiver, now, error);
}

/* A scan takes O(problems * receivers). */
static void alerts_take_event(void *state, struct instant now, const void *content,
                              const struct control_output *output)
{
    struct alerts *alerts = state;
    const struct alerts_event *event = content;
    if (event->kind == ALERTS_POSTED) {
        on_posted(find(alerts, event->ticket), now, event->error, output->effects);
    } else if (alerts->is_sending) {
        watch_update(&alerts->watch, now.boot_ms, event->problems, event->problems_count);
        for (size_t i = 0; i < ALERTS_RECEIVERS_MAX; i++)
            if (alerts->receivers[i].exists)
                outbox_update(&alerts->receivers[i].outbox, &alerts->watch, now);
    }
}

/* ---- Writes and requests */

static bool write_journal(struct receiver *receiver, struct instant now,
                          const struct control_output *output)
{
    char key[ALERTS_KEY_BYTES];
    buf_auto_t body = BUF_INIT;
    if (!receiver->outbox.is_dirty || now.boot_ms < receiver->write_boot_ms)
        return false;
    journal_write(&receiver->outbox, &body);
    receiver->outbox.is_dirty = false;
    output->submit(
        output->context,
        &(struct control_request){.verb = CONTROL_APPLY,
                                  .key = journal_key(receiver->id, receiver->alerts->node, key),
                                  .body = bytes_of_buf(&body),
                                  .spread_ms = SPREAD_MS,
                                  .reply = on_written,
                                  .user = receiver});
    return true;
}

/* Puts what is pending into one request, as far as it fits. The keys of the cluster's own problems
 * sort first. */
static bool post(struct receiver *receiver, struct instant now, struct effects *effects)
{
    struct alerts *alerts = receiver->alerts;
    buf_auto_t body = BUF_INIT;
    struct message message = {.format = receiver->format,
                              .cluster_id = alerts->cluster_id,
                              .node_name = buf_text(&alerts->node_name),
                              .now_wall_ms = now.wall_ms,
                              .lifetime_ms = LIFETIME_MS};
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
    message_finish(&message, &body);
    effects_feature(effects, &alerts_core, receiver->key, bytes_of_buf(&body))->request =
        receiver->id;
    return true;
}

/* Finds a journal whose receiver was removed, or whose node is gone and has been superseded. */
static bool find_garbage(struct alerts *alerts, const struct control_view *view,
                         char ret_key[static ALERTS_KEY_BYTES])
{
    STORE_OBJECTS_FOREACH (journal, view->store, JOURNAL_PREFIX) {
        uint64_t receiver = 0, node = 0;
        if (!journal_parse_key(journal->key, &receiver, &node) ||
            view->now.wall_ms < (journal->version.hlc >> 16) + ORPHAN_MS)
            continue;
        if (find(alerts, receiver) == NULL ||
            (view->find_node(view->context, node).presence == CONTROL_NODE_FORGOTTEN &&
             journal_is_superseded(view->store, journal))) {
            (void)journal_key(receiver, node, ret_key);
            return true;
        }
    }
    return false;
}

static void clean_up(struct alerts *alerts, const struct control_view *view,
                     const struct control_output *output)
{
    char key[ALERTS_KEY_BYTES];
    const boot_ms_t now_boot_ms = view->now.boot_ms;
    if (alerts->is_cleaning || alerts->sender_boot_ms == 0 || is_taking_over(alerts, now_boot_ms) ||
        now_boot_ms < alerts->clean_boot_ms)
        return;
    alerts->clean_boot_ms = now_boot_ms + PAUSE_MS;
    alerts->is_cleaning = find_garbage(alerts, view, key);
    if (alerts->is_cleaning)
        output->submit(output->context, &(struct control_request){.verb = CONTROL_DELETE,
                                                                  .key = key,
                                                                  .spread_ms = SPREAD_MS,
                                                                  .reply = on_cleaned,
                                                                  .user = alerts});
}

/* At most one write or request for each receiver, and one other write, is in progress at a time.
 * Only the elected sender scans and sends. */
static void alerts_run(void *state, const struct core *core, const struct control_view *view,
                       const struct control_output *output)
{
    struct alerts *alerts = state;
    const bool is_elected = core_alerts_sender(core) == alerts->node && core_has_synchronized(core);
    const bool has_objects = store_count_objects(view->store, ALERTS_PREFIX, 1) > 0;
    alerts->due_boot_ms = has_objects ? view->now.boot_ms + TICK_MS : BOOT_MS_NEVER;
    follow(alerts, view->store, is_elected && view->is_synced, view->now.boot_ms);
    for (size_t i = 0; i < ALERTS_RECEIVERS_MAX; i++) {
        struct receiver *receiver = &alerts->receivers[i];
        /* An alert is written before it is sent, so that a successor knows to end it. If the write
         * fails, as on a full disk, the alert is needed all the more. */
        if (receiver->exists && !receiver->is_busy)
            receiver->is_busy = write_journal(receiver, view->now, output) ||
                                post(receiver, view->now, output->effects);
    }
    clean_up(alerts, view, output);
    if (alerts->is_sending)
        effects_feature(output->effects, &alerts_core, "", (struct bytes){.data = NULL});
}

const struct core_hooks alerts_core = {
    .sealed_prefix = ALERTS_RECEIVER_PREFIX,
    .create = alerts_new,
    .destroy = alerts_free,
    .object_changed = alerts_object_changed,
    .take_event = alerts_take_event,
    .deadline = alerts_deadline,
    .run = alerts_run,
};
