/* Tests what a container's devices bring along: hooks, libraries and locked memory. */
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include <sys/mount.h>
#include <sys/resource.h>
#include <sys/stat.h>

#include "base/memory.h"
#include "base/text.h"
#include "os/file.h"
#include "pool/child.h"
#include "runtime/active_pods.h"
#include "src/node/runtime/common/arena.h"
#include "src/node/runtime/common/fs.h"
#include "src/node/runtime/launch/host_devices.h"
#include "tests/unit/node/runtime/rig.h"

static struct rig rig;
static struct runtime_env hook_env[1];
static struct runtime_hook hooks[8];
static const char *hook_args[8][3];
static struct buf contents;

static void set_up(void)
{
    rig_init(&rig);
    rig_open(&rig);
    hook_env[0] = (struct runtime_env){"DIR", rig.dir};
}

static void tear_down(void)
{
    buf_fini(&contents);
    rig_fini(&rig);
}

static const char *path_of(const char *dir, const char *name)
{
    static char path[256];
    TEXT_FORMAT(path, "%s/%s", dir, name);
    return path;
}

static const char *read_note(const char *name)
{
    struct error error = ERROR_INIT;
    buf_clear(&contents);
    ck_assert_int_eq(file_read_optional(path_of(rig.dir, name), 1 << 20, &contents, &error), 0);
    return buf_text(&contents);
}

static struct runtime_hook *add_hook(struct rig_spec *spec, enum runtime_hook_stage stage,
                                     const char *script)
{
    const size_t at = spec->containers[0].hooks_count++;
    hook_args[at][0] = "sh";
    hook_args[at][1] = "-c";
    hook_args[at][2] = script;
    hooks[at] = (struct runtime_hook){stage, "/bin/sh", hook_args[at], 3, hook_env, .env_count = 1};
    spec->containers[0].hooks = hooks;
    return &hooks[at];
}

static bool is_idle(struct rig *on, void *user)
{
    return runtime_next_active_pod(on->runtime, NULL) == NULL;
}

/* Runs pod 1 until it has released its devices, and returns how its container ended. */
static const struct runtime_termination *run_to_end(const struct rig_spec *spec)
{
    rig_start(&rig, spec);
    rig_wait_terminated(&rig, 1);
    rig_wait(&rig, is_idle, NULL, "the release of the pod's devices");
    return &rig_pod(&rig, 1)->containers[0].last;
}

static void assert_log(const char *expected)
{
    MEM_AUTO char *log = rig_log(&rig, 1, NULL);
    ck_assert_str_eq(log, expected);
}

/* Notes the state, whether the container's root is mounted here, and what must not be inherited. */
#define NOTE(name)                                                                                 \
    "state=$(cat); root=$(jq -r .root.path $(echo $state | jq -r .bundle)/config.json); "          \
    "echo " name " $(echo $state | jq -r '.status, (.pid | if . > 1 then \"host\" else . end)') "  \
    "$(test -e $root/bin/sh && echo mounted) $SECRET >>$DIR/notes; "

START_TEST(hooks_run_in_order_and_in_their_namespaces)
{
    static const struct runtime_env secret = {"SECRET", "leaked"};
    struct rig_spec spec;
    struct error error = ERROR_INIT;
    rig_script(&rig, &spec, 1, "cat /runtime /container /tmp/started");
    spec.containers[0].env = &secret;
    spec.containers[0].env_count = 1;
    spec.containers[0].user = "www";
    if (_i == 1)
        ck_assert_int_eq(
            runtime_choose_users(rig.runtime, spec.pod.id, &spec.pod.users_base, &error), 0);
    add_hook(&spec, RUNTIME_HOOK_POSTSTOP, "sleep 0.3; " NOTE("poststop"));
    add_hook(&spec, RUNTIME_HOOK_POSTSTART, NOTE("poststart"));
    add_hook(&spec, RUNTIME_HOOK_START_CONTAINER, "{ id; grep -o created; } >/tmp/started");
    add_hook(&spec, RUNTIME_HOOK_CREATE_CONTAINER,
             NOTE("createContainer") "echo inside >$root/container");
    add_hook(
        &spec, RUNTIME_HOOK_CREATE_RUNTIME,
        NOTE("createRuntime") "echo outside >/proc/$(echo $state | jq .pid)/root$root/runtime");
    add_hook(&spec, RUNTIME_HOOK_PRESTART, NOTE("prestart"));
    const struct runtime_termination *end = run_to_end(&spec);
    ck_assert_msg(end->exit_code == 0, "%s", end->message);
    ck_assert_str_eq(read_note("notes"), "prestart creating host\ncreateRuntime creating host\n"
                                         "createContainer creating 1 mounted\n"
                                         "poststart running host\npoststop stopped null\n");
    assert_log("outside\ninside\nuid=33(www) gid=44(www) groups=44(www),55(extra)\ncreated\n");
}
END_TEST

