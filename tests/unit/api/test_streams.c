/* Tests exec, port forwarding, logs and watches: their subprotocols, and clients that violate them.
 */
#include <check.h>
#include <string.h>

#include "base/array.h"
#include "base/text.h"
#include "src/api/api_internal.h"
#include "tests/unit/api/client.h"

static struct rig rig;
static struct rig_connection client;
static size_t dials_count; /* Number of open connections to the pod. */

static int exec_open(void *context, const uint8_t pod_uid[static 16],
                     const struct api_exec_options *options,
                     const struct api_exec_callbacks *callbacks, void **ret_exec,
                     struct error *error)
{
    return error_set(error, ERROR_NOT_FOUND, "no container %.3s", "\xc3\xa9\xc3\xa9");
}

static int dial_open(void *context, const uint8_t pod_uid[static 16], uint16_t port,
                     const struct api_dial_callbacks *callbacks, void **ret_dial,
                     struct error *error)
{
    dials_count++;
    *ret_dial = context;
    return 0;
}

static void dial_close(void *context, void *dial)
{
    dials_count--;
}

static void setup(void)
{
    struct response response = {.status = 0};
    rig_init(&rig);
    rig.host.exec.open = exec_open;
    rig.host.dial.open = dial_open;
    rig.host.dial.close = dial_close;
    EXPECT(&rig, "POST", PODS,
           "{\"metadata\":{\"name\":\"p\"},\"spec\":{\"containers\":[{\"name\":\"main\","
           "\"image\":\"web:1\"}]}}",
           201, &response);
    response_free(&response);
    rig_turn(&rig, 2000);
    rig_connect(&rig, &client);
}

static void teardown(void)
{
    rig_hang_up(&client);
    rig_fini(&rig);
}

START_TEST(an_error_truncated_inside_a_character_reaches_the_client)
{
    put_request(&client, "GET", PODS "/p/exec?command=sh&stdout=1&container=main",
                "Connection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Key: a2V5\r\n"
                "Sec-WebSocket-Protocol: v4.channel.k8s.io\r\n",
                "");
    ck_assert_ptr_nonnull(memmem(client.output.data, client.output.size_bytes, "no container", 12));
}
END_TEST

/* ---- WebSocket subprotocols */

static struct api_exec_callbacks process;
static struct buf process_input;

static int exec_start(void *context, const uint8_t pod_uid[static 16],
                      const struct api_exec_options *options,
                      const struct api_exec_callbacks *callbacks, void **ret_exec,
                      struct error *error)
{
    process = *callbacks;
    process_input = BUF_INIT;
    *ret_exec = context;
    return 0;
}

static void exec_write(void *context, void *exec, struct bytes data)
{
    buf_append(&process_input, data.data, data.size_bytes);
}

static size_t exec_queued(void *context, void *exec)
{
    return 0;
}

static void exec_close(void *context, void *exec)
{
}

/* Requests an upgrade. Returns the number of bytes before the first frame. */
static size_t upgrade(const char *url, const char *protocol)
{
    struct buf headers = BUF_INIT;
    rig.host.exec = (struct api_host_exec){
        .open = exec_start, .write = exec_write, .queued_bytes = exec_queued, .close = exec_close};
    buf_append_text(&headers,
                    "Connection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Key: a2V5\r\n");
    if (protocol[0] != '\0')
        buf_printf(&headers, "Sec-WebSocket-Protocol: %s\r\n", protocol);
    put_request(&client, "GET", url, buf_text(&headers), "");
    buf_fini(&headers);
    const char *text = buf_text(&client.output);
    ck_assert_msg(string_has_prefix(text, "HTTP/1.1 101"), "%s", text);
    ck_assert_int_eq(strstr(text, "Sec-WebSocket-Protocol") != NULL, protocol[0] != '\0');
    return (size_t)(strstr(text, "\r\n\r\n") + 4 - text);
}

/* Sends a short message, one byte at a time. */
static void send_message(struct bytes message)
{
    const uint8_t head[6] = {0x82, (uint8_t)(0x80 | message.size_bytes)};
    rig_put(&client, head, sizeof(head));
    for (size_t i = 0; i < message.size_bytes && client.connection != NULL; i++)
        rig_put(&client, message.data + i, 1);
}

