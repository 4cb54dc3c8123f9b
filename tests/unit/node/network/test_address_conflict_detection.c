/* Tests the conflict detection of one floating address, in virtual time. */
#include <check.h>

#include "network/address_conflict_detection.h"

#define START_MS 100000

struct run {
    struct acd acd;
    boot_ms_t now_ms;
    unsigned int counts[ACD_ANNOUNCE + 1]; /* Indexed by action. */
};

static const struct arp_sighting response = {.mac = {2, 0, 0, 0, 0, 7}};
static const struct arp_sighting announcement = {.mac = {2, 0, 0, 0, 0, 7},
                                                 .is_announcement = true};

static void count(struct run *run, unsigned int actions)
{
    for (unsigned int action = ACD_ADD; action <= ACD_ANNOUNCE; action *= 2)
        run->counts[action] += (actions & action) != 0;
}

/* Ticks at each deadline. If `is_answered`, a foreign host responds to each probe. */
static void advance(struct run *run, enum acd_goal goal, uint64_t duration_ms, bool is_answered)
{
    const boot_ms_t end_ms = run->now_ms + duration_ms;
    while (run->now_ms <= end_ms) {
        unsigned int actions = acd_tick(&run->acd, goal, run->now_ms);
        count(run, actions);
        if (is_answered && (actions & ACD_PROBE))
            count(run, acd_receive(&run->acd, &response, false, 0, run->now_ms));
        ck_assert_uint_gt(acd_deadline(&run->acd), run->now_ms);
        run->now_ms = acd_deadline(&run->acd);
    }
    run->now_ms = end_ms;
}

static struct run holding(void)
{
    struct run run = {.now_ms = START_MS};
    advance(&run, ACD_HOLD, 3000, false);
    ck_assert(run.acd.is_held);
    return (struct run){.acd = run.acd, .now_ms = run.now_ms};
}

START_TEST(a_silent_address_is_taken_after_three_probes)
{
    struct run run = {.now_ms = START_MS};
    advance(&run, ACD_HOLD, 299, false);
    ck_assert_uint_eq(run.counts[ACD_PROBE], 3);
    ck_assert_uint_eq(run.counts[ACD_ADD], 0);
    advance(&run, ACD_HOLD, 1, false);
    ck_assert_uint_eq(run.counts[ACD_ADD], 1);
    ck_assert_uint_eq(run.counts[ACD_ANNOUNCE], 1);
    advance(&run, ACD_HOLD, 10000, false);
    ck_assert_uint_eq(run.counts[ACD_ADD], 21);
    ck_assert_uint_eq(run.counts[ACD_REMOVE], 0);
}
END_TEST

START_TEST(an_address_in_use_is_not_taken_until_it_is_free)
{
    struct run run = {.now_ms = START_MS};
    advance(&run, ACD_HOLD, ACD_RESTART_LIFETIME_S * 1000, true);
    ck_assert(!acd_is_in_conflict(&run.acd, run.now_ms));
    advance(&run, ACD_HOLD, 60000, true);
    ck_assert(acd_is_in_conflict(&run.acd, run.now_ms));
    ck_assert_mem_eq(run.acd.other_mac, response.mac, sizeof(response.mac));
    ck_assert_uint_eq(run.counts[ACD_ADD] + run.counts[ACD_ANNOUNCE], 0);
    advance(&run, ACD_HOLD, 1300, false);
    ck_assert(run.acd.is_held && !acd_is_in_conflict(&run.acd, run.now_ms));
}
END_TEST

START_TEST(a_peer_hands_over_without_a_gap)
{
    struct run old = holding(), new = {.now_ms = old.now_ms};
    advance(&old, ACD_HAND_OVER, 1000, false);
    ck_assert(old.acd.is_held);
    ck_assert_uint_eq(old.counts[ACD_ANNOUNCE], 0);
    advance(&new, ACD_HOLD, 0, false);
    ck_assert_uint_eq(acd_receive(&new.acd, &response, true, 0, new.now_ms),
                      ACD_ADD | ACD_ANNOUNCE);
    ck_assert_uint_eq(acd_receive(&old.acd, &announcement, true, 0, old.now_ms), ACD_REMOVE);
}
END_TEST

START_TEST(a_handover_times_out)
{
    struct run run = holding();
    advance(&run, ACD_HAND_OVER, 2000, false);
    ck_assert_uint_eq(run.counts[ACD_REMOVE], 1);
    ck_assert_uint_eq(acd_deadline(&run.acd), BOOT_MS_NEVER);
}
END_TEST

START_TEST(a_holder_yields_to_an_announcement_or_a_foreign_host)
{
    struct run run = holding();
    ck_assert_uint_eq(acd_receive(&run.acd, &response, true, 0, run.now_ms), 0);
    ck_assert_uint_eq(acd_receive(&run.acd, &announcement, true, 0, run.now_ms), ACD_REMOVE);
    run = holding();
    advance(&run, ACD_HOLD, 5000, true);
    ck_assert(!run.acd.is_held);
    ck_assert_uint_eq(run.counts[ACD_REMOVE], 1);
}
END_TEST

START_TEST(a_stalled_holder_probes_again)
{
    struct run run = holding();
    ck_assert_uint_eq(acd_tick(&run.acd, ACD_HOLD, run.now_ms + ACD_LIFETIME_S * 1000), ACD_PROBE);
}
END_TEST

START_TEST(an_adopted_address_is_renewed_at_once)
{
    struct acd acd;
    acd_adopt(&acd, START_MS);
    ck_assert(acd_tick(&acd, ACD_HOLD, START_MS) & ACD_ADD);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("node/network/address_conflict_detection");
    TCase *tcase = tcase_create("acd");
    tcase_add_test(tcase, a_silent_address_is_taken_after_three_probes);
    tcase_add_test(tcase, an_address_in_use_is_not_taken_until_it_is_free);
    tcase_add_test(tcase, a_peer_hands_over_without_a_gap);
    tcase_add_test(tcase, a_handover_times_out);
    tcase_add_test(tcase, a_holder_yields_to_an_announcement_or_a_foreign_host);
    tcase_add_test(tcase, a_stalled_holder_probes_again);
    tcase_add_test(tcase, an_adopted_address_is_renewed_at_once);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed != 0;
}
