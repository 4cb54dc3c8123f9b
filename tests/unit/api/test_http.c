/* Tests connection handling: parsing of requests in arbitrary fragments, and rejection of invalid
 * input. */
#include <check.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/memory.h"
#include "tests/unit/api/client.h"

static struct rig rig;
static struct rig_connection connection;
static struct response response;

static void setup(void)
{
    rig_init(&rig);
    rig_connect(&rig, &connection);
}
static void teardown(void)
{
    response_free(&response);
    rig_hang_up(&connection);
    rig_fini(&rig);
    ck_assert_uint_eq(rig.loads_open_count, 0);
    ck_assert_uint_eq(rig.logs_open_count, 0);
}

static void put(const char *text)
{
    rig_put(&connection, text, strlen(text));
}

START_TEST(a_request_may_be_split_anywhere)
{
    static const char request[] = "GET /version?a=%41+b HTTP/1.1\r\nHost: x\r\n\r\n";
    for (size_t i = 0; i <= strlen(request); i++) {
        rig_put(&connection, request, i);
        rig_put(&connection, request + i, strlen(request) - i);
        take_response(&connection, &response);
        ck_assert_int_eq(response.status, 200);
        ck_assert_str_eq(at(&response, "gitVersion"), "v1.34.0+shoal1.2\"3\\");
        response_free(&response);
    }
    ck_assert(!connection.close_asked);
}
END_TEST

START_TEST(pipelined_requests_are_answered_in_order)
{
    put("GET /healthz HTTP/1.1\r\n\r\nGET /version HTTP/1.1\r\n\r\nGET /nowhere HTTP/1.1\r\n\r\n");
    take_response(&connection, &response);
    ck_assert_str_eq(response.text, "ok");
    response_free(&response);
    take_response(&connection, &response);
    ck_assert_int_eq(response.status, 200);
    response_free(&response);
    take_response(&connection, &response);
    ck_assert_int_eq(response.status, 404);
}
END_TEST

START_TEST(a_write_blocks_pipelined_requests)
{
    static const char body[] = DEPLOYMENT("a", 0);
    struct buf text = BUF_INIT;
    rig.disk_is_slow = true;
    buf_printf(&text, "POST %s HTTP/1.1\r\nContent-Length: %zu\r\n\r\n%s", DEPLOYMENTS,
               strlen(body), body);
    buf_append_text(&text, "GET /healthz HTTP/1.1\r\n\r\n");
    rig_put(&connection, text.data, text.size_bytes);
    rig_turn(&rig, 50);
    ck_assert_uint_eq(connection.output.size_bytes, 0);
    rig.disk_is_slow = false;
    rig_turn(&rig, 1);
    take_response(&connection, &response);
    ck_assert_int_eq(response.status, 201);
    response_free(&response);
    take_response(&connection, &response);
    ck_assert_str_eq(response.text, "ok");
    buf_fini(&text);
}
END_TEST

START_TEST(a_slow_disk_is_reported)
{
    static const char body[] = DEPLOYMENT("a", 0);
    struct buf text = BUF_INIT;
    rig.disk_is_slow = true;
    buf_printf(&text, "POST %s HTTP/1.1\r\nContent-Length: %zu\r\n\r\n%s", DEPLOYMENTS,
               strlen(body), body);
    rig_put(&connection, text.data, text.size_bytes);
    rig_turn(&rig, 31000);
    take_response(&connection, &response);
    ck_assert_int_eq(response.status, 504);
    buf_fini(&text);
}
END_TEST

START_TEST(a_client_may_disconnect_during_its_write)
{
    static const char body[] = DEPLOYMENT("a", 0);
    struct buf text = BUF_INIT;
    rig.disk_is_slow = true;
    buf_printf(&text, "POST %s HTTP/1.1\r\nContent-Length: %zu\r\n\r\n%s", DEPLOYMENTS,
               strlen(body), body);
    rig_put(&connection, text.data, text.size_bytes);
    rig_hang_up(&connection);
    rig.disk_is_slow = false;
    rig_turn(&rig, 5);
    EXPECT(&rig, "GET", DEPLOYMENTS "/a", NULL, 200, &response);
    buf_fini(&text);
}
END_TEST

START_TEST(keep_alive_and_close)
{
    put("GET /healthz HTTP/1.1\r\n\r\n");
    ck_assert(!connection.close_asked);
    take_response(&connection, &response);
    response_free(&response);
    put("GET /healthz HTTP/1.1\r\nConnection: close\r\n\r\n");
    take_response(&connection, &response);
    ck_assert_ptr_nonnull(strstr(response.head, "Connection: close"));
    ck_assert(connection.close_asked);
}
END_TEST

