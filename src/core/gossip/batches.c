/* Keeps recent batches, and schedules their announcements and the requests for missing ones.
 *
 * When a peer announces a batch that this node lacks, the batch is either lost or still waiting in
 * some queue. A lost batch should be requested at once. Under overload, however, most are only
 * late, and requesting them would add to the load and make the next ones later still. The table
 * therefore estimates how late batches are, the *lag*, and waits that long before it requests one.
 * The lag rises when a requested batch arrives twice or this node's own timer is late, and decays
 * with time. */
#include "gossip/batches.h"

#include <bsd/sys/queue.h>

#include "base/assert.h"
#include "base/integer.h"
#include "base/memory.h"
#include "base/tree.h"

/* The lag shrinks by 1 ms in each interval of this length, so the largest lag is gone after 20
 * s. */
#define LAG_DECAY_MS 20
/* A sample above the current lag raises it by a quarter of the difference, so that a single slow
 * peer has little effect. */
#define LAG_GAIN 4
/* Converts the lateness of this node's timer into a sample of the lag. A batch and the reaction to
 * it pass through about this many event loops, each of which may be as late as this node's. */
#define HOPS_COUNT 4
/* At most this many request messages are sent in a time equal to the lag. Without a limit, they
 * would use up the bandwidth that the missing batches need. */
#define REQUESTS_PER_LAG 16
/* The lag that counts as one unit of congestion. */
#define CONGESTION_LAG_MS 100

/* A batch that this node holds, or one that it lacks and requests. */
struct batch {
    RB_ENTRY(batch) by_id;
    RB_ENTRY(batch) by_due; /* In `announcements` or `requests`, unless it is never due. */
    TAILQ_ENTRY(batch) by_age;
    boot_ms_t added_boot_ms, due_boot_ms;
    boot_ms_t requested_boot_ms; /* Time of the last request; 0 if there was none. */
    uint64_t peer;               /* The last member that announced a missing batch. */
    uint32_t id;
    uint32_t sent;       /* Rounds of announcements, or requests. */
    uint32_t size_bytes; /* 0 if the batch is missing. */
    const void *records; /* Interned; NULL if the batch is missing. */
};

struct batches {
    struct intern *shared;
    RB_HEAD(batch_ids, batch) by_id;
    RB_HEAD(batch_schedule, batch) announcements, requests;
    TAILQ_HEAD(, batch) by_age;
    size_t count, size_bytes;
    boot_ms_t next_round_boot_ms, next_request_boot_ms;
    boot_ms_t lag_end_boot_ms; /* When the lag will have decayed to 0. */
};

TREE_GENERATE_BY(batch_ids, batch, by_id, compare_u64(a->id, b->id))
TREE_GENERATE_BY(batch_schedule, batch, by_due,
                 a->due_boot_ms != b->due_boot_ms ? compare_u64(a->due_boot_ms, b->due_boot_ms)
                                                  : compare_u64(a->id, b->id))

static struct batch *find(struct batches *batches, uint32_t id)
{
    struct batch probe = {.id = id};
    return RB_FIND(batch_ids, &batches->by_id, &probe);
}

static struct batch_schedule *schedule_of(struct batches *batches, const struct batch *batch)
{
    return batch->size_bytes > 0 ? &batches->announcements : &batches->requests;
}

static void set_due(struct batches *batches, struct batch *batch, boot_ms_t due_boot_ms)
{
    if (batch->due_boot_ms != BOOT_MS_NEVER)
        RB_REMOVE(batch_schedule, schedule_of(batches, batch), batch);
    batch->due_boot_ms = due_boot_ms;
    if (due_boot_ms != BOOT_MS_NEVER)
        RB_INSERT(batch_schedule, schedule_of(batches, batch), batch);
}

static boot_ms_t first_due(struct batch_schedule *schedule)
{
    const struct batch *first = RB_MIN(batch_schedule, schedule);
    return first != NULL ? first->due_boot_ms : BOOT_MS_NEVER;
}

