/* Tests exec and port forwarding with clients that violate the protocol. */
#include <check.h>
#include <string.h>

#include "api_internal.h"
#include "client.h"

static struct rig rig;
static struct rig_connection client;
static size_t dials_count; /* Number of open connections to the pod. */

static int exec_open(void *context, const uint8_t pod_uid[static 16],
                     const struct api_exec_options *options,
                     const struct api_exec_callbacks *callbacks, void **ret_exec,
                     struct error *error)
{
    (void)context, (void)pod_uid, (void)callbacks, (void)ret_exec;
    return error_set(error, ERROR_NOT_FOUND, "no container %.3s", options->container);
}

static int dial_open(void *context, const uint8_t pod_uid[static 16], uint16_t port,
                     const struct api_dial_callbacks *callbacks, void **ret_dial,
                     struct error *error)
{
    (void)pod_uid, (void)port, (void)callbacks, (void)error;
    dials_count++;
    *ret_dial = context;
    return 0;
}

static void dial_close(void *context, void *dial)
{
    (void)context, (void)dial;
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
    put_request(&client, "GET", PODS "/p/exec?command=sh&container=%C3%A9%C3%A9",
                "Connection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Key: a2V5\r\n"
                "Sec-WebSocket-Protocol: v4.channel.k8s.io\r\n",
                "");
    ck_assert_ptr_nonnull(memmem(client.output.data, client.output.size_bytes, "no container", 12));
}
END_TEST

/* Sends SYN_STREAM. Its headers are a stored block in the zlib stream that starts with stream 1. */
static void open_stream(uint8_t stream, const char *type)
{
    const char *const texts[] = {"streamtype", type, "port", "80", "requestid", "0"};
    struct buf block = BUF_INIT, frame = BUF_INIT;
    buf_append(&block, (const uint8_t[]){0, 0, 0, 3}, 4);
    for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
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
    tcase_add_test(tcase, a_request_id_has_one_connection_to_the_pod);
    tcase_add_test(tcase, a_ping_is_answered_when_spdy_is_tunneled_in_a_websocket);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
