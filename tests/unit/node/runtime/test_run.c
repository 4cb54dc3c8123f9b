/* Tests a container's environment, resources and exit status. */
#include <signal.h>
#include <string.h>
#include <sys/mount.h>
#include <unistd.h>

#include "base/array.h"
#include "base/memory.h"
#include "base/text.h"
#include "os/file.h"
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

/* Runs a pod to completion and returns its last termination. */
static const struct runtime_termination *run_spec(const struct rig_spec *spec, unsigned number)
{
    rig_start(&rig, spec);
    rig_wait_terminated(&rig, number);
    return &rig_pod(&rig, number)->containers[0].last;
}

static const struct {
    const char *script;
    int exit_code;
    int signal;
    const char *reason;
    enum runtime_phase phase;
} ends[] = {
    {"true", 0, 0, "Completed", RUNTIME_PHASE_SUCCEEDED},
    {"exit 7", 7, 0, "Error", RUNTIME_PHASE_FAILED},
    {"sh -c 'kill -9 $$'; exit $?", 137, 0, "Error", RUNTIME_PHASE_FAILED},
};

START_TEST(exit_codes)
{
    struct rig_spec spec;
    rig_script(&rig, &spec, 1, ends[_i].script);
    const struct runtime_termination *end = run_spec(&spec, 1);
    ck_assert_int_eq(end->exit_code, ends[_i].exit_code);
    ck_assert_int_eq(end->signal, ends[_i].signal);
    ck_assert_str_eq(end->reason, ends[_i].reason);
    ck_assert_uint_gt(end->started_wall_ms, 0);
    ck_assert_uint_ge(end->finished_wall_ms, end->started_wall_ms);
    rig_wait_phase(&rig, 1, ends[_i].phase);
    /* A finished pod keeps its record and logs, but no process. */
    while (rig_has_processes(&rig))
        uv_run(&rig.loop, UV_RUN_NOWAIT);
    rig_stop(&rig, 1, 0);
    rig_wait_gone(&rig, 1);
}
END_TEST

START_TEST(output_is_kept)
{
    char *text = rig_run(&rig, "echo out; echo err >&2; printf 'no newline'");
    ck_assert_ptr_nonnull(strstr(text, "out\n"));
    ck_assert_ptr_nonnull(strstr(text, "err\n"));
    /* The two streams have no order. */
    ck_assert_ptr_nonnull(strstr(text, "no newline"));
    ck_assert_uint_eq(strlen(text), strlen("out\nerr\nno newline"));
    mem_free(text);
}
END_TEST

START_TEST(environment_directory_and_user)
{
    static const struct runtime_env env[] = {
        {"COLOR", "red"}, {"COLOR", "blue"}, {"EMPTY", ""}, {"SPACES", " a b "}};
    struct rig_spec spec;
    rig_script(&rig, &spec, 1, "env; pwd; id; echo \"[$SPACES]\"");
    spec.containers[0].env = env;
    spec.containers[0].env_count = 4;
    spec.containers[0].cwd = "/made/on/the/way";
    spec.containers[0].user = "www";
    ck_assert_int_eq(run_spec(&spec, 1)->exit_code, 0);
    char *text = rig_log(&rig, 1, NULL);
    ck_assert_ptr_nonnull(strstr(text, "COLOR=blue\n"));
    ck_assert_ptr_null(strstr(text, "red"));
    ck_assert_ptr_nonnull(strstr(text, "EMPTY=\n"));
    ck_assert_ptr_nonnull(strstr(text, "[ a b ]"));
    ck_assert_ptr_nonnull(strstr(text, "HOME=/home/www\n"));
    ck_assert_ptr_nonnull(strstr(text, "HOSTNAME=pod\n"));
    ck_assert_ptr_nonnull(strstr(text, "PATH=/usr/local/sbin:"));
    ck_assert_ptr_nonnull(strstr(text, "/made/on/the/way\n"));
    ck_assert_ptr_nonnull(strstr(text, "uid=33(www) gid=44(www) groups=44(www),55(extra)"));
    mem_free(text);
}
END_TEST

