#include "routing/concurrency_queue.h"

#include <string.h>

#include <bsd/sys/queue.h>

#include "base/hash.h"
#include "base/integer.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "base/share.h"
#include "base/tree.h"

/* A proxy that keeps reconnecting cannot extend a pause beyond this. */
#define PAUSE_MS_MAX (3 * SLOTS_PAUSE_MS)
#define OWNERS_COUNT 256

struct busy_pod {
    RB_ENTRY(busy_pod) node;
    uint32_t ip, count;
};

struct slot {
    RB_ENTRY(slot) node;
    TAILQ_ENTRY(slot) entry;
    void *proxy;
    uint64_t id;
    struct slot_queue *queue;
    struct busy_pod *pod; /* NULL while the request waits. */
    int64_t since_ms;
    uint32_t limit;
    size_t pods_bytes;
    uint8_t pods[];
};

/* Unless the queue is paused, no waiting request has a free pod. */
struct slot_queue {
    RB_ENTRY(slot_queue) node;
    RB_HEAD(busy_pods, busy_pod) pods;
    TAILQ_HEAD(slot_list, slot) waiting; /* Oldest first. */
    uint64_t paused_ms, resume_ms;       /* `resume_ms` is 0 unless the queue is paused. */
    size_t *owner_bytes;
    char service[];
};

struct slots {
    RB_HEAD(slot_tree, slot) all;
    RB_HEAD(slot_queues, slot_queue) queues;
    slots_grant_fn *grant;
    uint64_t seed, started_ms;
    size_t size_bytes, bytes_max, bytes_by_owner[OWNERS_COUNT];
};

static int compare_busy_pods(const struct busy_pod *a, const struct busy_pod *b)
{
    return a->ip < b->ip ? -1 : a->ip > b->ip;
}

static int compare_slots(const struct slot *a, const struct slot *b)
{
    if (a->proxy != b->proxy)
        return (uintptr_t)a->proxy < (uintptr_t)b->proxy ? -1 : 1;
    return a->id < b->id ? -1 : a->id > b->id;
}

TREE_GENERATE(busy_pods, busy_pod, node, compare_busy_pods)
TREE_GENERATE(slot_tree, slot, node, compare_slots)
TREE_GENERATE_BY_STRING(slot_queues, slot_queue, node, service)

struct slots *slots_new(slots_grant_fn *grant, size_t bytes_max, uint64_t seed, uint64_t now_ms)
{
    struct slots *slots = MEM_NEW(struct slots);
    *slots =
        (struct slots){.grant = grant, .bytes_max = bytes_max, .seed = seed, .started_ms = now_ms};
    return slots;
}

static void pause_queue(struct slot_queue *queue, uint64_t now_ms)
{
    if (queue->resume_ms == 0)
        queue->paused_ms = now_ms;
    queue->resume_ms = min_u64(now_ms + SLOTS_PAUSE_MS, queue->paused_ms + PAUSE_MS_MAX);
}

static struct slot_queue *queue_of(struct slots *slots, const char *service, uint64_t now_ms)
{
    struct slot_queue *queue = mem_alloc(1, sizeof(*queue) + strlen(service) + 1);
    memcpy(queue->service, service, strlen(service) + 1);
    struct slot_queue *old = RB_INSERT(slot_queues, &slots->queues, queue);
    if (old != NULL) {
        mem_free(queue);
        return old;
    }
    TAILQ_INIT(&queue->waiting);
    queue->owner_bytes =
        &slots->bytes_by_owner[hash64(service, strcspn(service, "/"), slots->seed) % OWNERS_COUNT];
    if (now_ms < slots->started_ms + SLOTS_PAUSE_MS)
        pause_queue(queue, slots->started_ms);
    return queue;
}

static struct busy_pod *find_busy_pod(struct slot_queue *queue, uint32_t ip)
{
    return RB_FIND(busy_pods, &queue->pods, &(struct busy_pod){.ip = ip});
}

static void occupy(struct slot *slot, uint32_t ip)
{
    slot->pod = find_busy_pod(slot->queue, ip);
    if (slot->pod == NULL) {
        slot->pod = MEM_NEW(struct busy_pod);
        slot->pod->ip = ip;
        RB_INSERT(busy_pods, &slot->queue->pods, slot->pod);
    }
    slot->pod->count++;
}

