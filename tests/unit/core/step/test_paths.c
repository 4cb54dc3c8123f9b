/* Paths to peers whose links work only in part (proto/gossip.md 2.2 and 2.3). */
#include <string.h>

#include "base/bytes.h"
#include "base/hash.h"
#include "base/text.h"
#include "shoal/coordinator.h"
#include "src/core/step/members/detour.h"
#include "src/core/step/members/relay_and_tcp_fallback.h"
#include "tests/unit/core/step/cluster.h"

#define KEYS_COUNT 12

static struct cluster c;

static void sign(const void *context, struct bytes statement,
                 uint8_t ret_signature[static SIGNER_SIGNATURE_BYTES])
{
    const uint64_t hash = hash64(statement.data, statement.size_bytes, *(const uint64_t *)context);
    memset(ret_signature, 0, SIGNER_SIGNATURE_BYTES);
    memcpy(ret_signature, &hash, sizeof(hash));
}

static bool verify(const void *context, uint64_t node, struct bytes public_key,
                   struct bytes statement, struct bytes signature)
{
    uint8_t expected[SIGNER_SIGNATURE_BYTES];
    sign(&node, statement, expected);
    return bytes_equal(signature, (struct bytes){expected, sizeof(expected)});
}

static void begin(void)
{
    cluster_init(&c, 3, 1000);
    for (size_t i = 0; i < 3; i++) {
        c.peers[i].signer = (struct signer){&c.peers[i].node, sign, verify};
        cluster_start(&c, i);
    }
    cluster_agree(&c, 10000);
    cluster_run(&c, 31000);
}

static void end(void)
{
    cluster_fini(&c);
}

/* Peer 0 writes objects, of which every other one needs a stream. Returns how many of their keys
 * peer 2 coordinates afterward. */
static size_t expect_writes(enum core_ack ack)
{
    char keys[KEYS_COUNT][40];
    size_t coordinated_count = 0;
    for (size_t i = 0; i < KEYS_COUNT; i++) {
        buf_auto_t body = BUF_INIT;
        buf_printf(&body, "{\"a\":\"%0*d\"}", i % 2 == 0 ? 1 : 100000, 0);
        TEXT_FORMAT(keys[i], "configmaps/default/c%d", (int)++c.requests);
        const struct core_request request = {.id = c.requests,
                                             .verb = CORE_CREATE,
                                             .key = keys[i],
                                             .body = bytes_of_buf(&body),
                                             .ack = ack,
                                             .commit = CORE_COMMIT_COORDINATED};
        cluster_step(&c, 0, &(struct event){.kind = EVENT_REQUEST, .request = request});
    }
    cluster_run(&c, 5000);
    for (size_t i = 0; i < KEYS_COUNT; i++) {
        const struct response *response = cluster_response(&c, c.requests - i);
        ck_assert_ptr_nonnull(response);
        ck_assert_msg(response->code == ERROR_NONE, "%s", response->text);
        coordinated_count += core_coordinator(c.peers[0].core, keys[i]) == c.peers[2].node;
    }
    return coordinated_count;
}

START_TEST(streams_replace_datagrams_only_while_udp_is_blocked)
{
    c.peers[2].blocks_udp = true;
    ck_assert_uint_gt(expect_writes(CORE_ACK_ALL), 0);
    c.peers[2].blocks_udp = false;
    cluster_run(&c, 10000);
    const uint64_t stream_bytes = c.peers[2].stream_bytes;
    cluster_run(&c, 10000);
    ck_assert_uint_eq(c.peers[2].stream_bytes, stream_bytes);
}
END_TEST

START_TEST(a_node_coordinates_only_while_it_has_streams)
{
    c.peers[2].blocks_tcp = true;
    ck_assert_uint_eq(expect_writes(CORE_ACK_MAJORITY), 0);
    struct core_member member;
    ck_assert(core_member(c.peers[0].core, c.peers[2].node, &member));
    ck_assert_int_eq(member.status, CORE_MEMBER_ALIVE);
    c.peers[2].blocks_tcp = false;
    cluster_agree(&c, 30000);
    ck_assert_uint_gt(expect_writes(CORE_ACK_ALL), 0);
}
END_TEST

START_TEST(a_node_that_only_sends_blocks_no_write)
{
    c.cut[0][2] = c.cut[1][2] = c.peers[2].blocks_tcp = true;
    ck_assert_uint_eq(expect_writes(CORE_ACK_MAJORITY), 0);
}
END_TEST

START_TEST(every_protocol_uses_the_relay)
{
    cluster_cut(&c, 0, 2, true);
    ck_assert_uint_gt(expect_writes(CORE_ACK_ALL), 0);
}
END_TEST

/* Returns how long peer 0 takes to find a relay after its link to peer 2 fails. */
static uint64_t search_ms(uint64_t late_ms)
{
    struct core *core = c.peers[0].core;
    const uint64_t start_ms = c.now_ms;
    for (int i = 0; i < 10; i++)
        batches_note_late_timer(core->batches, cluster_now(&c, 0).boot_ms, late_ms);
    cluster_cut(&c, 0, 2, true);
    path_doubt(core, c.peers[2].node);
    while (!path_relays_streams(core, c.peers[2].node)) {
        ck_assert_uint_lt(c.now_ms, start_ms + 10000);
        cluster_run(&c, 10);
    }
    return c.now_ms - start_ms;
}