START_TEST(a_read_only_root_has_its_directories)
{
    static const char *const volumes[] = {"/tmp", "/new/volume", "/", "/etc/passwd"};
    struct rig_spec spec;
    rig_script(&rig, &spec, 1, "pwd; touch /tmp/a /new/volume/a && ! touch a /a 2>/dev/null");
    spec.containers[0].cwd = "/srv/app";
    spec.containers[0].read_only_rootfs = true;
    spec.containers[0].writable_dirs = volumes;
    spec.containers[0].writable_dirs_count = 4;
    ck_assert_int_eq(run_spec(&spec, 1)->exit_code, 0);
    char *text = rig_log(&rig, 1, NULL);
    ck_assert_str_eq(text, "/srv/app\n");
    mem_free(text);
}
END_TEST

START_TEST(host_devices_are_subject_to_the_cgroup)
{
    static const struct runtime_volume volumes[] = {
        {.name = "zero", .kind = RUNTIME_VOLUME_HOST_PATH, .host_path = "/dev/zero"},
        {.name = "kmsg", .kind = RUNTIME_VOLUME_HOST_PATH, .host_path = "/dev/kmsg"}};
    static const struct runtime_mount mounts[] = {{.volume = "zero", .target = "/dev/random"},
                                                  {.volume = "kmsg", .target = "/kmsg"}};
    struct rig_spec spec;
    rig_script(&rig, &spec, 1, "head -c 1 /dev/random && test -c /kmsg && ! true >/kmsg");
    spec.pod.volumes = volumes;
    spec.pod.volumes_count = 2;
    spec.containers[0].mounts = mounts;
    spec.containers[0].mounts_count = 2;
    ck_assert_int_eq(run_spec(&spec, 1)->exit_code, 0);
}
END_TEST

START_TEST(volumes_nest_in_generated_files)
{
    const struct runtime_volume volumes[] = {{.name = "config",
                                              .kind = RUNTIME_VOLUME_HOST_PATH,
                                              .host_path = rig.run_dir,
                                              .is_generated = true},
                                             {.name = "data"}};
    static const struct runtime_mount mounts[] = {
        {.volume = "data", .target = "/config/data"},
        {.volume = "config", .target = "/config", .read_only = true}};
    struct rig_spec spec;
    rig_script(&rig, &spec, 1, "touch /config/data/a && ! touch /config/a");
    spec.pod.volumes = volumes;
    spec.pod.volumes_count = 2;
    spec.containers[0].mounts = mounts;
    spec.containers[0].mounts_count = 2;
    ck_assert_int_eq(run_spec(&spec, 1)->exit_code, 0);
}
END_TEST

START_TEST(user_by_number)
{
    struct rig_spec spec;
    static const uint32_t groups[] = {1000, 2000};
    rig_script(
        &rig, &spec, 1,
        "id -u; id -g; id -G; touch /tmp/mine && stat -c %u /tmp/mine; echo x > /dev/stdout");
    spec.containers[0].user = "www";
    spec.containers[0].run_as_uid = 4321;
    spec.containers[0].run_as_gid = 9;
    spec.containers[0].groups = groups;
    spec.containers[0].groups_count = 2;
    ck_assert_int_eq(run_spec(&spec, 1)->exit_code, 0);
    char *text = rig_log(&rig, 1, NULL);
    ck_assert_str_eq(text, "4321\n9\n9 1000 2000\n4321\nx\n");
    mem_free(text);
}
END_TEST

START_TEST(namespaces_and_names)
{
    struct rig_spec spec;
    rig_script(&rig, &spec, 1,
               "hostname; echo $$; ps -o pid | wc -l; cat /etc/hosts /etc/hostname; uname -n");
    spec.pod.name = "a-rather-fine-name";
    spec.pod.hosts_extra = "10.9.8.7\tneighbor\n";
    ck_assert_int_eq(run_spec(&spec, 1)->exit_code, 0);
    char *text = rig_log(&rig, 1, NULL);
    ck_assert_int_eq(strncmp(text, "a-rather-fine-name\n1\n", 21), 0);
    ck_assert_ptr_nonnull(strstr(text, "\n# Kubernetes-managed hosts file.\n127.0.0.1\tlocalhost"));
    ck_assert_ptr_nonnull(strstr(text, "10.9.8.7\tneighbor"));
    mem_free(text);
}
END_TEST

