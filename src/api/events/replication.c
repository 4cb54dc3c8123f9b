/* Brings every Event on this node to the holders of its namespace, and drops the Events that this
 * node need not keep (proto/events.md 2). One rule covers an Event that was recorded here, the copy
 * on the second holder, and a change of holders. */
#include <string.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/hash.h"
#include "src/api/events/events_internal.h"
#include "src/api/lookup/lookup.h"

/* An entry's mark is one of these, or the identity of the holders that have it. */
enum { UNDELIVERED, IN_TRANSIT };

/* A new Event waits this long, so that one request carries the Events of a whole pod start. */
#define DELAY_MS             30
#define RETRY_MS             500
#define BATCH_BYTES_MAX      ((size_t)1 << 20)
#define BATCH_NAMESPACES_MAX 128
#define BATCH_HALVINGS_MAX   4
/* Expired Events are never served, so freeing them is not urgent. */
#define SWEEP_MS 300000
/* Every delivery costs both holders a handshake, so the nodes of a larger cluster take turns. */
#define UNPACED_MEMBERS_MAX 16
/* First deliveries are spread over this time per member, which limits them to 50 per second. */
#define SPREAD_MS_PER_MEMBER 20
/* After that, nodes pause so that a holder serves about this many deliveries at a time. */
#define CONCURRENT_DELIVERIES 2
#define PAUSE_MS_MAX          10000

/* ---- Holders */

struct ranking {
    uint64_t seed;
    struct {
        uint64_t score, node, generation;
        bool self;
    } best[HOLDERS_MAX + 1];
    size_t count, members_count;
};

static void rank(struct ranking *ranking, const struct core_member *member)
{
    bool live = member->status == CORE_MEMBER_ALIVE || member->status == CORE_MEMBER_SUSPECT;
    if (!member->self && !live)
        return;
    uint64_t score = hash64_pair(ranking->seed, member->node);
    size_t at = ranking->count;
    for (; at > 0 && ranking->best[at - 1].score < score; at--)
        ranking->best[at] = ranking->best[at - 1];
    ranking->best[at].score = score;
    ranking->best[at].node = member->node;
    ranking->best[at].generation = member->record->generation;
    ranking->best[at].self = member->self;
    ranking->count += ranking->count < HOLDERS_MAX;
    ranking->members_count++;
}

struct holders holders_of(struct api *api, const char *namespace_name)
{
    struct ranking ranking = {.seed = hash64_string(namespace_name, 0)};
    CORE_MEMBERS_FOREACH (member, api->host.core)
        rank(&ranking, member);
    struct holders holders = {.count = ranking.count, .members_count = ranking.members_count};
    for (size_t i = 0; i < ranking.count; i++) {
        holders.nodes[i] = ranking.best[i].node;
        holders.has_self = holders.has_self || ranking.best[i].self;
        holders.identity = hash64_pair(hash64_pair(holders.identity, ranking.best[i].node),
                                       ranking.best[i].generation);
    }
    holders.identity = holders.identity >> 1 | 2; /* The protocol's numbers have 63 bits. */
    return holders;
}

/* ---- Delivery */

static void deliver_within(struct events *events, uint64_t delay_ms)
{
    if (api_now(events->api).boot_ms + delay_ms >= events->deliver_boot_ms)
        return;
    events->deliver_boot_ms = api_now(events->api).boot_ms + delay_ms;
    events->api->host.wake(events->api->host.context);
}

void events_keep(struct events *events, const struct text_object *event, uint64_t delivered_to)
{
    if (event_store_merge(&events->store, event,
                          delivered_to > IN_TRANSIT ? delivered_to : UNDELIVERED,
                          api_now(events->api).boot_ms))
        deliver_within(events, DELAY_MS);
}

void events_members_changed(struct api *api)
{
    struct event_namespace *namespace = NULL;
    TAILQ_FOREACH (namespace, &api->events->store.namespaces, link)
        namespace->undelivered = true;
    if (!TAILQ_EMPTY(&api->events->store.namespaces))
        deliver_within(api->events, DELAY_MS);
}

