/* Tests watch connections, which carry no data. "Fails without" names the code that a test depends
 * on. */
#include "tests/unit/format/seal/key_ring.h"
#include "tests/unit/node/transport/rogue.h"

static struct node alice, bob, carol;

static void watch(struct node *from, const struct node *to)
{
    ck_assert_int_eq(net_watch(from->net, to->identity.id, &to->address, &fixture_error), 0);
}

/* Runs until the handshake has completed at both ends. */
static void run_until_watched(struct node *node, struct node *by, uint64_t times)
{
    run_until(stats_of(node)->streams_accepted == times && stats_of(by)->streams_opened == times);
}

/* Fails without the call to `on_watch_lost`. The idle timeout does not apply to watches. */
START_TEST(a_lost_watch_is_reported_once_and_immediately)
{
    node_open(&alice, 1, NULL);
    node_open(&bob, 1, NULL);
    watch(&alice, &bob);
    run_until_watched(&bob, &alice, 1);
    for (int i = 0; i < 4; i++)
        pass_time(IDLE_TIMEOUT_MS);
    ck_assert_uint_eq(alice.watches_lost_count, 0);
    ck_assert_uint_eq(stats_of(&alice)->connections_count, 1);
    node_close(&bob);
    run_until(alice.watches_lost_count == 1);
    ck_assert_uint_eq(alice.watch_lost_id, bob.identity.id);
    ck_assert_uint_eq(stats_of(&alice)->connections_count, 0);
    /* A refused connection is reported too. */
    watch(&alice, &bob);
    run_until(alice.watches_lost_count == 2);
    ck_assert_uint_eq(alice.failures_count, 0);
    node_close(&alice);
}
END_TEST

/* Fails if net_watch() does not call leave() or does not clear `net->watch`. */
START_TEST(replacing_a_watch_reports_no_loss)
{
    node_open(&alice, 1, NULL);
    node_open(&bob, 1, NULL);
    node_open(&carol, 1, NULL);
    watch(&alice, &bob);
    run_until_watched(&bob, &alice, 1);
    watch(&alice, &carol);
    run_until(stats_of(&carol)->streams_accepted == 1 && stats_of(&bob)->connections_count == 0);
    ck_assert_uint_eq(stats_of(&alice)->connections_count, 1);
    node_close(&bob);
    ck_assert_int_eq(net_watch(alice.net, 0, NULL, &fixture_error), 0);
    run_until(stats_of(&carol)->connections_count == 0);
    ck_assert_uint_eq(alice.watches_lost_count + bob.watches_lost_count + carol.watches_lost_count,
                      0);
    node_close(&alice);
    node_close(&carol);
}
END_TEST

/* Fails without drop_earlier(). */
START_TEST(each_peer_has_one_watch)
{
    struct rogue first = {.fd = -1}, second = {.fd = -1};
    node_open(&bob, 1, NULL);
    seal_random_identity(&first.identity);
    second.identity = first.identity;
    rogue_open(&first, &bob.address, SEAL_PURPOSE_WATCH);
    run_until(stats_of(&bob)->streams_accepted == 1);
    rogue_open(&second, &bob.address, SEAL_PURPOSE_WATCH);
    rogue_sees_the_end(&first);
    ck_assert_uint_eq(stats_of(&bob)->connections_count, 1);
    close(second.fd);
    run_until(stats_of(&bob)->connections_count == 0);
    node_close(&bob);
}
END_TEST

/* Fails without the rejection in the watch's on_chunk(). */
START_TEST(data_on_a_watch_is_rejected)
{
    struct rogue rogue = {.fd = -1};
    node_open(&bob, 1, NULL);
    rogue_open(&rogue, &bob.address, SEAL_PURPOSE_WATCH);
    ck_assert(rogue_chunk(&rogue, SEAL_CHUNK_END, 10));
    rogue_sees_the_end(&rogue);
    ck_assert_uint_eq(stats_of(&bob)->streams_rejected[SEAL_BAD_FLAGS], 1);
    ck_assert_uint_eq(bob.messages_count, 0);
    node_close(&bob);
}
END_TEST

/* Fails without the watch handling in net_forget_peer() or net_set_cluster(). Without the latter,
 * the callback would run inside the call, where the core must not be stepped. */
START_TEST(key_removal_closes_it_from_the_loop_and_a_ban_silently)
{
    const struct seal_key next = {.id = 90, .bytes = {90}};
    node_open(&alice, 1, NULL);
    node_open(&bob, 1, NULL);
    uint8_t first = alice.cluster.keys[0].id;
    watch(&alice, &bob);
    run_until_watched(&bob, &alice, 1);
    ck_assert_int_eq(seal_cluster_install_key(&alice.cluster, &next, &fixture_error), 0);
    ring_use_key(&alice.cluster, 90);
    net_set_cluster(alice.net, &alice.cluster);
    ring_remove_key(&alice.cluster, first);
    net_set_cluster(alice.net, &alice.cluster);
    ck_assert_uint_eq(alice.watches_lost_count, 0);
    run_until(alice.watches_lost_count == 1);
    bob.cluster = alice.cluster;
    net_set_cluster(bob.net, &bob.cluster);
    watch(&alice, &bob);
    run_until_watched(&bob, &alice, 2);
    net_forget_peer(alice.net, bob.identity.id);
    run_until(stats_of(&bob)->connections_count == 0);
    ck_assert_uint_eq(alice.watches_lost_count, 1);
    node_close(&alice);
    node_close(&bob);
}
END_TEST

START_TEST(no_watch_is_kept_at_the_connection_limit)
{
    node_open(&alice, 1, &(struct net_config){.connections_max = 1});
    node_open(&bob, 1, NULL);
    ck_assert_int_eq(net_send_stream_message(alice.net, bob.identity.id, &bob.address,
                                             text_bytes("hello"), &fixture_error),
                     0);
    run_until(bob.messages_count == 1);
    ck_assert_int_eq(net_watch(alice.net, bob.identity.id, &bob.address, &fixture_error), -1);
    ck_assert_int_eq(fixture_error.code, ERROR_LIMIT);
    node_close(&alice);
    node_close(&bob);
    ck_assert_uint_eq(alice.watches_lost_count, 0);
}
END_TEST

int main(void)
{
    TCase *cases = tcase_create("watch");
    tcase_add_test(cases, a_lost_watch_is_reported_once_and_immediately);
    tcase_add_test(cases, replacing_a_watch_reports_no_loss);
    tcase_add_test(cases, each_peer_has_one_watch);
    tcase_add_test(cases, data_on_a_watch_is_rejected);
    tcase_add_test(cases, key_removal_closes_it_from_the_loop_and_a_ban_silently);
    tcase_add_test(cases, no_watch_is_kept_at_the_connection_limit);
    return fixture_run(cases, "node/transport/watch");
}