/* Checks what two containers of a pod do and do not share. */
START_TEST(containers_of_a_pod)
{
    static const struct runtime_volume volumes[] = {
        {.name = "disk"},
        {.name = "memory", .kind = RUNTIME_VOLUME_MEMORY, .size_limit_bytes = 1 << 20}};
    static const struct runtime_mount mounts[] = {{.volume = "disk", .target = "/var/disk"},
                                                  {.volume = "memory", .target = "/var/memory"}};
    static const char *const second[] = {
        "/bin/sh", "-c",
        "while ! test -e /var/disk/ready; do sleep 0.01; done; cat /var/memory/word "
        "/dev/shm/shared; "
        "test -e /tmp/private || echo private; ps | grep -c '[s]leep 77' ; hostname; "
        "until nc 127.0.0.1 8888 2>/dev/null; do sleep 0.05; done"};
    struct rig_spec spec;
    rig_script(&rig, &spec, 1,
               "echo word > /var/memory/word; echo shared > /dev/shm/shared; touch /tmp/private; "
               "(echo over the loopback | nc -l -p 8888) & touch /var/disk/ready; sleep 77");
    spec.pod.volumes = volumes;
    spec.pod.volumes_count = 2;
    spec.pod.containers_count = 2;
    spec.containers[1] = spec.containers[0];
    spec.containers[1].name = "second";
    spec.containers[1].argv = second;
    for (int i = 0; i < 2; i++) {
        spec.containers[i].mounts = mounts;
        spec.containers[i].mounts_count = 2;
    }
    rig_start(&rig, &spec);
    struct rig_pod *pod = rig_pod(&rig, 1);
    while (pod->reports_count == 0 || !pod->containers[1].has_terminated)
        uv_run(&rig.loop, UV_RUN_ONCE);
    char *text = rig_log(&rig, 1, "second");
    ck_assert_str_eq(text, "word\nshared\nprivate\n0\npod\nover the loopback\n");
    mem_free(text);
    rig_stop(&rig, 1, 0);
    rig_wait_gone(&rig, 1);
}
END_TEST

START_TEST(init_process_forwards_signals)
{
    struct rig_spec spec;
    rig_script(&rig, &spec, 1,
               "trap 'echo got it; exit 5' TERM; echo pid $$; (sleep 0.01 &) ; while :; do sleep "
               "0.05; done");
    spec.containers[0].init_process = true;
    rig_start(&rig, &spec);
    rig_wait_log(&rig, 1, "pid ");
    rig_stop(&rig, 1, 20000);
    rig_wait_terminated(&rig, 1);
    ck_assert_int_eq(rig_pod(&rig, 1)->containers[0].last.exit_code, 5);
    rig_wait_gone(&rig, 1);
}
END_TEST

START_TEST(init_containers_come_first)
{
    static const struct runtime_volume volumes[] = {{.name = "disk"}};
    static const struct runtime_mount mounts[] = {{.volume = "disk", .target = "/d"}};
    static const char *const first[] = {"/bin/sh", "-c", "echo first >> /d/order"};
    static const char *const second[] = {"/bin/sh", "-c", "echo second >> /d/order"};
    struct rig_spec spec;
    rig_script(&rig, &spec, 1, "cat /d/order; echo main");
    spec.containers[2] = spec.containers[0];
    spec.containers[1] = spec.containers[0];
    spec.containers[0].name = "one";
    spec.containers[0].argv = first;
    spec.containers[1].name = "two";
    spec.containers[1].argv = second;
    spec.containers[0].init_container = spec.containers[1].init_container = true;
    spec.pod.volumes = volumes;
    spec.pod.volumes_count = 1;
    spec.pod.containers_count = 3;
    for (int i = 0; i < 3; i++) {
        spec.containers[i].mounts = mounts;
        spec.containers[i].mounts_count = 1;
    }
    rig_start(&rig, &spec);
    rig_wait_phase(&rig, 1, RUNTIME_PHASE_SUCCEEDED);
    char *text = rig_log(&rig, 1, "main");
    ck_assert_str_eq(text, "first\nsecond\nmain\n");
    mem_free(text);
}
END_TEST

