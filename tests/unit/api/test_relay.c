/* Tests what a node writes to peer tunnels for arbitrary client input. */
#include <check.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "api/peer_target.h"
#include "base/array.h"
#include "base/bytes.h"
#include "base/text.h"
#include "src/api/api_internal.h"
#include "src/api/changes/changes.h"
#include "tests/unit/api/client.h"

#define UPGRADE "Connection: Upgrade\r\nUpgrade: SPDY/3.1\r\n"
#define SECOND  "GET /api/v1/secrets HTTP/1.1\r\nHost: x\r\n\r\n"

static struct rig rig;
static struct rig_connection client;
static struct api_peer_callbacks peer; /* Callbacks of the most recently opened tunnel. */
static struct buf sent;                /* Bytes written to that tunnel. */
static enum error_code write_failure;  /* Of the next writes to that tunnel. */
static char authorization[100];

static int peer_open(void *context, uint64_t node, const struct api_peer_callbacks *callbacks,
                     void **ret_peer, struct error *error)
{
    peer = *callbacks;
    *ret_peer = &peer;
    buf_clear(&sent);
    return 0;
}

static int peer_write(void *context, void *tunnel, struct bytes data, struct error *error)
{
    if (write_failure != ERROR_NONE)
        return error_set(error, write_failure, "cannot write");
    buf_append(&sent, data.data, data.size_bytes);
    return 0;
}

static bool peer_is_writable(void *context, void *tunnel)
{
    return true;
}

static void peer_sends(const char *text)
{
    peer.on_data(peer.context, (struct bytes){(const uint8_t *)text, strlen(text)});
    api_flush(rig.api);
}

static void add_node(uint32_t incarnation)
{
    struct buf payload = BUF_INIT;
    struct wire_member member;
    wire_member_init(&member);
    member.node = 0x22;
    member.generation = 1;
    member.incarnation = incarnation;
    member.name = (struct bytes){(const uint8_t *)"n2", 2};
    member.address =
        (struct wire_address){.ip = {[10] = 0xff, [11] = 0xff, [12] = 10, [15] = 2}, .port = 7600};
    wire_put_member(&payload, &member);
    rig_datagram(&rig, member.node, (struct bytes){payload.data, payload.size_bytes});
    buf_fini(&payload);
}

static void setup(void)
{
    struct response response;
    sent = BUF_INIT;
    write_failure = ERROR_NONE;
    rig_init(&rig);
    rig.host.peers.open = peer_open;
    rig.host.peers.write = peer_write;
    rig.host.peers.is_writable = peer_is_writable;
    EXPECT(&rig, "POST", "/shoal/v1/access",
           "{\"name\":\"alice\",\"role\":\"view\",\"namespace\":\"default\"}", 200, &response);
    TEXT_FORMAT(authorization, "Authorization: Bearer %s\r\n", at(&response, "token"));
    response_free(&response);
    add_node(0);
    rig_connect_as(&rig, &client, RIG_GUARDED);
}

static void teardown(void)
{
    rig_hang_up(&client);
    buf_fini(&sent);
    rig_fini(&rig);
}

static void get(const char *url, const char *headers, const char *body)
{
    char all[400];
    TEXT_FORMAT(all, "%s%s", authorization, headers);
    put_request(&client, "GET", url, all, body);
}

/* Requests the logs of a deleted pod. Another node has them, so the request is forwarded. */
static void get_logs(const char *query, const char *headers, const char *body)
{
    char url[200];
    TEXT_FORMAT(url, PODS "/%%77eb/log%s", query);
    get(url, headers, body);
    TEXT_FORMAT(url,
                "GET /shoal/v1/ended?namespace=default&name=web&scope=%s HTTP/1.1\r\n"
                "Host: shoal\r\nConnection: close\r\n\r\n",
                rig.api->host.cluster_id);
    ck_assert_str_eq(buf_text(&sent), url);
    peer_sends("HTTP/1.1 200 OK\r\n\r\n{\"node\":\"22\",\"ended\":5}");
    peer.on_closed(peer.context, NULL);
    api_flush(rig.api);
}

START_TEST(a_proxy_request_is_forwarded_without_credentials)
{
    struct rig_connection root;
    rig_connect(&rig, &root);
    put_request(&root, "GET", "/api/v1/nodes/n2/proxy/metrics?a=%0D",
                "Authorization: Bearer secret\r\nShoal-User: x\r\nX-Own: 1\r\n", "");
    ck_assert_ptr_nonnull(strstr(buf_text(&sent), "GET /api/v1/nodes/n2/proxy/metrics?a=%0D HTTP"));
    ck_assert_ptr_nonnull(strstr(buf_text(&sent), "\r\nX-Own: 1\r\n"));
    ck_assert_ptr_null(strstr(buf_text(&sent), "secret"));
    ck_assert_ptr_null(strstr(buf_text(&sent), "Shoal-User: x"));
    rig_hang_up(&root);
}
END_TEST

