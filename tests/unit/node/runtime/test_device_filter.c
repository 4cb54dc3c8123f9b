/* Tests the device filter program in the kernel, in a private cgroup v2. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <check.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/wait.h>

#include "base/text.h"
#include "os/file.h"
#include "src/node/runtime/cgroup/device_filter.h"
#include "src/node/runtime/common/fs.h"
#include "tests/unit/node/runtime/run_cgroup.h"

static char group[256], below[300], cgroup_path[64];

static void set_up(void)
{
    const char *mount_point =
        access("/sys/fs/cgroup/unified", F_OK) == 0 ? "/sys/fs/cgroup/unified" : "/sys/fs/cgroup";
    TEXT_FORMAT(group, "%s/" RUN_CGROUP, mount_point, (int)getpid());
    TEXT_FORMAT(below, "%s/below", group);
    TEXT_FORMAT(cgroup_path, "/tmp/shoal-test-%d", (int)getpid());
    run_cgroup_set(true);
    ck_assert_int_eq(mkdir(below, 0755), 0);
    ck_assert_int_eq(mkdir(cgroup_path, 0755), 0);
}

static void tear_down(void)
{
    ck_assert_int_eq(rmdir(below), 0);
    ck_assert_int_eq(rmdir(group), 0);
    run_cgroup_set(false);
    ck_assert_int_eq(rmdir(cgroup_path), 0);
}

/* Creates and opens a device node from a process in the cgroup. Returns 0 or an errno value. */
static int open_in(const char *directory, unsigned major, unsigned minor)
{
    char procs[400], path[128];
    int status = 0;
    TEXT_FORMAT(procs, "%s/cgroup.procs", directory);
    TEXT_FORMAT(path, "%s/%u.%u", cgroup_path, major, minor);
    pid_t child = fork();
    if (child == 0) {
        if (file_write_setting(procs, "0") < 0 ||
            mknod(path, S_IFCHR | 0666, makedev(major, minor)) < 0)
            _exit(255);
        _exit(open(path, O_RDONLY | O_CLOEXEC) < 0 ? errno : 0);
    }
    ck_assert_int_eq(waitpid(child, &status, 0), child);
    ck_assert_int_eq(unlink(path), 0);
    ck_assert(WIFEXITED(status) && WEXITSTATUS(status) != 255);
    return WEXITSTATUS(status);
}

START_TEST(only_allowed_devices_can_be_opened)
{
    const struct runtime_device kmsg = {.path = "/dev/kmsg", .major = 1, .minor = 11, .mode = 0600};
    const struct runtime_container plain = {.name = "plain"};
    const struct runtime_container with = {.name = "with", .devices = &kmsg, .devices_count = 1};
    struct device_rule rules[DEVICE_RULES_MAX];
    struct error error = ERROR_INIT;
    ck_assert_msg(device_filter_try(group, &error) == 0, "%s", error.message);
    ck_assert_int_eq(open_in(below, 1, 11), 0);
    ck_assert_int_eq(device_filter_attach(group, rules, device_rules_of(&with, rules), &error), 0);
    ck_assert_int_eq(open_in(below, 1, 11), 0);
    ck_assert_int_eq(open_in(below, 1, 3), 0);
    ck_assert_int_eq(open_in(below, 1, 1), EPERM);
    /* A child cgroup can only restrict access further. */
    ck_assert_int_eq(device_filter_attach(below, rules, device_rules_of(&plain, rules), &error), 0);
    ck_assert_int_eq(open_in(below, 1, 11), EPERM);
    ck_assert_int_eq(open_in(below, 1, 3), 0);
}
END_TEST

int main(void)
{
    Suite *s = suite_create("node/runtime/device_filter");
    TCase *c = tcase_create("filter");
    tcase_add_checked_fixture(c, set_up, tear_down);
    tcase_add_test(c, only_allowed_devices_can_be_opened);
    suite_add_tcase(s, c);
    SRunner *runner = srunner_create(s);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