START_TEST(a_failed_init_container_fails_the_pod)
{
    static const char *const first[] = {"/bin/sh", "-c", "exit 3"};
    struct rig_spec spec;
    rig_script(&rig, &spec, 1, "echo never");
    spec.containers[1] = spec.containers[0];
    spec.containers[0].name = "one";
    spec.containers[0].argv = first;
    spec.containers[0].init_container = true;
    spec.pod.containers_count = 2;
    rig_start(&rig, &spec);
    rig_wait_phase(&rig, 1, RUNTIME_PHASE_FAILED);
    ck_assert_int_eq(rig_pod(&rig, 1)->containers[1].state, RUNTIME_CONTAINER_WAITING);
    ck_assert_str_eq(rig_pod(&rig, 1)->containers[1].reason, "PodInitializing");
}
END_TEST

START_TEST(memory_limit_is_enforced)
{
    struct rig_spec spec;
    rig_script(&rig, &spec, 1, "x=$(yes | head -c 100000000); echo survived");
    spec.containers[0].resources.memory_limit_bytes = 16 << 20;
    const struct runtime_termination *end = run_spec(&spec, 1);
    ck_assert_str_eq(end->reason, "OOMKilled");
    ck_assert_int_eq(end->exit_code, 137);
    char *text = rig_log(&rig, 1, NULL);
    ck_assert_ptr_null(strstr(text, "survived"));
    mem_free(text);
}
END_TEST

START_TEST(a_killed_child_does_not_fail_the_container)
{
    struct rig_spec spec;
    rig_script(&rig, &spec, 1, "tail /dev/zero; echo child $?; exit 5");
    spec.containers[0].resources.memory_limit_bytes = 16 << 20;
    const struct runtime_termination *end = run_spec(&spec, 1);
    ck_assert_str_eq(end->reason, "Error");
    ck_assert_int_eq(end->exit_code, 5);
    ck_assert_ptr_nonnull(strstr(end->message, "memory limit"));
    char *text = rig_log(&rig, 1, NULL);
    ck_assert_ptr_nonnull(strstr(text, "child 137"));
    mem_free(text);
}
END_TEST

START_TEST(limits_are_seen_from_inside)
{
    struct rig_spec spec;
    rig_script(
        &rig, &spec, 1,
        "cd /sys/fs/cgroup; cat memory/memory.limit_in_bytes cpu/cpu.cfs_quota_us cpu/cpu.shares "
        "2>/dev/null ||"
        " cat memory.max cpu.max cpu.weight; echo 1 > cgroup.procs 2>/dev/null || echo read-only;"
        "cat /proc/self/cgroup | grep -vc ':/$'");
    spec.containers[0].resources = (struct runtime_resources){
        .cpu_request_milli = 250, .cpu_limit_milli = 1500, .memory_limit_bytes = 64 << 20};
    ck_assert_int_ge(run_spec(&spec, 1)->exit_code, 0);
    char *text = rig_log(&rig, 1, NULL);
    ck_assert_ptr_nonnull(strstr(text, "67108864\n150000"));
    ck_assert_ptr_nonnull(strstr(text, "read-only\n"));
    mem_free(text);
}
END_TEST

START_TEST(fork_bombs_end_at_the_limit)
{
    struct rig_spec spec;
    rig_script(&rig, &spec, 1,
               "i=0; while [ $i -lt 60 ]; do sleep 30 & i=$((i+1)); done; echo all started");
    spec.containers[0].resources.pids_max = 20;
    ck_assert_int_ne(run_spec(&spec, 1)->exit_code, 0);
    char *text = rig_log(&rig, 1, NULL);
    ck_assert_ptr_null(strstr(text, "all started"));
    mem_free(text);
}
END_TEST

/* Only the node-wide pod limits apply to these containers. */
START_TEST(all_pods_together_are_limited)
{
    struct rig_spec spec;
    rig_close(&rig);
    rig.config.pods_pids_max = 20;
    rig.config.pods_memory_bytes_max = 48 << 20;
    rig_open(&rig);
    rig_script(&rig, &spec, 1,
               "i=0; while [ $i -lt 60 ]; do sleep 30 & i=$((i+1)); done; echo all started");
    ck_assert_int_ne(run_spec(&spec, 1)->exit_code, 0);
    char *text = rig_log(&rig, 1, NULL);
    ck_assert_ptr_null(strstr(text, "all started"));
    mem_free(text);
    rig_script(&rig, &spec, 2, "tail /dev/zero; echo child $?; exit 5");
    ck_assert_int_eq(run_spec(&spec, 2)->exit_code, 5);
    text = rig_log(&rig, 2, NULL);
    ck_assert_ptr_nonnull(strstr(text, "child 137"));
    mem_free(text);
}
END_TEST

