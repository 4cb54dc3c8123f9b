/* Tests HTTP/1 parsing, body framing, and the rewriting of forwarded messages. */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "http1/forward.h"
#include "http1/framing.h"

static struct bytes bytes_of(const char *text)
{
    return (struct bytes){(const uint8_t *)text, strlen(text)};
}

/* ---- requests, with the rejection status, 0 if accepted, or 1 if incomplete */

static const struct {
    const char *text;
    unsigned status;
} requests[] = {
    {"GET / HTTP/1.1\r\nHost: a\r\n\r\n", 0},
    {"GET / HTTP/1.1\r\nHost: a\r\n", 1},
    {"", 1},
    {"GET http://a/b HTTP/1.1\r\nHost: a\r\n\r\n", 0},
    {"GET http://a/b HTTP/1.1\r\nHost: c\r\n\r\n", 400},
    {"OPTIONS * HTTP/1.1\r\nHost: a\r\n\r\n", 0},
    {"GET * HTTP/1.1\r\nHost: a\r\n\r\n", 400},
    {"GET / HTTP/1.0\r\n\r\n", 0},
    {"GET / HTTP/1.1\r\n\r\n", 400}, /* No Host header. */
    {"GET / HTTP/1.1\r\nHost: a\r\nHost: b\r\n\r\n", 400},
    {"GET / HTTP/1.1\r\nHost: a@b\r\n\r\n", 400},
    {"GET / HTTP/2.0\r\nHost: a\r\n\r\n", 505},
    {"CONNECT a:443 HTTP/1.1\r\nHost: a\r\n\r\n", 405},
    {"GET /a/../b HTTP/1.1\r\nHost: a\r\n\r\n", 400},
    {"GET /a/%2E%2e/b HTTP/1.1\r\nHost: a\r\n\r\n", 400},
    {"GET /a/..%2Fb HTTP/1.1\r\nHost: a\r\n\r\n", 400},
    {"GET /a%2Fb/%2 HTTP/1.1\r\nHost: a\r\n\r\n", 0},
    {"GET /a#b HTTP/1.1\r\nHost: a\r\n\r\n", 400},
    {"GET /a/..b/c?x=/../ HTTP/1.1\r\nHost: a\r\n\r\n", 0},
    {"GET /a b HTTP/1.1\r\nHost: a\r\n\r\n", 400},
    /* Request smuggling. */
    {"GET / HTTP/1.1\nHost: a\n\n", 400},
    {"GET / HTTP/1.1\r\nHost: a\n\r\n", 400},
    {"GET / HTTP/1.1\r\nHost: a\rX: b\r\n\r\n", 400},
    {"GET / HTTP/1.1\r\nHost: a\r\nX: a\r\n b\r\n\r\n", 400},
    {"GET / HTTP/1.1\r\nHost: a\r\n X: a\r\n\r\n", 400},
    {"POST / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding : chunked\r\n\r\n", 400},
    {"POST / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\nContent-Length: 4\r\n\r\n", 400},
    {"POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 4\r\nContent-Length: 5\r\n\r\n", 400},
    {"POST / HTTP/1.1\r\nHost: a\r\nContent-Length: +4\r\n\r\n", 400},
    {"POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 4, 4\r\n\r\n", 400},
    {"POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 18446744073709551620\r\n\r\n", 400},
    {"POST / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: xchunked\r\n\r\n", 501},
    {"POST / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: gzip, chunked\r\n\r\n", 501},
    {"POST / HTTP/1.0\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n", 400},
    {"POST / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n", 0},
};

START_TEST(reads_requests)
{
    struct http1_head head;
    unsigned status = 0;
    enum http1_verdict verdict = http1_read_request(bytes_of(requests[_i].text), &head, &status);
    unsigned result = verdict == HTTP1_MORE ? 1 : verdict == HTTP1_REJECTED ? status : 0;
    ck_assert_msg(result == requests[_i].status, "%s: %u", requests[_i].text, result);
}
END_TEST

/* The parser searches an incomplete head again for each piece, which takes longer with each line.
 */