START_TEST(chunked_bodies_are_decoded)
{
    static const char body[] = DEPLOYMENT("a", 0);
    struct buf text = BUF_INIT;
    buf_printf(&text, "POST %s HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n", DEPLOYMENTS);
    for (size_t i = 0; i < strlen(body); i += 7)
        buf_printf(&text, "%zx\r\n%.7s\r\n", strlen(body + i) < 7 ? strlen(body + i) : (size_t)7,
                   body + i);
    buf_append_text(&text, "0\r\n\r\n");
    rig_put(&connection, text.data, text.size_bytes);
    rig_turn(&rig, 5);
    take_response(&connection, &response);
    ck_assert_int_eq(response.status, 201);
    buf_fini(&text);
}
END_TEST

START_TEST(an_authenticated_client_gets_100_continue)
{
    put("POST " DEPLOYMENTS " HTTP/1.1\r\nExpect: 100-continue\r\nContent-Length: 2\r\n\r\n");
    ck_assert_str_eq(buf_text(&connection.output), "HTTP/1.1 100 Continue\r\n\r\n");
}
END_TEST

START_TEST(the_body_of_an_unauthenticated_request_is_not_awaited)
{
    rig_hang_up(&connection);
    rig_connect_as(&rig, &connection, RIG_GUARDED);
    put("POST " DEPLOYMENTS " HTTP/1.1\r\nAuthorization: Bearer wrong\r\nExpect: 100-continue\r\n"
        "Content-Length: 1000000\r\n\r\nGET /healthz HTTP/1.1\r\n\r\n");
    take_response(&connection, &response);
    ck_assert_int_eq(response.status, 401);
    ck_assert(connection.close_asked);
    ck_assert_uint_eq(connection.output.size_bytes, 0);
}
END_TEST

static const char *const noise[] = {
    "\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03", /* TLS */
    "hello\r\n\r\n",
    "GET\r\n\r\n",
    "GET / HTTP/9.9\r\n\r\n",
    "GET /a\x01 HTTP/1.1\r\n\r\n",
    "POST / HTTP/1.1\r\nContent-Length: -1\r\n\r\n",
    "POST / HTTP/1.1\r\nContent-Length: 5\r\nContent-Length: 6\r\n\r\n",
    "POST / HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\nzz\r\n",
    "CONNECT x:1 HTTP/1.1\r\n\r\n",
    /* Request smuggling attempts. */
    "GET /healthz HTTP/1.1\nX: y\n\n",
    "GET /healthz HTTP/1.1\r\nX: y\r\n z\r\n\r\n",
    "POST / HTTP/1.1\r\nTransfer-Encoding : chunked\r\n\r\n0\r\n\r\n",
    "POST / HTTP/1.1\r\nTransfer-Encoding: chunked\r\nContent-Length: 5\r\n\r\n0\r\n\r\n",
    "POST / HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n0;x\r\n\r\n",
};

START_TEST(malformed_requests_are_rejected_and_close_the_connection)
{
    put(noise[_i]);
    take_response(&connection, &response);
    ck_assert_int_eq(response.status, 400);
    ck_assert_str_eq(at(&response, "kind"), "Status");
    ck_assert(connection.close_asked);
    put("GET /healthz HTTP/1.1\r\n\r\n"); /* Further input is ignored. */
    ck_assert_uint_eq(connection.output.size_bytes, 0);
}
END_TEST

START_TEST(headers_have_a_limit)
{
    char *long_header = mem_alloc(API_HEADERS_BYTES_MAX + 100, 1);
    memset(long_header, 'a', API_HEADERS_BYTES_MAX + 99);
    put("GET /healthz HTTP/1.1\r\nX: ");
    put(long_header);
    put("\r\n\r\n");
    take_response(&connection, &response);
    ck_assert_int_eq(response.status, 400);
    ck_assert(connection.close_asked);
    mem_free(long_header);
}
END_TEST

START_TEST(bodies_have_a_limit)
{
    char *chunk = mem_alloc((1 << 20) + 1, 1);
    memset(chunk, ' ', 1 << 20);
    put("POST " DEPLOYMENTS " HTTP/1.1\r\nContent-Length: 4194304\r\n\r\n");
    for (int i = 0; i < 4; i++)
        put(chunk);
    take_response(&connection, &response);
    ck_assert_int_eq(response.status, 413);
    mem_free(chunk);
}
END_TEST

