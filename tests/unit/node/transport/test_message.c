/* Tests stream messages, including connection limits and protocol violations. */
#include "base/array.h"
#include "base/text.h"
#include "tests/lib/privileges.h"
#include "tests/unit/node/transport/rogue.h"

static struct node alice;
static struct node bob;

static void open_both(void)
{
    node_open(&alice, 1, NULL);
    node_open(&bob, 1, NULL);
}

static void close_both(void)
{
    node_close(&alice);
    node_close(&bob);
}

static void send_text(struct node *from, uint64_t to_id, const struct address *to, const char *text)
{
    ck_assert_msg(net_send_stream_message(from->net, to_id, to, text_bytes(text), &fixture_error) ==
                      0,
                  "%s", fixture_error.message);
}

START_TEST(messages_of_every_size_arrive_whole)
{
    static const size_t sizes[] = {
        0, 1, 65534, 65535, 65536, 131070, 131071, 1 << 20, NET_MESSAGE_BYTES_MAX};
    open_both();
    bob.echoes = true;
    uint8_t *data = malloc(NET_MESSAGE_BYTES_MAX);
    for (size_t i = 0; i < NET_MESSAGE_BYTES_MAX; i++)
        data[i] = (uint8_t)(i * 2654435761u >> 13);
    for (unsigned i = 0; i < ARRAY_LENGTH(sizes); i++) {
        struct bytes message = {data, sizes[i]};
        ck_assert_int_eq(net_send_stream_message(alice.net, bob.identity.id, &bob.address, message,
                                                 &fixture_error),
                         0);
        run_until(alice.messages_count == i + 1);
        ck_assert_uint_eq(bob.last_payload.size_bytes, sizes[i]);
        ck_assert_uint_eq(alice.last_payload.size_bytes, sizes[i]);
        ck_assert(sizes[i] == 0 || memcmp(alice.last_payload.data, data, sizes[i]) == 0);
        ck_assert_uint_eq(alice.last_from, bob.identity.id);
        ck_assert_uint_eq(bob.last_from, alice.identity.id);
    }
    free(data);
    /* All messages and responses used one connection. */
    ck_assert_uint_eq(stats_of(&alice)->streams_opened, 1);
    ck_assert_uint_eq(stats_of(&bob)->streams_opened, 0);
    ck_assert_uint_eq(stats_of(&bob)->streams_accepted, 1);
    ck_assert_uint_eq(stats_of(&alice)->connections_count, 1);
    close_both();
}
END_TEST

START_TEST(many_messages_keep_their_order)
{
    open_both();
    for (int i = 0; i < 200; i++) {
        char text[16];
        TEXT_FORMAT(text, "%d", i);
        send_text(&alice, bob.identity.id, &bob.address, text);
    }
    /* Messages arrive in order, so the last one seen has the highest number. */
    for (int i = 0; i < 200; i++) {
        run_until(bob.messages_count > (unsigned)i);
        ck_assert_int_eq(atoi(buf_text(&bob.last_payload)), (int)bob.messages_count - 1);
    }
    ck_assert_uint_eq(stats_of(&alice)->streams_opened, 1);
    close_both();
}
END_TEST

START_TEST(a_seed_is_reached_by_address_alone)
{
    open_both();
    send_text(&alice, 0, &bob.address, "who are you?");
    send_text(&alice, 0, &bob.address, "and again");
    run_until(bob.messages_count == 2);
    /* Both sides can now use the same connection by ID. */
    send_text(&alice, bob.identity.id, &bob.address, "hello");
    send_text(&bob, alice.identity.id, &alice.address, "hello");
    run_until(bob.messages_count == 3 && alice.messages_count == 1);
    ck_assert_uint_eq(stats_of(&alice)->streams_opened + stats_of(&bob)->streams_opened, 1);
    close_both();
}
END_TEST

