/* Tests which disks hold a write by the time it is acknowledged (proto/state.md 9). */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/memory.h"
#include "base/text.h"
#include "shoal/durability.h"
#include "tests/unit/core/step/cluster.h"
#include "wire/wire_messages.h"

#define KEY  "deployments.apps/default/web"
#define BODY "{\"spec\":{\"replicas\":1}}"

static struct cluster c;

static void start(size_t count)
{
    cluster_init(&c, count, 1000);
    for (size_t i = 0; i < count; i++)
        cluster_start(&c, i);
    cluster_agree(&c, 10000);
    cluster_run(&c, 1000);
}

static void end(void)
{
    cluster_fini(&c);
}

static uint64_t apply(enum core_ack ack)
{
    return cluster_write(&c, 0, CORE_APPLY, KEY, BODY, ack, 0);
}

static void expect_response(uint64_t request, enum error_code code)
{
    const struct response *response = cluster_response(&c, request);
    ck_assert_ptr_nonnull(response);
    ck_assert_msg(response->code == code, "%s: %s", error_code_name(response->code),
                  response->text);
}

START_TEST(local_waits_only_for_the_local_disk)
{
    start(3);
    for (size_t i = 1; i < 3; i++)
        c.peers[i].disk_stuck = true;
    uint64_t request = apply(CORE_ACK_LOCAL);
    ck_assert_ptr_null(cluster_response(&c, request));
    cluster_run(&c, 5);
    expect_response(request, ERROR_NONE);
}
END_TEST

/* Fails if acks_take_query() confirms without waiting for the disk. */
START_TEST(majority_waits_for_disks_not_for_messages)
{
    start(5);
    for (size_t i = 1; i < 5; i++)
        c.peers[i].disk_stuck = true;
    uint64_t request = apply(CORE_ACK_MAJORITY);
    cluster_run(&c, 2000);
    ck_assert(cluster_has(&c, 4, KEY)); /* All peers have it in memory. */
    ck_assert_ptr_null(cluster_response(&c, request));
    c.peers[1].disk_stuck = false;
    cluster_run(&c, 2000);
    ck_assert_ptr_null(cluster_response(&c, request)); /* Only 2 of 5 disks have it. */
    c.peers[4].disk_stuck = false;
    cluster_run(&c, 1100);
    expect_response(request, ERROR_NONE);
}
END_TEST

START_TEST(majority_takes_milliseconds_in_a_healthy_cluster)
{
    start(5);
    uint64_t request = apply(CORE_ACK_MAJORITY);
    cluster_run(&c, 10);
    expect_response(request, ERROR_NONE);
    request = cluster_write(&c, 2, CORE_DELETE, KEY, "", CORE_ACK_ALL, 0);
    cluster_run(&c, 10);
    expect_response(request, ERROR_NONE);
}
END_TEST

/* Writes as the API does by default, but with a timeout that no test reaches. */
static uint64_t apply_shown(size_t peer, const char *key, const char *body)
{
    cluster_step(&c, peer,
                 &(struct event){.kind = EVENT_REQUEST,
                                 .request = {.id = ++c.requests,
                                             .verb = CORE_APPLY,
                                             .key = key,
                                             .body = {(const uint8_t *)body, strlen(body)},
                                             .ack = CORE_ACK_SHOWN,
                                             .commit = CORE_COMMIT_COORDINATED}});
    return c.requests;
}

/* The loop gives the writer each position in the preference list. */
START_TEST(shown_waits_for_the_local_disk_and_for_the_memory_of_peers)
{
    const size_t writer = (size_t)_i;
    start(5);
    for (size_t i = 0; i < 5; i++)
        c.peers[i].disk_stuck = i != writer;
    uint64_t request = apply_shown(writer, KEY, BODY);
    for (int ms = 0; ms < 20 && cluster_response(&c, request) == NULL; ms++)
        cluster_run(&c, 1);
    expect_response(request, ERROR_NONE);
    for (size_t i = 0; i < 5; i++)
        ck_assert(cluster_has(&c, i, KEY));
    c.peers[writer].disk_stuck = true;
    request = apply_shown(writer, KEY, "{}");
    cluster_run(&c, 200);
    ck_assert_ptr_null(cluster_response(&c, request));
}
END_TEST

