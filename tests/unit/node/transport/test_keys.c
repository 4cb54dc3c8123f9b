/* Tests key changes, tokens, banned nodes, and the replay of a captured session. "Fails without"
 * names the code that a test depends on. */
#include <arpa/inet.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#include "base/text.h"
#include "tests/unit/format/seal/key_ring.h"
#include "tests/unit/node/transport/net_fixture.h"

static struct node alice, bob, carol;

static struct seal_key key_of(uint8_t id)
{
    struct seal_key key = {.id = id};
    memset(key.bytes, id, sizeof(key.bytes));
    return key;
}

static void install(struct node *node, uint8_t id, bool use)
{
    struct seal_key key = key_of(id);
    ck_assert_int_eq(seal_cluster_install_key(&node->cluster, &key, &fixture_error), 0);
    if (use)
        ring_use_key(&node->cluster, id);
    net_set_cluster(node->net, &node->cluster);
}

static void drop(struct node *node, uint8_t id)
{
    ring_remove_key(&node->cluster, id);
    net_set_cluster(node->net, &node->cluster);
}

static void send_text(struct node *from, struct node *to, const char *text)
{
    ck_assert_int_eq(net_send_stream_message(from->net, to->identity.id, &to->address,
                                             text_bytes(text), &fixture_error),
                     0);
}

static void send_datagram(struct node *from, struct node *to, const char *text)
{
    ck_assert_int_eq(net_send_datagram(from->net, to->identity.id, &to->address, text_bytes(text)),
                     0);
}

/* ---- keys */

START_TEST(test_known_and_unknown_packet_keys_are_reported)
{
    node_open(&alice, 1, NULL);
    node_open(&bob, 1, NULL);
    uint8_t first = alice.cluster.keys[0].id;
    send_datagram(&alice, &bob, "old");
    run_until(bob.datagrams_count == 1);
    ck_assert_uint_eq(bob.last_key_id, first);
    install(&alice, 90, true);
    send_datagram(&alice, &bob, "new");
    run_until(bob.unknown_keys_count == 1);
    ck_assert_uint_eq(bob.unknown_key_id, 90);
    ck_assert_uint_eq(bob.unknown_key_sender, alice.identity.id);
    send_text(&alice, &bob, "new");
    run_until(bob.unknown_keys_count == 2 && alice.failures_count == 1);
    ck_assert_uint_eq(bob.unknown_key_sender, 0);
    ck_assert_int_eq(alice.failed_error.code, ERROR_DENIED);
    ck_assert_ptr_nonnull(strstr(alice.failed_error.message, "with a new token"));
    /* A node that lacks the new key is reached under an older one. */
    ck_assert_int_eq(net_send_stream_message_under(alice.net, bob.identity.id, &bob.address, first,
                                                   text_bytes("the ring"), &fixture_error),
                     0);
    run_until(bob.messages_count == 1);
    ck_assert_uint_eq(bob.last_key_id, first);
    install(&bob, 90, false);
    send_datagram(&alice, &bob, "new");
    run_until(bob.datagrams_count == 2);
    ck_assert_uint_eq(bob.last_key_id, 90);
    node_close(&alice);
    node_close(&bob);
}
END_TEST

/* Fails without the loop over connections in net_set_cluster(). */
START_TEST(test_a_removed_key_closes_its_streams)
{
    node_open(&alice, 1, NULL);
    node_open(&bob, 1, NULL);
    uint8_t first = alice.cluster.keys[0].id;
    send_text(&alice, &bob, "hello");
    run_until(bob.messages_count == 1);
    install(&alice, 90, true);
    install(&bob, 90, true);
    send_text(&alice, &bob, "on the old stream");
    run_until(bob.messages_count == 2);
    ck_assert_uint_eq(bob.last_key_id, first);
    drop(&bob, first);
    run_until(stats_of(&alice)->connections_count == 0);
    drop(&alice, first);
    send_text(&alice, &bob, "on a new one");
    run_until(bob.messages_count == 3);
    ck_assert_uint_eq(bob.last_key_id, 90);
    node_close(&alice);
    node_close(&bob);
}
END_TEST

