/* Tests containers with a Localhost seccomp profile. */
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/memory.h"
#include "base/text.h"
#include "src/node/runtime/common/fs.h"
#include "tests/unit/node/runtime/rig.h"

/* These calls are needed during setup, but the profile must apply only to the container's
 * program. */
#define STRICT                                                                                     \
    "{\"defaultAction\": \"SCMP_ACT_ALLOW\", \"syscalls\": [{\"names\": [\"execveat\", "           \
    "\"setresuid\", \"setgroups\", \"capset\", \"seccomp\"], \"action\": "                         \
    "\"SCMP_ACT_KILL_PROCESS\"}, {\"names\": [\"mkdir\", \"mkdirat\"], \"action\": "               \
    "\"SCMP_ACT_ERRNO\", \"errnoRet\": 95}]}"
#define OPEN "{\"defaultAction\": \"SCMP_ACT_ALLOW\"}"

static struct rig rig;

static void write_profile(const char *name, const char *text)
{
    char path[300];
    TEXT_FORMAT(path, "%s/seccomp/subdir", rig.data_dir);
    ck_assert_int_eq(fs_create_dirs(path, 0700), 0);
    TEXT_FORMAT(path, "%s/seccomp/%s", rig.data_dir, name);
    ck_assert_int_eq(fs_write_text(path, text, 0600), 0);
}

static void set_up(void)
{
    rig_init(&rig);
    rig_open(&rig);
    write_profile("subdir/strict.json", STRICT);
}

static void tear_down(void)
{
    rig_fini(&rig);
}

static void make_spec(struct rig_spec *spec, unsigned number, const char *profile,
                      const char *script)
{
    rig_script(&rig, spec, number, script);
    spec->containers[0].seccomp = RUNTIME_SECCOMP_LOCALHOST;
    spec->containers[0].seccomp_profile = profile;
    spec->containers[0].no_new_privs = true;
}

static void expect_log(const char *expected)
{
    rig_wait_terminated(&rig, 1);
    char *text = rig_log(&rig, 1, NULL);
    ck_assert_msg(string_equal(text, expected), "\"%s\", not \"%s\" %s", text, expected,
                  rig_pod(&rig, 1)->containers[0].last.message);
    mem_free(text);
}

START_TEST(a_profile_applies_only_to_the_program)
{
    struct rig_spec spec;
    make_spec(&spec, 1, "subdir/strict.json",
              "mkdir /x 2>&1; grep Seccomp: /proc/self/status; id -u; ls /proc/self/fd | wc -l");
    spec.containers[0].run_as_uid = spec.containers[0].run_as_gid = 33;
    rig_start(&rig, &spec);
    expect_log("mkdir: can't create directory '/x': Operation not supported\nSeccomp:\t2\n33\n4\n");
}
END_TEST

/* Without no_new_privs, the filter must be installed while the process is still privileged. */
START_TEST(a_profile_applies_without_no_new_privs)
{
    struct rig_spec spec;
    write_profile("open.json", OPEN);
    make_spec(&spec, 1, "open.json", "grep -e Seccomp: -e NoNewPrivs /proc/self/status");
    spec.containers[0].no_new_privs = false;
    spec.containers[0].run_as_uid = 33;
    rig_start(&rig, &spec);
    expect_log("NoNewPrivs:\t0\nSeccomp:\t2\n");
}
END_TEST

static bool is_ready(struct rig *the_rig, void *user)
{
    return rig_pod(the_rig, 1)->status.ready;
}

/* An exec gets the same filter, even after the file has changed and the agent has restarted. */
START_TEST(an_exec_gets_the_same_profile)
{
    static const char *const check[] = {"/bin/sh", "-c", "test -e /go && ! mkdir /x"};
    struct rig_spec spec;
    make_spec(&spec, 1, "subdir/strict.json", "sleep 1; touch /go; exec sleep 1000");
    spec.containers[0].readiness_probe =
        (struct runtime_probe){.action = {RUNTIME_ACTION_EXEC, .argv = check, .argv_count = 3},
                               .period_ms = 50,
                               .timeout_ms = 5000};
    rig_start(&rig, &spec);
    rig_wait_running(&rig, 1);
    write_profile("subdir/strict.json", OPEN);
    rig_close(&rig);
    rig_open(&rig);
    rig_wait(&rig, is_ready, NULL, "no subdir made by who enters");
}
END_TEST

static bool waits_because(struct rig *the_rig, void *user)
{
    const char *const *message = user;
    const struct runtime_container_status *container = &rig_pod(the_rig, 1)->containers[0];
    return container->state == RUNTIME_CONTAINER_WAITING &&
           string_equal(container->reason, "CreateContainerError") &&
           strstr(container->message, *message) != NULL;
}

static void expect_waiting(const char *message)
{
    rig_wait(&rig, waits_because, &message, message);
}

START_TEST(a_container_waits_for_its_profile)
{
    struct rig_spec spec;
    make_spec(&spec, 1, "late.json", "echo here");
    rig_start(&rig, &spec);
    expect_waiting("seccomp profile late.json: not found in");
    write_profile("late.json", "{\n\"defaultAction\": \"SCMP_ACT_ALOW\"}");
    expect_waiting("seccomp profile late.json: the profile: defaultAction");
    write_profile("late.json", OPEN);
    expect_log("here\n");
}
END_TEST

/* A symbolic link cannot lead out of the profile directory. */
START_TEST(a_profile_must_be_inside_the_directory)
{
    struct rig_spec spec;
    char path[300], outside[300];
    TEXT_FORMAT(outside, "%s/outside.json", rig.dir);
    ck_assert_int_eq(fs_write_text(outside, OPEN, 0600), 0);
    TEXT_FORMAT(path, "%s/seccomp/link.json", rig.data_dir);
    ck_assert_int_eq(symlink(outside, path), 0);
    make_spec(&spec, 1, _i == 0 ? "link.json" : "subdir", "true");
    rig_start(&rig, &spec);
    expect_waiting(_i == 0 ? "not found in" : "not a readable regular file");
}
END_TEST

static Suite *suite(void)
{
    Suite *s = suite_create("node/runtime/localhost_profile");
    TCase *c = tcase_create("profiles");
    tcase_set_timeout(c, 120);
    tcase_add_checked_fixture(c, set_up, tear_down);
    tcase_add_test(c, a_profile_applies_only_to_the_program);
    tcase_add_test(c, a_profile_applies_without_no_new_privs);
    tcase_add_test(c, an_exec_gets_the_same_profile);
    tcase_add_test(c, a_container_waits_for_its_profile);
    tcase_add_loop_test(c, a_profile_must_be_inside_the_directory, 0, 2);
    suite_add_tcase(s, c);
    return s;
}

int main(int argc, char **argv)
{
    return rig_main(argc, argv, suite);
}