uint64_t batches_lag_ms(const struct batches *batches, boot_ms_t now_boot_ms)
{
    boot_ms_t end_boot_ms = batches->lag_end_boot_ms;
    return end_boot_ms > now_boot_ms ? (end_boot_ms - now_boot_ms) / LAG_DECAY_MS : 0;
}

uint32_t batches_congestion(const struct batches *batches, boot_ms_t now_boot_ms)
{
    return (uint32_t)(batches_lag_ms(batches, now_boot_ms) / CONGESTION_LAG_MS);
}

static void sample_lag(struct batches *batches, boot_ms_t now_boot_ms, uint64_t sample_ms)
{
    uint64_t old_ms = batches_lag_ms(batches, now_boot_ms);
    if (sample_ms > BATCHES_LAG_MS_MAX)
        sample_ms = BATCHES_LAG_MS_MAX;
    if (sample_ms > old_ms)
        batches->lag_end_boot_ms =
            now_boot_ms + (old_ms + (sample_ms - old_ms) / LAG_GAIN) * LAG_DECAY_MS;
}

void batches_note_late_timer(struct batches *batches, boot_ms_t now_boot_ms, uint64_t late_ms)
{
    sample_lag(batches, now_boot_ms, HOPS_COUNT * late_ms);
}

static void drop(struct batches *batches, struct batch *batch)
{
    set_due(batches, batch, BOOT_MS_NEVER);
    RB_REMOVE(batch_ids, &batches->by_id, batch);
    TAILQ_REMOVE(&batches->by_age, batch, by_age);
    batches->count--;
    batches->size_bytes -= batch->size_bytes;
    intern_release(batches->shared, batch->records);
    mem_free(batch);
}

static struct batch *insert(struct batches *batches, boot_ms_t now_boot_ms, uint32_t id,
                            size_t size_bytes)
{
    while (batches->count == BATCHES_MAX || batches->size_bytes + size_bytes > BATCHES_BYTES_MAX)
        drop(batches, TAILQ_FIRST(&batches->by_age));
    struct batch *batch = MEM_NEW(struct batch);
    batch->id = id;
    batch->added_boot_ms = now_boot_ms;
    batch->due_boot_ms = BOOT_MS_NEVER;
    batch->size_bytes = (uint32_t)size_bytes;
    RB_INSERT(batch_ids, &batches->by_id, batch);
    TAILQ_INSERT_TAIL(&batches->by_age, batch, by_age);
    batches->count++;
    batches->size_bytes += size_bytes;
    return batch;
}

struct batches *batches_new(struct intern *shared)
{
    struct batches *batches = MEM_NEW(struct batches);
    batches->shared = shared;
    TAILQ_INIT(&batches->by_age);
    return batches;
}

void batches_free(struct batches *batches)
{
    if (batches != NULL)
        batches_expire(batches, BOOT_MS_NEVER);
    mem_free(batches);
}

struct bytes batches_find(struct batches *batches, uint32_t id)
{
    const struct batch *batch = find(batches, id);
    return batch != NULL && batch->records != NULL ? intern_key(batch->records)
                                                   : (struct bytes){.data = NULL};
}

void batches_add(struct batches *batches, boot_ms_t now_boot_ms, uint32_t id, struct bytes records,
                 bool announce)
{
    ASSERT(records.size_bytes > 0 && records.size_bytes <= BATCHES_BYTES_MAX);
    struct batch *batch = find(batches, id);
    boot_ms_t requested_boot_ms = batch != NULL ? batch->requested_boot_ms : 0;
    if (batch != NULL)
        drop(batches, batch);
    batch = insert(batches, now_boot_ms, id, records.size_bytes);
    bool is_new = false;
    batch->records = intern_hold(batches->shared, records, 0, &is_new);
    batch->requested_boot_ms = requested_boot_ms;
    if (announce)
        set_due(batches, batch, now_boot_ms + BATCHES_SETTLE_MS);
}