START_TEST(failures_are_reported_once_with_their_reason)
{
    struct node carol = {.net = NULL};
    open_both();
    node_open(&carol, 9, NULL);
    struct address nobody;
    int fd = raw_socket(SOCK_STREAM, &nobody);
    close(fd);

    send_text(&alice, 77, &nobody, "one");
    send_text(&alice, 77, &nobody, "two");
    run_until(alice.failures_count == 1);
    ck_assert_uint_eq(alice.failed_id, 77);
    ck_assert(address_equal(&alice.failed_address, &nobody));
    ck_assert_int_eq(alice.failed_error.errnum, ECONNREFUSED);

    send_text(&alice, carol.identity.id, &carol.address, "another cluster");
    run_until(alice.failures_count == 2);
    ck_assert_int_eq(alice.failed_error.code, ERROR_DENIED);
    ck_assert_uint_eq(stats_of(&carol)->streams_rejected[SEAL_FORGED], 1);
    ck_assert_uint_eq(carol.messages_count, 0);

    send_text(&alice, 12345, &bob.address, "for somebody else");
    run_until(alice.failures_count == 3);
    ck_assert_int_eq(alice.failed_error.code, ERROR_UNAVAILABLE);
    ck_assert_ptr_nonnull(strstr(alice.failed_error.message, "no longer node 0000000000003039"));

    send_text(&alice, 0, &alice.address, "myself");
    run_until(alice.failures_count == 4);
    ck_assert_msg(strstr(alice.failed_error.message, "own address") != NULL, "%s",
                  alice.failed_error.message);
    ck_assert_uint_eq(bob.messages_count, 0);
    ck_assert_uint_eq(alice.messages_count, 0);
    node_close(&carol);
    close_both();
}
END_TEST

START_TEST(an_invalid_address_is_reported_from_the_loop)
{
    struct address nowhere;
    open_both();
    ck_assert_int_eq(address_parse("255.255.255.255:1", 0, &nowhere, &fixture_error), 0);
    send_text(&alice, 5, &nowhere, "x");
    ck_assert_uint_eq(alice.failures_count, 0);
    run_until(alice.failures_count == 1);
    close_both();
}
END_TEST

START_TEST(a_peer_that_dies_mid_message_is_detected_and_reconnected)
{
    open_both();
    send_text(&alice, bob.identity.id, &bob.address, "first");
    run_until(bob.messages_count == 1);
    uint8_t *data = calloc(1, NET_MESSAGE_BYTES_MAX);
    struct bytes large = {data, NET_MESSAGE_BYTES_MAX};
    for (int i = 0; i < 3; i++)
        ck_assert_int_eq(net_send_stream_message(alice.net, bob.identity.id, &bob.address, large,
                                                 &fixture_error),
                         0);
    free(data);
    run_until(stats_of(&bob)->stream_bytes_in > 200000);
    node_close(&bob);
    run_until(alice.failures_count == 1);
    ck_assert_uint_eq(alice.failed_id, bob.identity.id);
    bob.messages_count = 0;
    node_open(&bob, 1, NULL);
    send_text(&alice, bob.identity.id, &bob.address, "welcome back");
    run_until(bob.messages_count == 1);
    ck_assert_str_eq(buf_text(&bob.last_payload), "welcome back");
    ck_assert_uint_eq(alice.failures_count, 1);
    close_both();
}
END_TEST

/* A peer that loses power closes nothing. Here, `bob` stays open in place of its old connection. */
START_TEST(a_restarted_peer_is_answered_on_its_new_connection)
{
    open_both();
    send_text(&alice, bob.identity.id, &bob.address, "first");
    run_until(bob.messages_count == 1);
    struct node restarted = {.identity = bob.identity};
    node_open(&restarted, 1, NULL);
    alice.echoes = true;
    send_text(&restarted, alice.identity.id, &alice.address, "I am back");
    run_until(restarted.messages_count + bob.messages_count == 2);
    ck_assert_uint_eq(restarted.messages_count, 1);
    node_close(&restarted);
    close_both();
}
END_TEST

START_TEST(a_slow_peer_fills_the_queue_and_nothing_else)
{
    open_both();
    uint8_t *data = calloc(1, NET_MESSAGE_BYTES_MAX);
    struct bytes large = {data, NET_MESSAGE_BYTES_MAX - 100};
    unsigned sent_count = 0;
    /* The loop is not running, so nothing is sent. */
    while (net_send_stream_message(alice.net, bob.identity.id, &bob.address, large,
                                   &fixture_error) == 0)
        sent_count++;
    ck_assert_int_eq(fixture_error.code, ERROR_LIMIT);
    ck_assert_uint_eq(sent_count, 4);
    run_until(bob.messages_count == sent_count);
    ck_assert_int_eq(
        net_send_stream_message(alice.net, bob.identity.id, &bob.address, large, &fixture_error),
        0);
    run_until(bob.messages_count == sent_count + 1);
    free(data);
    unsigned small_count = 0;
    while (net_send_stream_message(alice.net, 4711, &bob.address, text_bytes("x"),
                                   &fixture_error) == 0)
        small_count++;
    ck_assert_uint_eq(small_count, NET_QUEUE_MESSAGES_MAX);
    close_both();
}
END_TEST

