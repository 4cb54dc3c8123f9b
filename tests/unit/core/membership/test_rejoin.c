/* Tests that dead members rejoin cheaply (proto/gossip.md 4.7 and 5). Without these rules, each
 * member of a healed partition is accused again by the whole other side, and every refutation slows
 * it down. */
#include "tests/unit/core/membership/cluster.h"

#include <check.h>
#include <stdlib.h>

static void block_both(struct cluster *cluster, size_t a, size_t b, bool blocked)
{
    cluster_block(cluster, a, b, blocked);
    cluster_block(cluster, b, a, blocked);
}

static const struct change_seen *last_change(const struct cluster *cluster, size_t observer)
{
    const struct host *host = &cluster->hosts[observer];
    ck_assert_uint_gt(host->changes_count, 0);
    return &host->changes[host->changes_count - 1];
}

static uint64_t refutations(const struct cluster *cluster, size_t host)
{
    struct member_stats stats;
    member_stats(cluster->hosts[host].table, &stats);
    return stats.refutations;
}

/* Fails if is_accused() applies the old accusation to a dead member's renewed record. */
START_TEST(test_a_healed_partition_causes_few_refutations)
{
    struct cluster *cluster = cluster_of_joined(24, 1);
    cluster_partition(cluster, 12);
    cluster_run(cluster, 30000);
    ck_assert(cluster_sees(cluster, 0, 23, MEMBER_DEAD));
    cluster_heal(cluster);
    ck_assert_uint_le(cluster_wait_agreed(cluster, 10000), 6000);
    uint64_t refutations_count = 0;
    for (size_t i = 0; i < 24; i++)
        refutations_count += refutations(cluster, i);
    ck_assert_uint_le(refutations_count, 30); /* 58 without that rule. */
    cluster_free(cluster);
}
END_TEST

/* Returns a cluster in which host 2 is unreachable and host 0 considers it dead. */
static struct cluster *given_dead_to_the_first(struct wire_member *ret_record)
{
    struct cluster *cluster = cluster_of_joined(3, 2);
    block_both(cluster, 0, 2, true);
    block_both(cluster, 1, 2, true);
    ck_assert_uint_ne(cluster_wait_evictable_everywhere(cluster, 2, 30000), NEVER_MS);
    cluster_run(cluster, 20000);
    *ret_record = cluster_record(cluster, 2);
    return cluster;
}

/* Fails if contact_now() does not restart a pending attempt when a newer record arrives. */
START_TEST(test_a_newer_record_of_a_dead_member_triggers_contact)
{
    struct wire_member record;
    struct cluster *cluster = given_dead_to_the_first(&record);
    /* Triggers a contact attempt. */
    ck_assert_int_eq(cluster_deliver_record(cluster, 1, 0, &record), MEMBER_DUPLICATE);
    cluster_run(cluster, 20);
    ck_assert(cluster_sees(cluster, 0, 2, MEMBER_DEAD));
    block_both(cluster, 0, 2, false);
    record.incarnation++;
    ck_assert_int_eq(cluster_deliver_record(cluster, 1, 0, &record), MEMBER_OK);
    cluster_run(cluster, 20); /* The regular retry would come after 50 ms. */
    ck_assert(cluster_sees(cluster, 0, 2, MEMBER_ALIVE));
    cluster_free(cluster);
}
END_TEST

/* A member that sends its own renewed record needs no verification. Fails if take_equal() does not
 * call change_revived(). */
START_TEST(test_a_dead_member_that_sends_its_own_record_is_revived)
{
    struct wire_member record;
    struct cluster *cluster = given_dead_to_the_first(&record);
    ck_assert_int_eq(cluster_deliver_record(cluster, 2, 0, &record), MEMBER_DUPLICATE);
    ck_assert(cluster_sees(cluster, 0, 2, MEMBER_DEAD)); /* This incarnation is dead. */
    record.incarnation++;
    ck_assert_int_eq(cluster_deliver_record(cluster, 1, 0, &record), MEMBER_OK);
    /* A secondhand record does not revive it. */
    ck_assert(cluster_sees(cluster, 0, 2, MEMBER_DEAD));
    ck_assert_int_eq(cluster_deliver_record(cluster, 2, 0, &record), MEMBER_DUPLICATE);
    ck_assert(cluster_sees(cluster, 0, 2, MEMBER_ALIVE));
    ck_assert_int_eq(last_change(cluster, 0)->change, MEMBER_CHANGE_REFUTED);
    cluster_free(cluster);
}
END_TEST

/* Peers report that the new incarnation is dead too. Fails if accuse_receive() does not clear
 * `renewed`. */
START_TEST(test_a_dead_member_can_die_again_before_contact)
{
    struct wire_member record;
    struct cluster *cluster = given_dead_to_the_first(&record);
    record.incarnation++;
    ck_assert_int_eq(cluster_deliver_record(cluster, 1, 0, &record), MEMBER_OK);
    struct wire_message message = {.type = WIRE_MESSAGE_ACCUSE};
    message.as.accuse = (struct wire_accuse){.subject = record.node,
                                             .generation = record.generation,
                                             .incarnation = record.incarnation,
                                             .status = WIRE_MEMBER_STATUS_DEAD,
                                             .accuser = cluster->hosts[1].id};
    ck_assert_int_eq(cluster_deliver(cluster, 1, 0, MEMBER_VIA_DATAGRAM, &message),
                     MEMBER_DUPLICATE);
    /* A record sent before that death. */
    ck_assert_int_eq(cluster_deliver_record(cluster, 2, 0, &record), MEMBER_DUPLICATE);
    ck_assert(cluster_sees(cluster, 0, 2, MEMBER_DEAD));
    cluster_free(cluster);
}
END_TEST

/* A restart that is first reported by a third member is announced and persisted like any other
 * restart. Fails if change_revived() always reports a refutation. */
START_TEST(test_a_restart_reported_by_others_counts_as_a_restart)
{
    struct cluster *cluster = cluster_of_joined(3, 3);
    cluster_kill_host(cluster, 2);
    ck_assert_uint_ne(cluster_wait_evictable_everywhere(cluster, 2, 30000), NEVER_MS);
    cluster_clear_changes(cluster);
    block_both(cluster, 0, 2, true); /* The ack arrives through a relay. */
    cluster_host_up(cluster, 2);
    cluster_start(cluster, 2);
    cluster_run(cluster, 2000);
    ck_assert(cluster_sees(cluster, 0, 2, MEMBER_ALIVE));
    ck_assert_int_eq(last_change(cluster, 0)->change, MEMBER_CHANGE_RESTARTED);
    cluster_free(cluster);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("core/membership/rejoin");
    TCase *tcase = tcase_create("rejoin");
    tcase_add_test(tcase, test_a_healed_partition_causes_few_refutations);
    tcase_add_test(tcase, test_a_newer_record_of_a_dead_member_triggers_contact);
    tcase_add_test(tcase, test_a_dead_member_that_sends_its_own_record_is_revived);
    tcase_add_test(tcase, test_a_dead_member_can_die_again_before_contact);
    tcase_add_test(tcase, test_a_restart_reported_by_others_counts_as_a_restart);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