static void pause_deliveries(const struct events *events, struct event_namespace *namespace,
                             const struct holders *holders, uint64_t pause_ms)
{
    if (holders->members_count > UNPACED_MEMBERS_MAX && !holders->has_self)
        namespace->paused_until_boot_ms =
            api_now(events->api).boot_ms + (pause_ms < PAUSE_MS_MAX ? pause_ms : PAUSE_MS_MAX);
}

static uint64_t random_delay_ms(const struct events *events, const struct holders *holders)
{
    uint64_t span_ms = holders->members_count * SPREAD_MS_PER_MEMBER + 1;
    return hash64_pair(relay_self(events->api), api_now(events->api).boot_ms) %
           (span_ms < PAUSE_MS_MAX ? span_ms : PAUSE_MS_MAX);
}

static void on_delivered(void *user, const struct exchange_result *result)
{
    struct events *events = user;
    struct event_namespace *namespace = event_store_namespace(&events->store, events->delivering);
    struct text_entry *entry = NULL;
    bool failed = result->failures_count > 0;
    if (failed)
        events->batch_halvings = BATCH_HALVINGS_MAX;
    else if (events->batch_halvings > 0)
        events->batch_halvings--;
    events->delivering[0] = '\0';
    events->deliver_boot_ms = api_now(events->api).boot_ms + (failed ? RETRY_MS : 0);
    events->api->host.wake(events->api->host.context);
    if (namespace != NULL) {
        const struct holders holders = holders_of(events->api, namespace->name);
        uint64_t duration_ms = api_now(events->api).boot_ms - events->delivering_since_boot_ms;
        pause_deliveries(events, namespace, &holders,
                         duration_ms * holders.members_count / CONCURRENT_DELIVERIES);
    }
    struct event_namespace *sent = NULL;
    TAILQ_FOREACH (sent, &events->store.namespaces, link) {
        if (!sent->is_in_transit)
            continue;
        sent->is_in_transit = false;
        sent->undelivered = true;
        TAILQ_FOREACH (entry, &sent->events.by_arrival, by_arrival)
            if (entry->mark == IN_TRANSIT)
                entry->mark = failed ? UNDELIVERED : events->delivering_identity;
    }
}

static void send_batch(struct events *events, const char *namespace_name,
                       const struct holders *holders, struct bytes batch)
{
    struct exchange *exchange = exchange_new(events, "POST", batch);
    ARRAY_COPY(events->delivering, namespace_name);
    events->delivering_identity = holders->identity;
    events->delivering_since_boot_ms = api_now(events->api).boot_ms;
    for (size_t i = 0; i < holders->count; i++) {
        if (holders->nodes[i] == relay_self(events->api))
            continue;
        struct peer_target target = PEER_TARGET("/shoal/v1/events");
        peer_target_segment(&target, namespace_name);
        peer_target_segment(&target, "held");
        peer_target_number(&target, "holders", holders->identity);
        exchange_add(exchange, holders->nodes[i], target);
    }
    exchange_run(exchange, EXCHANGE_TIMEOUT_MS, on_delivered, events);
}

static bool is_delivered(void *context, const struct event_namespace *namespace,
                         const struct text_entry *entry)
{
    const struct holders *holders = context;
    return entry->mark == holders->identity;
}

/* Adds the namespace's undelivered Events to the batch. If there are none, and this node is not a
 * holder, frees the namespace. */