/* ---- tokens */

static void ask_caller(void *context, const struct address *from)
{
    const struct node *token_client = context;
    ck_assert_int_eq(
        net_send_stream_message(token_client->net, 0, from, text_bytes("please"), &fixture_error),
        0);
}

static void open_token_client(struct node *token_client, struct node *member, int64_t good_for_s)
{
    char text[SEAL_TOKEN_TEXT_BYTES_MAX];
    const struct net_callbacks callbacks = {.context = token_client,
                                            .on_stream_message = node_on_stream_message,
                                            .on_stream_failed = node_on_stream_failed,
                                            .on_caller = ask_caller};
    if (token_client->identity.id == 0)
        seal_random_identity(&token_client->identity);
    seal_token_format(&member->cluster, (uint64_t)(time(NULL) + good_for_s), text);
    ck_assert_int_eq(seal_token_parse(text, &token_client->cluster, &fixture_error), 0);
    ck_assert_int_eq(net_open_joiner(&fixture_loop, &token_client->cluster, &token_client->identity,
                                     &callbacks, &token_client->net, &fixture_error),
                     0);
}

static void ask(struct node *token_client, struct node *member)
{
    ck_assert_int_eq(net_send_stream_message(token_client->net, 0, &member->address,
                                             text_bytes("please"), &fixture_error),
                     0);
}

START_TEST(test_a_client_is_admitted_while_its_token_is_valid)
{
    struct node token_client = {.net = NULL};
    node_open(&bob, 1, NULL);
    bob.echoes = true;
    open_token_client(&token_client, &bob, 3600);
    ask(&token_client, &bob);
    run_until(token_client.messages_count == 1);
    ck_assert(bob.last_by_token);
    ck_assert_uint_eq(bob.last_from, token_client.identity.id);
    node_close(&token_client);
    open_token_client(&token_client, &bob, -1);
    ask(&token_client, &bob);
    run_until(token_client.failures_count == 1);
    ck_assert_uint_eq(stats_of(&bob)->streams_rejected[SEAL_EXPIRED], 1);
    ck_assert_int_eq(token_client.failed_error.code, ERROR_DENIED);
    ck_assert_ptr_nonnull(
        strstr(token_client.failed_error.message, "run `shoal token` on a cluster node"));
    ck_assert_uint_eq(bob.messages_count, 1);
    node_close(&token_client);
    node_close(&bob);
}
END_TEST

static void call_token_client(struct node *token_client, bool behind_nat, int64_t good_for_s)
{
    node_open(&alice, 1, NULL); /* Only finds a free port. */
    token_client->address = alice.address;
    node_close(&alice);
    node_open(&bob, 1, &(struct net_config){.behind_nat = behind_nat});
    bob.echoes = true;
    open_token_client(token_client, &bob, good_for_s);
    ck_assert_int_eq(
        net_listen_for_callers(token_client->net, &token_client->address, &fixture_error), 0);
    ask(&bob, token_client);
}

START_TEST(test_a_member_behind_nat_admits_the_client_that_it_calls)
{
    struct node token_client = {.net = NULL};
    call_token_client(&token_client, true, 3600);
    run_until(token_client.messages_count == 1);
    ck_assert(bob.last_by_token);
    ck_assert_uint_eq(bob.last_from, token_client.identity.id);
    ck_assert_uint_eq(bob.messages_count, 1);
    node_close(&token_client);
    node_close(&bob);
}
END_TEST

START_TEST(test_a_reversed_connection_needs_a_valid_token)
{
    struct node token_client = {.net = NULL};
    call_token_client(&token_client, true, -1);
    run_until(token_client.failures_count == 1);
    ck_assert_uint_eq(stats_of(&bob)->streams_rejected[SEAL_EXPIRED], 1);
    ck_assert_uint_eq(bob.messages_count + token_client.messages_count, 0);
    node_close(&token_client);
    node_close(&bob);
}
END_TEST