#define BYTES(text) {(const uint8_t *)(text), sizeof(text) - 1}
#define CLOSE       "\210\2\3\350"

/* Each process reads "hello", writes "hi" and exits. */
static const struct {
    const char *protocol;
    int exit_code;
    struct bytes input, output;
} sessions[] = {
    {"", 0, BYTES("\0hello"), BYTES("\202\1\1\202\3\1hi" CLOSE)},
    {"channel.k8s.io", 3, BYTES("\0hello"),
     BYTES("\202\1\1\202\3\1hi\202\056\3command terminated with non-zero exit code: 3" CLOSE)},
    {"base64.channel.k8s.io", 0, BYTES("0aGVsbG8="), BYTES("\201\0011\201\0051aGk=" CLOSE)},
    {"v4.channel.k8s.io", 0, BYTES("\0hello"),
     BYTES("\202\1\1\202\3\1hi\202\043\3{\"metadata\":{},\"status\":\"Success\"}" CLOSE)},
    {"v4.base64.channel.k8s.io", 0, BYTES("0aGVsbG8="),
     BYTES(
         "\201\0011\201\0051aGk=\201\0613eyJtZXRhZGF0YSI6e30sInN0YXR1cyI6IlN1Y2Nlc3MifQ==" CLOSE)},
};

START_TEST(exec_speaks_every_websocket_subprotocol)
{
    size_t head_bytes = upgrade(PODS "/p/exec?command=sh&stdin=1&stdout=1", sessions[_i].protocol);
    send_message(sessions[_i].input);
    ck_assert_str_eq(buf_text(&process_input), "hello");
    buf_fini(&process_input);
    process.on_output(process.user, true, (struct bytes)BYTES("not requested"));
    process.on_output(process.user, false, (struct bytes)BYTES("hi"));
    process.on_ended(process.user, sessions[_i].exit_code, NULL);
    api_flush(rig.api);
    ck_assert_uint_eq(client.output.size_bytes - head_bytes, sessions[_i].output.size_bytes);
    ck_assert_mem_eq(client.output.data + head_bytes, sessions[_i].output.data,
                     sessions[_i].output.size_bytes);
}
END_TEST

static const struct bytes not_base64[] = {BYTES("0a!!a"), BYTES("0aGk"), BYTES("0\0\0\0\0")};

START_TEST(invalid_base64_ends_the_session)
{
    (void)upgrade(PODS "/p/exec?command=sh&stdin=1", "base64.channel.k8s.io");
    send_message(not_base64[_i]);
    ck_assert(client.close_asked);
    ck_assert_uint_eq(process_input.size_bytes, 0);
    buf_fini(&process_input);
}
END_TEST

static const char *const log_protocols[] = {"", "binary.k8s.io", "base64.binary.k8s.io"};

START_TEST(logs_are_served_over_websocket)
{
    rig.log_stop_at = RIG_LINES;
    size_t head_bytes = upgrade(PODS "/p/log", log_protocols[_i]);
    ck_assert_mem_eq(client.output.data + head_bytes, _i == 2 ? "\201\0\201" : "\202\0\202", 3);
    ck_assert_mem_eq(client.output.data + head_bytes + 4, _i == 2 ? "bGlu" : "line", 4);
    ck_assert_mem_eq(client.output.data + client.output.size_bytes - 4, CLOSE, 4);
    ck_assert_uint_eq(rig.logs_open_count, 0);
}
END_TEST

START_TEST(a_log_follower_can_close_its_websocket)
{
    static const uint8_t close_frame[6] = {0x88, 0x80};
    rig.log_stop_at = 1;
    (void)upgrade(PODS "/p/log?follow=true", "binary.k8s.io");
    ck_assert_uint_eq(rig.logs_open_count, 1);
    rig_put(&client, close_frame, sizeof(close_frame));
    ck_assert_uint_eq(rig.logs_open_count, 0);
    ck_assert(client.close_asked);
}
END_TEST

