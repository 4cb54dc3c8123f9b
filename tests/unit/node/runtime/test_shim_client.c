/* Tests the handshake between the agent and a fake shim in a child process. */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <sys/wait.h>

#include "base/text.h"
#include "runtime/runtime.h"
#include "src/node/runtime/common/fs.h"
#include "src/node/runtime/shim/protocol.h"
#include "src/node/runtime/shim_client/connect.h"
#include "tests/unit/node/runtime/remove_dir.h"

static char dir[64];
static pid_t shim;
static uint32_t protocol;

static void say(int fd, enum shim_message_type type)
{
    const struct shim_message reply = {
        .type = type, .protocol = protocol, .pid = getpid(), .in_use_count = 1};
    const struct shim_message event = {.type = type, .pod_id = "p1"};
    struct buf frame;
    shim_frame_encode(type == SHIM_REPLY ? &reply : &event, &frame);
    if (write(fd, frame.data, frame.size_bytes) != (ssize_t)frame.size_bytes)
        _exit(1);
    buf_fini(&frame);
}

/* Sends notifications of completed starts before replying to any call. */
static void serve(int listener)
{
    uint8_t call[64];
    int fd = accept(listener, NULL, NULL);
    say(fd, SHIM_POD_STARTED);
    while (read(fd, call, sizeof(call)) > 0) {
        say(fd, SHIM_REPLY);
        say(fd, SHIM_STARTED);
        say(fd, SHIM_EXITED);
    }
    _exit(0);
}

static void start_shim(uint32_t its_protocol)
{
    protocol = its_protocol;
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    TEXT_FORMAT(dir, "/tmp/shoal-test-XXXXXX");
    ck_assert_ptr_nonnull(mkdtemp(dir));
    TEXT_FORMAT(address.sun_path, "%s/shim", dir);
    ck_assert_int_eq(mkdir(address.sun_path, 0700), 0);
    TEXT_FORMAT(address.sun_path, "%s/shim/socket", dir);
    int listener = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    ck_assert_int_eq(bind(listener, (struct sockaddr *)&address, sizeof(address)), 0);
    ck_assert_int_eq(listen(listener, 1), 0);
    shim = fork();
    if (shim == 0)
        serve(listener);
    ck_assert_int_gt(shim, 0);
    close(listener);
}

static void teardown(void)
{
    (void)waitpid(shim, NULL, 0);
    ck_assert_int_eq(remove_dir(dir), 0);
}

/* A killed agent had requested starts. The next agent must not mistake their notifications for
 * replies to its own calls. Fails if call() accepts the first frame that arrives. */
START_TEST(notifications_are_not_mistaken_for_replies)
{
    const struct link_config config = {.run_dir = dir, .connect_only = true};
    struct link link = {.fd = -1};
    struct error error = ERROR_INIT;
    start_shim(SHIM_PROTOCOL);
    ck_assert_msg(shim_link_open(&config, &link, &error) == 0, "%s", error.message);
    ck_assert_int_ge(link.fd, 0);
    ck_assert_int_eq(link.shim_pid, shim);
    buf_fini(&link.list);
    close(link.fd);
}
END_TEST

START_TEST(a_shim_with_pods_and_another_protocol_is_refused)
{
    const struct link_config config = {.run_dir = dir, .connect_only = true};
    const bool is_older = _i % 2 == 0;
    struct link link = {.fd = -1};
    struct error error = ERROR_INIT;
    start_shim(is_older ? SHIM_PROTOCOL - 1 : SHIM_PROTOCOL + 1);
    ck_assert_int_eq(
        _i < 2 ? runtime_check_shim(dir, &error) : shim_link_open(&config, &link, &error), -1);
    ck_assert_int_eq(error.code, ERROR_UNSUPPORTED);
    ck_assert_ptr_nonnull(strstr(error.message, is_older ? "an older Shoal" : "a newer Shoal"));
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("node/runtime/shim_client");
    TCase *tcase = tcase_create("shim_client");
    tcase_add_checked_fixture(tcase, NULL, teardown);
    tcase_add_test(tcase, notifications_are_not_mistaken_for_replies);
    tcase_add_loop_test(tcase, a_shim_with_pods_and_another_protocol_is_refused, 0, 4);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