/* A write that changes nothing waits for the same version as the first one. */
START_TEST(a_confirmation_from_memory_does_not_count_toward_a_majority)
{
    start(5);
    for (size_t i = 1; i < 5; i++)
        c.peers[i].disk_stuck = true;
    uint64_t majority = apply(CORE_ACK_MAJORITY), shown = apply_shown(0, KEY, BODY);
    cluster_run(&c, 200);
    expect_response(shown, ERROR_NONE);
    ck_assert_ptr_null(cluster_response(&c, majority));
}
END_TEST

static size_t direct_sends_count;

/* Counts the payloads that carry a record and ask for a response. Gossip does not. */
static void count_direct_sends(const struct effects *effects)
{
    struct wire_arena arena;
    struct wire_message message;
    wire_arena_init(&arena, 1 << 20);
    for (size_t i = 0; i < effects->count; i++) {
        struct bytes rest = effects->items[i].payload;
        size_t size_bytes = 0;
        while (effects->items[i].kind == EFFECT_DATAGRAM &&
               wire_message_decode(rest, &arena, &message, &size_bytes) == WIRE_OK) {
            direct_sends_count +=
                message.type == WIRE_MESSAGE_STORED_QUERY ||
                (message.type == WIRE_MESSAGE_COMMIT && message.as.commit.has_record);
            rest = (struct bytes){rest.data + size_bytes, rest.size_bytes - size_bytes};
        }
    }
    wire_arena_fini(&arena);
}

START_TEST(shown_sends_the_record_to_each_peer_once)
{
    start(3);
    direct_sends_count = 0;
    c.watched = (size_t)_i;
    c.step_ended = count_direct_sends;
    uint64_t request = apply_shown(c.watched, KEY, BODY);
    cluster_run(&c, 20);
    expect_response(request, ERROR_NONE);
    ck_assert_uint_eq(direct_sends_count, 2);
}
END_TEST

static size_t commit_datagrams_count;

static void count_commit_datagrams(const struct effects *effects)
{
    struct wire_arena arena;
    struct wire_message first;
    size_t size_bytes = 0;
    wire_arena_init(&arena, 1 << 20);
    for (size_t i = 0; i < effects->count; i++)
        commit_datagrams_count += effects->items[i].kind == EFFECT_DATAGRAM &&
                                  wire_message_decode(effects->items[i].payload, &arena, &first,
                                                      &size_bytes) == WIRE_OK &&
                                  first.type == WIRE_MESSAGE_COMMIT;
    wire_arena_fini(&arena);
}

/* Large bodies need more datagrams than the outbox holds. No write may need a retransmission. */
START_TEST(concurrent_writes_share_datagrams)
{
    const uint64_t writes_count = 40;
    const bool are_large = _i == 1;
    char key[64], body[800];
    start(3);
    commit_datagrams_count = 0;
    c.step_ended = count_commit_datagrams;
    TEXT_FORMAT(body, "{\"data\":{\"a\":\"%*s\"}}", are_large ? 700 : 1, "");
    for (unsigned i = 0; i < writes_count; i++) {
        TEXT_FORMAT(key, "configmaps/default/c%u", i);
        (void)apply_shown(0, key, body);
    }
    ck_assert(core_awaits_verdicts(c.peers[0].core));
    cluster_run(&c, 30);
    ck_assert(!core_awaits_verdicts(c.peers[0].core));
    for (uint64_t request = 1; request <= writes_count; request++)
        expect_response(request, ERROR_NONE);
    ck_assert(are_large || commit_datagrams_count < writes_count);
}
END_TEST

