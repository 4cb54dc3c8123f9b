/* Tests failure detection latency in virtual time, against the targets in proto/gossip.md 9. */
#include "tests/unit/core/membership/cluster.h"

#include <check.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/array.h"
#include "base/text.h"

#define TRIALS 100

static int compare_ms(const void *a, const void *b)
{
    uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;
    return x < y ? -1 : x > y;
}

struct spread {
    uint64_t min, median, p90, max;
};

static struct spread spread_of(uint64_t *values, size_t count)
{
    qsort(values, count, sizeof(*values), compare_ms);
    return (struct spread){values[0], values[count / 2], values[count * 9 / 10], values[count - 1]};
}

static struct spread print_spread(const char *what, uint64_t *values, size_t count)
{
    struct spread spread = spread_of(values, count);
    printf("%-58s min %5llu median %5llu p90 %5llu max %5llu ms\n", what,
           (unsigned long long)spread.min, (unsigned long long)spread.median,
           (unsigned long long)spread.p90, (unsigned long long)spread.max);
    return spread;
}

struct trial {
    uint64_t from_death_ms, from_probe_ms;
};

static struct trial silent_death(size_t members, uint32_t loss_ppm, uint64_t seed)
{
    struct cluster *cluster = cluster_of_joined(members, seed);
    struct trial trial = {NEVER_MS, NEVER_MS};
    size_t victim = prng_below(&cluster->prng, members);
    cluster->loss_ppm = loss_ppm;
    cluster_run(cluster, 2000 + prng_below(&cluster->prng, 1000));
    cluster_kill_host(cluster, victim);
    uint64_t death_ms = cluster->now_ms;
    ck_assert_uint_ne(cluster_wait_evictable_everywhere(cluster, victim, 60000), NEVER_MS);
    trial.from_death_ms = cluster->now_ms - death_ms;
    trial.from_probe_ms = cluster->now_ms - cluster->first_ping_ms[victim];
    for (size_t i = 0; i < members; i++)
        for (size_t j = 0; j < members; j++)
            if (j != victim && i != victim)
                ck_assert(!table_is_dead_or_left(cluster->hosts[i].table, cluster->hosts[j].id));
    cluster_free(cluster);
    return trial;
}

static void measure(size_t members, uint32_t loss_ppm, size_t trials, struct spread *ret_probe)
{
    uint64_t from_death[TRIALS], from_probe[TRIALS];
    char what[80];
    for (size_t i = 0; i < trials; i++) {
        struct trial trial = silent_death(members, loss_ppm, 1000 * members + i);
        from_death[i] = trial.from_death_ms;
        from_probe[i] = trial.from_probe_ms;
    }
    TEXT_FORMAT(what, "N=%zu loss %u%%: death -> evictable everywhere", members, loss_ppm / 10000);
    (void)print_spread(what, from_death, trials);
    TEXT_FORMAT(what, "N=%zu loss %u%%: first probe -> evictable everywhere", members,
                loss_ppm / 10000);
    *ret_probe = print_spread(what, from_probe, trials);
}

START_TEST(test_silent_death_of_one_of_five)
{
    struct spread probe;
    measure(5, 0, TRIALS, &probe);
    ck_assert_uint_le(probe.median, 1300);
    ck_assert_uint_le(probe.max, 2300);
}
END_TEST

START_TEST(test_silent_death_of_one_of_five_at_ten_percent_loss)
{
    struct spread probe;
    measure(5, 100000, TRIALS, &probe);
    ck_assert_uint_le(probe.median, 1300);
    ck_assert_uint_le(probe.max, 2300);
}
END_TEST

START_TEST(test_silent_death_in_other_sizes)
{
    static const size_t sizes[] = {2, 3, 4, 9, 16};
    struct spread probe;
    for (size_t i = 0; i < ARRAY_LENGTH(sizes); i++)
        measure(sizes[i], 0, 20, &probe);
}
END_TEST

