/* Tests node bans (proto/keys.md 5) and departures. "Fails without" names the code that a test
 * depends on. */
#include <stdlib.h>
#include <string.h>

#include "base/bytes.h"
#include "tests/unit/core/step/key_cluster.h"

#define SOON_MS 3000

static struct core_member member_of(const struct key_cluster *cluster, size_t observer,
                                    size_t subject)
{
    struct core_member member = {.node = 0};
    ck_assert(core_member(cluster->peers[observer].core, cluster->peers[subject].node, &member));
    return member;
}

static void assert_out(const struct key_cluster *cluster, size_t banned)
{
    for (size_t i = 0; i < cluster->count; i++) {
        if (i == banned || cluster->peers[i].core == NULL)
            continue;
        struct core_member member = member_of(cluster, i, banned);
        ck_assert(member.banned);
        ck_assert_int_eq(member.status, CORE_MEMBER_LEFT);
        ck_assert(member.evictable);
    }
}

static struct core_stats stats_of(const struct key_cluster *cluster, size_t peer)
{
    struct core_stats stats;
    core_stats(cluster->peers[peer].core, &stats);
    return stats;
}

/* Fails without member_expel() in bans_apply(). */
START_TEST(test_a_banned_node_is_expelled_by_all_members)
{
    struct key_cluster *cluster = key_cluster_new(5, 11);
    ck_assert_int_eq(key_cluster_ban(cluster, 0, 4), ERROR_NONE);
    key_cluster_run(cluster, SOON_MS);
    assert_out(cluster, 4);
    /* The banned node keeps sending, and is ignored. */
    uint64_t before = stats_of(cluster, 1).banned_rejected;
    key_cluster_run(cluster, 20000);
    assert_out(cluster, 4);
    ck_assert_uint_gt(stats_of(cluster, 1).banned_rejected, before);
    ck_assert(key_cluster_wait_agreed(cluster, 1) ==
              false); /* The banned node considers the others dead. */
    for (size_t i = 1; i < 4; i++)
        ck_assert_uint_eq(stats_of(cluster, i).members_hash, stats_of(cluster, 0).members_hash);
    key_cluster_free(cluster);
}
END_TEST

/* Fails without bans_apply() at EVENT_START. */
START_TEST(test_a_ban_survives_restarts)
{
    struct key_cluster *cluster = key_cluster_new(4, 12);
    key_cluster_run(cluster, 15000); /* Each node publishes its status. */
    ck_assert_int_eq(key_cluster_ban(cluster, 1, 3), ERROR_NONE);
    key_cluster_run(cluster, SOON_MS);
    key_cluster_stop(cluster, 2);
    key_cluster_stop(cluster, 3);
    key_cluster_start(cluster, 2);
    key_cluster_start(cluster, 3);
    key_cluster_run(cluster, 15000);
    assert_out(cluster, 3);
    ck_assert_int_eq(member_of(cluster, 2, 0).status, CORE_MEMBER_ALIVE);
    /* The restarted node rejects the banned node's records, so its peers must not keep them. */
    ck_assert_uint_eq(stats_of(cluster, 2).digest_root, stats_of(cluster, 0).digest_root);
    key_cluster_free(cluster);
}
END_TEST

/* A banned node's records are dropped even when other peers relay them. Fails without
 * bans_should_drop(). */
START_TEST(test_relayed_records_of_a_banned_node_are_dropped)
{
    struct key_cluster *cluster = key_cluster_new(3, 13);
    ck_assert_int_eq(key_cluster_ban(cluster, 0, 2), ERROR_NONE);
    key_cluster_run(cluster, SOON_MS);
    struct wire_member record = *member_of(cluster, 0, 2).record;
    struct wire_node_status status = {
        .node = record.node, .generation = record.generation, .seq = 1000};
    struct buf payload = BUF_INIT;
    record.incarnation += 5;
    wire_put_member(&payload, &record);
    wire_put_node_status(&payload, &status);
    struct event event = {
        .kind = EVENT_STREAM,
        .node = cluster->peers[1].node,
        .address = {.ip = {[10] = 0xff, [11] = 0xff, [12] = 10, [15] = 2}, .port = 7600},
        .payload = {payload.data, payload.size_bytes},
        .key_id = FIRST_KEY};
    uint64_t before = stats_of(cluster, 0).banned_rejected;
    key_cluster_step(cluster, 0, &event);
    ck_assert_uint_eq(stats_of(cluster, 0).banned_rejected, before + 2);
    ck_assert_uint_eq(member_of(cluster, 0, 2).record->incarnation, record.incarnation - 5);
    key_cluster_run(cluster, SOON_MS);
    assert_out(cluster, 2);
    buf_fini(&payload);
    key_cluster_free(cluster);
}
END_TEST

static void relay_to_first(struct key_cluster *cluster, struct buf *payload)
{
    key_cluster_step(cluster, 0,
                     &(struct event){.kind = EVENT_STREAM,
                                     .node = cluster->peers[1].node,
                                     .payload = {payload->data, payload->size_bytes},
                                     .key_id = FIRST_KEY});
    buf_fini(payload);
    key_cluster_run(cluster, SOON_MS);
}