START_TEST(unsupported_requests_get_an_error)
{
    static const struct {
        const char *method, *url;
        int status;
    } table[] = {
        {"GET", "/nowhere", 404},
        {"GET", "/apis/apps/v1/unicorns", 404},
        {"GET", DEPLOYMENTS "/a/log", 404},
        {"PUT", DEPLOYMENTS, 405},
        {"POST", DEPLOYMENTS "/a", 405},
        {"PATCH", DEPLOYMENTS "/a", 415},
        {"POST", "/api/v1/nodes", 405},
        {"DELETE", "/api/v1/nodes/n1", 409},
        {"DELETE", "/api/v1/namespaces/default", 403},
        {"DELETE", DEPLOYMENTS "/No%20Name", 404},
        {"GET", DEPLOYMENTS "?labelSelector=a%3D%3D%3D", 400},
    };
    for (size_t i = 0; i < ARRAY_LENGTH(table); i++) {
        EXPECT(&rig, table[i].method, table[i].url, NULL, table[i].status, &response);
        ck_assert_str_eq(at(&response, "kind"), "Status");
        ck_assert_uint_gt(strlen(at(&response, "message")), 10);
        response_free(&response);
    }
}
END_TEST

START_TEST(connections_have_a_limit)
{
    static struct rig_connection many[API_CONNECTIONS_REMOTE_MAX];
    for (size_t i = 0; i < API_CONNECTIONS_REMOTE_MAX; i++) {
        rig_connect_as(&rig, &many[i], RIG_GUARDED);
        ck_assert_int_eq(many[i].connection != NULL, i < API_CONNECTIONS_REMOTE_MAX - 1);
    }
    for (size_t i = 0; i < API_CONNECTIONS_REMOTE_MAX; i++)
        rig_hang_up(&many[i]);
}
END_TEST

/* ---- image uploads */

START_TEST(an_image_upload_is_streamed)
{
    put("POST /shoal/v1/images HTTP/1.1\r\nContent-Length: 10\r\n\r\nabcde");
    rig_turn(&rig, 1);
    put("~gh");
    ck_assert(connection.paused);
    put("~j"); /* It was read before the pause. */
    ck_assert(!connection.paused);
    rig_turn(&rig, 1);
    take_response(&connection, &response);
    ck_assert_int_eq(response.status, 201);
    ck_assert_ptr_nonnull(strstr(response.text, "[\"web:1\",\"web:latest\"]"));
}
END_TEST

START_TEST(a_rejected_image_is_reported_after_the_upload)
{
    put("POST /shoal/v1/images HTTP/1.1\r\nContent-Length: 4\r\n\r\n!abc");
    rig_turn(&rig, 1);
    take_response(&connection, &response);
    ck_assert_int_eq(response.status, 422);
    ck_assert_str_eq(at(&response, "message"), "this is no image archive");
}
END_TEST

/* No upload may stay open, however it stops. The teardown checks this. */
START_TEST(an_interrupted_upload_is_aborted)
{
    switch (_i) {
    case 0: /* The client disconnects during the upload. */
        put("POST /shoal/v1/images HTTP/1.1\r\nContent-Length: 10\r\n\r\nabc");
        break;
    case 1: /* The client disconnects while the store is importing. */
        put("POST /shoal/v1/images HTTP/1.1\r\nContent-Length: 3\r\n\r\nabc");
        break;
    case 2: /* The body has an invalid chunk. */
        put("POST /shoal/v1/images HTTP/1.1\r\nTransfer-Encoding: "
            "chunked\r\n\r\n3\r\nabc\r\nzz\r\n");
        take_response(&connection, &response);
        ck_assert_int_eq(response.status, 400);
        ck_assert(connection.close_asked);
        break;
    default: /* A concurrent upload is rejected, and the first one continues. */
        put("POST /shoal/v1/images HTTP/1.1\r\nContent-Length: 10\r\n\r\nabc");
        EXPECT(&rig, "POST", "/shoal/v1/images", "abc", 503, &response);
        put("defghij");
        rig_turn(&rig, 1);
        response_free(&response);
        take_response(&connection, &response);
        ck_assert_int_eq(response.status, 201);
    }
}
END_TEST

/* ---- per-client resource limits */

#define AS_ADMIN "Shoal-User: admin * ann\r\n"

/* The limits do not apply to root on this node. */
static void reconnect_as(enum rig_listener listener)
{
    rig_hang_up(&connection);
    rig_connect_as(&rig, &connection, listener);
}

/* Jumps the clock forward without intermediate turns. */
static void later(uint64_t ms)
{
    rig.now.boot_ms += ms - 1;
    rig.now.wall_ms += ms - 1;
    rig_turn(&rig, 1);
}

START_TEST(a_half_sent_request_times_out)
{
    struct rig_connection silent;
    rig_connect_as(&rig, &silent, RIG_GUARDED);
    reconnect_as(RIG_GUARDED);
    put("GET /healthz HTTP/1.1\r\nX: ");
    later(9000);
    put("more");
    ck_assert_uint_eq(connection.output.size_bytes, 0);
    later(1100);
    take_response(&connection, &response);
    ck_assert_int_eq(response.status, 408);
    ck_assert(connection.close_asked && silent.aborted);
    /* A client that ignores the close request is aborted. */
    later(10100);
    ck_assert(connection.aborted);
}
END_TEST

