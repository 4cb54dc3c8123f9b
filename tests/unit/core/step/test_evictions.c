/* Tests the decisions about evictions under a PodDisruptionBudget. */
#include "shoal/evictions.h"

#include <string.h>

#include "tests/unit/core/step/cluster.h"

#define PEERS 3

static struct cluster c;
static const struct model_budget budget;

static void setup(void)
{
    cluster_init(&c, PEERS, 1000);
    for (size_t i = 0; i < PEERS; i++)
        cluster_start(&c, i);
    cluster_agree(&c, 10000);
}

static void teardown(void)
{
    cluster_fini(&c);
}

static struct eviction eviction_of(uint32_t pod, uint32_t allowed_count)
{
    struct eviction eviction = {
        .budget_uid = {7},
        .is_ready = true,
        .budget = &budget,
        .state = {.desired_healthy = 2, .healthy = 2 + allowed_count, .allowed = allowed_count}};
    memcpy(eviction.pod_uid, &pod, sizeof(pod));
    return eviction;
}

static size_t coordinator(size_t observer)
{
    const uint64_t node = core_budget_coordinator(c.peers[observer].core, (uint8_t[16]){7});
    return (size_t)(node - c.peers[0].node);
}

/* Asks `peer`, and reports the eviction if it is allowed. */
static enum eviction_verdict evict(size_t peer, struct eviction eviction)
{
    const enum eviction_verdict verdict =
        core_eviction_verdict(c.peers[peer].core, cluster_now(&c, peer).boot_ms, &eviction, false);
    if (verdict == EVICTION_ALLOWED)
        cluster_step(&c, peer, &(struct event){.kind = EVENT_EVICTION, .eviction = &eviction});
    return verdict;
}

START_TEST(only_the_coordinator_decides_and_not_right_after_its_start)
{
    const size_t first = coordinator(0), other = (first + 1) % PEERS;
    cluster_run(&c, 3000);
    ck_assert_int_eq(evict(other, eviction_of(1, 1)), EVICTION_NOT_COORDINATOR);
    cluster_kill(&c, first);
    cluster_start(&c, first);
    cluster_run(&c, 2000);
    ck_assert_int_eq(evict(first, eviction_of(1, 1)), EVICTION_WARMING_UP);
    cluster_run(&c, 2000);
    ck_assert_int_eq(evict(first, eviction_of(1, 1)), EVICTION_ALLOWED);
    cluster_kill(&c, first);
    cluster_run(&c, 20000);
    ck_assert_int_eq(evict(coordinator(other), eviction_of(2, 1)), EVICTION_ALLOWED);
}
END_TEST

START_TEST(an_eviction_may_be_repeated_until_it_is_forgotten)
{
    const size_t peer = coordinator(0);
    cluster_run(&c, 3000);
    ck_assert_int_eq(evict(peer, eviction_of(1, 1)), EVICTION_ALLOWED);
    ck_assert_int_eq(evict(peer, eviction_of(2, 0)), EVICTION_OVER_BUDGET);
    cluster_run(&c, 119000);
    ck_assert_int_eq(evict(peer, eviction_of(1, 0)), EVICTION_ALLOWED);
    cluster_run(&c, 1000);
    ck_assert_int_eq(evict(peer, eviction_of(1, 0)), EVICTION_OVER_BUDGET);
}
END_TEST

START_TEST(a_starting_pod_needs_no_budget_but_is_remembered)
{
    const size_t peer = coordinator(0);
    struct eviction starting = eviction_of(1, 0);
    starting.is_ready = false;
    starting.is_starting = true;
    ck_assert_int_eq(evict((peer + 1) % PEERS, starting), EVICTION_NOT_COORDINATOR);
    ck_assert_int_eq(evict(peer, starting), EVICTION_ALLOWED);
    ck_assert(
        core_is_evicting(c.peers[peer].core, cluster_now(&c, peer).boot_ms, starting.pod_uid));
}
END_TEST

START_TEST(the_evictions_in_progress_are_bounded)
{
    const size_t peer = coordinator(0);
    cluster_run(&c, 3000);
    for (uint32_t pod = 0; pod < 2000; pod++)
        ck_assert_int_eq(evict(peer, eviction_of(pod, 1)), EVICTION_ALLOWED);
    ck_assert_int_eq(evict(peer, eviction_of(2000, 1)), EVICTION_TOO_MANY);
    cluster_run(&c, 120000);
    ck_assert_int_eq(evict(peer, eviction_of(2000, 1)), EVICTION_ALLOWED);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("core/step/evictions");
    TCase *tcase = tcase_create("all");
    tcase_set_timeout(tcase, 60);
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_test(tcase, only_the_coordinator_decides_and_not_right_after_its_start);
    tcase_add_test(tcase, an_eviction_may_be_repeated_until_it_is_forgotten);
    tcase_add_test(tcase, a_starting_pod_needs_no_budget_but_is_remembered);
    tcase_add_test(tcase, the_evictions_in_progress_are_bounded);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed_count = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed_count == 0 ? 0 : 1;
}