/* Otherwise late responses start searches, whose signed probes make all responses later. */
START_TEST(an_overloaded_node_searches_more_slowly)
{
    const uint64_t idle_ms = search_ms(0);
    end();
    begin();
    ck_assert_uint_gt(search_ms(250), 4 * idle_ms);
    ck_assert_uint_gt(expect_writes(CORE_ACK_ALL), 0);
}
END_TEST

/* Returns how many bytes peer 0 sends when peer 1 passes it a ping in the name of `origin`. */
static uint64_t pass_ping(size_t origin, size_t target)
{
    const uint8_t forged[SIGNER_SIGNATURE_BYTES] = {0};
    const uint64_t sent_bytes = c.peers[0].datagram_bytes;
    buf_auto_t ping = BUF_INIT, packet = BUF_INIT;
    wire_put_ping(&ping, &(struct wire_ping){.seq = 1});
    wire_put_detour(&packet, &(struct wire_detour){.origin = c.peers[origin].node,
                                                   .target = c.peers[target].node,
                                                   .payload = bytes_of_buf(&ping),
                                                   .signature = {forged, sizeof(forged)}});
    cluster_step(&c, 0,
                 &(struct event){.kind = EVENT_DATAGRAM,
                                 .node = c.peers[1].node,
                                 .address = {.ip = {[15] = 2}, .port = 7600},
                                 .payload = bytes_of_buf(&packet)});
    return c.peers[0].datagram_bytes - sent_bytes;
}

START_TEST(a_relay_can_neither_forge_a_payload_nor_add_a_hop)
{
    ck_assert_uint_gt(pass_ping(1, 0), 0);
    ck_assert_uint_gt(pass_ping(1, 2), 0);
    ck_assert_uint_eq(pass_ping(2, 0), 0);
    ck_assert_uint_eq(pass_ping(2, 1), 0);
}
END_TEST

/* Peer 1 sends every combination of nodes and flags, also wrapped twice. */
START_TEST(absurd_detours_and_probes_do_no_lasting_harm)
{
    const uint64_t nodes[] = {c.peers[0].node, c.peers[1].node, c.peers[2].node, 7};
    for (unsigned i = 0; i < 1u << 13; i++) {
        buf_auto_t packet = BUF_INIT;
        wire_put_path_probe(&packet, &(struct wire_path_probe){.relay = nodes[i & 3],
                                                               .is_stream = i >> 2 & 1,
                                                               .is_response = i >> 3 & 1,
                                                               .is_repeated = i >> 4 & 1,
                                                               .sent_ms = UINT32_MAX});
        wire_put_dial_back(&packet,
                           &(struct wire_dial_back){.has_address = true, .address.port = 1});
        for (unsigned depth = i >> 5 & 3; depth > 0; depth--) {
            buf_auto_t inner = packet;
            packet = BUF_INIT;
            wire_put_detour(&packet, &(struct wire_detour){.origin = nodes[i >> 7 & 3],
                                                           .target = nodes[i >> 9 & 3],
                                                           .payload = bytes_of_buf(&inner),
                                                           .is_stream = i >> 11 & 1});
        }
        cluster_step(&c, 0,
                     &(struct event){.kind = i >> 12 ? EVENT_STREAM : EVENT_DATAGRAM,
                                     .node = c.peers[1].node,
                                     .address = {.ip = {[15] = 2}, .port = 7600},
                                     .payload = bytes_of_buf(&packet)});
    }
    (void)expect_writes(CORE_ACK_MAJORITY);
}
END_TEST

START_TEST(the_overhead_of_a_detour_is_bounded)
{
    const uint8_t zeros[DATAGRAM_BYTES_MAX - DETOUR_BYTES_MAX] = {0};
    buf_auto_t packet = BUF_INIT;
    wire_put_detour(&packet, &(struct wire_detour){.origin = UINT64_MAX,
                                                   .target = UINT64_MAX,
                                                   .payload = {zeros, sizeof(zeros)},
                                                   .is_stream = true,
                                                   .signature = {zeros, SIGNER_SIGNATURE_BYTES}});
    ck_assert_uint_le(packet.size_bytes, DATAGRAM_BYTES_MAX);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("core/step/paths");
    TCase *tcase = tcase_create("paths");
    tcase_set_timeout(tcase, 120);
    tcase_add_checked_fixture(tcase, begin, end);
    tcase_add_test(tcase, streams_replace_datagrams_only_while_udp_is_blocked);
    tcase_add_test(tcase, a_node_coordinates_only_while_it_has_streams);
    tcase_add_test(tcase, a_node_that_only_sends_blocks_no_write);
    tcase_add_test(tcase, every_protocol_uses_the_relay);
    tcase_add_test(tcase, an_overloaded_node_searches_more_slowly);
    tcase_add_test(tcase, a_relay_can_neither_forge_a_payload_nor_add_a_hop);
    tcase_add_test(tcase, absurd_detours_and_probes_do_no_lasting_harm);
    tcase_add_test(tcase, the_overhead_of_a_detour_is_bounded);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed_count = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed_count == 0 ? 0 : 1;
}
