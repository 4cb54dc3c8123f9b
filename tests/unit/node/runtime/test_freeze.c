/* Tests freezing the pods that write to a directory. */
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include <sys/mount.h>
#include <sys/stat.h>

#include "base/text.h"
#include "runtime/freeze.h"
#include "tests/unit/node/runtime/rig.h"

#define WRITER "while :; do echo >>/data/log; done"

static struct rig rig;
static char directory[200];
static const char *const paths[] = {directory};
static struct runtime_freeze *freeze;
static bool is_requested;
static struct error error;

/* Makes a hybrid host look like one with only cgroup v1. Changes nothing on other hosts. */
static void hide_cgroup_v2(void)
{
    if (access("/sys/fs/cgroup/freezer", F_OK) == 0)
        (void)umount2("/sys/fs/cgroup/unified", MNT_DETACH);
}

static void set_up(bool prefers_v1)
{
    rig_init(&rig);
    if (prefers_v1)
        hide_cgroup_v2();
    rig_open(&rig);
    TEXT_FORMAT(directory, "%s/volume", rig.dir);
    ck_assert_int_eq(mkdir(directory, 0777), 0);
}

static void make_spec(struct rig_spec *spec, unsigned number, const char *script, bool writes)
{
    static const struct runtime_volume volume = {
        .name = "data", .kind = RUNTIME_VOLUME_HOST_PATH, .host_path = directory};
    static const struct runtime_mount mounts[] = {
        {.volume = "data", .target = "/data", .read_only = true},
        {.volume = "data", .target = "/data"}};
    rig_script(&rig, spec, number, script);
    spec->pod.volumes = &volume;
    spec->pod.volumes_count = 1;
    spec->containers[0].mounts = &mounts[writes];
    spec->containers[0].mounts_count = 1;
}

static void start(unsigned number, const char *script, bool writes)
{
    struct rig_spec spec;
    make_spec(&spec, number, script, writes);
    rig_start(&rig, &spec);
    rig_wait_running(&rig, number);
}

static off_t log_bytes(void)
{
    char path[256];
    struct stat status;
    TEXT_FORMAT(path, "%s/log", directory);
    return stat(path, &status) == 0 ? status.st_size : 0;
}

/* Does not run the event loop, like an agent that hangs. */
static void wait_for_a_write(void)
{
    off_t before_bytes = log_bytes();
    for (unsigned ms = 0; log_bytes() == before_bytes; ms += 10) {
        ck_assert_msg(ms < RIG_WAIT_MS, "the pod does not run");
        usleep(10000);
    }
}

static void on_requested(void *user)
{
    is_requested = true;
}

static bool was_requested(struct rig *unused, void *user)
{
    return is_requested;
}

static void begin(uint32_t duration_ms_max)
{
    const struct runtime_freeze_options options = {paths, 1, duration_ms_max, on_requested, NULL};
    is_requested = false;
    ck_assert_msg(runtime_freeze_begin(rig.runtime, &options, &freeze, &error) == 0, "%s",
                  error.message);
    rig_wait(&rig, was_requested, NULL, "the freeze");
}

static enum error_code end(void)
{
    error = ERROR_INIT;
    (void)runtime_freeze_thaw(freeze);
    (void)runtime_freeze_end(freeze, &error);
    return error.code;
}

static bool has_passed(struct rig *unused, void *user)
{
    return uv_now(&rig.loop) >= *(uint64_t *)user;
}

START_TEST(only_writers_stop)
{
    static const char *const argv[] = {"/bin/true"};
    struct rig_spec spec;
    set_up(_i);
    make_spec(&spec, 1, WRITER, true);
    spec.containers[0].liveness_probe = (struct runtime_probe){
        .action = {.kind = RUNTIME_ACTION_EXEC, .argv = argv, .argv_count = 1},
        .period_ms = 10,
        .timeout_ms = RIG_WAIT_MS};
    rig_start(&rig, &spec);
    rig_wait_running(&rig, 1);
    wait_for_a_write();
    begin(RIG_WAIT_MS);
    ck_assert_msg(runtime_freeze_wait(freeze, &error) == 0, "%s", error.message);
    off_t frozen_bytes = log_bytes();
    start(2, "echo reads; sleep 1000", false);
    rig_wait_log(&rig, 2, "reads");
    uint64_t until_ms = uv_now(&rig.loop) + 200;
    rig_wait(&rig, has_passed, &until_ms, "some time");
    ck_assert_int_eq(log_bytes(), frozen_bytes);
    ck_assert_int_eq(end(), ERROR_NONE);
    wait_for_a_write();
    rig_fini(&rig);
}
END_TEST

START_TEST(the_shim_thaws_when_the_agent_hangs)
{
    set_up(_i);
    start(1, WRITER, true);
    begin(500);
    /* On a busy host, the deadline may come first. */
    (void)runtime_freeze_wait(freeze, &error);
    wait_for_a_write();
    ck_assert_int_eq(end(), ERROR_TIMEOUT);
    rig_fini(&rig);
}
END_TEST

START_TEST(a_writer_that_starts_fails_the_freeze)
{
    set_up(false);
    begin(RIG_WAIT_MS);
    ck_assert_uint_eq(runtime_freeze_deadline(freeze), 0);
    start(1, "sleep 1000", true);
    ck_assert_int_eq(end(), ERROR_UNAVAILABLE);
    rig_fini(&rig);
}
END_TEST

START_TEST(a_frozen_pod_is_removed_after_the_shim_dies)
{
    set_up(_i);
    start(1, WRITER, true);
    begin(10 * RIG_WAIT_MS);
    ck_assert_int_eq(runtime_freeze_wait(freeze, &error), 0);
    ck_assert_int_eq(kill(rig_shim_pid(&rig), SIGKILL), 0);
    rig_stop(&rig, 1, 0);
    rig_wait_gone(&rig, 1);
    ck_assert_int_eq(end(), ERROR_UNAVAILABLE);
    rig_fini(&rig);
}
END_TEST

static Suite *suite(void)
{
    Suite *s = suite_create("node/runtime/freeze");
    TCase *c = tcase_create("freeze");
    tcase_set_timeout(c, 120);
    tcase_add_loop_test(c, only_writers_stop, 0, 2);
    tcase_add_loop_test(c, the_shim_thaws_when_the_agent_hangs, 0, 2);
    tcase_add_test(c, a_writer_that_starts_fails_the_freeze);
    tcase_add_loop_test(c, a_frozen_pod_is_removed_after_the_shim_dies, 0, 2);
    suite_add_tcase(s, c);
    return s;
}

int main(int argc, char **argv)
{
    return rig_main(argc, argv, suite);
}