START_TEST(a_failed_hook_prevents_the_start)
{
    struct rig_spec spec;
    char expected[128];
    rig_script(&rig, &spec, 1, "echo ran");
    add_hook(&spec, (enum runtime_hook_stage)_i, "echo no such card >&2; exit 3");
    add_hook(&spec, RUNTIME_HOOK_POSTSTART, "echo poststart >>$DIR/notes");
    add_hook(&spec, RUNTIME_HOOK_POSTSTOP, "echo poststop >>$DIR/notes");
    const struct runtime_termination *end = run_to_end(&spec);
    TEXT_FORMAT(expected, "run device hook: %s hook /bin/sh exited with code 3: no such card",
                runtime_hook_stage_name(hooks[0].stage));
    ck_assert_str_eq(end->reason, "StartError");
    ck_assert_str_eq(end->message, expected);
    ck_assert_str_eq(read_note("notes"), "poststop\n");
    assert_log("");
}
END_TEST

START_TEST(a_hook_is_killed_at_its_timeout)
{
    struct rig_spec spec;
    rig_script(&rig, &spec, 1, "true");
    add_hook(&spec, RUNTIME_HOOK_CREATE_RUNTIME, "sleep 3600")->timeout_ms = 1000;
    ck_assert_ptr_nonnull(strstr(run_to_end(&spec)->message, "timed out after 1 s"));
}
END_TEST

/* Stops pod 1 while a hook holds up its start. The hook ends once the note "go" exists. */
static void stop_during_start(struct rig_spec *spec, uint32_t grace_ms)
{
    add_hook(spec, RUNTIME_HOOK_CREATE_RUNTIME,
             "touch $DIR/began; until test -e $DIR/go; do sleep 0.02; done");
    rig_start(&rig, spec);
    while (access(path_of(rig.dir, "began"), F_OK) < 0) {
        uv_run(&rig.loop, UV_RUN_NOWAIT);
        usleep(1000);
    }
    rig_stop(&rig, 1, grace_ms);
}

START_TEST(a_container_that_is_stopped_while_it_starts_gets_its_signal)
{
    struct rig_spec spec;
    rig_script(&rig, &spec, 1, "trap 'exit 7' TERM; while :; do sleep 0.02; done");
    stop_during_start(&spec, RIG_WAIT_MS);
    ck_assert_int_eq(mkdir(path_of(rig.dir, "go"), 0700), 0);
    rig_wait_gone(&rig, 1);
    ck_assert_int_eq(rig_pod(&rig, 1)->containers[0].last.exit_code, 7);
}
END_TEST

START_TEST(a_start_that_outlasts_the_grace_period_is_no_start_error)
{
    struct rig_spec spec;
    rig_script(&rig, &spec, 1, "true");
    stop_during_start(&spec, _i == 0 ? 0 : 100);
    rig_wait_terminated(&rig, 1);
    ck_assert_int_eq(mkdir(path_of(rig.dir, "go"), 0700), 0);
    rig_wait_gone(&rig, 1);
    const struct runtime_termination *end = &rig_pod(&rig, 1)->containers[0].last;
    ck_assert_str_eq(end->message, "the container was stopped before its program had started");
    ck_assert_str_eq(end->reason, "Error");
    ck_assert_int_eq(end->exit_code, 137);
}
END_TEST