static void fill_batch(struct events *events, struct event_namespace *namespace,
                       struct holders *holders, struct buf *batch)
{
    const boot_ms_t now_boot_ms = api_now(events->api).boot_ms;
    struct text_entry *entry = NULL;
    /* Move the namespace to the end, so that a busy one does not delay the others. */
    TAILQ_REMOVE(&events->store.namespaces, namespace, link);
    TAILQ_INSERT_TAIL(&events->store.namespaces, namespace, link);
    if (namespace->paused_until_boot_ms == 0)
        pause_deliveries(events, namespace, holders, random_delay_ms(events, holders));
    if (namespace->paused_until_boot_ms > now_boot_ms)
        return;
    namespace->undelivered = false;
    TAILQ_FOREACH (entry, &namespace->events.by_arrival, by_arrival) {
        if (holders->count == 1 || namespace->common_mark == holders->identity ||
            batch->size_bytes >= BATCH_BYTES_MAX >> events->batch_halvings)
            break;
        if (entry->mark == holders->identity)
            continue;
        const struct text_object event = text_entry_object(entry, now_boot_ms);
        event_record_write(&event, batch);
        entry->mark = IN_TRANSIT;
        namespace->is_in_transit = true;
        namespace->common_mark = 0;
    }
    if (entry == NULL && !namespace->is_in_transit)
        namespace->common_mark = holders->identity;
    if (!namespace->is_in_transit && !holders->has_self)
        event_store_drop(&events->store, namespace, is_delivered, holders);
}

/* Sends one batch. Namespaces with the same holders share it, which saves most of the handshakes
 * after the failure of a node. */
static void deliver_next(struct events *events)
{
    struct event_namespace *due[BATCH_NAMESPACES_MAX], *each = NULL, *first = NULL;
    const boot_ms_t now_boot_ms = api_now(events->api).boot_ms;
    struct holders receivers = {.count = 0};
    buf_auto_t batch = BUF_INIT;
    size_t count = 0;
    events->deliver_boot_ms = BOOT_MS_NEVER;
    TAILQ_FOREACH (each, &events->store.namespaces, link) {
        if (each->undelivered && each->paused_until_boot_ms < events->deliver_boot_ms)
            events->deliver_boot_ms = each->paused_until_boot_ms;
        if (each->undelivered && each->paused_until_boot_ms <= now_boot_ms)
            due[count++] = each;
        if (count == BATCH_NAMESPACES_MAX)
            break;
    }
    for (size_t i = 0;
         i < count && batch.size_bytes < (BATCH_BYTES_MAX >> events->batch_halvings) &&
         receivers.members_count <= UNPACED_MEMBERS_MAX;
         i++) {
        const struct holders holders = holders_of(events->api, due[i]->name);
        if (batch.size_bytes == 0) {
            first = due[i];
            receivers = holders;
        }
        if (holders.identity == receivers.identity)
            fill_batch(events, due[i], &receivers, &batch);
    }
    if (batch.size_bytes > 0)
        send_batch(events, first->name, &receivers, bytes_of_buf(&batch));
}

/* ---- Scheduling */

static bool is_obsolete(void *context, const struct event_namespace *namespace,
                        const struct text_entry *entry)
{
    return held_is_obsolete(context, namespace->name, entry);
}

static void sweep(struct events *events)
{
    struct event_namespace *next = NULL;
    for (struct event_namespace *namespace = TAILQ_FIRST(&events->store.namespaces);
         namespace != NULL; namespace = next) {
        next = TAILQ_NEXT(namespace, link);
        event_store_drop(&events->store, namespace, is_obsolete, events);
    }
    events->sweep_boot_ms = api_now(events->api).boot_ms + SWEEP_MS;
}

void events_tick(struct api *api)
{
    struct events *events = api->events;
    exchanges_tick(events);
    if (events->sweep_boot_ms <= api_now(events->api).boot_ms)
        sweep(events);
    if (events->delivering[0] == '\0' && events->deliver_boot_ms <= api_now(events->api).boot_ms)
        deliver_next(events);
}

boot_ms_t events_deadline(const struct api *api)
{
    const struct events *events = api->events;
    boot_ms_t due_boot_ms = exchanges_deadline(events);
    if (events->delivering[0] == '\0' && events->deliver_boot_ms < due_boot_ms)
        due_boot_ms = events->deliver_boot_ms;
    if (!TAILQ_EMPTY(&events->store.namespaces) && events->sweep_boot_ms < due_boot_ms)
        due_boot_ms = events->sweep_boot_ms;
    return due_boot_ms;
}