START_TEST(test_silent_death_of_one_of_sixty_four)
{
    struct spread probe;
    measure(64, 0, 5, &probe);
    ck_assert_uint_le(probe.max, 3700);
}
END_TEST

/* The process exits and its host refuses connections, so peers skip the suspicion window (4.6).
 * Watch connections are disabled here; test_watch.c covers them. */
static uint64_t rejected_death_ms(size_t members, uint64_t seed, uint64_t *ret_first_ms)
{
    struct cluster *cluster = cluster_of_joined(members, seed);
    size_t victim = prng_below(&cluster->prng, members);
    cluster_run(cluster, 2000 + prng_below(&cluster->prng, 1000));
    cluster_kill_process(cluster, victim);
    uint64_t death_ms = cluster->now_ms;
    *ret_first_ms = NEVER_MS;
    uint64_t all_ms = NEVER_MS;
    while (all_ms == NEVER_MS && cluster->now_ms < death_ms + 60000) {
        size_t dead_count = 0;
        cluster_run(cluster, 10);
        for (size_t i = 0; i < members; i++)
            dead_count += i != victim &&
                          table_is_dead_or_left(cluster->hosts[i].table, cluster->hosts[victim].id);
        if (dead_count > 0 && *ret_first_ms == NEVER_MS)
            *ret_first_ms = cluster->now_ms - death_ms;
        if (dead_count == members - 1)
            all_ms = cluster->now_ms - death_ms;
    }
    cluster_free(cluster);
    return all_ms;
}

/* Any probe detects the failure. Each member receives two probes per second at any cluster size, so
 * the first probe occasionally takes a second. Detection then takes about 200 ms. */
START_TEST(test_death_with_refused_connections)
{
    static const size_t sizes[] = {3, 5, 32, 64};
    for (size_t s = 0; s < ARRAY_LENGTH(sizes); s++) {
        uint64_t first[TRIALS], all[TRIALS];
        size_t trials = sizes[s] <= 5 ? 40 : 10;
        char what[80];
        for (size_t i = 0; i < trials; i++)
            all[i] = rejected_death_ms(sizes[s], 77 * sizes[s] + i, &first[i]);
        TEXT_FORMAT(what, "N=%zu refused: death -> first holds it dead", sizes[s]);
        (void)print_spread(what, first, trials);
        TEXT_FORMAT(what, "N=%zu refused: death -> all hold it dead", sizes[s]);
        struct spread spread = print_spread(what, all, trials);
        ck_assert_uint_le(spread.median, 1000);
        ck_assert_uint_le(spread.max, 2500);
    }
}
END_TEST

static const struct {
    size_t members;
    uint32_t loss_ppm;
    bool is_silent; /* The next agent has opened its port already, or a firewall drops ICMP. */
} restarts[] = {{2, 0, false}, {5, 0, false}, {5, 0, true}, {5, 100000, false}, {24, 0, false}};

static void restart_begin(struct cluster *cluster, size_t host)
{
    cluster_clear_changes(cluster);
    cluster_announce_restart(cluster, host);
    cluster_kill_process(cluster, host);
    cluster_run(cluster, 9500);
    for (size_t i = 0; i < cluster->hosts_count; i++)
        ck_assert_msg(cluster->hosts[i].evictable_ms[host] == NEVER_MS, "%zu did not wait", i);
    ck_assert_uint_ne(cluster_wait_status_everywhere(cluster, host, MEMBER_DEAD, 1), NEVER_MS);
}