void batches_announced(struct batches *batches, boot_ms_t now_boot_ms, uint32_t id, uint64_t peer)
{
    struct batch *batch = find(batches, id);
    if (batch == NULL) {
        batch = insert(batches, now_boot_ms, id, 0);
        set_due(batches, batch, now_boot_ms + batches_lag_ms(batches, now_boot_ms));
    }
    batch->peer = peer;
}

bool batches_note_duplicate(struct batches *batches, boot_ms_t now_boot_ms, uint32_t id)
{
    const struct batch *batch = find(batches, id);
    if (batch == NULL || batch->size_bytes == 0)
        return false;
    /* This node requested the batch and has now received it twice, so the request was unnecessary.
     * The time since the request shows how long batches are delayed. Double it to allow for
     * variance. */
    if (batch->requested_boot_ms != 0)
        sample_lag(batches, now_boot_ms, 2 * (now_boot_ms - batch->requested_boot_ms));
    return true;
}

size_t batches_take_announcements(struct batches *batches, boot_ms_t now_boot_ms, size_t ids_max,
                                  uint32_t *ret_ids)
{
    size_t count = 0;
    if (now_boot_ms < batches->next_round_boot_ms)
        return 0;
    while (count < ids_max && first_due(&batches->announcements) <= now_boot_ms) {
        struct batch *batch = RB_MIN(batch_schedule, &batches->announcements);
        ret_ids[count++] = batch->id;
        batches->next_round_boot_ms =
            now_boot_ms + BATCHES_ROUND_MS + batches_lag_ms(batches, now_boot_ms);
        set_due(batches, batch,
                ++batch->sent < BATCHES_ROUNDS ? batches->next_round_boot_ms : BOOT_MS_NEVER);
    }
    return count;
}

size_t batches_take_requests(struct batches *batches, boot_ms_t now_boot_ms, size_t ids_max,
                             uint32_t *ret_ids, uint64_t *ret_peer)
{
    size_t count = 0;
    if (now_boot_ms < batches->next_request_boot_ms)
        return 0;
    while (count < ids_max && first_due(&batches->requests) <= now_boot_ms) {
        struct batch *batch = RB_MIN(batch_schedule, &batches->requests);
        if (count > 0 && batch->peer != *ret_peer)
            break;
        *ret_peer = batch->peer;
        batches->next_request_boot_ms =
            now_boot_ms + batches_lag_ms(batches, now_boot_ms) / REQUESTS_PER_LAG;
        batch->requested_boot_ms = now_boot_ms;
        ret_ids[count++] = batch->id;
        set_due(batches, batch,
                now_boot_ms + ((boot_ms_t)BATCHES_RETRY_MS << batch->sent / 3) +
                    batches_lag_ms(batches, now_boot_ms));
        if (++batch->sent == BATCHES_REQUESTS_MAX)
            drop(batches, batch);
    }
    return count;
}

void batches_expire(struct batches *batches, boot_ms_t now_boot_ms)
{
    struct batch *oldest;
    while ((oldest = TAILQ_FIRST(&batches->by_age)) != NULL &&
           oldest->added_boot_ms + BATCHES_KEPT_MS <= now_boot_ms)
        drop(batches, oldest);
}

boot_ms_t batches_deadline(struct batches *batches)
{
    boot_ms_t round = first_due(&batches->announcements), request = first_due(&batches->requests);
    if (round < batches->next_round_boot_ms)
        round = batches->next_round_boot_ms;
    if (request < batches->next_request_boot_ms)
        request = batches->next_request_boot_ms;
    return round < request ? round : request;
}

void batches_validate(struct batches *batches)
{
    size_t count = 0, size_bytes = 0;
    struct batch *batch;
    RB_FOREACH (batch, batch_ids, &batches->by_id) {
        ASSERT(batch->due_boot_ms == BOOT_MS_NEVER
                   ? batch->size_bytes > 0
                   : RB_FIND(batch_schedule, schedule_of(batches, batch), batch) == batch);
        count++;
        size_bytes += batch->size_bytes;
    }
    ASSERT(count == batches->count && count <= BATCHES_MAX);
    ASSERT(size_bytes == batches->size_bytes && size_bytes <= BATCHES_BYTES_MAX);
}