#define WEBSOCKET    "Connection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Key: a2V5\r\n"
#define OFFERS(list) WEBSOCKET "Sec-WebSocket-Protocol: " list "\r\n"
#define SPDY(list)                                                                                 \
    "Connection: Upgrade\r\nUpgrade: SPDY/3.1\r\nX-Stream-Protocol-Version: " list "\r\n"
#define EXEC PODS "/p/exec?command=sh&stdin"

static const struct {
    const char *url, *headers, *expected;
} handshakes[] = {
    {EXEC, OFFERS("v3.channel.k8s.io, channel.k8s.io, v4.channel.k8s.io"), ": channel.k8s.io\r"},
    {EXEC, OFFERS("v4.channel.k8s.io, v5.channel.k8s.io"), ": v5.channel.k8s.io\r"},
    {EXEC, OFFERS("other"), "HTTP/1.1 403"},
    {EXEC, SPDY("v5.channel.k8s.io, v2.channel.k8s.io"), ": v2.channel.k8s.io\r"},
    {EXEC, "", "HTTP/1.1 400"},
    {EXEC "=False", WEBSOCKET, "at least 1 of stdin"},
    {EXEC "&container=", WEBSOCKET, "HTTP/1.1 101"},
    {EXEC "&container=other", WEBSOCKET, "container other is not valid for pod p"},
    {PODS "/p/log?container=other", "", "container other is not valid for pod p"},
    {PODS "/p/log?tailLines=-1", "", "HTTP/1.1 422"},
    {PODS "/p/log?sinceTime=2020-01-01T01:00:00.5%2B01:00", "", "HTTP/1.1 200"},
    {PODS "/p/log?limitBytes=x", "", "HTTP/1.1 400"},
    {PODS "/p/portforward?ports=80", WEBSOCKET, "\r\n\r\n\202\3"},
    {PODS "/p/portforward?ports=80", OFFERS("v4.base64.channel.k8s.io"),
     "\201\0050UAA=\201\0051UAA="},
    {PODS "?watch", OFFERS("base64url.bearer.authorization.k8s.io.c2VjcmV0, any"), ": any\r"},
    {"/api/v1/watch/namespaces/default/pods/p", "", "{\"type\":\"ADDED\""},
    {"/api/v1/watch/namespaces/default/pods/p/log", "", "HTTP/1.1 400"},
};

START_TEST(handshakes_follow_kubernetes)
{
    rig.host.exec = (struct api_host_exec){.open = exec_start, .close = exec_close};
    put_request(&client, "GET", handshakes[_i].url, handshakes[_i].headers, "");
    ck_assert_msg(strstr(buf_text(&client.output), handshakes[_i].expected) != NULL, "%s",
                  buf_text(&client.output));
}
END_TEST

/* Asserts that the output from `*at_bytes` is one text message, and returns the event in it. */
static const char *next_event(size_t *at_bytes)
{
    const uint8_t *frame = client.output.data + *at_bytes;
    ck_assert_uint_gt(client.output.size_bytes, *at_bytes + 4);
    ck_assert_mem_eq(frame, "\201\176", 2);
    *at_bytes += 4 + (size_t)(frame[2] << 8 | frame[3]);
    ck_assert_uint_eq(*at_bytes, client.output.size_bytes);
    return (const char *)frame + 4;
}

START_TEST(a_watch_over_websocket_has_one_message_for_each_event)
{
    static const uint8_t ping[] = {0x89, 0x81, 0, 0, 0, 0, '!'}, close_frame[6] = {0x88, 0x80};
    struct response response = {.status = 0};
    size_t at_bytes = upgrade("/api/v1/namespaces/default/secrets?watch=true", "");
    EXPECT(&rig, "POST", "/api/v1/namespaces/default/secrets", "{\"metadata\":{\"name\":\"s\"}}",
           201, &response);
    response_free(&response);
    rig_turn(&rig, 100);
    ck_assert_mem_eq(next_event(&at_bytes), "{\"type\":\"ADDED\"", 15);
    rig_put(&client, ping, sizeof(ping));
    rig_put(&client, close_frame, sizeof(close_frame));
    ck_assert_str_eq((const char *)client.output.data + at_bytes, "\212\1!" CLOSE);
    ck_assert(client.close_asked);
    ck_assert_uint_eq(rig.api->watches_count, 0);
}
END_TEST

