/* Tests when a node delivers Events to their holders (proto/events.md 2). The linker replaces the
 * member list and the results of requests. */
#include <check.h>

#include "base/array.h"
#include "base/text.h"
#include "src/api/api_internal.h"
#include "src/api/events/events_internal.h"
#include "tests/unit/api/rig.h"

#define KEY      "events/default/e"
#define DELAY_MS 30 /* Every new Event waits this long. */

static struct rig rig;
static size_t members_count;
static uint64_t self, version;
static exchange_done pending_done;

typeof(core_next_member) __wrap_core_next_member;
typeof(core_self) __wrap_core_self;
typeof(exchange_run) __wrap_exchange_run, __real_exchange_run;

const struct core_member *__wrap_core_next_member(struct core_members_walk *walk)
{
    static const struct wire_member record = {.generation = 0};
    const uint64_t node = ++walk->index;
    walk->member = (struct core_member){
        .node = node, .self = node == self, .status = CORE_MEMBER_ALIVE, .record = &record};
    return node <= members_count ? &walk->member : NULL;
}

uint64_t __wrap_core_self(const struct core *core)
{
    return self;
}

static void ignore(void *user, const struct exchange_result *result)
{
}

void __wrap_exchange_run(struct exchange *exchange, uint64_t timeout_ms, exchange_done done,
                         void *user)
{
    __real_exchange_run(exchange, timeout_ms, ignore, user);
    pending_done = done;
}

static void setup(void)
{
    rig_init(&rig);
}

static void teardown(void)
{
    rig_fini(&rig);
}

/* Records an Event, and returns how long it waited for its delivery, which takes `duration_ms`. */
static uint64_t deliver(const char *key, uint64_t duration_ms)
{
    const boot_ms_t start_boot_ms = rig.now.boot_ms;
    events_keep(rig.api->events,
                &(struct text_object){.key = key, .text = "{}", .version = ++version}, 0);
    pending_done = NULL;
    for (int ticks = 0; pending_done == NULL; ticks++) {
        ck_assert_msg(ticks < 10, "the timer spins");
        if (events_deadline(rig.api) > rig.now.boot_ms)
            rig.now.boot_ms = events_deadline(rig.api);
        events_tick(rig.api);
    }
    const uint64_t waited_ms = rig.now.boot_ms - start_boot_ms;
    rig.now.boot_ms += duration_ms;
    pending_done(rig.api->events, &(struct exchange_result){.failures_count = 0});
    return waited_ms;
}

static const struct {
    size_t members_count;
    bool is_holder;
    uint64_t spread_ms, pause_ms;
} rows[] = {
    {16, false, 0, 0},
    {17, false, 340, 850},
    {100, true, 0, 0},
    {1000, false, 10000, 10000},
};

START_TEST(waits_grow_with_the_cluster)
{
    uint64_t shortest_ms = UINT64_MAX, longest_ms = 0;
    members_count = rows[_i].members_count;
    self = rows[_i].is_holder ? holders_of(rig.api, "default").nodes[0] : 0;
    for (int i = 0; i < 10; i++) {
        uint64_t first_ms = deliver(KEY, 100) - DELAY_MS;
        shortest_ms = first_ms < shortest_ms ? first_ms : shortest_ms;
        longest_ms = first_ms > longest_ms ? first_ms : longest_ms;
        ck_assert_uint_eq(deliver(KEY, 0), rows[_i].pause_ms);
        events_tick(rig.api); /* Finds that nothing is left to deliver. */
        events_tick(rig.api);
    }
    ck_assert_uint_le(longest_ms, rows[_i].spread_ms);
    ck_assert_uint_ge(longest_ms - shortest_ms, rows[_i].spread_ms / 2);
}
END_TEST

START_TEST(a_paused_namespace_does_not_delay_another)
{
    members_count = 17;
    self = 0;
    (void)deliver(KEY, 1000);
    ck_assert_uint_le(deliver("events/kube-system/e", 0), DELAY_MS + 340);
}
END_TEST

START_TEST(namespaces_with_the_same_holders_share_a_delivery)
{
    size_t deliveries_count = 0;
    members_count = 2;
    self = 0;
    for (char key[] = "events/a/e"; key[7] <= 'z'; key[7]++)
        events_keep(rig.api->events, &(struct text_object){.key = key, .text = "{}"}, 0);
    for (int i = 0; i < 100; i++) {
        pending_done = NULL;
        rig.now.boot_ms += 100;
        events_tick(rig.api);
        if (pending_done != NULL) /* The first one fails. */
            pending_done(rig.api->events,
                         &(struct exchange_result){.failures_count = deliveries_count++ == 0});
    }
    ck_assert_uint_eq(deliveries_count, 3); /* Either holder can be the coordinator. */
    ck_assert_uint_eq(rig.api->events->store.size_bytes, 0);
}
END_TEST

/* Returns how many Events arrive, if deliveries of more than `count_max` fail. */
static size_t count_delivered(size_t count_max)
{
    size_t total = 0;
    for (int i = 0; i < 100; i++) {
        const struct text_entry *entry = NULL;
        size_t count = 0;
        pending_done = NULL;
        rig.now.boot_ms += 500;
        events_tick(rig.api);
        if (pending_done == NULL)
            continue;
        TAILQ_FOREACH (entry,
                       &event_store_namespace(&rig.api->events->store, "a")->events.by_arrival,
                       by_arrival)
            count += entry->mark == 1; /* In transit. */
        pending_done(rig.api->events,
                     &(struct exchange_result){.failures_count = count > count_max});
        total += count > count_max ? 0 : count;
    }
    return total;
}

static void keep_large(char name, uint64_t delivered_to)
{
    char key[] = "events/a/e", text[30000];
    key[9] = name;
    TEXT_FORMAT(text, "{%29000s}", "");
    events_keep(rig.api->events, &(struct text_object){.key = key, .text = text}, delivered_to);
}

START_TEST(a_backlog_crosses_a_slow_link)
{
    members_count = 2;
    self = 1;
    for (char name = 'a'; name <= 'z'; name++)
        keep_large(name, 0);
    ck_assert_uint_eq(count_delivered(4), 26);
}
END_TEST

START_TEST(delivered_events_hide_no_undelivered_one)
{
    members_count = 2;
    self = 1;
    const uint64_t identity = holders_of(rig.api, "a").identity;
    keep_large('a', identity);
    ck_assert_uint_eq(count_delivered(SIZE_MAX), 0);
    keep_large('b', 0);
    keep_large('c', identity);
    ck_assert_uint_eq(count_delivered(0), 0);
    ck_assert_uint_eq(count_delivered(SIZE_MAX), 1);
    while (holders_of(rig.api, "a").identity == identity)
        members_count++;
    events_members_changed(rig.api);
    ck_assert_uint_eq(count_delivered(SIZE_MAX), 3);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("api/event_pacing");
    TCase *tcase = tcase_create("event_pacing");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_loop_test(tcase, waits_grow_with_the_cluster, 0, ARRAY_LENGTH(rows));
    tcase_add_test(tcase, a_paused_namespace_does_not_delay_another);
    tcase_add_test(tcase, namespaces_with_the_same_holders_share_a_delivery);
    tcase_add_test(tcase, a_backlog_crosses_a_slow_link);
    tcase_add_test(tcase, delivered_events_hide_no_undelivered_one);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