START_TEST(only_an_awaited_write_hurries_the_disk)
{
    static const char key[] = "configmaps/default/settings";
    start(3);
    c.peers[0].disk_stuck = c.peers[1].disk_stuck = true;
    (void)apply_shown(0, key, "{}");
    cluster_run(&c, 20);
    ck_assert(core_awaits_objects_on_disk(c.peers[0].core));
    ck_assert(cluster_has(&c, 1, key) && !core_awaits_objects_on_disk(c.peers[1].core));
    cluster_write(&c, 0, CORE_APPLY, key, "{}", CORE_ACK_ALL, 0);
    cluster_run(&c, 20);
    ck_assert(core_awaits_objects_on_disk(c.peers[1].core));
}
END_TEST

/* A majority does not need to include the local disk. */
START_TEST(majority_does_not_need_the_local_disk)
{
    start(3);
    cluster_run(&c, 15000); /* All three become voters. */
    c.peers[0].disk_stuck = true;
    uint64_t request = apply(CORE_ACK_MAJORITY);
    cluster_run(&c, 20);
    expect_response(request, ERROR_NONE); /* The other two are a majority of three. */
    c.peers[1].disk_stuck = true;
    request = cluster_write(&c, 0, CORE_APPLY, KEY, "{}", CORE_ACK_MAJORITY, 0);
    cluster_run(&c, 2000);
    ck_assert_ptr_null(cluster_response(&c, request));
}
END_TEST

/* Fails if counts() includes only live members. */
START_TEST(dead_members_are_counted)
{
    start(5);
    for (size_t i = 2; i < 5; i++)
        cluster_kill(&c, i);
    cluster_run(&c, 60000); /* Wait until the peers are evictable. */
    uint64_t request = apply(CORE_ACK_MAJORITY);
    cluster_run(&c, 9900);
    ck_assert_ptr_null(cluster_response(&c, request));
    cluster_run(&c, 200);
    expect_response(request, ERROR_TIMEOUT);
    const char *text = cluster_response(&c, request)->text;
    ck_assert_msg(strstr(text, "stored on 2 of 5") != NULL, "%s", text);
    ck_assert(cluster_has(&c, 1, KEY)); /* The write is not rolled back. */
    request = apply(CORE_ACK_ALL);      /* "all" requires at least a majority. */
    cluster_run(&c, 11000);
    expect_response(request, ERROR_TIMEOUT);
    request = apply(CORE_ACK_LOCAL);
    cluster_run(&c, 5);
    expect_response(request, ERROR_NONE);
}
END_TEST

START_TEST(departed_members_are_not_counted)
{
    start(4);
    for (size_t i = 2; i < 4; i++) {
        cluster_step(&c, i,
                     &(struct event){
                         .kind = EVENT_REQUEST,
                         .request = {.verb = CORE_LEAVE, .ack_timeout_ms = 10000, .id = 60 + i}});
        cluster_run(&c, 10000);
        cluster_kill(&c, i);
    }
    uint64_t request = apply(CORE_ACK_ALL);
    cluster_run(&c, 20);
    expect_response(request, ERROR_NONE);
}
END_TEST

/* Neither side of a partition may mistake its live members for the whole cluster. */
START_TEST(no_majority_on_either_side_of_an_even_split)
{
    start(4);
    for (size_t i = 0; i < 2; i++)
        for (size_t k = 2; k < 4; k++)
            cluster_cut(&c, i, k, true);
    cluster_run(&c, 60000);
    uint64_t left = cluster_write(&c, 0, CORE_APPLY, KEY, BODY, CORE_ACK_MAJORITY, 20000);
    uint64_t right = cluster_write(&c, 3, CORE_APPLY, KEY, "{}", CORE_ACK_MAJORITY, 20000);
    cluster_run(&c, 10000);
    ck_assert_ptr_null(cluster_response(&c, left));
    ck_assert_ptr_null(cluster_response(&c, right));
    for (size_t i = 0; i < 2; i++)
        for (size_t k = 2; k < 4; k++)
            cluster_cut(&c, i, k, false);
    /* After the heal, only the write that remains is confirmed on retry. */
    cluster_run(&c, 10100);
    expect_response(left, ERROR_TIMEOUT);
    expect_response(right, ERROR_NONE);
}
END_TEST

