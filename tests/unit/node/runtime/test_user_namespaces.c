/* Tests pods with user namespaces, which are root inside and unprivileged on the host. */
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <sys/stat.h>

#include "base/array.h"
#include "base/memory.h"
#include "base/text.h"
#include "os/file.h"
#include "src/node/runtime/common/fs.h"
#include "src/node/runtime/policy/id_ranges.h"
#include "tests/unit/node/runtime/rig.h"

static struct rig rig;
static char host_dir[256];

static void set_up(void)
{
    char path[300];
    struct error error = ERROR_INIT;
    rig_init(&rig);
    rig_open(&rig);
    ck_assert_msg(runtime_try_users(rig.data_dir, &error) == 0, "%s", error.message);
    TEXT_FORMAT(host_dir, "%s/host", rig.dir);
    TEXT_FORMAT(path, "%s/theirs", host_dir);
    ck_assert_int_eq(fs_create_dirs(host_dir, 0755), 0);
    ck_assert_int_eq(fs_write_text(path, "of user 7\n", 0600), 0);
    ck_assert_int_eq(chown(path, 7, 8), 0);
}

static void tear_down(void)
{
    rig_fini(&rig);
}

/* Builds a pod with a user namespace and a volume of each kind. */
static void make_spec(struct rig_spec *spec, unsigned number, const char *script)
{
    static struct runtime_volume volumes[] = {
        {.name = "disk"},
        {.name = "memory", .kind = RUNTIME_VOLUME_MEMORY},
        {.name = "host", .kind = RUNTIME_VOLUME_HOST_PATH, .host_path = host_dir},
    };
    static const struct runtime_mount mounts[] = {
        {.volume = "disk", .target = "/disk"},
        {.volume = "disk", .target = "/sub", .sub_path = "a/b"},
        {.volume = "memory", .target = "/memory"},
        {.volume = "host", .target = "/host"},
        {.volume = "memory", .target = "/disk/below"},
    };
    struct error error = ERROR_INIT;
    rig_script(&rig, spec, number, script);
    spec->pod.volumes = volumes;
    spec->pod.volumes_count = 3;
    spec->containers[0].mounts = mounts;
    spec->containers[0].mounts_count = 5;
    ck_assert_int_eq(runtime_choose_users(rig.runtime, spec->pod.id, &spec->pod.users_base, &error),
                     0);
    ck_assert_uint_ge(spec->pod.users_base, ID_RANGES_FIRST);
}

enum profile { PLAIN, SYS_ADMIN, NET_ADMIN, USER, PRIVILEGED, TERMINAL, PROFILES_COUNT };

static void run_as(enum profile profile, struct rig_spec *spec)
{
    static const char *const sys_admin[] = {"SYS_ADMIN"};
    static const char *const net_admin[] = {"NET_ADMIN"};
    struct runtime_container *container = &spec->containers[0];
    container->caps_add = profile == SYS_ADMIN ? sys_admin : net_admin;
    container->caps_add_count = profile == SYS_ADMIN || profile == NET_ADMIN ? 1 : 0;
    container->privileged = profile == PRIVILEGED;
    container->terminal = profile == TERMINAL;
    if (profile == USER)
        container->run_as_uid = container->run_as_gid = 1000;
}

/* Each script prints "ok" if its check passes. */
static const struct {
    enum profile profile;
    const char *script;
} checks[] = {
    {PLAIN, "test \"$(id -u):$(id -g)\" = 0:0 && echo ok"},
    {PLAIN, "grep -q '^ *0 *[12][0-9]* *65536$' /proc/self/uid_map && echo ok"},
    {PLAIN, "grep -q 'CapEff:.00000000a80425fb' /proc/self/status && echo ok"},
    /* Image files and new files. */
    {PLAIN, "test \"$(stat -c %u:%g /bin/busybox)\" = 0:0 && echo ok"},
    {PLAIN, "touch /new && chown 1000:65535 /new && test \"$(stat -c %u:%g /new)\" = 1000:65535 && "
            "chmod 600 /new && echo x > /new && rm /new && echo ok"},
    {PLAIN, "touch /bin/busybox && mkdir /etc/below && echo ok"},
    {PLAIN, "test \"$(stat -c %u:%g /dev)\" = 0:0 && test \"$(stat -c %u:%g /dev/null)\" = 0:0 && "
            "echo > /dev/null && head -c 1 /dev/urandom > /dev/null && echo ok"},
    {PLAIN, "! touch /etc/hosts 2>/dev/null || test \"$(stat -c %u /etc/hosts)\" = 0 && echo ok"},
    /* Volumes. */
    {PLAIN, "for d in /disk /sub /memory /disk/below /dev/shm; do touch $d/f && "
            "test \"$(stat -c %u:%g $d/f)\" = 0:0 || exit 1; done; echo ok"},
    {PLAIN, "test \"$(stat -c %u:%g /host/theirs)\" = 7:8 && grep -q 'of user 7' /host/theirs && "
            "echo ok"},
    {USER, "! cat /host/theirs 2>/dev/null && touch /disk/f && test \"$(stat -c %u /disk/f)\" = "
           "1000 && echo ok"},
    {TERMINAL, "test -t 0 && tty | grep -q /dev/pts && echo ok"},
    /* The user namespace owns the network. */
    {PLAIN, "! ip link set lo down 2>/dev/null && echo ok"},
    {NET_ADMIN, "ip link set lo down && echo ok"},
    /* New mounts are allowed, but the confining mounts cannot be changed. */
    {SYS_ADMIN, "mount -t tmpfs none /tmp && touch /tmp/f && echo ok"},
    {SYS_ADMIN, "! umount /proc/kcore 2>/dev/null && ! umount /proc/sys 2>/dev/null && "
                "! mount -o remount,bind,rw /proc/sys 2>/dev/null && echo ok"},
    {SYS_ADMIN, "mount -t tmpfs none /tmp && ! mknod /tmp/null c 1 3 2>/dev/null && echo ok"},
    {SYS_ADMIN, "hostname changed && test \"$(hostname)\" = changed && echo ok"},
    /* Not even a privileged container has access to the host. */
    {PRIVILEGED, "! echo 1 > /proc/sys/kernel/panic 2>/dev/null && ! mknod /m c 1 1 2>/dev/null && "
                 "! head -c 1 /dev/mem 2>/dev/null && echo ok"},
};

