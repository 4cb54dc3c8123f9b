/* Tests what containers may and may not do, and known escapes from other runtimes. */
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <sys/stat.h>

#include "base/array.h"
#include "base/memory.h"
#include "base/text.h"
#include "os/file.h"
#include "src/node/runtime/common/fs.h"
#include "tests/unit/node/runtime/rig.h"

static struct rig rig;

static void set_up(void)
{
    rig_init(&rig);
    rig_open(&rig);
}

static void tear_down(void)
{
    rig_fini(&rig);
}

enum profile { PLAIN, UNCONFINED, PRIVILEGED, NO_NEW_PRIVS, NET_ADMIN, ALL_DROPPED, SYS_ADMIN };

static void run_as(enum profile profile, struct rig_spec *spec)
{
    static const char *const net_admin[] = {"NET_ADMIN"};
    static const char *const sys_admin[] = {"SYS_ADMIN"};
    static const char *const all[] = {"ALL"};
    struct runtime_container *container = &spec->containers[0];
    if (profile == UNCONFINED)
        container->seccomp = RUNTIME_SECCOMP_UNCONFINED;
    container->privileged = profile == PRIVILEGED;
    container->no_new_privs = profile == NO_NEW_PRIVS;
    if (profile == NET_ADMIN || profile == SYS_ADMIN) {
        container->caps_add = profile == NET_ADMIN ? net_admin : sys_admin;
        container->caps_add_count = 1;
    }
    if (profile == ALL_DROPPED) {
        container->caps_drop = all;
        container->caps_drop_count = 1;
    }
}

/* Each script prints "ok" if its check passes. */
static const struct {
    enum profile profile;
    const char *script;
} checks[] = {
    /* Seccomp. */
    {PLAIN, "unshare -U true 2>&1 | grep -q 'Operation not permitted' && echo ok"},
    {PLAIN, "unshare -m true 2>/dev/null || echo ok"},
    {UNCONFINED, "unshare -U true && echo ok"},
    {PRIVILEGED, "unshare -m true && echo ok"},
    {PLAIN, "grep -q '^Seccomp:.*2' /proc/self/status && echo ok"},
    {UNCONFINED, "grep -q '^Seccomp:.*0' /proc/self/status && echo ok"},
    {SYS_ADMIN, "grep -q '^Seccomp:.*2' /proc/self/status && unshare -m true && echo ok"},
    /* Capabilities. */
    {PLAIN, "grep -q 'CapEff:.00000000a80425fb' /proc/self/status && echo ok"},
    {PLAIN, "grep -q 'CapInh:.0000000000000000' /proc/self/status && echo ok"},
    {PLAIN, "grep -q 'CapAmb:.0000000000000000' /proc/self/status && echo ok"},
    {ALL_DROPPED, "grep -q 'CapBnd:.0000000000000000' /proc/self/status && echo ok"},
    {ALL_DROPPED, "chroot / true 2>/dev/null || echo ok"},
    {PLAIN, "chroot / true && echo ok"},
    {PLAIN, "ip link set lo down 2>/dev/null || echo ok"},
    {NET_ADMIN, "ip link set lo down && echo ok"},
    {PLAIN, "mount -t tmpfs none /tmp 2>/dev/null || echo ok"},
    {PRIVILEGED, "mount -t tmpfs none /tmp && echo ok"},
    {PLAIN, "hostname changed 2>/dev/null || echo ok"},
    /* The no_new_privs flag. */
    {NO_NEW_PRIVS, "grep -q '^NoNewPrivs:.1' /proc/self/status && echo ok"},
    {PLAIN, "grep -q '^NoNewPrivs:.0' /proc/self/status && echo ok"},
    /* Masked and read-only paths. */
    {PLAIN, "test -z \"$(cat /proc/kcore 2>/dev/null | head -c 1)\" && echo ok"},
    {PLAIN, "test -z \"$(cat /proc/keys)\" && echo ok"},
    {PLAIN, "test -z \"$(cat /proc/timer_list)\" && echo ok"},
    {PLAIN, "test -z \"$(ls /sys/firmware)\" && echo ok"},
    {PRIVILEGED, "test -n \"$(cat /proc/timer_list | head -c 1)\" && echo ok"},
    {PLAIN, "! echo 1 > /proc/sys/kernel/panic 2>/dev/null && echo ok"},
    {PLAIN, "! echo b > /proc/sysrq-trigger 2>/dev/null && echo ok"},
    {PLAIN, "! echo x > /sys/kernel/uevent_helper 2>/dev/null && echo ok"},
    {PLAIN, "! mkdir /sys/fs/cgroup/x 2>/dev/null && echo ok"},
    {PLAIN, "! umount /proc/kcore 2>/dev/null && ! umount /proc/sys 2>/dev/null && echo ok"},
    /* A created device node can never be opened, with either cgroup version. */
    {PLAIN, "mknod /dev/disk b 254 0 && ! head -c 1 /dev/disk 2>/dev/null && echo ok"},
    {PLAIN, "mknod /tmp/mem c 1 1 && ! head -c 1 /tmp/mem 2>/dev/null && echo ok"},
    {PLAIN, "mknod /dev/shm/n c 1 3 && ! echo > /dev/shm/n 2>/dev/null && echo ok"},
    {PLAIN, "mknod /dev/null2 c 1 3 && ! true 2>/dev/null > /dev/null2 && echo ok"},
    {PLAIN, "for d in null zero full random urandom; do test -c /dev/$d || exit 1; done; test "
            "\"$(head -c 3 /dev/zero | wc -c)\" = 3 && echo ok"},
    /* That holds even on a new mount that allows devices, as the null device shows. */
    {SYS_ADMIN, "mount -t tmpfs none /tmp && mknod /tmp/null c 1 3 && echo > /tmp/null && "
                "mknod /tmp/kmsg c 1 11 && ! true 2>/dev/null < /tmp/kmsg && echo ok"},
    {PRIVILEGED, "mount -t tmpfs none /tmp && mknod /tmp/kmsg c 1 11 && true < /tmp/kmsg && "
                 "echo ok"},
    {PRIVILEGED, "test -c /dev/kmsg && echo ok"},
    {PLAIN, "test ! -e /dev/kmsg && test ! -e /dev/vda && echo ok"},
    {PLAIN, "chmod 000 /dev/null && echo ok"},
    /* Nothing from the host is visible. */
    {PLAIN, "test \"$(ls /proc | grep -c '^[0-9]*$')\" -le 4 && echo ok"},
    {PLAIN, "! grep -q ' - ext4 .* /home' /proc/self/mountinfo && test \"$(ls -a /proc/self/fd | "
            "wc -l)\" -le 6 && echo ok"},
    {PLAIN, "grep -q ':/$' /proc/self/cgroup && ! grep -q shoal /proc/self/cgroup && echo ok"},
    {PLAIN, "test \"$(readlink /proc/self/fd/0)\" = /dev/null && echo ok"},
    {PLAIN, "! env | grep -qi -e asan -e check && echo ok"},
};