START_TEST(test_an_announced_restart_delays_eviction_for_one_generation)
{
    enum { VICTIM = 1 };
    for (uint64_t seed = 1; seed <= 5; seed++) {
        struct cluster *cluster = cluster_of_joined(restarts[_i].members, seed);
        cluster->watches = true;
        cluster_run(cluster, 2000);
        cluster->loss_ppm = restarts[_i].loss_ppm;
        cluster->hosts[VICTIM].mute_errors = restarts[_i].is_silent;
        restart_begin(cluster, VICTIM);
        cluster_start(cluster, VICTIM);
        ck_assert_uint_ne(cluster_wait_agreed(cluster, 10000), NEVER_MS);

        cluster_clear_changes(cluster);
        cluster_kill_process(cluster, VICTIM); /* A crash of the next generation. */
        ck_assert_uint_ne(cluster_wait_evictable_everywhere(cluster, VICTIM, 4000), NEVER_MS);
        cluster_start(cluster, VICTIM);
        ck_assert_uint_ne(cluster_wait_agreed(cluster, 10000), NEVER_MS);

        restart_begin(cluster, VICTIM); /* No agent follows. */
        ck_assert_uint_ne(cluster_wait_evictable_everywhere(cluster, VICTIM, 4000), NEVER_MS);
        cluster_free(cluster);
    }
}
END_TEST

/* Returns the time from the first probe of a recently suspected member until it is suspected
 * again. */
static uint64_t second_suspicion_ms(uint64_t seed)
{
    enum { MEMBERS = 12, VICTIM = 3 };
    struct cluster *cluster = cluster_of_joined(MEMBERS, seed);
    cluster_run(cluster, 2000);
    for (size_t i = 0; i < MEMBERS; i++)
        cluster->blocked[VICTIM][i] = cluster->blocked[i][VICTIM] = i != VICTIM;
    cluster_clear_changes(cluster);
    while (cluster_count_changes(cluster, VICTIM, MEMBER_SUSPECT) < MEMBERS - 1)
        cluster_run(cluster, 1);
    for (size_t i = 0; i < MEMBERS; i++)
        cluster->blocked[VICTIM][i] = cluster->blocked[i][VICTIM] = false;
    ck_assert_uint_ne(cluster_wait_agreed(cluster, 10000), NEVER_MS);
    cluster_run(cluster, 5000 + seed * 100);
    cluster_clear_changes(cluster);
    cluster_kill_host(cluster, VICTIM);
    while (cluster_count_changes(cluster, VICTIM, MEMBER_SUSPECT) == 0)
        cluster_run(cluster, 1);
    uint64_t took_ms = cluster->now_ms - cluster->first_ping_ms[VICTIM];
    cluster_free(cluster);
    return took_ms;
}

/* The first failed probe of such a member is ignored, and it is probed again in the next round,
 * even if that round would be skipped (4.7). Takes 1900 ms if verdict() does not advance the
 * round. */
START_TEST(test_a_round_is_not_skipped_after_a_failed_probe)
{
    uint64_t took[40];
    for (size_t i = 0; i < 40; i++)
        took[i] = second_suspicion_ms(i + 1);
    struct spread spread = print_spread("flapped: first probe -> suspected", took, 40);
    ck_assert_uint_le(spread.max, 1000); /* Two protocol periods. */
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("core/membership/detection");
    TCase *tcase = tcase_create("times");
    tcase_set_timeout(tcase, 240);
    tcase_add_test(tcase, test_silent_death_of_one_of_five);
    tcase_add_test(tcase, test_silent_death_of_one_of_five_at_ten_percent_loss);
    tcase_add_test(tcase, test_silent_death_in_other_sizes);
    tcase_add_test(tcase, test_death_with_refused_connections);
    tcase_add_loop_test(tcase, test_an_announced_restart_delays_eviction_for_one_generation, 0,
                        ARRAY_LENGTH(restarts));
    tcase_add_test(tcase, test_a_round_is_not_skipped_after_a_failed_probe);
    suite_add_tcase(suite, tcase);
    TCase *large = tcase_create("large");
    tcase_set_tags(large, "large");
    tcase_set_timeout(large, 240);
    tcase_add_test(large, test_silent_death_of_one_of_sixty_four);
    suite_add_tcase(suite, large);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
