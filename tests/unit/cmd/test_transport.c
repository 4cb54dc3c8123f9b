/* Tests the local transport to an agent against an echo server, and the errors when nothing is
 * listening. */
#include <check.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/array.h"
#include "base/assert.h"
#include "base/memory.h"
#include "base/text.h"
#include "src/cmd/cmd_internal.h"

#define LARGE_BYTES ((size_t)3 << 20)

static uv_loop_t loop;
static char directory[64];

/* ---- echo server */

struct echo {
    uv_pipe_t listener, peer;
    bool peer_open;
    bool reject; /* Responds once and closes the connection without reading further. */
};

struct echo_write {
    uv_write_t write;
    char data[];
};

static void on_echoed(uv_write_t *write, int status)
{
    mem_free(write);
}

static void say(uv_stream_t *stream, const char *data, size_t size_bytes)
{
    struct echo_write *write = mem_alloc(1, sizeof(*write) + size_bytes);
    memcpy(write->data, data, size_bytes);
    uv_buf_t buffer = uv_buf_init(write->data, (unsigned int)size_bytes);
    ASSERT(uv_write(&write->write, stream, &buffer, 1, on_echoed) == 0);
}

static void on_alloc(uv_handle_t *handle, size_t suggested_bytes, uv_buf_t *buffer)
{
    static char memory[65536];
    *buffer = uv_buf_init(memory, sizeof(memory));
}

static void close_peer(struct echo *echo)
{
    if (echo->peer_open)
        uv_close((uv_handle_t *)&echo->peer, NULL);
    echo->peer_open = false;
}

static void on_echo_shut(uv_shutdown_t *shutdown, int status)
{
    struct echo *echo = shutdown->handle->data;
    mem_free(shutdown);
    close_peer(echo);
}

static void on_heard(uv_stream_t *stream, ssize_t size_bytes, const uv_buf_t *buffer)
{
    struct echo *echo = stream->data;
    if (size_bytes < 0) {
        close_peer(echo);
    } else if (echo->reject) {
        uv_read_stop(stream);
        say(stream, "no", 2);
        ASSERT(uv_shutdown(MEM_NEW(uv_shutdown_t), stream, on_echo_shut) == 0);
    } else {
        say(stream, buffer->base, (size_t)size_bytes);
    }
}

static void on_connection(uv_stream_t *listener, int status)
{
    struct echo *echo = listener->data;
    ASSERT(status == 0 && uv_pipe_init(&loop, &echo->peer, 0) == 0);
    echo->peer.data = echo;
    ASSERT(uv_accept(listener, (uv_stream_t *)&echo->peer) == 0);
    ASSERT(uv_read_start((uv_stream_t *)&echo->peer, on_alloc, on_heard) == 0);
    echo->peer_open = true;
}

/* ---- client */

struct mine {
    struct cli_transport transport;
    void *stream;
    size_t to_write_bytes, heard_bytes, wanted_bytes;
    bool right; /* The echoed bytes match the sent bytes. */
    bool closed;
    struct error error;
};

static void pump(struct mine *mine)
{
    static uint8_t data[50000];
    while (mine->to_write_bytes > 0 && mine->transport.is_writable(mine->stream)) {
        size_t size_bytes =
            mine->to_write_bytes < sizeof(data) ? mine->to_write_bytes : sizeof(data);
        memset(data, 'x', size_bytes);
        mine->transport.write(mine->stream, (struct bytes){data, size_bytes});
        mine->to_write_bytes -= size_bytes;
    }
}

static void on_data(void *context, struct bytes data)
{
    struct mine *mine = context;
    for (size_t i = 0; i < data.size_bytes; i++)
        mine->right = mine->right && data.data[i] == 'x';
    mine->heard_bytes += data.size_bytes;
    if (mine->wanted_bytes > 0 && mine->heard_bytes >= mine->wanted_bytes) {
        mine->transport.close(mine->stream); /* Close from inside a callback. */
        mine->stream = NULL;
        mine->closed = true;
    }
}

static void on_writable(void *context)
{
    pump(context);
}

static void on_closed(void *context, const struct error *error)
{
    struct mine *mine = context;
    mine->closed = true;
    mine->stream = NULL;
    if (error != NULL)
        mine->error = *error;
}

static void talk(struct mine *mine, const char *address)
{
    struct error error = ERROR_INIT;
    const struct cli_stream_callbacks callbacks = {
        .context = mine, .on_data = on_data, .on_writable = on_writable, .on_closed = on_closed};
    const struct cli_server server = {.address = address};
    mine->right = true;
    ck_assert_msg(transport_create(&loop, &server, &mine->transport, &error) == 0, "%s",
                  error.message);
    ck_assert_int_eq(
        mine->transport.open(mine->transport.context, &callbacks, &mine->stream, &error), 0);
    pump(mine);
    while (!mine->closed)
        uv_run(&loop, UV_RUN_ONCE);
    mine->transport.fini(mine->transport.context);
}

