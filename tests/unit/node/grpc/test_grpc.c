/* Tests the gRPC client against the server, and against servers that misbehave.
 * tests/release/device-plugin tests both against another implementation. */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "base/text.h"
#include "grpc/socket.h"

static uv_loop_t loop;
static char dir[32];
static struct sockaddr_un address;
static struct grpc_server *server;
static struct grpc_connection *call;
static struct buf received;
static struct error result;
static size_t messages_count;
static bool is_done, cancels;

static int echo(void *user, const char *method, struct bytes request, struct buf *response,
                struct error *error)
{
    if (!string_equal(method, "/test/Echo"))
        return error_set(error, ERROR_UNSUPPORTED, "100%% unknown\n");
    buf_append(response, request.data, request.size_bytes);
    return 0;
}

static void setup(void)
{
    strcpy(dir, "/tmp/shoal-grpc-XXXXXX");
    ck_assert(mkdtemp(dir) != NULL && uv_loop_init(&loop) == 0);
    address.sun_family = AF_UNIX;
    TEXT_FORMAT(address.sun_path, "%s/s", dir);
    server = NULL;
    received = BUF_INIT;
    messages_count = 0;
    is_done = cancels = false;
}

static void teardown(void)
{
    grpc_server_close(server);
    uv_run(&loop, UV_RUN_DEFAULT);
    ck_assert_int_eq(uv_loop_close(&loop), 0);
    buf_fini(&received);
    (void)unlink(address.sun_path);
    (void)rmdir(dir);
}

static void on_message(void *user, struct bytes message)
{
    buf_append(&received, message.data, message.size_bytes);
    messages_count++;
    if (cancels)
        grpc_cancel(call);
    is_done = cancels;
}

static void on_done(void *user, const struct error *error)
{
    ck_assert(!is_done);
    result = error != NULL ? *error : ERROR_INIT;
    is_done = true;
}

static void begin(const char *method, struct bytes request, uint64_t timeout_ms)
{
    call = grpc_call(&loop, &(struct grpc_call_options){address.sun_path, method, request,
                                                        timeout_ms, NULL, on_message, on_done});
    ck_assert(!is_done);
}

static void await_done(void)
{
    while (!is_done)
        uv_run(&loop, UV_RUN_ONCE);
}

static void call_server(const char *method, struct bytes request)
{
    ck_assert_int_eq(grpc_server_open(&loop, address.sun_path, echo, NULL, &server, &ERROR_INIT),
                     0);
    begin(method, request, 0);
    await_done();
}

/* The larger ones exceed the windows of flow control and the socket's buffer. */
static const size_t sizes[] = {
    0, 1, 70000, GRPC_MESSAGE_BYTES_MAX, GRPC_MESSAGE_BYTES_MAX + 1, 3 * GRPC_MESSAGE_BYTES_MAX};

START_TEST(messages_up_to_the_limit_arrive_unchanged)
{
    uint8_t *data = MEM_NEW_ARRAY(uint8_t, sizes[_i] + 1);
    for (size_t i = 0; i < sizes[_i]; i++)
        data[i] = (uint8_t)(i % 251);
    call_server("/test/Echo", (struct bytes){data, sizes[_i]});
    const bool fits = sizes[_i] <= GRPC_MESSAGE_BYTES_MAX;
    ck_assert_msg((result.code == ERROR_NONE) == fits, "%s", result.message);
    ck_assert_uint_eq(messages_count, fits);
    ck_assert(!fits || bytes_equal(bytes_of_buf(&received), (struct bytes){data, sizes[_i]}));
    mem_free(data);
}
END_TEST

START_TEST(an_error_reaches_the_client)
{
    struct stat status;
    call_server("/test/Other", bytes_of_string("x"));
    ck_assert_str_eq(result.message, "gRPC status 12: 100% unknown?");
    ck_assert(stat(address.sun_path, &status) == 0 && (status.st_mode & 0077) == 0);
    ck_assert(grpc_is_served(address.sun_path));
}
END_TEST

START_TEST(a_call_without_a_server_fails_later)
{
    ck_assert(!grpc_is_served(address.sun_path));
    begin("/test/Echo", bytes_of_string(""), 0);
    await_done();
    ck_assert_ptr_nonnull(strstr(result.message, "cannot connect"));
}
END_TEST

/* HTTP/2 frames: the server's settings with the status 200, data, and trailers. */
#define HEAD                                                                                       \
    "\0\0\0\4\0\0\0\0\0"                                                                           \
    "\0\0\1\1\4\0\0\0\1\x88"
#define DATA(size) "\0\0" size "\0\0\0\0\0\1"
#define TRAILERS                                                                                   \
    "\0\0\x0f\1\5\0\0\0\1"                                                                         \
    "\0\x0bgrpc-status\1"                                                                          \
    "0"
#define SCRIPT(text) text, sizeof(text) - 1
#define TWO_MESSAGES                                                                               \
    DATA("\x08")                                                                                   \
    "\0\0\0\0\1"                                                                                   \
    "a\0\0" DATA("\4") "\0\0\1b"

static const struct {
    const char *script;
    size_t size_bytes;
    const char *received, *problem;
    bool cancels;
} servers[] = {
    {SCRIPT(HEAD TWO_MESSAGES TRAILERS), "ab", "", false},
    {SCRIPT(HEAD TWO_MESSAGES TRAILERS), "a", "", true},
    {SCRIPT(HEAD TWO_MESSAGES), "ab", "no response within", false},
    {SCRIPT(HEAD DATA("\6") "\0\0\0\0\2a" TRAILERS), "", "incomplete", false},
    {SCRIPT(HEAD DATA("\6") "\1\0\0\0\1a" TRAILERS), "", "compressed", false},
    {SCRIPT(HEAD DATA("\5") "\0\xff\xff\xff\xff"), "", "larger than", false},
    {SCRIPT(HEAD "\0\0\0\0\1\0\0\0\1"), "", "without a gRPC status", false},
    {SCRIPT("HTTP/1.1 400 Bad Request\r\n\r\n"), "", "does not speak", false},
};

START_TEST(streams_are_read_and_bad_servers_are_reported)
{
    const int listener = socket(AF_UNIX, SOCK_STREAM, 0);
    ck_assert(bind(listener, (struct sockaddr *)&address, sizeof(address)) == 0 &&
              listen(listener, 1) == 0);
    cancels = servers[_i].cancels;
    result = ERROR_INIT;
    begin("/test/Watch", bytes_of_string(""),
          strstr(servers[_i].problem, "within") != NULL ? 300 : 0);
    const int fd = accept(listener, NULL, NULL);
    ck_assert(write(fd, servers[_i].script, servers[_i].size_bytes) > 0);
    await_done();
    ck_assert_str_eq(buf_text(&received), servers[_i].received);
    ck_assert((result.code == ERROR_NONE) == (servers[_i].problem[0] == '\0'));
    ck_assert_msg(strstr(result.message, servers[_i].problem) != NULL, "%s", result.message);
    close(fd);
    close(listener);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("node/grpc");
    TCase *tcase = tcase_create("grpc");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_set_timeout(tcase, 30);
    tcase_add_loop_test(tcase, messages_up_to_the_limit_arrive_unchanged, 0, ARRAY_LENGTH(sizes));
    tcase_add_test(tcase, an_error_reaches_the_client);
    tcase_add_test(tcase, a_call_without_a_server_fails_later);
    tcase_add_loop_test(tcase, streams_are_read_and_bad_servers_are_reported, 0,
                        ARRAY_LENGTH(servers));
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