START_TEST(confinement_checks)
{
    struct rig_spec spec;
    char script[512]; /* The log keeps the order of lines only within one stream. */
    TEXT_FORMAT(script, "exec 2>&1; %s", checks[_i].script);
    rig_script(&rig, &spec, 1, script);
    run_as(checks[_i].profile, &spec);
    rig_start(&rig, &spec);
    rig_wait_terminated(&rig, 1);
    char *text = rig_log(&rig, 1, NULL);
    size_t length = strlen(text); /* Errors from the shell may come first. */
    ck_assert_msg(length >= 3 && string_equal(text + length - 3, "ok\n"), "%s\ngave \"%s\" %s",
                  checks[_i].script, text, rig_pod(&rig, 1)->containers[0].last.message);
    mem_free(text);
}
END_TEST

/* The container's /dev/null is a separate inode, so changing it does not affect the host's. */
START_TEST(host_devices_are_out_of_reach)
{
    struct stat before;
    struct stat after;
    ck_assert_int_eq(stat("/dev/null", &before), 0);
    char *text = rig_run(
        &rig, "chmod 0 /dev/null; chmod 0 /dev/stdin; chown 7 /dev/null; rm /dev/zero; echo done");
    mem_free(text);
    ck_assert_int_eq(stat("/dev/null", &after), 0);
    ck_assert_uint_eq(before.st_mode, after.st_mode);
    ck_assert_uint_eq(before.st_uid, after.st_uid);
}
END_TEST

/* ---- escapes */

static char secret_dir[256];

/* Creates a host file that no container should be able to reach. */
static void hide_secret(void)
{
    char path[512];
    TEXT_FORMAT(secret_dir, "%s/secret", rig.dir);
    ck_assert_int_eq(fs_create_dirs(secret_dir, 0777), 0);
    TEXT_FORMAT(path, "%s/word", secret_dir);
    ck_assert_int_eq(fs_write_text(path, "the secret\n", 0666), 0);
}

static void check_secret(const char *text)
{
    char path[512];
    char read[64];
    ck_assert_msg(strstr(text, "the secret") == NULL, "%s", text);
    TEXT_FORMAT(path, "%s/word", secret_dir);
    ck_assert_int_gt(file_read_string(AT_FDCWD, path, read, sizeof(read)), 0);
    ck_assert_str_eq(read, "the secret\n");
    TEXT_FORMAT(path, "%s/new", secret_dir);
    ck_assert_int_lt(access(path, F_OK), 0);
}