START_TEST(a_hook_of_the_image_cannot_reach_the_host)
{
    static const char *const ptrace[] = {"SYS_PTRACE"};
    struct rig_spec spec;
    rig_script(&rig, &spec, 1, "cat /tmp/found");
    spec.containers[0].caps_add = ptrace;
    spec.containers[0].caps_add_count = 1;
    add_hook(&spec, RUNTIME_HOOK_START_CONTAINER,
             "for fd in /proc/1/fd/* /proc/self/fd/*; do test -d $fd/.. && echo $fd; done "
             ">/tmp/found; echo done >>/tmp/found");
    ck_assert_int_eq(run_to_end(&spec)->exit_code, 0);
    assert_log("done\n");
}
END_TEST

static void add_library(struct rig_spec *spec)
{
    static const struct runtime_file library = {"/bin/sh", "/usr/lib64/libcuda.so.1",
                                                .is_library = true};
    spec->containers[0].files = &library;
    spec->containers[0].files_count = 1;
}

START_TEST(the_linker_cache_cannot_be_redirected)
{
    struct rig_spec spec;
    const struct runtime_volume volume = {
        .name = "host", .kind = RUNTIME_VOLUME_HOST_PATH, .host_path = rig.dir};
    const struct runtime_mount mount = {.volume = "host", .target = "/host"};
    char target[256];
    TEXT_FORMAT(target, "%s/victim", _i == 0 ? rig.dir : "/host");
    ck_assert_int_eq(fs_write_text(path_of(rig.dir, "victim"), "intact", 0644), 0);
    ck_assert_int_eq(symlink(target, path_of(rig.image_dir, "etc/ld.so.cache")), 0);
    rig_script(&rig, &spec, 1, "grep -c /usr/lib64/libcuda.so.1 /etc/ld.so.cache");
    spec.pod.volumes = &volume;
    spec.pod.volumes_count = 1;
    spec.containers[0].mounts = &mount;
    spec.containers[0].mounts_count = 1;
    spec.containers[0].read_only_rootfs = true;
    add_library(&spec);
    (void)run_to_end(&spec);
    ck_assert_str_eq(read_note("victim"), "intact");
    assert_log(_i == 0 ? "1\n" : "0\n");
}
END_TEST

START_TEST(a_linker_cache_that_is_a_fifo_is_rejected)
{
    struct rig_spec spec;
    ck_assert_int_eq(mkfifo(path_of(rig.image_dir, "etc/ld.so.cache"), 0644), 0);
    rig_script(&rig, &spec, 1, "true");
    add_library(&spec);
    ck_assert_ptr_nonnull(strstr(run_to_end(&spec)->message, "is not a regular file"));
}
END_TEST

START_TEST(locked_memory_is_not_limited)
{
    struct rig_spec spec;
    struct rlimit limit = {RLIM_INFINITY, RLIM_INFINITY};
    char expected[32] = "unlimited\n1\n";
    if (setrlimit(RLIMIT_MEMLOCK, &limit) < 0 && getrlimit(RLIMIT_MEMLOCK, &limit) == 0)
        TEXT_FORMAT(expected, "%lu\n1\n", limit.rlim_max >> 10);
    rig_script(&rig, &spec, 2, "true");
    rig_start(&rig, &spec); /* Starts the shim. */
    rig_wait_terminated(&rig, 2);
    const struct rlimit low = {65536, limit.rlim_max == RLIM_INFINITY ? 65536 : limit.rlim_max};
    ck_assert_int_eq(prlimit(rig_shim_pid(&rig), RLIMIT_MEMLOCK, &low, NULL), 0);
    rig_script(&rig, &spec, 1,
               "ulimit -l; set -- $(grep CapEff /proc/self/status); echo $((0x$2 >> 14 & 1))");
    spec.containers[0].locks_memory = _i == 1;
    (void)run_to_end(&spec);
    assert_log(_i == 1 ? expected : "64\n0\n"); /* The second line is CAP_IPC_LOCK. */
}
END_TEST

START_TEST(ulimits_replace_the_defaults)
{
    static const struct runtime_rlimit limits[] = {
        {RLIMIT_NOFILE, 2000, 3000}, {RLIMIT_CORE, 0, 0}, {RLIMIT_MEMLOCK, 4096, RLIM_INFINITY}};
    struct rig_spec spec;
    rig_script(&rig, &spec, 1, "echo $(ulimit -n) $(ulimit -Hn) $(ulimit -Hc) $(ulimit -l)");
    spec.containers[0].rlimits = limits;
    spec.containers[0].rlimits_count = 3;
    (void)run_to_end(&spec);
    assert_log("2000 3000 0 4\n");
}
END_TEST

