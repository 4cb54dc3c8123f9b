/* Tests that each member holds a watch connection to the next member in the ID ring
 * (proto/gossip.md 4.10). */
#include "tests/unit/core/membership/cluster.h"

#include <check.h>
#include <stdlib.h>

#include "base/array.h"

static struct cluster *cluster_that_watches(size_t members, uint64_t seed)
{
    struct cluster *cluster = cluster_new(members, seed);
    cluster->watches = true;
    for (size_t i = 0; i < members; i++)
        cluster_start(cluster, i);
    ck_assert_uint_ne(cluster_wait_agreed(cluster, 20000), NEVER_MS);
    cluster_run(cluster, 20000); /* Let all watch connections settle. */
    return cluster;
}

/* Returns the running host with the next ID. */
static size_t next_of(const struct cluster *cluster, size_t host)
{
    size_t next = SIZE_MAX;
    for (size_t i = 0; i < cluster->hosts_count; i++) {
        const struct host *other = &cluster->hosts[i];
        if (i == host || other->table == NULL)
            continue;
        if (next == SIZE_MAX ||
            other->id - cluster->hosts[host].id < cluster->hosts[next].id - cluster->hosts[host].id)
            next = i;
    }
    return next;
}

static bool all_watch_their_next(const struct cluster *cluster)
{
    for (size_t i = 0; i < cluster->hosts_count; i++)
        if (cluster->hosts[i].table != NULL && cluster->hosts[i].watched != next_of(cluster, i))
            return false;
    return true;
}

/* Returns the time until all members consider a killed process dead. */
static uint64_t death_ms(size_t members, uint64_t seed)
{
    struct cluster *cluster = cluster_that_watches(members, seed);
    size_t victim = prng_below(&cluster->prng, members);
    cluster_run(cluster, prng_below(&cluster->prng, 1000));
    cluster_kill_process(cluster, victim);
    uint64_t took_ms = cluster_wait_status_everywhere(cluster, victim, MEMBER_DEAD, 10000);
    cluster_free(cluster);
    return took_ms;
}

/* Without watches, detection takes one to three seconds (see test_detection.c). Fails if
 * member_watch_lost() does not start a verification. */
START_TEST(test_a_process_exit_is_detected_immediately)
{
    static const size_t sizes[] = {2, 3, 5, 32, 64};
    for (size_t s = 0; s < ARRAY_LENGTH(sizes); s++)
        for (uint64_t seed = 0; seed < (sizes[s] <= 5 ? 20 : 5); seed++)
            ck_assert_uint_le(death_ms(sizes[s], 100 * sizes[s] + seed), 300);
}
END_TEST

/* Fails if watch_run() connects only once, ignores a restart of the watched node, or always watches
 * the first live member. */
START_TEST(test_every_member_watches_the_next)
{
    struct cluster *cluster = cluster_that_watches(9, 5);
    ck_assert(all_watch_their_next(cluster));
    size_t gone = next_of(cluster, 0);
    cluster_kill_host(cluster, gone);
    ck_assert_uint_ne(cluster_wait_status_everywhere(cluster, gone, MEMBER_DEAD, 10000), NEVER_MS);
    cluster_run(cluster, 1000);
    ck_assert(all_watch_their_next(cluster));
    cluster_host_up(cluster, gone);
    cluster_start(cluster, gone);
    ck_assert_uint_ne(cluster_wait_agreed(cluster, 10000), NEVER_MS);
    cluster_run(cluster, 1000);
    ck_assert(all_watch_their_next(cluster));
    /* A restart closes the connection. The new incarnation is watched immediately, without
     * backoff. */
    cluster_kill_process(cluster, gone);
    cluster_start(cluster, gone);
    cluster_run(cluster, 1500);
    ck_assert(all_watch_their_next(cluster));
    cluster_leave(cluster, gone);
    cluster_run(cluster, 1500);
    ck_assert_uint_ne(cluster->hosts[0].watched, gone);
    cluster_free(cluster);
}
END_TEST

/* Fails if member_watch_lost() treats a lost connection as a failed probe. */
START_TEST(test_a_broken_connection_is_not_a_death)
{
    struct cluster *cluster = cluster_that_watches(5, 6);
    struct member_stats stats;
    cluster_clear_changes(cluster);
    size_t watched = cluster->hosts[2].watched;
    cluster_break_watch(cluster, 2);
    cluster_run(cluster, 4000);
    ck_assert_uint_eq(cluster->hosts[2].watched, SIZE_MAX);
    ck_assert_uint_eq(cluster_count_changes(cluster, watched, MEMBER_SUSPECT), 0);
    member_stats(cluster->hosts[2].table, &stats);
    ck_assert_uint_eq(stats.verifications, 1);
    cluster_run(cluster, 2000);
    ck_assert_uint_eq(cluster->hosts[2].watched, watched);
    cluster_free(cluster);
}
END_TEST

/* If a firewall resets every connection, retries back off to about twelve per hour. Fails if
 * next_pause_ms() always returns the minimum. */
START_TEST(test_failing_connections_back_off)
{
    struct cluster *cluster = cluster_that_watches(3, 7);
    struct host *host = &cluster->hosts[1];
    size_t before = host->watches_count;
    for (int second = 0; second < 3600; second++) {
        if (host->watched != SIZE_MAX)
            cluster_break_watch(cluster, 1);
        cluster_run(cluster, 1000);
    }
    ck_assert_uint_ge(host->watches_count - before, 10);
    ck_assert_uint_le(host->watches_count - before, 20);
    /* A long-lived connection resets the backoff. */
    cluster_run(cluster, 400000);
    ck_assert_uint_ne(host->watched, SIZE_MAX);
    cluster_run(cluster, 400000);
    cluster_break_watch(cluster, 1);
    cluster_run(cluster, 6000);
    ck_assert_uint_ne(host->watched, SIZE_MAX);
    cluster_free(cluster);
}
END_TEST

/* The watch stops when no other live member is left. */
START_TEST(test_an_isolated_member_has_no_watch)
{
    struct cluster *cluster = cluster_that_watches(2, 8);
    ck_assert_uint_eq(cluster->hosts[0].watched, 1);
    cluster_kill_host(cluster, 1);
    ck_assert_uint_ne(cluster_wait_status_everywhere(cluster, 1, MEMBER_DEAD, 20000), NEVER_MS);
    cluster_run(cluster, 1000);
    ck_assert_uint_eq(cluster->hosts[0].watched, SIZE_MAX);
    cluster_free(cluster);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("core/membership/watch");
    TCase *tcase = tcase_create("watch");
    tcase_set_timeout(tcase, 240);
    tcase_add_test(tcase, test_a_process_exit_is_detected_immediately);
    tcase_add_test(tcase, test_every_member_watches_the_next);
    tcase_add_test(tcase, test_a_broken_connection_is_not_a_death);
    tcase_add_test(tcase, test_failing_connections_back_off);
    tcase_add_test(tcase, test_an_isolated_member_has_no_watch);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