/* ---- SPDY */

/* Sends SYN_STREAM. Its headers are a stored block in the zlib stream that starts with stream 1. */
static void open_stream(uint8_t stream, const char *type)
{
    const char *const texts[] = {"streamtype", type, "port", "80", "requestid", "0"};
    struct buf block = BUF_INIT, frame = BUF_INIT;
    buf_append(&block, (const uint8_t[]){0, 0, 0, 3}, 4);
    for (size_t i = 0; i < ARRAY_LENGTH(texts); i++) {
        buf_append(&block, (const uint8_t[]){0, 0, 0, (uint8_t)strlen(texts[i])}, 4);
        buf_append_text(&block, texts[i]);
    }
    const uint8_t head[18] = {0x80, 3, 0, 1, [11] = stream}, size = (uint8_t)block.size_bytes;
    buf_append(&frame, head, sizeof(head));
    buf_append_text(&frame, stream == 1 ? "\x78\x01" : "");
    buf_append(&frame, (const uint8_t[]){0, size, 0, (uint8_t)~size, 0xff}, 5);
    buf_append(&frame, block.data, block.size_bytes);
    frame.data[7] = (uint8_t)(frame.size_bytes - 8);
    rig_put(&client, frame.data, frame.size_bytes);
    buf_fini(&block);
    buf_fini(&frame);
}

START_TEST(a_request_id_has_one_connection_to_the_pod)
{
    put_request(&client, "POST", PODS "/p/portforward",
                "Connection: Upgrade\r\nUpgrade: SPDY/3.1\r\n"
                "X-Stream-Protocol-Version: portforward.k8s.io\r\n",
                "");
    open_stream(1, "error");
    open_stream(3, "data");
    ck_assert_uint_eq(dials_count, 1);
    open_stream(5, "data");
    open_stream(7, "error");
    rig_hang_up(&client);
    ck_assert_uint_eq(dials_count, 0);
}
END_TEST

START_TEST(a_ping_is_answered_when_spdy_is_tunneled_in_a_websocket)
{
    static const uint8_t ping[] = {0x89, 0x82, 0, 0, 0, 0, 'h', 'i'}, pong[] = {0x8a, 2, 'h', 'i'};
    put_request(&client, "GET", PODS "/p/portforward",
                "Connection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Key: a2V5\r\n"
                "Sec-WebSocket-Protocol: SPDY/3.1+portforward.k8s.io\r\n",
                "");
    ck_assert_ptr_nonnull(strstr(buf_text(&client.output), "HTTP/1.1 101"));
    rig_put(&client, ping, sizeof(ping));
    ck_assert_ptr_nonnull(memmem(client.output.data, client.output.size_bytes, pong, sizeof(pong)));
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("api/streams");
    TCase *tcase = tcase_create("streams");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_test(tcase, an_error_truncated_inside_a_character_reaches_the_client);
    tcase_add_loop_test(tcase, exec_speaks_every_websocket_subprotocol, 0, ARRAY_LENGTH(sessions));
    tcase_add_loop_test(tcase, invalid_base64_ends_the_session, 0, ARRAY_LENGTH(not_base64));
    tcase_add_loop_test(tcase, logs_are_served_over_websocket, 0, ARRAY_LENGTH(log_protocols));
    tcase_add_test(tcase, a_log_follower_can_close_its_websocket);
    tcase_add_loop_test(tcase, handshakes_follow_kubernetes, 0, ARRAY_LENGTH(handshakes));
    tcase_add_test(tcase, a_watch_over_websocket_has_one_message_for_each_event);
    tcase_add_test(tcase, a_request_id_has_one_connection_to_the_pod);
    tcase_add_test(tcase, a_ping_is_answered_when_spdy_is_tunneled_in_a_websocket);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
