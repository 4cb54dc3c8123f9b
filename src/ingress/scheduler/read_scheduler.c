#include "src/ingress/scheduler/read_scheduler.h"

#include <netinet/in.h>

#include "base/assert.h"
#include "base/big_endian.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "base/tree.h"

/* The delay that a lane can add to other work. It is enough for hundreds of ordinary requests, so
 * connections wait only if the proxy is overloaded. */
#define SLICE_NS (10 * UINT64_C(1000000))
/* The time that an address gets in each round: about one handshake. */
#define QUANTUM_NS (UINT64_C(500000))
/* The clock also runs while the process is preempted. An address must not pay for a long pause. */
#define CHARGE_NS_MAX (5 * SLICE_NS)

/* The readers of one key. A group without readers stays in the round until it has paid for its
 * time, so that an address cannot cancel its debt by using one connection at a time. */
struct reader_group {
    RB_ENTRY(reader_group) node;
    TAILQ_ENTRY(reader_group) entry;
    uint8_t key[17];
    struct lane *lane;
    TAILQ_HEAD(, reader) readers;
    uint64_t used_ns; /* Time that no quantum has paid for yet. */
};

struct lane {
    RB_HEAD(reader_groups, reader_group) groups;
    TAILQ_HEAD(, reader_group) round; /* Has the same groups. */
    size_t readers_count;
    bool is_backlogged; /* Its last slice ended while readers were waiting. */
};

TREE_GENERATE_BY_ARRAY(reader_groups, reader_group, node, key)

static struct {
    uv_prepare_t before_poll;
    uv_idle_t serve;
    uint64_t slice_end_ns; /* 0 until the first read of an iteration. */
    struct lane lanes[READ_LANES_COUNT];
} scheduler;

static void on_before_poll(uv_prepare_t *prepare)
{
    scheduler.slice_end_ns = 0;
}

void read_scheduler_init(uv_loop_t *loop)
{
    for (size_t i = 0; i < READ_LANES_COUNT; i++)
        TAILQ_INIT(&scheduler.lanes[i].round);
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

bool read_scheduler_admits(enum read_lane lane)
{
    return !scheduler.lanes[lane].is_backlogged && !read_scheduler_is_overdue();
}

static void free_reader_group(struct reader_group *group)
{
    TAILQ_REMOVE(&group->lane->round, group, entry);
    mem_free(RB_REMOVE(reader_groups, &group->lane->groups, group));
}

/* Returns the first group that has a reader and time left in its round. A reader must be
 * waiting. */
static struct reader_group *next_reader_group(struct lane *lane)
{
    for (;;) {
        struct reader_group *group = TAILQ_FIRST(&lane->round);
        if (group->used_ns >= QUANTUM_NS) {
            group->used_ns -= QUANTUM_NS;
            TAILQ_REMOVE(&lane->round, group, entry);
            TAILQ_INSERT_TAIL(&lane->round, group, entry);
        } else if (TAILQ_EMPTY(&group->readers)) {
            free_reader_group(group);
        } else {
            return group;
        }
    }
}

static void serve_lane(struct lane *lane)
{
    uint64_t now_ns = uv_hrtime();
    scheduler.slice_end_ns = now_ns + SLICE_NS;
    while (now_ns < scheduler.slice_end_ns && lane->readers_count > 0) {
        struct reader_group *group = next_reader_group(lane);
        struct reader *reader = TAILQ_FIRST(&group->readers);
        const uint64_t began_ns = now_ns;
        read_scheduler_cancel(reader);
        reader->read(reader->user);
        now_ns = uv_hrtime();
        group->used_ns += min_u64(now_ns - began_ns, CHARGE_NS_MAX);
    }
    lane->is_backlogged = lane->readers_count > 0;
    while (!lane->is_backlogged && !TAILQ_EMPTY(&lane->round))
        free_reader_group(TAILQ_FIRST(&lane->round));
}

static void serve_readers(uv_idle_t *idle)
{
    bool is_done = true;
    for (size_t i = 0; i < READ_LANES_COUNT; i++)
        serve_lane(&scheduler.lanes[i]);
    for (size_t i = 0; i < READ_LANES_COUNT; i++)
        is_done = is_done && TAILQ_EMPTY(&scheduler.lanes[i].round);
    if (is_done)
        uv_idle_stop(idle);
}

static struct reader_group *find_or_add_reader_group(struct lane *lane, struct reader_key key)
{
    struct reader_group wanted = {.key = {[16] = key.is_preferred}, .lane = lane};
    struct in6_addr ip;
    memcpy(&ip, key.ip, sizeof(ip));
    memcpy(wanted.key, key.ip, IN6_IS_ADDR_V4MAPPED(&ip) ? 16 : 8);
    struct reader_group *group = RB_FIND(reader_groups, &lane->groups, &wanted);
    if (group != NULL)
        return group;
    group = mem_dup(&wanted, sizeof(wanted));
    TAILQ_INIT(&group->readers);
    RB_INSERT(reader_groups, &lane->groups, group);
    TAILQ_INSERT_TAIL(&lane->round, group, entry);
    return group;
}

void read_scheduler_wait(struct reader *reader, enum read_lane lane, struct reader_key key)
{
    if (reader->group != NULL)
        return;
    reader->group = find_or_add_reader_group(&scheduler.lanes[lane], key);
    TAILQ_INSERT_TAIL(&reader->group->readers, reader, entry);
    scheduler.lanes[lane].readers_count++;
    uv_idle_start(&scheduler.serve, serve_readers);
}

void read_scheduler_wait_for_pod(struct reader *reader, uint32_t ip)
{
    struct reader_key key = {.ip = {[10] = 0xff, [11] = 0xff}};
    store_be(key.ip + 12, ip, 4);
    read_scheduler_wait(reader, READ_PODS, key);
}

void read_scheduler_cancel(struct reader *reader)
{
    struct reader_group *group = reader->group;
    if (group == NULL)
        return;
    reader->group = NULL;
    TAILQ_REMOVE(&group->readers, reader, entry);
    group->lane->readers_count--;
}