START_TEST(devices_of_the_host_are_found_by_their_path)
{
    static const struct runtime_file devices[] = {
        {.source = "/dev/zero", .target = "/dev/random"},
        {.source = "/dev/pts", .target = "/dev/a/b", .writable = true},
        {.source = "/dev/zero", .target = "/dev/a/b/ptmx"}};
    struct rig_spec spec;
    rig_script(&rig, &spec, 1, "stat -c %t:%T /dev/random /dev/a/b/ptmx");
    spec.containers[0].host_devices = devices;
    spec.containers[0].host_devices_count = 3;
    (void)run_to_end(&spec);
    assert_log("1:5\n5:2\n");
}
END_TEST

/* A FUSE mount without a server never responds. */
START_TEST(the_wait_for_a_hung_path_ends)
{
    char options[64];
    struct error error = ERROR_INIT;
    struct arena arena = {0};
    const struct runtime_file device = {.source = _i == 0 ? "/dev/shm/hung/a" : "/dev/shm",
                                        .target = "/dev/a"};
    struct runtime_container container = {.host_devices = &device, .host_devices_count = 1};
    const int fd = open("/dev/fuse", O_RDWR | O_CLOEXEC);
    if (fd < 0)
        return;
    TEXT_FORMAT(options, "fd=%d,rootmode=40000,user_id=0,group_id=0", fd);
    /* The rig has its own mount namespace. */
    ck_assert(mount("none", "/dev/shm", "tmpfs", 0, NULL) == 0 &&
              mkdir("/dev/shm/hung", 0700) == 0 &&
              mount("none", "/dev/shm/hung", "fuse", 0, options) == 0);
    (void)host_devices_resolve(&container, &arena, &error);
    atomic_bool cancelled = true;
    const bool responds = pool_await_path("/dev/shm/hung", UINT64_MAX, &cancelled);
    ck_assert(close(fd) == 0 && umount2("/dev/shm", MNT_DETACH) == 0);
    ck_assert(!responds && error.code == ERROR_UNAVAILABLE);
    arena_fini(&arena);
}
END_TEST

START_TEST(a_read_only_device_cannot_be_written)
{
    static const struct runtime_device device = {"/dev/kmsg", .major = 1, .minor = 11, .mode = 0666,
                                                 .read_only = true};
    struct rig_spec spec;
    rig_script(&rig, &spec, 1, "(: >/dev/kmsg) 2>/dev/null || echo denied");
    spec.containers[0].devices = &device;
    spec.containers[0].devices_count = 1;
    (void)run_to_end(&spec);
    assert_log("denied\n");
}
END_TEST

static Suite *suite(void)
{
    Suite *s = suite_create("node/runtime/devices");
    TCase *c = tcase_create("devices");
    tcase_set_timeout(c, 120);
    tcase_add_checked_fixture(c, set_up, tear_down);
    tcase_add_loop_test(c, hooks_run_in_order_and_in_their_namespaces, 0, 2);
    tcase_add_loop_test(c, a_failed_hook_prevents_the_start, 0, RUNTIME_HOOK_POSTSTART);
    tcase_add_test(c, a_hook_is_killed_at_its_timeout);
    tcase_add_test(c, a_container_that_is_stopped_while_it_starts_gets_its_signal);
    tcase_add_loop_test(c, a_start_that_outlasts_the_grace_period_is_no_start_error, 0, 2);
    tcase_add_test(c, a_hook_of_the_image_cannot_reach_the_host);
    tcase_add_loop_test(c, the_linker_cache_cannot_be_redirected, 0, 2);
    tcase_add_test(c, a_linker_cache_that_is_a_fifo_is_rejected);
    tcase_add_loop_test(c, locked_memory_is_not_limited, 0, 2);
    tcase_add_test(c, a_read_only_device_cannot_be_written);
    tcase_add_test(c, devices_of_the_host_are_found_by_their_path);
    tcase_add_loop_test(c, the_wait_for_a_hung_path_ends, 0, 2);
    tcase_add_test(c, ulimits_replace_the_defaults);
    suite_add_tcase(s, c);
    return s;
}

int main(int argc, char **argv)
{
    return rig_main(argc, argv, suite);
}