/* The pod fails with a reason regardless of its restart policy, and its data is removed. */
START_TEST(a_volume_beyond_its_limit_evicts_the_pod)
{
    struct rig_spec spec;
    static const struct runtime_volume volumes[] = {
        {.name = "scratch", .size_limit_bytes = (uint64_t)1 << 20}};
    static const struct runtime_mount mounts[] = {{.volume = "scratch", .target = "/data"}};
    char path[512];
    rig_close(&rig);
    /* Space that other tests free on a shared file system would hide the growth for a minute. */
    ck_assert_int_eq(mount("data", rig.data_dir, "tmpfs", 0, "size=4g"), 0);
    rig.config.eviction_interval_ms = 50;
    rig_open(&rig);
    rig_script(&rig, &spec, 1, "dd if=/dev/zero of=/data/x bs=1M count=3; echo full; sleep 77");
    spec.pod.restart_policy = RUNTIME_RESTART_ALWAYS;
    spec.pod.volumes = volumes;
    spec.pod.volumes_count = 1;
    spec.containers[0].mounts = mounts;
    spec.containers[0].mounts_count = 1;
    rig_start(&rig, &spec);
    rig_wait_phase(&rig, 1, RUNTIME_PHASE_FAILED);
    const struct rig_pod *pod = rig_pod(&rig, 1);
    ck_assert_str_eq(pod->status.reason, "Evicted");
    ck_assert_str_eq(pod->status.message,
                     "Usage of EmptyDir volume \"scratch\" exceeds the limit \"1Mi\".");
    ck_assert_str_eq(pod->containers[0].last.reason, "Evicted");
    ck_assert_uint_eq(pod->containers[0].restart_count, 0);
    TEXT_FORMAT(path, "%s/pods/%s/volumes", rig.data_dir, rig_id(1));
    for (int tries = 0; tries < 100 && access(path, F_OK) == 0; tries++)
        uv_run(&rig.loop, UV_RUN_ONCE);
    ck_assert_int_lt(access(path, F_OK), 0);
    /* The eviction survives an agent restart. */
    rig_close(&rig);
    rig_open(&rig);
    ck_assert_int_eq(rig_pod(&rig, 1)->status.phase, RUNTIME_PHASE_FAILED);
    ck_assert_str_eq(rig_pod(&rig, 1)->status.reason, "Evicted");
}
END_TEST

/* dd blocks on the pipe while it holds its buffer. */
#define HOLD(size) "dd if=/dev/zero bs=" size " | (head -c 1 >/dev/null; echo holding; sleep 777)"

static void start_ranked(unsigned number, const char *script, uint64_t request_mi, int32_t priority)
{
    struct rig_spec spec;
    rig_script(&rig, &spec, number, script);
    spec.pod.memory_request_bytes = request_mi << 20;
    spec.pod.priority = priority;
    rig_start(&rig, &spec);
}

START_TEST(low_memory_evicts_only_the_lowest_ranked_pod)
{
    rig_close(&rig);
    rig.config.pods_memory_bytes_max = 256 << 20;
    rig.config.memory_threshold_bytes = 156 << 20;
    rig.config.eviction_interval_ms = 50;
    rig_open(&rig);
    start_ranked(1, HOLD("40M"), 80, -5);
    rig_wait_log(&rig, 1, "holding");
    /* Repeated reads fill the active page cache, which is not a shortage. */
    start_ranked(2,
                 "dd of=/tmp/f bs=1M seek=120 count=0; cat /tmp/f /tmp/f /tmp/f >/dev/null; "
                 "sleep 0.3; " HOLD("5M"),
                 0, 100);
    rig_wait_log(&rig, 2, "holding");
    ck_assert(!runtime_has_memory_pressure(rig.runtime));
    /* The ranking survives an agent restart. */
    rig_close(&rig);
    rig_open(&rig);
    start_ranked(3, HOLD("70M"), 0, 0);
    rig_wait_phase(&rig, 3, RUNTIME_PHASE_FAILED);
    ck_assert_str_eq(rig_pod(&rig, 3)->status.reason, "Evicted");
    ck_assert_ptr_nonnull(strstr(rig_pod(&rig, 3)->status.message, "low on resource: memory"));
    ck_assert(runtime_has_memory_pressure(rig.runtime));
    /* A terminating pod loses the rest of its grace period. */
    start_ranked(4, "trap '" HOLD("70M") "' TERM; echo waiting; sleep 777 & wait", 0, 0);
    rig_wait_log(&rig, 4, "waiting");
    rig_stop(&rig, 4, 10 * RIG_WAIT_MS);
    rig_wait_gone(&rig, 4);
    ck_assert_int_eq(rig_pod(&rig, 1)->status.phase, RUNTIME_PHASE_RUNNING);
    ck_assert_int_eq(rig_pod(&rig, 2)->status.phase, RUNTIME_PHASE_RUNNING);
}
END_TEST