START_TEST(rejects_too_many_fields_before_the_head_is_complete)
{
    struct buf text = BUF_INIT;
    struct http1_head head;
    unsigned status;
    buf_append_text(&text, "GET / HTTP/1.1\r\nHost: a\r\n");
    for (size_t i = 1; i < HTTP1_FIELDS_MAX; i++)
        buf_append_text(&text, "A: b\r\n");
    ck_assert_int_eq(http1_read_request((struct bytes){text.data, text.size_bytes}, &head, &status),
                     HTTP1_MORE);
    buf_append_text(&text, _i == 0 ? "\r\n" : "A: b\r\n");
    ck_assert_int_eq(http1_read_request((struct bytes){text.data, text.size_bytes}, &head, &status),
                     _i == 0 ? HTTP1_COMPLETE : HTTP1_REJECTED);
    buf_fini(&text);
}
END_TEST

START_TEST(rejects_endless_heads)
{
    struct buf text = BUF_INIT;
    struct http1_head head;
    unsigned status;
    buf_append_text(&text, "GET / HTTP/1.1\r\nHost: a\r\n");
    while (text.size_bytes <= HTTP1_HEAD_BYTES_MAX)
        buf_append_text(&text, "X-Padding: 0123456789012345678901234567890123456789\r\n");
    ck_assert_int_eq(http1_read_request((struct bytes){text.data, text.size_bytes}, &head, &status),
                     HTTP1_REJECTED);
    ck_assert_uint_eq(status, 431);
    buf_fini(&text);
}
END_TEST

/* ---- chunked bodies, with their size, -1 if malformed, or -2 if incomplete */

static const struct {
    const char *text;
    int size_bytes;
} chunked[] = {
    {"5\r\nhello\r\n0\r\n\r\nGET /", 15},
    {"5\r\nhel", -2},
    {"00A\r\n0123456789\r\n0\r\nX-Sum: 1\r\n\r\n", 32},
    {"5;a=b\r\nhello\r\n0\r\n\r\n", -1},
    {"5\nhello\r\n0\r\n\r\n", -1},
    {"5\r\nhello0\r\n\r\n", -1},
    {" 5\r\nhello\r\n0\r\n\r\n", -1},
    {"\r\n", -1},
    {"FFFFFFFFFFFFFFFF\r\n", -1},
    {"0\r\nX : 1\r\n\r\n", -1},
    {"0\r\nX: 1\n\r\n", -1},
};

START_TEST(finds_the_end_of_chunks)
{
    const struct http1_head head = {.body = HTTP1_BODY_CHUNKED};
    size_t size_bytes = strlen(chunked[_i].text);
    /* In one piece and byte by byte. */
    for (size_t piece = size_bytes; piece > 0; piece = piece == 1 ? 0 : 1) {
        struct http1_framing framing;
        int total = 0;
        http1_framing_init(&framing, &head);
        for (size_t at = 0; at < size_bytes && !framing.done && total >= 0; at += piece) {
            size_t taken;
            struct bytes data = {(const uint8_t *)chunked[_i].text + at, piece};
            total = http1_framing_take(&framing, data, &taken) ? total + (int)taken : -1;
        }
        ck_assert_int_eq(total < 0 || framing.done ? total : -2, chunked[_i].size_bytes);
    }
}
END_TEST

/* gRPC responses end with trailers. */
START_TEST(decodes_chunks_and_trailers)
{
    static const char text[] = "5\r\nhello\r\n1\r\n!\r\n0\r\ngrpc-status: 0\r\na: b\r\n\r\nnext";
    const struct http1_head head = {.body = HTTP1_BODY_CHUNKED};
    for (size_t piece = sizeof(text) - 1; piece > 0; piece = piece == 1 ? 0 : 1) {
        struct http1_framing framing;
        struct buf body = BUF_INIT, trailers = BUF_INIT;
        http1_framing_init(&framing, &head);
        for (size_t at = 0, taken; !framing.done; at += taken)
            ck_assert(http1_framing_decode(&framing,
                                           (struct bytes){(const uint8_t *)text + at, piece}, &body,
                                           &trailers, &taken));
        ck_assert_str_eq(buf_text(&body), "hello!");
        ck_assert_str_eq(buf_text(&trailers), "grpc-status: 0\r\na: b\r\n");
        buf_fini(&body);
        buf_fini(&trailers);
    }
}
END_TEST

/* ---- forwarding */