START_TEST(a_forwarded_request_is_rebuilt_and_names_its_user)
{
    get_logs("?container=a%0D%0Ab+%26c", "Shoal-User: admin * x\r\n", "");
    ck_assert_str_eq(
        buf_text(&sent),
        "GET " PODS "/web/log?container=a%0D%0Ab%20%26c HTTP/1.1\r\nHost: shoal\r\n"
        "Shoal-User: view default alice\r\nShoal-Creators: 202020202020202\r\n"
        "Connection: close\r\nContent-Type: application/json\r\nContent-Length: 0\r\n\r\n");
}
END_TEST

/* Starts a watch over WebSocket from a revision that the other node has issued. */
static void watch_at_peer(const char *headers)
{
    char url[200], all[300];
    uint64_t revision = RIG_WALL_0 << 16;
    while (revision_issuer(rig.api, revision) != 0x22)
        ck_assert_uint_ne(++revision & 0xffff, 0);
    TEXT_FORMAT(url, PODS "?watch=true&resourceVersion=%" PRIu64, revision);
    TEXT_FORMAT(all, "Connection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Key: a2V5\r\n%s",
                headers);
    get(url, all, "");
    ck_assert_ptr_nonnull(strstr(buf_text(&sent), "\r\nUpgrade: websocket\r\n"));
}

START_TEST(a_forwarded_upgrade_keeps_the_headers_that_the_api_reads)
{
    static const char headers[] =
        "Accept: application/json;as=Table;v=v1;g=meta.k8s.io\r\nUser-Agent: browser\r\n";
    watch_at_peer(headers);
    ck_assert_ptr_nonnull(strstr(buf_text(&sent), headers));
    ck_assert_ptr_null(strstr(buf_text(&sent), "Content-Length"));
}
END_TEST

START_TEST(a_token_among_the_subprotocols_is_not_forwarded)
{
    watch_at_peer(
        "Sec-WebSocket-Protocol: a, base64url.bearer.authorization.k8s.io.c2VjcmV0, b\r\n");
    ck_assert_ptr_null(strstr(buf_text(&sent), "c2VjcmV0"));
    ck_assert_ptr_nonnull(strstr(buf_text(&sent), "\r\nSec-WebSocket-Protocol: a,b\r\n"));
}
END_TEST

static const struct {
    const char *first, *rest; /* The response, in two fragments. */
    const char *forwarded;
} responses[] = {
    {"HTTP/1.1 10", "1 Switching Protocols\r\n\r\n", SECOND "later"},
    {"HTTP/1.1 2", "00 OK\r\n\r\nHTTP/1.1 101 Switching Protocols\r\n\r\n", ""},
    {"HTTP/1.1 101", "0 Nonsense\r\n\r\n", ""},
    {"HTTP/1.1 400 Bad Request\r\n", "\r\n", ""},
};

START_TEST(raw_bytes_pass_only_after_a_101)
{
    get_logs("", UPGRADE, "");
    ck_assert_ptr_nonnull(strstr(buf_text(&sent), "Upgrade: SPDY/3.1\r\n"));
    buf_clear(&sent);
    rig_put(&client, SECOND, strlen(SECOND));
    peer_sends(responses[_i].first);
    ck_assert_str_eq(buf_text(&sent), "");
    peer_sends(responses[_i].rest);
    rig_put(&client, "later", 5);
    ck_assert_str_eq(buf_text(&sent), responses[_i].forwarded);
    peer.on_closed(peer.context, NULL);
    api_flush(rig.api);
    ck_assert(client.close_asked);
}
END_TEST

START_TEST(input_that_crosses_the_end_of_a_response_does_not_cut_it_off)
{
    get_logs("", UPGRADE, "");
    peer_sends("HTTP/1.1 101 Switching Protocols\r\n\r\n");
    peer.on_data(peer.context, bytes_of_string("exit code"));
    write_failure = ERROR_UNAVAILABLE;
    rig_put(&client, "late", 4);
    api_flush(rig.api);
    ck_assert_ptr_nonnull(strstr(buf_text(&client.output), "exit code"));
    peer.on_closed(peer.context, NULL);
    api_flush(rig.api);
    ck_assert(client.close_asked);
}
END_TEST