/* The last pod of a node that has left must stay hidden, although only its peers remember it after
 * a restart. Fails without set_departed_stale(). */
START_TEST(test_a_departure_survives_restarts)
{
    struct key_cluster *cluster = key_cluster_new(3, 16);
    struct wire_member record = *member_of(cluster, 0, 2).record;
    const struct wire_assignment assignment = {.node = record.node,
                                               .node_generation = record.generation,
                                               .seq = 1,
                                               .state = WIRE_ASSIGNMENT_STATE_RUNNING,
                                               .object_generation = 1,
                                               .created_wall_ms = 1,
                                               .workload_key =
                                                   bytes_of_string("deployments.apps/default/web"),
                                               .pod_name = bytes_of_string("web-0")};
    struct buf payload = BUF_INIT;
    bool is_shown = false;
    key_cluster_stop(cluster, 2);
    record.status = WIRE_MEMBER_STATUS_LEFT;
    wire_put_member(&payload, &record);
    wire_put_assignment(&payload, &assignment);
    relay_to_first(cluster, &payload);
    key_cluster_stop(cluster, 1);
    key_cluster_start(cluster, 1);
    key_cluster_run(cluster, 15000);
    ck_assert_uint_eq(stats_of(cluster, 1).assignments, 1);
    STORE_ASSIGNMENTS_FOREACH (each, core_store(cluster->peers[1].core)) {
        is_shown = true;
        break;
    }
    ck_assert(!is_shown);
    key_cluster_free(cluster);
}
END_TEST

START_TEST(test_an_unbanned_node_rejoins_automatically)
{
    struct key_cluster *cluster = key_cluster_new(4, 14);
    ck_assert_int_eq(key_cluster_ban(cluster, 0, 3), ERROR_NONE);
    key_cluster_run(cluster, 15000);
    assert_out(cluster, 3);
    ck_assert_int_eq(key_cluster_unban(cluster, 2, 3), ERROR_NONE);
    ck_assert(key_cluster_wait_agreed(cluster, 30000));
    for (size_t i = 0; i < 4; i++)
        ck_assert(!member_of(cluster, i, 3).banned);
    key_cluster_free(cluster);
}
END_TEST

/* A rotation neither waits for a banned node nor sends it the key. Fails without the sender check
 * in receive_payload(). */
START_TEST(test_a_rotation_leaves_a_banned_node_without_a_key)
{
    struct key_cluster *cluster = key_cluster_new(4, 15);
    ck_assert_int_eq(key_cluster_ban(cluster, 0, 3), ERROR_NONE);
    key_cluster_run(cluster, SOON_MS);
    ck_assert_int_eq(key_cluster_install(cluster, 1, 2), ERROR_NONE);
    key_cluster_run(cluster, SOON_MS);
    ck_assert_int_eq(key_cluster_use(cluster, 1, 2), ERROR_NONE);
    key_cluster_run(cluster, SOON_MS);
    ck_assert_int_eq(key_cluster_remove(cluster, 1, FIRST_KEY, false), ERROR_NONE);
    key_cluster_run(cluster, 20000);
    for (size_t i = 0; i < 3; i++)
        ck_assert(key_cluster_opens(cluster, i, 2) && !key_cluster_opens(cluster, i, FIRST_KEY));
    ck_assert(!key_cluster_opens(cluster, 3, 2));
    key_cluster_free(cluster);
}
END_TEST

START_TEST(test_ban_keys_identify_exactly_one_node)
{
    ck_assert_uint_eq(core_ban_node("bans.shoal.dev//00000000000000ab"), 0xab);
    ck_assert_uint_eq(core_ban_node("bans.shoal.dev//0000000000000ab"), 0);
    ck_assert_uint_eq(core_ban_node("bans.shoal.dev//00000000000000AB"), 0);
    ck_assert_uint_eq(core_ban_node("bans.shoal.dev//00000000000000abc"), 0);
    ck_assert_uint_eq(core_ban_node("bans.shoal.dev//00000000000000a/"), 0);
    ck_assert_uint_eq(core_ban_node("pods/default/x"), 0);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("core/step/bans");
    TCase *tcase = tcase_create("bans");
    tcase_set_timeout(tcase, 120);
    tcase_add_test(tcase, test_a_banned_node_is_expelled_by_all_members);
    tcase_add_test(tcase, test_a_ban_survives_restarts);
    tcase_add_test(tcase, test_relayed_records_of_a_banned_node_are_dropped);
    tcase_add_test(tcase, test_a_departure_survives_restarts);
    tcase_add_test(tcase, test_an_unbanned_node_rejoins_automatically);
    tcase_add_test(tcase, test_a_rotation_leaves_a_banned_node_without_a_key);
    tcase_add_test(tcase, test_ban_keys_identify_exactly_one_node);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed_count = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed_count == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