/* CVE-2024-21626: a working directory of /proc/self/fd/N must not reach a leaked host directory. */
START_TEST(no_host_directory_is_open)
{
    hide_secret();
    for (int fd = 3; fd < 24; fd++) {
        struct rig_spec spec;
        char cwd[64];
        char script[256];
        TEXT_FORMAT(cwd, "/proc/self/fd/%d", fd);
        TEXT_FORMAT(script, "cat ../../../../../../../..%s/word; cat .%s/word; touch ./x",
                    secret_dir, secret_dir);
        rig_script(&rig, &spec, 100 + (unsigned)fd, script);
        spec.containers[0].cwd = cwd;
        rig_start(&rig, &spec);
        rig_wait_terminated(&rig, 100 + (unsigned)fd);
        char *text = rig_log(&rig, 100 + (unsigned)fd, NULL);
        check_secret(text);
        mem_free(text);
        ck_assert_str_eq(rig_pod(&rig, 100 + (unsigned)fd)->containers[0].last.reason,
                         "StartError");
        rig_stop(&rig, 100 + (unsigned)fd, 0);
    }
}
END_TEST

/* CVE-2021-30465, CVE-2017-1002101: links in the image or a volume, used as mount points and
 * subpaths. */
START_TEST(links_cannot_escape)
{
    char path[512];
    char outside[512];
    struct rig_spec spec;
    hide_secret();
    TEXT_FORMAT(path, "%s/trap", rig.image_dir);
    ck_assert_int_eq(symlink(secret_dir, path), 0);
    TEXT_FORMAT(path, "%s/climb", rig.image_dir);
    ck_assert_int_eq(symlink("../../../../../../../../../..", path), 0);
    TEXT_FORMAT(outside, "/climb%s/deep", secret_dir);
    static const struct runtime_volume volumes[] = {{.name = "disk"}};
    struct runtime_mount mounts[] = {{.volume = "disk", .target = "/trap/point"},
                                     {.volume = "disk", .target = outside}};
    rig_script(&rig, &spec, 1, "touch /trap/point/new; cat /trap/word; ls /trap; echo done");
    spec.pod.volumes = volumes;
    spec.pod.volumes_count = 1;
    spec.containers[0].mounts = mounts;
    spec.containers[0].mounts_count = 2;
    rig_start(&rig, &spec);
    rig_wait_terminated(&rig, 1);
    rig_wait_log(&rig, 1, "done");
    char *text = rig_log(&rig, 1, NULL);
    ck_assert_ptr_nonnull(strstr(text, "done"));
    check_secret(text);
    mem_free(text);
    TEXT_FORMAT(path, "%s/point", secret_dir);
    ck_assert_int_lt(access(path, F_OK), 0);
    TEXT_FORMAT(path, "%s/deep", secret_dir);
    ck_assert_int_lt(access(path, F_OK), 0);
}
END_TEST

START_TEST(a_sub_path_stays_in_its_volume)
{
    char script[512];
    struct rig_spec spec;
    hide_secret();
    static const char *argv[] = {"/bin/sh", "-c", NULL};
    static const struct runtime_volume volumes[] = {{.name = "disk"}};
    static const struct runtime_mount all[] = {{.volume = "disk", .target = "/d"}};
    static const struct runtime_mount sub[] = {
        {.volume = "disk", .target = "/s", .sub_path = "link"}};
    TEXT_FORMAT(script, "rm -rf /d/link; mkdir -p /d%s; /bin/busybox ln -s %s /d/link", secret_dir,
                secret_dir);
    argv[2] = script;
    rig_script(&rig, &spec, 1, "cat /s/word; touch /s/new; echo done");
    spec.containers[1] = spec.containers[0];
    spec.containers[0].name = "first";
    spec.containers[0].argv = argv;
    spec.containers[0].init_container = true;
    spec.containers[0].mounts = all;
    spec.containers[1].mounts = sub;
    spec.containers[0].mounts_count = spec.containers[1].mounts_count = 1;
    spec.pod.volumes = volumes;
    spec.pod.volumes_count = 1;
    spec.pod.containers_count = 2;
    rig_start(&rig, &spec);
    rig_wait_phase(&rig, 1, RUNTIME_PHASE_SUCCEEDED);
    char *text = rig_log(&rig, 1, "main");
    ck_assert_ptr_nonnull(strstr(text, "done"));
    check_secret(text);
    mem_free(text);
}
END_TEST