START_TEST(forwards_requests)
{
    static const char text[] =
        "POST /a?b HTTP/1.1\r\nhost: Shop.example\r\nConnection: close, X-Hop\r\n"
        "X-Hop: 1\r\nX-Forwarded-For: 6.6.6.6\r\nContent-Length: 3\r\n"
        "X_Real_IP: 6.6.6.6\r\nProxy: evil\r\nExpect: 100-continue\r\nCookie: a=b\r\n\r\nabc";
    const struct http1_client client = {.address = "192.0.2.7",
                                        .secure = true,
                                        .host = bytes_of("Shop.example"),
                                        .request_id = "1a"};
    struct http1_head head;
    struct buf out = BUF_INIT;
    unsigned status;
    ck_assert_int_eq(http1_read_request(bytes_of(text), &head, &status), HTTP1_COMPLETE);
    ck_assert(head.expects_continue && head.closes);
    http1_forward_request(&head, &client, head.target, &out);
    ck_assert_str_eq(buf_text(&out),
                     "POST /a?b HTTP/1.1\r\nhost: Shop.example\r\nCookie: a=b\r\n"
                     "X-Forwarded-For: 192.0.2.7\r\nX-Real-IP: 192.0.2.7\r\n"
                     "X-Forwarded-Proto: https\r\nX-Forwarded-Scheme: https\r\n"
                     "X-Scheme: https\r\nX-Forwarded-Port: 443\r\n"
                     "X-Request-ID: 1a\r\n"
                     "X-Forwarded-Host: Shop.example\r\n"
                     "X-Original-Forwarded-For: 6.6.6.6\r\nContent-Length: 3\r\n\r\n");
    buf_fini(&out);
}
END_TEST

static const struct {
    const char *fields, *client; /* "SCHEME HOST PORT" */
} proxied[] = {
    {"", "http own 8080"},
    {"X-Forwarded-Proto: http, HTTPS\r\n", "https own 0"},
    {"X-Forwarded-Proto: https\r\nX-Forwarded-Proto: gopher\r\n", "http own 8080"},
    {"X-Forwarded-Proto: https\r\nX-Forwarded-Port: 8443\r\n", "https own 8443"},
    {"X-Forwarded-Port: 65536\r\nX-Forwarded-Host: a.example:81, b\r\n", "http a.example:81 8080"},
    {"X-Forwarded-Port: 8x\r\nX-Forwarded-Host: a.example/path\r\n", "http own 8080"},
};

START_TEST(trusts_valid_forwarded_fields)
{
    struct http1_client client = {.host = bytes_of("own"), .port = 8080};
    struct http1_head head;
    struct buf request = BUF_INIT, text = BUF_INIT;
    unsigned status;
    buf_printf(&request, "GET / HTTP/1.1\r\nHost: own\r\n%s\r\n", proxied[_i].fields);
    ck_assert_int_eq(http1_read_request(bytes_of(buf_text(&request)), &head, &status),
                     HTTP1_COMPLETE);
    http1_trust_forwarded(&head, &client);
    buf_printf(&text, "%s %.*s %u", client.secure ? "https" : "http", (int)client.host.size_bytes,
               (const char *)client.host.data, client.port);
    ck_assert_str_eq(buf_text(&text), proxied[_i].client);
    buf_fini(&request);
    buf_fini(&text);
}
END_TEST

START_TEST(forwards_upgrades)
{
    static const char request[] =
        "GET /chat HTTP/1.1\r\nHost: a\r\nConnection: keep-alive, Upgrade\r\n"
        "Upgrade: websocket\r\nSec-WebSocket-Key: x\r\n\r\n";
    static const char response[] = "HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\n"
                                   "Connection: upgrade\r\n\r\n";
    const struct http1_client client = {.address = "192.0.2.7", .request_id = "1a"};
    struct http1_head head;
    struct buf out = BUF_INIT;
    unsigned status;
    ck_assert_int_eq(http1_read_request(bytes_of(request), &head, &status), HTTP1_COMPLETE);
    ck_assert(head.upgrades);
    http1_forward_request(&head, &client, head.target, &out);
    ck_assert_ptr_nonnull(
        strstr(buf_text(&out), "\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n"));
    buf_clear(&out);
    ck_assert_int_eq(http1_read_response(bytes_of(response), bytes_of("GET"), &head),
                     HTTP1_COMPLETE);
    ck_assert(head.upgrades);
    http1_forward_response(&head, HTTP1_PERSIST, &out);
    ck_assert_str_eq(buf_text(&out), "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\n"
                                     "Upgrade: websocket\r\n\r\n");
    buf_fini(&out);
}
END_TEST