START_TEST(an_idle_connection_closes_cleanly)
{
    open_both();
    send_text(&alice, bob.identity.id, &bob.address, "one");
    run_until(bob.messages_count == 1);
    pass_time(IDLE_TIMEOUT_MS);
    run_until(stats_of(&alice)->connections_count == 0 && stats_of(&bob)->connections_count == 0);
    ck_assert_uint_eq(alice.failures_count + bob.failures_count, 0);
    send_text(&bob, alice.identity.id, &alice.address, "two");
    run_until(alice.messages_count == 1);
    ck_assert_uint_eq(stats_of(&bob)->streams_opened, 1);
    close_both();
}
END_TEST

START_TEST(a_forgotten_peer_is_disconnected_silently)
{
    open_both();
    send_text(&alice, bob.identity.id, &bob.address, "one");
    run_until(bob.messages_count == 1);
    net_forget_peer(alice.net, bob.identity.id);
    run_until(stats_of(&bob)->connections_count == 0);
    ck_assert_uint_eq(alice.failures_count, 0);
    send_text(&alice, bob.identity.id, &bob.address, "never sent");
    net_forget_peer(alice.net, bob.identity.id);
    ck_assert_uint_eq(stats_of(&alice)->connections_count, 0);
    close_both();
}
END_TEST

/* Connects and sends only the first byte of a hello. */
static int half_connect(const struct address *from, const struct address *to)
{
    struct sockaddr_in name = {.sin_family = AF_INET};
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    memcpy(&name.sin_addr, from->ip + 12, 4);
    ck_assert_int_eq(bind(fd, (struct sockaddr *)&name, sizeof(name)), 0);
    name = raw_name(to);
    ck_assert_int_eq(connect(fd, (struct sockaddr *)&name, sizeof(name)), 0);
    ck_assert_int_eq(write(fd, "\x02", 1), 1);
    return fd;
}

/* A flood of incomplete handshakes displaces only others from the same source, or from the same
 * flood if it has many sources. */
START_TEST(incomplete_handshakes_expire_and_block_no_peer)
{
    enum { SOURCES = NET_HANDSHAKES_MAX / NET_HANDSHAKES_PER_SOURCE_MAX + 2 };
    int fds[SOURCES][NET_HANDSHAKES_PER_SOURCE_MAX + 2];
    struct address from;
    ck_assert_int_eq(address_parse("127.0.9.0", 0, &from, &fixture_error), 0);
    open_both();
    for (size_t i = 0; i < SOURCES; i++) {
        from.ip[15] = (uint8_t)(i + 1);
        for (size_t j = 0; j < NET_HANDSHAKES_PER_SOURCE_MAX + 2; j++)
            fds[i][j] = half_connect(&from, &bob.address);
        if (i == 0) {
            run_until(stats_of(&bob)->connections_count == NET_HANDSHAKES_PER_SOURCE_MAX);
            run_until(stats_of(&bob)->streams_over_limit == 2);
        }
    }
    send_text(&alice, bob.identity.id, &bob.address, "let me in");
    run_until(bob.messages_count == 1);
    ck_assert_uint_le(stats_of(&bob)->connections_count, NET_HANDSHAKES_MAX + 1);
    pass_time(SETUP_TIMEOUT_MS);
    run_until(stats_of(&bob)->connections_count == 1);
    ck_assert_uint_gt(stats_of(&bob)->streams_timed_out, 0);
    for (size_t i = 0; i < SOURCES; i++)
        for (size_t j = 0; j < NET_HANDSHAKES_PER_SOURCE_MAX + 2; j++)
            close(fds[i][j]);
    ck_assert_uint_eq(bob.failures_count, 0);
    close_both();
}
END_TEST