struct found_usage {
    size_t containers_count;
    struct usage usage;
};

static void take_usage(void *user, const struct pod_usage *usage)
{
    struct found_usage *found = user;
    ck_assert_str_eq(usage->id, rig_id(1));
    ck_assert_str_eq(usage->containers[0].name, "main");
    found->containers_count = usage->containers_count;
    found->usage = usage->containers[0];
}

static bool has_usage(struct rig *of, void *user)
{
    struct found_usage *found = user;
    runtime_each_usage(of->runtime, true, take_usage, user);
    return found->usage.cpu_ns > 0;
}

START_TEST(usage_is_read)
{
    struct rig_spec spec;
    struct found_usage found = {.containers_count = 0};
    rig_script(&rig, &spec, 1,
               "i=0; while [ $i -lt 20000 ]; do i=$((i+1)); done; echo worked; sleep 77");
    rig_start(&rig, &spec);
    rig_wait_log(&rig, 1, "worked");
    rig_wait(&rig, has_usage, &found, "what the container uses");
    ck_assert_uint_eq(found.containers_count, 1);
    ck_assert_uint_gt(found.usage.cpu_ns, 0);
    ck_assert_uint_gt(found.usage.memory_bytes, 0);
    ck_assert_uint_ge(found.usage.memory_bytes_peak + 1024, found.usage.memory_bytes);
    ck_assert_uint_ge(found.usage.processes_count, 1);
    ck_assert_uint_gt(runtime_node_usage(rig.runtime).memory_bytes, 0);
}
END_TEST

static bool has_hour(struct rig *of, void *user)
{
    struct usage_point *points = user;
    return runtime_usage_history(of->runtime, "default", "pod", 0, points) >= 3 &&
           points[2].memory_kib > 0;
}

/* How often the event loop and other threads have read a file of sysfs or cgroupfs. */
static _Atomic size_t loop_reads_count, worker_reads_count;

typeof(file_read_string) __real_file_read_string, __wrap_file_read_string;
ssize_t __wrap_file_read_string(int dir_fd, const char *path, char *text, size_t size_bytes)
{
    if (string_has_prefix(path, "/sys/"))
        ++*(gettid() == getpid() ? &loop_reads_count : &worker_reads_count);
    return __real_file_read_string(dir_fd, path, text, size_bytes);
}

START_TEST(the_event_loop_leaves_periodic_readings_to_a_worker)
{
    static struct usage_point points[USAGE_POINTS_MAX];
    struct rig_spec spec;
    rig_close(&rig);
    rig.config.eviction_interval_ms = 50;
    rig_open(&rig);
    loop_reads_count = worker_reads_count = 0;
    rig_script(&rig, &spec, 1, "sleep 77");
    rig_start(&rig, &spec);
    rig_wait(&rig, has_hour, points, "three readings");
    ck_assert_uint_eq(loop_reads_count, 0);
    ck_assert_uint_gt(worker_reads_count, 0);
}
END_TEST

START_TEST(the_last_hour_is_kept)
{
    static struct usage_point points[USAGE_POINTS_MAX];
    struct rig_spec spec;
    rig_close(&rig);
    rig.config.usage_interval_ms = 50;
    rig_open(&rig);
    rig_script(&rig, &spec, 1, "sleep 77");
    rig_start(&rig, &spec);
    rig_wait(&rig, has_hour, points, "three readings");
    ck_assert_uint_gt(points[0].at_s, 0);
    ck_assert_uint_eq(runtime_usage_history(rig.runtime, "other", "pod", 0, points), 0);
    ck_assert_uint_eq(runtime_usage_history(rig.runtime, "default", "pod", UINT32_MAX, points), 0);
    ck_assert_uint_ge(runtime_usage_history(rig.runtime, NULL, NULL, 0, points), 1);
}
END_TEST