/* Fails if ack queries are not retried. */
START_TEST(lost_queries_are_retried)
{
    start(3);
    for (size_t i = 1; i < 3; i++)
        cluster_cut(&c, 0, i, true);
    uint64_t request = apply(CORE_ACK_MAJORITY);
    cluster_run(&c, 300);
    ck_assert_ptr_null(cluster_response(&c, request));
    for (size_t i = 1; i < 3; i++)
        cluster_cut(&c, 0, i, false);
    cluster_run(&c, 1100);
    expect_response(request, ERROR_NONE);
}
END_TEST

START_TEST(all_waits_for_each_live_member)
{
    start(4);
    c.peers[3].disk_stuck = true;
    uint64_t majority = apply(CORE_ACK_MAJORITY);
    uint64_t all =
        apply(CORE_ACK_ALL); /* An identical body writes nothing, but still waits for acks. */
    cluster_run(&c, 1000);
    expect_response(majority, ERROR_NONE);
    ck_assert_ptr_null(cluster_response(&c, all));
    c.peers[3].disk_stuck = false;
    cluster_run(&c, 1100);
    expect_response(all, ERROR_NONE);
}
END_TEST

/* The body does not fit in a datagram. */
START_TEST(large_records_go_by_stream)
{
    static char body[20001];
    memset(body, 'x', sizeof(body) - 1);
    start(5);
    uint64_t request = cluster_write(&c, 0, CORE_APPLY, KEY, body, CORE_ACK_ALL, 0);
    cluster_run(&c, 50);
    expect_response(request, ERROR_NONE);
}
END_TEST

/* A node that restarts without its peers' records and reaches no peer must not count itself as a
 * majority. Fails if is_enough() ignores that state. */
START_TEST(an_isolated_node_is_not_a_majority)
{
    cluster_init(&c, 3, 1000);
    for (size_t i = 1; i < 3; i++)
        cluster_cut(&c, 0, i, true);
    c.peers[0].has_object = true; /* As after a restore, it accepts writes but knows no peer. */
    for (size_t i = 3; i-- > 0;)  /* Start it last, so that the others are its seeds. */
        cluster_start(&c, i);
    cluster_run(&c, 2000);
    uint64_t early = cluster_write(&c, 0, CORE_APPLY, KEY, BODY, CORE_ACK_MAJORITY, 1000);
    uint64_t all = cluster_write(&c, 0, CORE_APPLY, KEY, "{}", CORE_ACK_ALL, 1000);
    uint64_t local = cluster_write(&c, 0, CORE_APPLY, KEY, BODY, CORE_ACK_LOCAL, 1000);
    cluster_run(&c, 2000);
    expect_response(early, ERROR_TIMEOUT);
    expect_response(all, ERROR_TIMEOUT);
    expect_response(local, ERROR_NONE);
    ck_assert_ptr_nonnull(strstr(cluster_response(&c, early)->text, "has not joined the cluster"));
    for (size_t i = 1; i < 3; i++)
        cluster_cut(&c, 0, i, false);
    cluster_agree(&c, 20000);
    uint64_t late = cluster_write(&c, 0, CORE_APPLY, KEY, "{}", CORE_ACK_MAJORITY, 5000);
    cluster_run(&c, 5000);
    expect_response(late, ERROR_NONE);
}
END_TEST

/* Rewrites the acks in flight from `peer` to report `known` members. */
static void counts_for(size_t peer, uint32_t known)
{
    struct wire_arena arena;
    wire_arena_init(&arena, 65536);
    for (size_t i = 0; i < c.packets_count; i++) {
        struct packet *packet = &c.packets[i];
        struct wire_message message;
        size_t consumed_bytes = 0;
        wire_arena_reset(&arena);
        if (packet->from != peer || packet->to != 0 ||
            wire_message_decode((struct bytes){packet->data, packet->size_bytes}, &arena, &message,
                                &consumed_bytes) != WIRE_OK ||
            message.type != WIRE_MESSAGE_STORED)
            continue;
        struct buf changed = BUF_INIT;
        message.as.stored.known_members = known;
        wire_put_stored(&changed, &message.as.stored);
        mem_free(packet->data);
        packet->data = changed.data;
        packet->size_bytes = changed.size_bytes;
    }
    wire_arena_fini(&arena);
}