/* An eavesdropper can repeat a valid hello, and then withhold the proof. */
START_TEST(replayed_hellos_block_no_peer)
{
    enum { CONNECTIONS = 8 };
    struct seal_handshake handshake;
    uint8_t hello[SEAL_HANDSHAKE_HELLO_BYTES], response[SEAL_HANDSHAKE_RESPONSE_BYTES];
    struct rogue replays[CONNECTIONS];
    node_open(&alice, 1, NULL);
    node_open(&bob, 1, &(struct net_config){.connections_max = CONNECTIONS});
    const struct seal_handshake_config config = {
        .cluster = &alice.cluster, .identity = &alice.identity, .purpose = SEAL_PURPOSE_GOSSIP};
    seal_handshake_init_initiator(&handshake, &config, (const uint8_t[32]){0x70}, hello);
    for (size_t i = 0; i < CONNECTIONS; i++) {
        replays[i].fd = raw_connect(&bob.address);
        ck_assert(rogue_write(&replays[i], hello, sizeof(hello)));
        ck_assert(rogue_read(&replays[i], response, sizeof(response)));
    }
    struct node *from = _i == 0 ? &alice : &bob, *to = _i == 0 ? &bob : &alice;
    send_text(from, to->identity.id, &to->address, "let me through");
    run_until(to->messages_count + from->failures_count == 1);
    ck_assert_uint_eq(to->messages_count, 1);
    ck_assert_uint_eq(stats_of(&bob)->connections_count, CONNECTIONS);
    ck_assert(!rogue_read(&replays[0], response, 1));
    for (size_t i = 0; i < CONNECTIONS; i++)
        close(replays[i].fd);
    close_both();
}
END_TEST

/* Traffic from a blocked subnet reaches neither socket. */
START_TEST(a_subnet_is_blocked)
{
    struct address subnet;
    struct address outside;
    struct sockaddr_in name = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(0x7f000907)};
    int stream = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    int datagram = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    ck_assert_int_eq(address_parse("127.0.9.0", 0, &subnet, &fixture_error), 0);
    ck_assert_int_eq(address_parse("127.0.10.1", 0, &outside, &fixture_error), 0);
    open_both();
    ck_assert_int_eq(net_block_subnet(bob.net, &subnet, 24, &fixture_error), 0);
    ck_assert_int_eq(bind(stream, (struct sockaddr *)&name, sizeof(name)), 0);
    ck_assert_int_eq(bind(datagram, (struct sockaddr *)&name, sizeof(name)), 0);
    struct sockaddr_in to = raw_name(&bob.address);
    ck_assert_int_eq(connect(stream, (struct sockaddr *)&to, sizeof(to)), -1);
    raw_send(datagram, &bob.address, "noise", 5);
    int other = half_connect(&outside, &bob.address);
    run_until(stats_of(&bob)->connections_count == 1);
    ck_assert_uint_eq(stats_of(&bob)->datagram_bytes_in, 0);
    close(stream);
    close(datagram);
    close(other);
    close_both();
}
END_TEST

START_TEST(noise_on_the_stream_port_is_counted_and_closed)
{
    static const struct {
        const char *bytes;
        size_t size_bytes;
        enum seal_verdict verdict;
    } cases[] = {
        {"GET / HTTP/1.1\r\n\r\n", 18, SEAL_BAD_VERSION},
        {"\x16\x03\x01", 3, SEAL_BAD_VERSION},
        {"\x01\x01", 2, SEAL_BAD_VERSION},
        {"\x02\x09zzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzz", 60,
         SEAL_UNKNOWN_KEY},
        {"\x02\x01zzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzz", 60, SEAL_FORGED},
    };
    open_both();
    for (size_t i = 0; i < ARRAY_LENGTH(cases); i++) {
        uint64_t before = stats_of(&bob)->streams_rejected[cases[i].verdict];
        int fd = raw_connect(&bob.address);
        ck_assert_int_eq(write(fd, cases[i].bytes, cases[i].size_bytes),
                         (ssize_t)cases[i].size_bytes);
        run_until(stats_of(&bob)->streams_rejected[cases[i].verdict] == before + 1);
        char reply = 0;
        ck_assert_int_le(read(fd, &reply, 1), 0); /* The server sends nothing back. */
        close(fd);
    }
    close_both();
}
END_TEST