/* ERROR_DENIED would end the join of a caller that has only a token itself. */
START_TEST(test_other_callers_learn_that_the_client_has_not_joined)
{
    struct node token_client = {.net = NULL};
    call_token_client(&token_client, false, 3600);
    run_until(bob.failures_count == 1);
    ck_assert_int_eq(bob.failed_error.code, ERROR_UNAVAILABLE);
    ck_assert_uint_eq(bob.messages_count + token_client.messages_count, 0);
    node_close(&token_client);
    node_close(&bob);
}
END_TEST

/* ---- banned nodes */

/* Fails without the admission checks in udp.c and connection_read.c. */
START_TEST(test_traffic_from_a_banned_node_is_rejected_and_counted)
{
    node_open(&alice, 1, NULL);
    node_open(&bob, 1, NULL);
    bob.not_admitted = alice.identity.id;
    send_datagram(&alice, &bob, "let me in");
    run_until(stats_of(&bob)->datagrams_rejected[SEAL_BANNED] == 1);
    send_text(&alice, &bob, "let me in");
    run_until(stats_of(&bob)->streams_rejected[SEAL_BANNED] == 1 && alice.failures_count == 1);
    send_text(&bob, &alice, "nor do we talk to it");
    run_until(stats_of(&bob)->streams_rejected[SEAL_BANNED] == 2);
    ck_assert_uint_eq(bob.datagrams_count + bob.messages_count + alice.messages_count, 0);
    node_close(&alice);
    node_close(&bob);
}
END_TEST

/* ---- a captured session */

#define CAPTURED_MAX 256

struct capture {
    int fd; /* Records packets and forwards them to Bob. */
    struct address address;
    uint8_t packets[CAPTURED_MAX][SEAL_DATAGRAM_BYTES_MAX];
    size_t sizes[CAPTURED_MAX];
    size_t count;
};

static void capture_open(struct capture *capture)
{
    *capture = (struct capture){0};
    capture->fd = raw_socket(SOCK_DGRAM | SOCK_NONBLOCK, &capture->address);
}

static void play(struct capture *capture, size_t index, size_t size_bytes, const struct node *to)
{
    struct sockaddr_in sockaddr = raw_name(&to->address);
    ck_assert_int_eq(sendto(capture->fd, capture->packets[index], size_bytes, 0,
                            (struct sockaddr *)&sockaddr, sizeof(sockaddr)),
                     (ssize_t)size_bytes);
}

/* Sends a datagram from Alice to Bob through the capture. */
static void record(struct capture *capture, const char *text, uint64_t to_id)
{
    ck_assert_int_eq(net_send_datagram(alice.net, to_id, &capture->address, text_bytes(text)), 0);
    ssize_t size_bytes;
    do {
        uv_run(&fixture_loop, UV_RUN_NOWAIT);
        size_bytes =
            recv(capture->fd, capture->packets[capture->count], SEAL_DATAGRAM_BYTES_MAX, 0);
    } while (size_bytes < 0);
    capture->sizes[capture->count] = (size_t)size_bytes;
    play(capture, capture->count, (size_t)size_bytes, &bob);
    capture->count++;
}

static uint64_t rejected(struct node *node, enum seal_verdict verdict)
{
    return stats_of(node)->datagrams_rejected[verdict];
}

static void play_all(struct capture *capture, struct node *to, enum seal_verdict verdict,
                     size_t cut_bytes)
{
    uint64_t before = rejected(to, verdict);
    for (size_t i = 0; i < capture->count; i++)
        play(capture, i, capture->sizes[i] - cut_bytes, to);
    run_until(rejected(to, verdict) == before + capture->count);
}

/* Replays every captured packet to Bob, to Carol, back to Alice, and to a member of another
 * cluster. Then replays them truncated, after a restart, and after their key is removed. Each is
 * rejected for the right reason. */