static void setup(void)
{
    ASSERT(uv_loop_init(&loop) == 0);
    TEXT_FORMAT(directory, "/tmp/shoal-cmd-XXXXXX");
    ASSERT(mkdtemp(directory) != NULL);
}

static void teardown(void)
{
    uv_run(&loop, UV_RUN_DEFAULT);
    ck_assert_int_eq(uv_loop_close(&loop), 0);
    ck_assert_int_eq(rmdir(directory), 0);
}

static void listen_at(struct echo *echo, const char *path)
{
    ASSERT(uv_pipe_init(&loop, &echo->listener, 0) == 0);
    echo->listener.data = echo;
    ASSERT(uv_pipe_bind(&echo->listener, path) == 0);
    ASSERT(uv_listen((uv_stream_t *)&echo->listener, 1, on_connection) == 0);
}

static const char *path_of(const char *name, const char *prefix)
{
    static char text[128];
    TEXT_FORMAT(text, "%s%s/%s", prefix, directory, name);
    return text;
}

/* ---- the local socket */

START_TEST(test_unix_socket_carries_large_transfers)
{
    struct echo echo = {.reject = false};
    struct mine mine = {.to_write_bytes = LARGE_BYTES, .wanted_bytes = LARGE_BYTES};
    listen_at(&echo, path_of("s", ""));
    talk(&mine, path_of("s", "unix:"));
    ck_assert_uint_eq(mine.heard_bytes, LARGE_BYTES);
    ck_assert(mine.right);
    uv_close((uv_handle_t *)&echo.listener, NULL);
    close_peer(&echo);
    uv_run(&loop, UV_RUN_DEFAULT);
}
END_TEST

/* If the agent rejects a request in the middle of an upload, its response still arrives. */
START_TEST(test_unix_response_before_the_end_of_the_request)
{
    struct echo echo = {.reject = true};
    struct mine mine = {.to_write_bytes = LARGE_BYTES, .right = true};
    listen_at(&echo, path_of("s", ""));
    talk(&mine, path_of("s", "unix:"));
    ck_assert_uint_eq(mine.heard_bytes, 2);
    ck_assert_uint_gt(mine.to_write_bytes, 0);
    uv_close((uv_handle_t *)&echo.listener, NULL);
    uv_run(&loop, UV_RUN_DEFAULT);
}
END_TEST

START_TEST(test_unix_socket_without_a_listener)
{
    struct mine mine = {.to_write_bytes = 10};
    talk(&mine, path_of("s", "unix:"));
    ck_assert_int_eq(mine.error.code, ERROR_UNAVAILABLE);
    ck_assert_ptr_nonnull(
        strstr(mine.error.message, "no agent is listening at unix:/tmp/shoal-cmd-"));
    ck_assert_ptr_nonnull(strstr(mine.error.message, "is `shoal agent` running?"));
    /* A file that is not a socket. */
    close(open(path_of("f", ""), O_CREAT | O_RDWR | O_CLOEXEC, 0600));
    struct mine file = {.to_write_bytes = 10};
    talk(&file, path_of("f", "unix:"));
    ck_assert_int_eq(file.error.code, ERROR_UNAVAILABLE);
    ck_assert_int_eq(unlink(path_of("f", "")), 0);
}
END_TEST

static const struct {
    const char *address;
    const char *says;
} bad_addresses[] = {
    {"unix:", "is not a valid socket path"},
    {"unix:/"
     "a123456789a123456789a123456789a123456789a123456789a123456789a123456789a123456789a123456789a12"
     "3456789a123456789",
     "is not a valid socket path"},
    {"/run/shoal/shoal.sock", "--server must be unix:PATH"},
    {"http://host", "--server must be unix:PATH"},
    {"host", "use --kubeconfig"},
};

START_TEST(test_bad_addresses)
{
    struct error error = ERROR_INIT;
    struct cli_transport transport;
    const struct cli_server server = {.address = bad_addresses[_i].address};
    ck_assert_int_eq(transport_create(&loop, &server, &transport, &error), -1);
    ck_assert_int_eq(error.code, ERROR_INVALID);
    ck_assert_msg(strstr(error.message, bad_addresses[_i].says) != NULL, "%s", error.message);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("cmd/transport");
    TCase *tcase = tcase_create("all");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_set_timeout(tcase, 30);
    tcase_add_test(tcase, test_unix_socket_carries_large_transfers);
    tcase_add_test(tcase, test_unix_response_before_the_end_of_the_request);
    tcase_add_test(tcase, test_unix_socket_without_a_listener);
    tcase_add_loop_test(tcase, test_bad_addresses, 0, ARRAY_LENGTH(bad_addresses));
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