/* Runs all checks of one profile in a single pod, and checks that a program can reopen its output
 * by name. */
START_TEST(confinement_checks)
{
    struct rig_spec spec;
    struct buf script = BUF_INIT;
    for (int i = 0; i < (int)ARRAY_LENGTH(checks); i++)
        if ((int)checks[i].profile == _i)
            buf_printf(&script, "( %s ) | grep -qx ok || echo 'claim %d does not hold'\n",
                       checks[i].script, i);
    buf_append_text(&script, "echo done >/dev/stdout\n");
    make_spec(&spec, 1, buf_text(&script));
    run_as((enum profile)_i, &spec);
    rig_start(&rig, &spec);
    rig_wait_terminated(&rig, 1);
    char *text = rig_log(&rig, 1, NULL);
    ck_assert_msg(strstr(text, "does not hold") == NULL && strstr(text, "done") != NULL, "%s%s",
                  text, rig_pod(&rig, 1)->containers[0].last.message);
    mem_free(text);
    buf_fini(&script);
}
END_TEST

static void check_ids_on_node(pid_t pid, uint32_t base)
{
    char path[64], text[4096], expected[64];
    TEXT_FORMAT(path, "/proc/%d/status", (int)pid);
    TEXT_FORMAT(expected, "Uid:\t%u\t%u\t%u\t%u\n", base, base, base, base);
    ck_assert_int_gt(file_read_string(AT_FDCWD, path, text, sizeof(text)), 0);
    ck_assert_msg(strstr(text, expected) != NULL, "not %s but %s", expected, text);
}

static bool is_ready(struct rig *the_rig, void *user)
{
    return rig_pod(the_rig, 1)->status.ready;
}

/* Files on disk have the same IDs as without a user namespace, so that other pods can use them. */
START_TEST(host_ids_are_mapped_and_stable)
{
    static const char *const check[] = {
        "/bin/sh", "-c", "test \"$(id -u)\" = 0 && touch /probed && test -e /host/new"};
    struct rig_spec spec, other;
    struct stat status;
    struct error error = ERROR_INIT;
    char path[300];
    uint32_t base = 0;
    make_spec(&spec, 1, "touch /host/new && exec sleep 1000");
    spec.containers[0].readiness_probe =
        (struct runtime_probe){.action = {RUNTIME_ACTION_EXEC, .argv = check, .argv_count = 3},
                               .period_ms = 50,
                               .timeout_ms = 5000};
    rig_start(&rig, &spec);
    rig_wait(&rig, is_ready, NULL, "ready by an exec");
    check_ids_on_node(rig_pod(&rig, 1)->containers[0].pid, spec.pod.users_base);
    TEXT_FORMAT(path, "%s/new", host_dir);
    ck_assert_int_eq(stat(path, &status), 0);
    ck_assert_uint_eq(status.st_uid, 0);
    make_spec(&other, 2, "true");
    ck_assert_uint_ne(other.pod.users_base, spec.pod.users_base);
    mem_free((void *)(uintptr_t)other.pod.id);
    rig_close(&rig);
    rig_open(&rig);
    ck_assert_int_eq(runtime_choose_users(rig.runtime, rig_id(1), &base, &error), 0);
    ck_assert_uint_eq(base, spec.pod.users_base);
}
END_TEST

static Suite *suite(void)
{
    Suite *s = suite_create("node/runtime/user_namespaces");
    TCase *c = tcase_create("user_namespaces");
    tcase_set_timeout(c, 120);
    tcase_add_checked_fixture(c, set_up, tear_down);
    tcase_add_loop_test(c, confinement_checks, 0, PROFILES_COUNT);
    tcase_add_test(c, host_ids_are_mapped_and_stable);
    suite_add_tcase(s, c);
    return s;
}

int main(int argc, char **argv)
{
    return rig_main(argc, argv, suite);
}