START_TEST(a_body_is_never_forwarded_without_its_length)
{
    char end[100];
    get_logs("", "Upgrade: SPDY/3.1\r\n", SECOND);
    TEXT_FORMAT(end, "Content-Length: %zu\r\n\r\n" SECOND, strlen(SECOND));
    ck_assert_ptr_nonnull(strstr(buf_text(&sent), end));
    ck_assert_ptr_null(strstr(buf_text(&sent), "Upgrade"));
}
END_TEST

static const char *const bad_names[] = {"x%20HTTP%2F1.1%0D%0A", "x%26namespace=other", "x%20y",
                                        "%2e%2e", "x%00"};

START_TEST(an_invalid_name_reaches_no_other_node)
{
    char url[200];
    struct response response;
    TEXT_FORMAT(url, PODS "/%s/log", bad_names[_i]);
    get(url, "", "");
    take_response(&client, &response);
    ck_assert(response.status == 400 || response.status == 404);
    ck_assert_str_eq(buf_text(&sent), "");
    response_free(&response);
}
END_TEST

START_TEST(the_query_of_a_client_is_not_forwarded_for_events)
{
    get("/api/v1/namespaces/default/events?last=9&fieldSelector=type%3DWarning", "", "");
    rig_turn(&rig, 1);
    ck_assert_ptr_nonnull(strstr(buf_text(&sent), "GET /shoal/v1/events/default"));
    ck_assert_ptr_null(strstr(buf_text(&sent), "last=9"));
    ck_assert_ptr_null(strstr(buf_text(&sent), "Warning"));
}
END_TEST

START_TEST(a_target_rejects_segments_that_change_the_path)
{
    static const char *const segments[] = {"", ".", "..", "a/b"};
    for (size_t i = 0; i < ARRAY_LENGTH(segments); i++) {
        struct peer_target target = PEER_TARGET("/shoal/v1/blobs");
        peer_target_segment(&target, segments[i]);
        ck_assert_ptr_null(peer_target_text(&target));
        peer_target_fini(&target);
    }
    struct peer_target target = PEER_TARGET("/b");
    peer_target_segment(&target, "sha256:0?#");
    peer_target_query(&target, "a=", "r.example/i@x,y &\xc3\xa4");
    ck_assert_str_eq(peer_target_text(&target),
                     "/b/sha256:0%3F%23?a%3D=r.example/i@x,y%20%26%C3%A4");
    peer_target_fini(&target);
}
END_TEST

/* In the second round, the change never arrives. */
START_TEST(a_write_to_another_node_is_confirmed_when_it_is_visible_here)
{
    rig_hang_up(&client);
    rig_connect(&rig, &client);
    put_request(&client, "PATCH", "/api/v1/nodes/n2", "", "{}");
    peer_sends("HTTP/1.1 200 OK\r\nShoal-Incarnation: 1\r\nContent-Length: 2\r\n\r\n{}");
    peer.on_closed(peer.context, NULL);
    rig_turn(&rig, 100);
    ck_assert_str_eq(buf_text(&client.output), "");
    if (_i == 0)
        add_node(1);
    rig_turn(&rig, _i == 0 ? 10 : 1000);
    ck_assert_ptr_nonnull(strstr(buf_text(&client.output), "200 OK"));
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("api/relay");
    TCase *tcase = tcase_create("relay");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_test(tcase, a_proxy_request_is_forwarded_without_credentials);
    tcase_add_test(tcase, a_forwarded_request_is_rebuilt_and_names_its_user);
    tcase_add_test(tcase, a_forwarded_upgrade_keeps_the_headers_that_the_api_reads);
    tcase_add_test(tcase, a_token_among_the_subprotocols_is_not_forwarded);
    tcase_add_loop_test(tcase, raw_bytes_pass_only_after_a_101, 0, ARRAY_LENGTH(responses));
    tcase_add_test(tcase, input_that_crosses_the_end_of_a_response_does_not_cut_it_off);
    tcase_add_test(tcase, a_body_is_never_forwarded_without_its_length);
    tcase_add_loop_test(tcase, an_invalid_name_reaches_no_other_node, 0, ARRAY_LENGTH(bad_names));
    tcase_add_test(tcase, the_query_of_a_client_is_not_forwarded_for_events);
    tcase_add_test(tcase, a_target_rejects_segments_that_change_the_path);
    tcase_add_loop_test(tcase, a_write_to_another_node_is_confirmed_when_it_is_visible_here, 0, 2);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