START_TEST(test_a_replayed_session_changes_nothing)
{
    static struct capture capture;
    struct node outsider = {.net = NULL};
    node_open(&alice, 1, NULL);
    node_open(&bob, 1, NULL);
    node_open(&carol, 1, NULL);
    node_open(&outsider, 2, NULL);
    capture_open(&capture);
    for (int i = 0; i < 100; i++) {
        char text[64];
        TEXT_FORMAT(text, "message %d of the session", i);
        record(&capture, text, bob.identity.id);
    }
    run_until(bob.datagrams_count == 100);
    play_all(&capture, &bob, SEAL_REPLAYED, 0);
    play_all(&capture, &carol, SEAL_FORGED, 0);
    play_all(&capture, &alice, SEAL_OWN_PACKET, 0);
    play_all(&capture, &outsider, SEAL_FORGED, 0);
    play_all(&capture, &bob, SEAL_FORGED, 1);
    play_all(&capture, &bob, SEAL_TOO_SHORT, capture.sizes[0] - 20);

    /* Alice restarts and sends a packet, which makes her earlier boot stale. */
    node_close(&alice);
    node_open(&alice, 1, NULL);
    send_datagram(&alice, &bob, "I am back");
    run_until(bob.datagrams_count == 101);
    play_all(&capture, &bob, SEAL_STALE_BOOT, 0);

    uint8_t first = bob.cluster.keys[0].id;
    install(&bob, 90, true);
    drop(&bob, first);
    play_all(&capture, &bob, SEAL_UNKNOWN_KEY, 0);
    ck_assert_uint_eq(bob.datagrams_count, 101);
    ck_assert_uint_eq(carol.datagrams_count + outsider.datagrams_count + alice.datagrams_count, 0);
    ck_assert_uint_eq(bob.duplicates_count + alice.duplicates_count, 0);
    close(capture.fd);
    node_close(&alice);
    node_close(&bob);
    node_close(&carol);
    node_close(&outsider);
}
END_TEST

/* An unaddressed packet can be replayed once to every member until its sender restarts, so it may
 * contain only requests that are safe for anyone to make. */
START_TEST(test_an_unaddressed_packet_is_accepted_once_per_node)
{
    static struct capture capture;
    node_open(&alice, 1, NULL);
    node_open(&bob, 1, NULL);
    node_open(&carol, 1, NULL);
    capture_open(&capture);
    record(&capture, "may I join?", 0);
    run_until(bob.datagrams_count == 1);
    ck_assert(bob.last_to_anyone);
    play(&capture, 0, capture.sizes[0], &carol);
    run_until(carol.datagrams_count == 1);
    play_all(&capture, &bob, SEAL_REPLAYED, 0);
    play_all(&capture, &carol, SEAL_REPLAYED, 0);
    close(capture.fd);
    node_close(&alice);
    node_close(&bob);
    node_close(&carol);
}
END_TEST

static void setup(void)
{
    alice = bob = carol = (struct node){.net = NULL};
}

int main(void)
{
    TCase *cases = tcase_create("keys");
    tcase_add_checked_fixture(cases, setup, NULL);
    tcase_set_timeout(cases, 60);
    tcase_add_test(cases, test_known_and_unknown_packet_keys_are_reported);
    tcase_add_test(cases, test_a_removed_key_closes_its_streams);
    tcase_add_test(cases, test_a_client_is_admitted_while_its_token_is_valid);
    tcase_add_test(cases, test_a_member_behind_nat_admits_the_client_that_it_calls);
    tcase_add_test(cases, test_a_reversed_connection_needs_a_valid_token);
    tcase_add_test(cases, test_other_callers_learn_that_the_client_has_not_joined);
    tcase_add_test(cases, test_traffic_from_a_banned_node_is_rejected_and_counted);
    tcase_add_test(cases, test_a_replayed_session_changes_nothing);
    tcase_add_test(cases, test_an_unaddressed_packet_is_accepted_once_per_node);
    return fixture_run(cases, "node/transport/keys");
}