START_TEST(too_many_connections_are_rejected_on_both_sides)
{
    struct node crowd[4] = {{.net = NULL}};
    struct net_config small = {.connections_max = 2};
    node_open(&bob, 1, &small);
    for (int i = 0; i < 4; i++)
        node_open(&crowd[i], 1, &small);
    for (int i = 0; i < 2; i++)
        send_text(&crowd[i], bob.identity.id, &bob.address, "first come");
    run_until(bob.messages_count == 2);
    send_text(&crowd[2], bob.identity.id, &bob.address, "too late");
    run_until(crowd[2].failures_count == 1);
    ck_assert_uint_eq(bob.messages_count, 2);
    ck_assert_uint_eq(stats_of(&bob)->streams_over_limit, 1);
    ck_assert_int_eq(net_send_stream_message(bob.net, crowd[3].identity.id, &crowd[3].address,
                                             text_bytes("x"), &fixture_error),
                     -1);
    ck_assert_int_eq(fixture_error.code, ERROR_LIMIT);
    for (int i = 0; i < 4; i++)
        node_close(&crowd[i]);
    node_close(&bob);
}
END_TEST

START_TEST(a_member_that_violates_the_protocol_is_disconnected)
{
    struct rogue rogue = {.fd = -1};
    open_both();
    const struct net_stats *stats = stats_of(&bob);

    rogue_open(&rogue, &bob.address, SEAL_PURPOSE_GOSSIP);
    ck_assert(rogue_chunk(&rogue, SEAL_CHUNK_END, 100));
    run_until(bob.messages_count == 1); /* It is accepted as a member. */
    ck_assert(rogue_write(&rogue, (const uint8_t *)"\0\1 noise instead of a frame", 27));
    run_until(stats->streams_rejected[SEAL_FORGED] == 1);
    rogue_sees_the_end(&rogue);

    rogue_open(&rogue, &bob.address, SEAL_PURPOSE_GOSSIP);
    ck_assert(rogue_chunk(&rogue, SEAL_CHUNK_FIN, 5));
    run_until(stats->streams_rejected[SEAL_BAD_FLAGS] == 1);
    rogue_sees_the_end(&rogue);

    /* An endless message is aborted at the limit, and its memory is freed. */
    rogue_open(&rogue, &bob.address, SEAL_PURPOSE_GOSSIP);
    size_t sent_bytes = 0;
    while (sent_bytes < 4 * NET_MESSAGE_BYTES_MAX &&
           rogue_chunk(&rogue, SEAL_CHUNK_PART, SEAL_CHUNK_PLAIN_BYTES_MAX))
        sent_bytes += SEAL_CHUNK_PLAIN_BYTES_MAX;
    run_until(stats->streams_rejected[SEAL_TOO_LONG] == 1);
    rogue_sees_the_end(&rogue);

    /* A message that is interrupted by a disconnect is never delivered. */
    rogue_open(&rogue, &bob.address, SEAL_PURPOSE_GOSSIP);
    ck_assert(rogue_chunk(&rogue, SEAL_CHUNK_PART, 1000));
    close(rogue.fd);
    run_until(stats_of(&bob)->connections_count == 0);
    ck_assert_uint_eq(bob.messages_count, 1);
    ck_assert_uint_eq(bob.failures_count, 0);
    send_text(&alice, bob.identity.id, &bob.address, "business as usual");
    run_until(bob.messages_count == 2);
    close_both();
}
END_TEST

int main(void)
{
    TCase *cases = tcase_create("message");
    tcase_add_test(cases, messages_of_every_size_arrive_whole);
    tcase_add_test(cases, many_messages_keep_their_order);
    tcase_add_test(cases, a_seed_is_reached_by_address_alone);
    tcase_add_test(cases, failures_are_reported_once_with_their_reason);
    tcase_add_test(cases, an_invalid_address_is_reported_from_the_loop);
    tcase_add_test(cases, a_peer_that_dies_mid_message_is_detected_and_reconnected);
    tcase_add_test(cases, a_restarted_peer_is_answered_on_its_new_connection);
    tcase_add_test(cases, a_slow_peer_fills_the_queue_and_nothing_else);
    tcase_add_test(cases, an_idle_connection_closes_cleanly);
    tcase_add_test(cases, a_forgotten_peer_is_disconnected_silently);
    tcase_add_test(cases, incomplete_handshakes_expire_and_block_no_peer);
    tcase_add_loop_test(cases, replayed_hellos_block_no_peer, 0, 2);
    ADD_PRIVILEGED_TEST(cases, a_subnet_is_blocked); /* Some kernels restrict socket filters. */
    tcase_add_test(cases, noise_on_the_stream_port_is_counted_and_closed);
    tcase_add_test(cases, too_many_connections_are_rejected_on_both_sides);
    tcase_add_test(cases, a_member_that_violates_the_protocol_is_disconnected);
    return fixture_run(cases, "node/transport/message");
}