/* Gives a waiting request its least busy pod, if that is below the limit. */
static bool try_grant(struct slots *slots, struct slot *slot)
{
    uint32_t best_ip = 0, best_count = slot->limit;
    if (slot->queue->resume_ms != 0)
        return false;
    for (size_t at = 0; at < slot->pods_bytes && best_count > 0; at += 4) {
        const struct busy_pod *pod = find_busy_pod(slot->queue, load_be32(slot->pods + at));
        if (pod == NULL || pod->count < best_count) {
            best_ip = load_be32(slot->pods + at);
            best_count = pod != NULL ? pod->count : 0;
        }
    }
    if (best_count == slot->limit)
        return false;
    TAILQ_REMOVE(&slot->queue->waiting, slot, entry);
    occupy(slot, best_ip);
    slots->grant(slot->proxy, slot->id, best_ip);
    return true;
}

static void insert_by_age(struct slot *slot)
{
    struct slot_list *waiting = &slot->queue->waiting;
    struct slot *before = TAILQ_LAST(waiting, slot_list);
    while (before != NULL && before->since_ms > slot->since_ms)
        before = TAILQ_PREV(before, slot_list, entry);
    if (before != NULL)
        TAILQ_INSERT_AFTER(waiting, before, slot, entry);
    else
        TAILQ_INSERT_HEAD(waiting, slot, entry);
}

bool slots_add(struct slots *slots, const struct slot_request *request, uint64_t now_ms)
{
    struct slot_queue *queue = queue_of(slots, request->service, now_ms);
    const size_t pods_bytes = request->pods.size_bytes;
    const size_t size_bytes = sizeof(struct slot) + pods_bytes;
    const struct share_usage usage = {*queue->owner_bytes, slots->size_bytes};
    if (pods_bytes == 0 || pods_bytes % 4 != 0 || !share_fits(slots->bytes_max, usage, size_bytes))
        return false;
    struct slot *slot = mem_alloc(1, size_bytes);
    *slot = (struct slot){.proxy = request->proxy,
                          .id = request->id,
                          .queue = queue,
                          .since_ms = (int64_t)now_ms - request->age_ms,
                          .limit = request->limit,
                          .pods_bytes = pods_bytes};
    memcpy(slot->pods, request->pods.data, pods_bytes);
    if (RB_INSERT(slot_tree, &slots->all, slot) != NULL) {
        mem_free(slot);
        return false;
    }
    *queue->owner_bytes += size_bytes;
    slots->size_bytes += size_bytes;
    if (slot->limit == 0) {
        occupy(slot, load_be32(slot->pods));
    } else {
        insert_by_age(slot);
        (void)try_grant(slots, slot);
    }
    return true;
}

static void remove_slot(struct slots *slots, struct slot *slot)
{
    struct slot_queue *queue = slot->queue;
    struct slot *next = slot->pod != NULL ? TAILQ_FIRST(&queue->waiting) : NULL;
    if (slot->pod == NULL)
        TAILQ_REMOVE(&queue->waiting, slot, entry);
    else if (--slot->pod->count == 0)
        mem_free(RB_REMOVE(busy_pods, &queue->pods, slot->pod));
    *queue->owner_bytes -= sizeof(*slot) + slot->pods_bytes;
    slots->size_bytes -= sizeof(*slot) + slot->pods_bytes;
    mem_free(RB_REMOVE(slot_tree, &slots->all, slot));
    while (next != NULL && !try_grant(slots, next))
        next = TAILQ_NEXT(next, entry);
}

void slots_remove(struct slots *slots, void *proxy, uint64_t id)
{
    struct slot key = {.proxy = proxy, .id = id};
    struct slot *slot = RB_FIND(slot_tree, &slots->all, &key);
    if (slot != NULL)
        remove_slot(slots, slot);
}

void slots_remove_proxy(struct slots *slots, void *proxy, uint64_t now_ms)
{
    struct slot key = {.proxy = proxy}, *slot;
    while ((slot = RB_NFIND(slot_tree, &slots->all, &key)) != NULL && slot->proxy == proxy) {
        if (slot->pod != NULL)
            pause_queue(slot->queue, now_ms);
        remove_slot(slots, slot);
    }
}

void slots_pause(struct slots *slots, const char *service, uint64_t now_ms)
{
    pause_queue(queue_of(slots, service, now_ms), now_ms);
}

void slots_advance(struct slots *slots, uint64_t now_ms)
{
    struct slot_queue *queue, *next_queue;
    RB_FOREACH_SAFE (queue, slot_queues, &slots->queues, next_queue) {
        if (now_ms < queue->resume_ms)
            continue;
        struct slot *slot = queue->resume_ms != 0 ? TAILQ_FIRST(&queue->waiting) : NULL;
        queue->resume_ms = 0;
        for (struct slot *next; slot != NULL; slot = next) {
            next = TAILQ_NEXT(slot, entry);
            (void)try_grant(slots, slot);
        }
        if (RB_EMPTY(&queue->pods) && TAILQ_EMPTY(&queue->waiting))
            mem_free(RB_REMOVE(slot_queues, &slots->queues, queue));
    }
}