START_TEST(does_not_forward_http2_upgrades)
{
    struct http1_head head;
    unsigned status;
    ck_assert_int_eq(http1_read_request(bytes_of("GET / HTTP/1.1\r\nHost: a\r\nUpgrade: h2c\r\n"
                                                 "Connection: Upgrade, HTTP2-Settings\r\n\r\n"),
                                        &head, &status),
                     HTTP1_COMPLETE);
    ck_assert(!head.upgrades);
}
END_TEST

START_TEST(redirects_to_https)
{
    struct http1_head head;
    struct buf out = BUF_INIT;
    unsigned status;
    ck_assert_int_eq(
        http1_read_request(bytes_of("GET /a?b HTTP/1.1\r\nHost: [::1]:80\r\n\r\n"), &head, &status),
        HTTP1_COMPLETE);
    http1_redirect(&(struct http1_location){308, true, head.host, 443, head.target}, true, &out);
    ck_assert_str_eq(buf_text(&out),
                     "HTTP/1.1 308 Permanent Redirect\r\nLocation: https://[::1]/a?b\r\n"
                     "Content-Length: 0\r\nConnection: close\r\n\r\n");
    ck_assert(http1_edit_fields(&out, "+A: 1\n+Ab: 2\n-a\n-LOCATION\n-HTTP/1.1\n+A: 3\n"));
    ck_assert_str_eq(buf_text(&out), "HTTP/1.1 308 Permanent Redirect\r\nContent-Length: 0\r\n"
                                     "Connection: close\r\nAb: 2\r\nA: 3\r\n\r\n");
    for (size_t count = 5; count <= HTTP1_FIELDS_MAX + 1; count++)
        ck_assert(http1_edit_fields(&out, "+B: 1\n") == (count <= HTTP1_FIELDS_MAX));
    buf_fini(&out);
}
END_TEST

static const struct {
    const char *text, *method;
    int body; /* An enum http1_body, or -1 if rejected. */
    bool closes;
} responses[] = {
    {"HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\n", "GET", HTTP1_BODY_SIZED, false},
    {"HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\n", "HEAD", HTTP1_BODY_NONE, false},
    {"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n", "GET", HTTP1_BODY_CHUNKED, false},
    {"HTTP/1.1 200\r\n\r\n", "GET", HTTP1_BODY_TO_END, true},
    {"HTTP/1.0 200 OK\r\nContent-Length: 5\r\n\r\n", "GET", HTTP1_BODY_SIZED, true},
    {"HTTP/1.1 304 Not Modified\r\n\r\n", "GET", HTTP1_BODY_NONE, false},
    {"HTTP/1.1 204 No Content\r\nConnection: close\r\n\r\n", "GET", HTTP1_BODY_NONE, true},
    {"HTTP/1.1 20 OK\r\n\r\n", "GET", -1, false},
    {"SSH-2.0-OpenSSH\r\n\r\n", "GET", -1, false},
};

START_TEST(reads_responses)
{
    struct http1_head head;
    enum http1_verdict verdict =
        http1_read_response(bytes_of(responses[_i].text), bytes_of(responses[_i].method), &head);
    ck_assert_int_eq(verdict == HTTP1_COMPLETE ? (int)head.body : -1, responses[_i].body);
    if (verdict == HTTP1_COMPLETE)
        ck_assert_int_eq(head.closes, responses[_i].closes);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("format/http1");
    TCase *tcase = tcase_create("http1");
    tcase_add_loop_test(tcase, reads_requests, 0, ARRAY_LENGTH(requests));
    tcase_add_loop_test(tcase, finds_the_end_of_chunks, 0, ARRAY_LENGTH(chunked));
    tcase_add_test(tcase, decodes_chunks_and_trailers);
    tcase_add_loop_test(tcase, reads_responses, 0, ARRAY_LENGTH(responses));
    tcase_add_test(tcase, rejects_endless_heads);
    tcase_add_loop_test(tcase, rejects_too_many_fields_before_the_head_is_complete, 0, 2);
    tcase_add_test(tcase, forwards_requests);
    tcase_add_loop_test(tcase, trusts_valid_forwarded_fields, 0, ARRAY_LENGTH(proxied));
    tcase_add_test(tcase, forwards_upgrades);
    tcase_add_test(tcase, does_not_forward_http2_upgrades);
    tcase_add_test(tcase, redirects_to_https);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