START_TEST(read_only_root_and_volumes)
{
    static const struct runtime_volume volumes[] = {{.name = "disk"}};
    static const struct runtime_mount mounts[] = {
        {.volume = "disk", .target = "/rw"},
        {.volume = "disk", .target = "/ro", .read_only = true},
        {.volume = "disk", .target = "/sub", .sub_path = "deep/er"}};
    struct rig_spec spec;
    rig_script(&rig, &spec, 1,
               "touch /x 2>/dev/null || echo root ro; touch /rw/a && echo rw; touch /ro/b "
               "2>/dev/null || echo ro;"
               "touch /sub/c; ls /rw/deep/er; touch /tmp/t 2>/dev/null || echo tmp ro; echo > "
               "/dev/null && echo null");
    spec.pod.volumes = volumes;
    spec.pod.volumes_count = 1;
    spec.containers[0].mounts = mounts;
    spec.containers[0].mounts_count = 3;
    spec.containers[0].read_only_rootfs = true;
    ck_assert_int_eq(run_spec(&spec, 1)->exit_code, 0);
    char *text = rig_log(&rig, 1, NULL);
    ck_assert_str_eq(text, "root ro\nrw\nro\nc\ntmp ro\nnull\n");
    mem_free(text);
}
END_TEST

/* The image is never modified, so a new container starts clean. */
START_TEST(the_image_is_never_modified)
{
    char path[512];
    char *text = rig_run(&rig, "rm /bin/cat /etc/passwd; echo x > /new; ls /bin | grep -c '^cat$'; "
                               "test -e /etc/passwd || echo gone");
    ck_assert_str_eq(text, "0\ngone\n");
    mem_free(text);
    TEXT_FORMAT(path, "%s/etc/passwd", rig.image_dir);
    ck_assert_int_eq(access(path, F_OK), 0);
    TEXT_FORMAT(path, "%s/new", rig.image_dir);
    ck_assert_int_lt(access(path, F_OK), 0);
}
END_TEST

static Suite *suite(void)
{
    Suite *s = suite_create("node/runtime/run");
    TCase *c = tcase_create("run");
    tcase_set_timeout(c, 120);
    tcase_add_checked_fixture(c, set_up, tear_down);
    tcase_add_loop_test(c, exit_codes, 0, (int)ARRAY_LENGTH(ends));
    tcase_add_test(c, output_is_kept);
    tcase_add_test(c, environment_directory_and_user);
    tcase_add_test(c, a_read_only_root_has_its_directories);
    tcase_add_test(c, host_devices_are_subject_to_the_cgroup);
    tcase_add_test(c, volumes_nest_in_generated_files);
    tcase_add_test(c, user_by_number);
    tcase_add_test(c, namespaces_and_names);
    tcase_add_test(c, containers_of_a_pod);
    tcase_add_test(c, init_process_forwards_signals);
    tcase_add_test(c, init_containers_come_first);
    tcase_add_test(c, a_failed_init_container_fails_the_pod);
    tcase_add_test(c, memory_limit_is_enforced);
    tcase_add_test(c, a_killed_child_does_not_fail_the_container);
    tcase_add_test(c, limits_are_seen_from_inside);
    tcase_add_test(c, fork_bombs_end_at_the_limit);
    tcase_add_test(c, all_pods_together_are_limited);
    tcase_add_test(c, a_volume_beyond_its_limit_evicts_the_pod);
    tcase_add_test(c, low_memory_evicts_only_the_lowest_ranked_pod);
    tcase_add_test(c, usage_is_read);
    tcase_add_test(c, the_last_hour_is_kept);
    tcase_add_test(c, the_event_loop_leaves_periodic_readings_to_a_worker);
    tcase_add_test(c, read_only_root_and_volumes);
    tcase_add_test(c, the_image_is_never_modified);
    suite_add_tcase(s, c);
    return s;
}

int main(int argc, char **argv)
{
    return rig_main(argc, argv, suite);
}