static void run_while_it_counts(size_t peer, uint32_t known, uint64_t duration_ms)
{
    for (uint64_t i = 0; i < duration_ms; i++) {
        cluster_run(&c, 1);
        counts_for(peer, known);
    }
}

/* A node that has met only part of the cluster must use the larger member count that a peer
 * reports, taking the latest report. Fails if sure_count() ignores those counts. */
START_TEST(a_larger_member_count_from_a_peer_raises_the_majority)
{
    start(3);
    c.peers[2].disk_stuck = true; /* It stays alive, but confirms nothing. */
    uint64_t request = apply(CORE_ACK_MAJORITY);
    run_while_it_counts(1, 4, 1900);
    ck_assert_ptr_null(cluster_response(&c, request));
    cluster_run(&c, 1100);
    expect_response(request, ERROR_NONE);
    request = cluster_write(&c, 0, CORE_APPLY, KEY, "{}", CORE_ACK_MAJORITY, 1000);
    run_while_it_counts(1, 4, 1100);
    expect_response(request, ERROR_TIMEOUT);
    ck_assert_ptr_nonnull(strstr(cluster_response(&c, request)->text, "know more members"));
}
END_TEST

/* Fails if the majority is based on the largest count that any peer reports. */
START_TEST(a_false_member_count_invalidates_only_that_ack)
{
    start(5);
    cluster_kill(&c, 4);
    uint64_t request = apply(CORE_ACK_MAJORITY);
    run_while_it_counts(1, UINT32_MAX, 100);
    expect_response(request, ERROR_NONE);
}
END_TEST

START_TEST(a_lone_member_is_its_own_majority)
{
    start(1);
    uint64_t request = apply(CORE_ACK_ALL);
    ck_assert_ptr_null(cluster_response(&c, request));
    cluster_run(&c, 5);
    expect_response(request, ERROR_NONE);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("core/step/acks");
    TCase *tcase = tcase_create("acks");
    tcase_set_timeout(tcase, 60);
    tcase_add_checked_fixture(tcase, NULL, end);
    tcase_add_test(tcase, local_waits_only_for_the_local_disk);
    tcase_add_test(tcase, majority_waits_for_disks_not_for_messages);
    tcase_add_test(tcase, majority_takes_milliseconds_in_a_healthy_cluster);
    tcase_add_test(tcase, majority_does_not_need_the_local_disk);
    tcase_add_loop_test(tcase, shown_waits_for_the_local_disk_and_for_the_memory_of_peers, 0, 5);
    tcase_add_test(tcase, a_confirmation_from_memory_does_not_count_toward_a_majority);
    tcase_add_loop_test(tcase, shown_sends_the_record_to_each_peer_once, 0, 3);
    tcase_add_test(tcase, only_an_awaited_write_hurries_the_disk);
    tcase_add_loop_test(tcase, concurrent_writes_share_datagrams, 0, 2);
    tcase_add_test(tcase, dead_members_are_counted);
    tcase_add_test(tcase, departed_members_are_not_counted);
    tcase_add_test(tcase, no_majority_on_either_side_of_an_even_split);
    tcase_add_test(tcase, lost_queries_are_retried);
    tcase_add_test(tcase, all_waits_for_each_live_member);
    tcase_add_test(tcase, large_records_go_by_stream);
    tcase_add_test(tcase, an_isolated_node_is_not_a_majority);
    tcase_add_test(tcase, a_larger_member_count_from_a_peer_raises_the_majority);
    tcase_add_test(tcase, a_false_member_count_invalidates_only_that_ack);
    tcase_add_test(tcase, a_lone_member_is_its_own_majority);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed_count = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed_count == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
