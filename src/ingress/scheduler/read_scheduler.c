#include "src/ingress/scheduler/read_scheduler.h"

#include "base/assert.h"
#include "base/minmax.h"

/* The delay that clients can add to a DNS query. It is enough for hundreds of ordinary requests, so
 * connections wait only if the proxy is overloaded. */
#define SLICE_NS (10 * UINT64_C(1000000))
/* The time that an address gets in each round: about one handshake. */
#define QUANTUM_NS (UINT64_C(500000))
/* The clock also runs while the process is preempted. An address must not pay for a long pause. */
#define CHARGE_NS_MAX (5 * SLICE_NS)
/* Addresses are grouped by hash. A collision only makes two addresses share their time. */
#define READER_GROUPS_COUNT 1024

/* Invariant: a group is in `scheduler.round` exactly if it has readers. */
struct reader_group {
    TAILQ_ENTRY(reader_group) entry;
    TAILQ_HEAD(, reader) readers;
    uint64_t used_ns; /* Time that no quantum has paid for yet. */
};

static struct {
    uv_prepare_t before_poll;
    uv_idle_t serve;
    uint64_t slice_end_ns; /* 0 until the first read of an iteration. */
    TAILQ_HEAD(, reader_group) round;
    struct reader_group groups[READER_GROUPS_COUNT];
} scheduler;

static void on_before_poll(uv_prepare_t *prepare)
{
    scheduler.slice_end_ns = 0;
}

void read_scheduler_init(uv_loop_t *loop)
{
    TAILQ_INIT(&scheduler.round);
    ASSERT(uv_idle_init(loop, &scheduler.serve) == 0);
    ASSERT(uv_prepare_init(loop, &scheduler.before_poll) == 0);
    ASSERT(uv_prepare_start(&scheduler.before_poll, on_before_poll) == 0);
    /* The handle only observes the loop, so it must not keep an idle loop running. */
    uv_unref((uv_handle_t *)&scheduler.before_poll);
}

bool read_scheduler_is_overdue(void)
{
    const uint64_t now_ns = uv_hrtime();
    if (scheduler.slice_end_ns == 0)
        scheduler.slice_end_ns = now_ns + SLICE_NS;
    return now_ns >= scheduler.slice_end_ns;
}

bool read_scheduler_admits(void)
{
    return TAILQ_EMPTY(&scheduler.round) && !read_scheduler_is_overdue();
}

/* Returns the first group that has time left in its round, or NULL if no reader is waiting. */
static struct reader_group *next_reader_group(void)
{
    struct reader_group *group;
    while ((group = TAILQ_FIRST(&scheduler.round)) != NULL && group->used_ns >= QUANTUM_NS) {
        group->used_ns -= QUANTUM_NS;
        TAILQ_REMOVE(&scheduler.round, group, entry);
        TAILQ_INSERT_TAIL(&scheduler.round, group, entry);
    }
    return group;
}

static void serve_readers(uv_idle_t *idle)
{
    struct reader_group *group;
    uint64_t now_ns = uv_hrtime();
    scheduler.slice_end_ns = now_ns + SLICE_NS;
    while (now_ns < scheduler.slice_end_ns && (group = next_reader_group()) != NULL) {
        struct reader *reader = TAILQ_FIRST(&group->readers);
        const uint64_t began_ns = now_ns;
        read_scheduler_cancel(reader);
        reader->read(reader->user);
        now_ns = uv_hrtime();
        group->used_ns += min_u64(now_ns - began_ns, CHARGE_NS_MAX);
    }
    if (TAILQ_EMPTY(&scheduler.round))
        uv_idle_stop(idle);
}

void read_scheduler_wait(struct reader *reader, uint64_t address_hash)
{
    struct reader_group *group = &scheduler.groups[address_hash % READER_GROUPS_COUNT];
    if (reader->group != NULL)
        return;
    if (TAILQ_EMPTY(&group->readers)) {
        TAILQ_INIT(&group->readers);
        TAILQ_INSERT_TAIL(&scheduler.round, group, entry);
    }
    reader->group = group;
    TAILQ_INSERT_TAIL(&group->readers, reader, entry);
    uv_idle_start(&scheduler.serve, serve_readers);
}

void read_scheduler_cancel(struct reader *reader)
{
    struct reader_group *group = reader->group;
    if (group == NULL)
        return;
    reader->group = NULL;
    TAILQ_REMOVE(&group->readers, reader, entry);
    if (TAILQ_EMPTY(&group->readers))
        TAILQ_REMOVE(&scheduler.round, group, entry);
}