START_TEST(a_body_that_trickles_times_out)
{
    static const char block[20000] = {' '};
    reconnect_as(RIG_PEER);
    put("POST " DEPLOYMENTS " HTTP/1.1\r\n" AS_ADMIN "Content-Length: 1000000\r\n\r\n");
    for (int i = 0; i < 3; i++) {
        rig_put(&connection, block, sizeof(block));
        later(110000);
        ck_assert_uint_eq(connection.output.size_bytes, 0);
    }
    put("x");
    later(120000);
    later(120000);
    take_response(&connection, &response);
    ck_assert_int_eq(response.status, 408);
}
END_TEST

/* A client may read an open-ended stream slowly, but it may not stall forever. */
START_TEST(an_unread_response_times_out)
{
    reconnect_as(RIG_PEER);
    put("GET /api/v1/namespaces?watch=true HTTP/1.1\r\n" AS_ADMIN "\r\n");
    later(1000000);
    ck_assert(!connection.aborted);
    connection.queued_bytes = 100;
    later(1000);
    connection.queued_bytes = 50;
    later(900000);
    ck_assert(!connection.aborted);
    later(900000);
    ck_assert(connection.aborted);
}
END_TEST

START_TEST(the_client_using_the_most_memory_is_disconnected)
{
    struct rig_connection greedy;
    struct rig_connection modest;
    rig_connect_as(&rig, &greedy, RIG_GUARDED);
    rig_connect_as(&rig, &modest, RIG_GUARDED);
    modest.queued_bytes = (size_t)1 << 20;
    greedy.queued_bytes = (size_t)64 << 20;
    put("GET /healthz HTTP/1.1\r\n\r\n");
    take_response(&connection, &response);
    ck_assert_int_eq(response.status, 200);
    ck_assert(greedy.aborted && !modest.aborted);
    rig_hang_up(&modest);
}
END_TEST

START_TEST(local_root_can_always_connect)
{
    static struct rig_connection crowd[API_CONNECTIONS_REMOTE_MAX];
    struct rig_connection local;
    for (size_t i = 0; i < API_CONNECTIONS_REMOTE_MAX; i++)
        rig_connect_as(&rig, &crowd[i], RIG_GUARDED);
    /* The fixture holds one connection. */
    ck_assert_ptr_null(crowd[API_CONNECTIONS_REMOTE_MAX - 1].connection);
    rig_connect_as(&rig, &local, RIG_LOCAL);
    ck_assert_ptr_nonnull(local.connection);
    rig_put(&local, "GET /healthz HTTP/1.1\r\n", 23);
    later(20000);
    ck_assert(!local.aborted && crowd[0].aborted);
    rig_hang_up(&local);
}
END_TEST

START_TEST(only_a_local_client_is_root)
{
    reconnect_as(RIG_UNSPECIFIED);
    put("GET " PODS " HTTP/1.1\r\n\r\n");
    take_response(&connection, &response);
    ck_assert_int_eq(response.status, 401);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("api/http");
    TCase *tcase = tcase_create("http");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_test(tcase, a_request_may_be_split_anywhere);
    tcase_add_test(tcase, pipelined_requests_are_answered_in_order);
    tcase_add_test(tcase, a_write_blocks_pipelined_requests);
    tcase_add_test(tcase, a_slow_disk_is_reported);
    tcase_add_test(tcase, a_client_may_disconnect_during_its_write);
    tcase_add_test(tcase, keep_alive_and_close);
    tcase_add_test(tcase, chunked_bodies_are_decoded);
    tcase_add_test(tcase, an_authenticated_client_gets_100_continue);
    tcase_add_test(tcase, the_body_of_an_unauthenticated_request_is_not_awaited);
    tcase_add_loop_test(tcase, malformed_requests_are_rejected_and_close_the_connection, 0,
                        (int)ARRAY_LENGTH(noise));
    tcase_add_test(tcase, headers_have_a_limit);
    tcase_add_test(tcase, bodies_have_a_limit);
    tcase_add_test(tcase, unsupported_requests_get_an_error);
    tcase_add_test(tcase, connections_have_a_limit);
    tcase_add_test(tcase, an_image_upload_is_streamed);
    tcase_add_test(tcase, a_rejected_image_is_reported_after_the_upload);
    tcase_add_loop_test(tcase, an_interrupted_upload_is_aborted, 0, 4);
    tcase_add_test(tcase, a_half_sent_request_times_out);
    tcase_add_test(tcase, a_body_that_trickles_times_out);
    tcase_add_test(tcase, an_unread_response_times_out);
    tcase_add_test(tcase, the_client_using_the_most_memory_is_disconnected);
    tcase_add_test(tcase, local_root_can_always_connect);
    tcase_add_test(tcase, only_a_local_client_is_root);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