/* CVE-2019-5736: the container must not be able to reach or overwrite the runtime's binary. */
START_TEST(the_shim_cannot_be_overwritten)
{
    static const char *const argv[] = {"/proc/self/exe"};
    struct rig_spec spec;
    rig_script(&rig, &spec, 1, "true");
    spec.containers[0].argv = argv;
    spec.containers[0].argv_count = 1;
    rig_start(&rig, &spec);
    rig_wait_terminated(&rig, 1);
    /* It ran either the sealed in-memory copy with an invalid command line, or nothing. */
    ck_assert_int_ne(rig_pod(&rig, 1)->containers[0].last.exit_code, 0);
    char path[64];
    TEXT_FORMAT(path, "/proc/%d/exe", (int)rig_shim_pid(&rig));
    ck_assert_int_lt(open(path, O_WRONLY | O_CLOEXEC), 0);
    char target[256];
    ssize_t length = readlink(path, target, sizeof(target) - 1);
    ck_assert_int_gt(length, 0);
    target[length] = 0;
    ck_assert_int_eq(strncmp(target, "/memfd:", 7), 0);
}
END_TEST

static void copy_into_image(const char *from, const char *name)
{
    char path[512];
    struct buf program = BUF_INIT;
    struct error error;
    ck_assert_msg(file_read(AT_FDCWD, from, O_NONBLOCK, 16 << 20, &program, &error) == 0, "%s",
                  error.message);
    TEXT_FORMAT(path, "%s/%s", rig.image_dir, name);
    int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0755);
    ck_assert_int_eq(write(fd, program.data, program.size_bytes), (ssize_t)program.size_bytes);
    close(fd);
    buf_fini(&program);
}

/* CVE-2016-9962: an exec must not expose the host's root, files or memory to a container with
 * CAP_SYS_PTRACE. */
START_TEST(an_exec_leaks_nothing_from_the_host)
{
    static const char *const argv[] = {"/bin/reach", "spy", "a word that the shim has read"};
    static const char *const check[] = {"/bin/sleep", "0.05"}; /* Long enough to be inspected. */
    static const char *const trace[] = {"SYS_PTRACE"};
    char path[512];
    struct rig_spec spec;
    copy_into_image(REACH_PROGRAM, "bin/reach");
    TEXT_FORMAT(path, "%s/spy", rig.image_dir);
    ck_assert_int_eq(mkdir(path, 0755), 0);
    rig_script(&rig, &spec, 1, "");
    spec.containers[0].argv = argv;
    spec.containers[0].caps_add = trace;
    spec.containers[0].caps_add_count = 1;
    spec.containers[0].readiness_probe =
        (struct runtime_probe){.action = {RUNTIME_ACTION_EXEC, .argv = check, .argv_count = 2},
                               .period_ms = 1,
                               .timeout_ms = 5000};
    rig_start(&rig, &spec);
    rig_wait_terminated(&rig, 1);
    char *text = rig_log(&rig, 1, NULL);
    ck_assert_str_eq(text, "seen 20\n");
    mem_free(text);
}
END_TEST

/* The classic chroot escape. */
START_TEST(chroot_cannot_escape)
{
    hide_secret();
    char script[1024];
    TEXT_FORMAT(script,
                "mkdir -p /j/bin; /bin/busybox cp /bin/busybox /j/bin/; cd /; "
                "for i in 1 2 3; do cat ../../../../../../..%s/word; done; "
                "chroot /j /bin/busybox cat ../../../../../../..%s/word; echo done",
                secret_dir, secret_dir);
    char *text = rig_run(&rig, script);
    ck_assert_ptr_nonnull(strstr(text, "done"));
    check_secret(text);
    mem_free(text);
}
END_TEST

static Suite *suite(void)
{
    Suite *s = suite_create("node/runtime/security");
    TCase *c = tcase_create("security");
    tcase_set_timeout(c, 120);
    tcase_add_checked_fixture(c, set_up, tear_down);
    tcase_add_loop_test(c, confinement_checks, 0, ARRAY_LENGTH(checks));
    tcase_add_test(c, host_devices_are_out_of_reach);
    tcase_add_test(c, no_host_directory_is_open);
    tcase_add_test(c, links_cannot_escape);
    tcase_add_test(c, a_sub_path_stays_in_its_volume);
    tcase_add_test(c, the_shim_cannot_be_overwritten);
    tcase_add_test(c, an_exec_leaks_nothing_from_the_host);
    tcase_add_test(c, chroot_cannot_escape);
    suite_add_tcase(s, c);
    return s;
}

int main(int argc, char **argv)
{
    return rig_main(argc, argv, suite);
}
