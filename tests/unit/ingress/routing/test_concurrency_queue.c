#include <check.h>
#include <stdlib.h>

#include "routing/concurrency_queue.h"

static struct slots *slots;
static uint32_t granted[100]; /* By request ID. */
static int first, second;     /* Their addresses stand for two proxies. */

static void grant(void *proxy, uint64_t id, uint32_t ip)
{
    granted[id] = ip;
}

static void setup(void)
{
    slots = slots_new(grant, 4096, 0, 0);
}

/* Adds a request for the pods 1 to `pods_count`. */
static bool add(void *proxy, uint64_t id, const char *service, uint32_t limit, size_t pods_count)
{
    static const uint8_t pods[] = {0, 0, 0, 1, 0, 0, 0, 2};
    const struct slot_request request = {proxy, id, service, limit, 0, {pods, 4 * pods_count}};
    granted[id] = 0;
    return slots_add(slots, &request, SLOTS_PAUSE_MS);
}

START_TEST(grants_the_least_busy_pod_that_a_request_names)
{
    for (uint64_t id = 0; id < 4; id++)
        ck_assert(add(&first, id, "a/s", 2, 2) && granted[id] == 1 + id % 2);
    ck_assert(add(&first, 4, "a/s", 2, 1) && add(&first, 5, "a/s", 2, 2));
    slots_remove(slots, &second, 1);
    ck_assert_uint_eq(granted[5], 0);
    slots_remove(slots, &first, 1);
    ck_assert(granted[4] == 0 && granted[5] == 2);
    ck_assert(!add(&first, 5, "a/s", 2, 2) && !add(&first, 6, "a/s", 2, 0));
}
END_TEST

START_TEST(a_pause_cannot_be_extended_forever)
{
    ck_assert(add(&first, 0, "a/s", 0, 1) && add(&second, 1, "a/s", 1, 1));
    slots_remove_proxy(slots, &first, SLOTS_PAUSE_MS);
    for (uint64_t now_ms = SLOTS_PAUSE_MS; now_ms <= 4 * SLOTS_PAUSE_MS; now_ms += 100) {
        ck_assert_uint_eq(granted[1], 0);
        slots_pause(slots, "a/s", now_ms);
        slots_advance(slots, now_ms);
    }
    ck_assert_uint_eq(granted[1], 1);
}
END_TEST

START_TEST(a_namespace_leaves_memory_for_others)
{
    uint64_t id = 0;
    while (add(&first, id, "a/s", 1, 1))
        ck_assert_uint_lt(++id, 99);
    ck_assert(!add(&first, id, "a/t", 1, 1));
    ck_assert(add(&first, id, "b/s", 1, 1) && granted[id] == 1);
    slots_remove_proxy(slots, &first, SLOTS_PAUSE_MS);
    ck_assert(add(&first, id, "a/t", 1, 1));
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("ingress/routing/concurrency_queue");
    TCase *tcase = tcase_create("slots");
    tcase_add_checked_fixture(tcase, setup, NULL);
    tcase_add_test(tcase, grants_the_least_busy_pod_that_a_request_names);
    tcase_add_test(tcase, a_pause_cannot_be_extended_forever);
    tcase_add_test(tcase, a_namespace_leaves_memory_for_others);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
