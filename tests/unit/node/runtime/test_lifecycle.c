/* Tests restarts, stops, and crashes of the agent and the shim. */
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <sys/wait.h>

#include "base/memory.h"
#include "base/text.h"
#include "tests/unit/node/runtime/rig.h"

static struct rig rig;

static void set_up(void)
{
    rig_init(&rig);
}

static void tear_down(void)
{
    rig_fini(&rig);
}

/* ---- restarts */

START_TEST(a_failing_container_is_restarted_with_backoff)
{
    struct rig_spec spec;
    rig_open(&rig);
    rig_script(&rig, &spec, 1, "echo again; exit 3");
    spec.pod.restart_policy = RUNTIME_RESTART_ON_FAILURE;
    rig_start(&rig, &spec);
    rig_wait_restarts(&rig, 1, 1);
    uint64_t first_ms = uv_now(&rig.loop);
    rig_wait_restarts(&rig, 1, 3);
    /* Backoffs of 100 ms and 200 ms. The first restart is immediate. */
    ck_assert_uint_ge(uv_now(&rig.loop) - first_ms, 290);
    const struct runtime_container_status *status = &rig_pod(&rig, 1)->containers[0];
    ck_assert_int_eq(status->last.exit_code, 3);
    ck_assert_int_eq(rig_pod(&rig, 1)->status.phase, RUNTIME_PHASE_RUNNING);
    while (status->state != RUNTIME_CONTAINER_WAITING ||
           !string_equal(status->reason, "CrashLoopBackOff"))
        uv_run(&rig.loop, UV_RUN_ONCE);
    ck_assert_ptr_nonnull(strstr(status->message, "back-off"));
    ck_assert_ptr_nonnull(strstr(status->message, "(exit code 3)"));
    ck_assert_str_eq(status->last.message, "again");
}
END_TEST

START_TEST(success_ends_an_on_failure_pod)
{
    struct rig_spec spec;
    rig_open(&rig);
    rig_script(&rig, &spec, 1, "test -e /d/second && exit 0; touch /d/second; exit 1");
    static const struct runtime_volume volumes[] = {{.name = "disk"}};
    static const struct runtime_mount mounts[] = {{.volume = "disk", .target = "/d"}};
    spec.pod.volumes = volumes;
    spec.pod.volumes_count = 1;
    spec.containers[0].mounts = mounts;
    spec.containers[0].mounts_count = 1;
    spec.pod.restart_policy = RUNTIME_RESTART_ON_FAILURE;
    rig_start(&rig, &spec);
    rig_wait_phase(&rig, 1, RUNTIME_PHASE_SUCCEEDED);
    ck_assert_uint_eq(rig_pod(&rig, 1)->containers[0].restart_count, 1);
}
END_TEST

START_TEST(previous_log_is_kept)
{
    struct rig_spec spec;
    struct runtime_log *log;
    struct error error;
    rig_open(&rig);
    rig_script(&rig, &spec, 1, "cat /proc/sys/kernel/random/uuid; sleep 0.05; exit 1");
    spec.pod.restart_policy = RUNTIME_RESTART_ALWAYS;
    rig_start(&rig, &spec);
    rig_wait_restarts(&rig, 1, 3);
    struct runtime_log_options options = {.previous = true, .tail_lines = -1};
    enum runtime_log_state state = RUNTIME_LOG_MORE;
    struct buf text = BUF_INIT;
    ck_assert_int_eq(runtime_log_open(rig.runtime, rig_id(1), &options, NULL, NULL, &log, &error),
                     0);
    while (state == RUNTIME_LOG_MORE)
        ck_assert_int_eq(runtime_log_read(log, &text, 4096, &state, &error), 0);
    runtime_log_close(log);
    ck_assert_uint_eq(text.size_bytes, 37);
    buf_fini(&text);
}
END_TEST

/* ---- stops */

START_TEST(a_graceful_stop_keeps_the_exit_code)
{
    struct rig_spec spec;
    rig_open(&rig);
    rig_script(&rig, &spec, 1,
               "trap 'echo bye; exit 4' TERM; echo up; while :; do sleep 0.02; done");
    rig_start(&rig, &spec);
    rig_wait_log(&rig, 1, "up");
    rig_stop(&rig, 1, 10 * RIG_WAIT_MS); /* The pod must be gone before its grace period ends. */
    rig_wait_gone(&rig, 1);
    ck_assert_int_eq(rig_pod(&rig, 1)->containers[0].last.exit_code, 4);
    ck_assert(rig_pod(&rig, 1)->status.terminating);
    ck_assert_str_eq(rig_pod(&rig, 1)->status.reason, "Test");
}
END_TEST

/* The script counts its signals for a second. With _i == 0, it has no handler for the first. */
START_TEST(the_stop_signal_arrives_once_even_before_the_handler)
{
    static const char *const scripts[] = {
        "echo up; sleep 1; trap 'n=$((n+1))' TERM; until [ $n ]; do sleep 0.02; done; sleep 0.5; "
        "sleep 0.5; exit $n",
        "trap 'n=$((n+1))' TERM; echo up; until [ $n ]; do sleep 0.02; done; sleep 0.5; "
        "sleep 0.5; exit $n",
    };
    struct rig_spec spec;
    rig_open(&rig);
    rig_script(&rig, &spec, 1, scripts[_i]);
    rig_start(&rig, &spec);
    rig_wait_log(&rig, 1, "up");
    rig_stop(&rig, 1, 20000);
    rig_wait_gone(&rig, 1);
    ck_assert_int_eq(rig_pod(&rig, 1)->containers[0].last.exit_code, 1);
}
END_TEST

START_TEST(a_container_is_killed_after_the_grace_period)
{
    struct rig_spec spec;
    rig_open(&rig);
    rig_script(&rig, &spec, 1, "trap '' TERM; echo up; while :; do sleep 0.02; done");
    rig_start(&rig, &spec);
    rig_wait_log(&rig, 1, "up");
    uint64_t start_ms = uv_now(&rig.loop);
    rig_stop(&rig, 1, 300);
    rig_wait_gone(&rig, 1);
    ck_assert_uint_ge(uv_now(&rig.loop) - start_ms, 300);
    ck_assert_int_eq(rig_pod(&rig, 1)->containers[0].last.signal, SIGKILL);
}
END_TEST

START_TEST(a_second_stop_shortens_the_grace_period)
{
    struct rig_spec spec;
    rig_open(&rig);
    rig_script(&rig, &spec, 1, "trap '' TERM; echo up; while :; do sleep 0.02; done");
    rig_start(&rig, &spec);
    rig_wait_log(&rig, 1, "up");
    rig_stop(&rig, 1, 10 * RIG_WAIT_MS);
    rig_stop(&rig, 1, 0);
    rig_wait_gone(&rig, 1);
}
END_TEST

START_TEST(the_images_stop_signal_is_used)
{
    struct rig_spec spec;
    rig_open(&rig);
    rig_script(&rig, &spec, 1,
               "trap 'exit 9' QUIT; trap 'exit 8' TERM; echo up; while :; do sleep 0.02; done");
    spec.containers[0].stop_signal = SIGQUIT;
    rig_start(&rig, &spec);
    rig_wait_log(&rig, 1, "up");
    rig_stop(&rig, 1, RIG_WAIT_MS);
    rig_wait_gone(&rig, 1);
    ck_assert_int_eq(rig_pod(&rig, 1)->containers[0].last.exit_code, 9);
}
END_TEST

/* A stop at any stage of a start must leave nothing behind. */
START_TEST(a_stop_at_any_moment_leaves_nothing)
{
    struct rig_spec spec;
    rig_open(&rig);
    for (unsigned i = 0; i < 12; i++) {
        rig_script(&rig, &spec, 100 + i, "sleep 77");
        rig_start(&rig, &spec);
        for (unsigned turns = 0; turns < i; turns++)
            uv_run(&rig.loop, UV_RUN_NOWAIT);
        uv_sleep(i);
        rig_stop(&rig, 100 + i, 0);
    }
    for (unsigned i = 0; i < 12; i++)
        rig_wait_gone(&rig, 100 + i);
    ck_assert(!rig_has_processes(&rig));
    ck_assert_msg(rig.problems_count == 0, "%s", rig.problem);
}
END_TEST

START_TEST(pre_stop_runs_before_the_signal)
{
    static const char *const hook[] = {"/bin/sh", "-c", "echo hooked > /tmp/hook"};
    struct rig_spec spec;
    rig_open(&rig);
    rig_script(&rig, &spec, 1,
               "trap 'cat /tmp/hook; exit 6' TERM; echo up; while :; do sleep 0.02; done");
    spec.containers[0].pre_stop =
        (struct runtime_action){.kind = RUNTIME_ACTION_EXEC, .argv = hook, .argv_count = 3};
    rig_start(&rig, &spec);
    rig_wait_log(&rig, 1, "up");
    rig_stop(&rig, 1, RIG_WAIT_MS);
    rig_wait_terminated(&rig, 1);
    ck_assert_int_eq(rig_pod(&rig, 1)->containers[0].last.exit_code, 6);
}
END_TEST

/* ---- agent crashes */

/* Runs `body` in a child process, and kills it with SIGKILL once it has reported. */
static void in_doomed_agent(void (*body)(void), const char *until)
{
    int pipes[2];
    char byte;
    ck_assert_int_eq(pipe(pipes), 0);
    pid_t child = fork();
    ck_assert_int_ge(child, 0);
    if (child == 0) {
        rig_open(&rig);
        body();
        if (write(pipes[1], until, 1) != 1)
            _exit(1);
        for (;;)
            uv_run(&rig.loop, UV_RUN_ONCE);
    }
    close(pipes[1]);
    ck_assert_msg(read(pipes[0], &byte, 1) == 1, "the agent failed");
    close(pipes[0]);
    kill(child, SIGKILL);
    ck_assert_int_eq(waitpid(child, NULL, 0), child);
}

static void start_three(void)
{
    struct rig_spec spec;
    static const uint8_t tag[] = {1, 0, 2};
    for (unsigned i = 1; i <= 3; i++) {
        rig_script(&rig, &spec, i,
                   "echo pid $$ up; i=0; while :; do sleep 0.05; i=$((i+1)); echo line $i; done");
        spec.pod.restart_policy = RUNTIME_RESTART_ALWAYS;
        spec.pod.tag = tag;
        spec.pod.tag_bytes = sizeof(tag);
        rig_start(&rig, &spec);
    }
    for (unsigned i = 1; i <= 3; i++)
        rig_wait_log(&rig, i, "up");
}

static pid_t find_pid(unsigned number)
{
    char path[512];
    char text[64] = "";
    static const char *const mounts[] = {"unified", "pids", "."};
    for (size_t i = 0; i < 3 && text[0] == 0; i++) {
        TEXT_FORMAT(path, "/sys/fs/cgroup/%s/%s/pods/%s/main.0/cgroup.procs", mounts[i],
                    rig.cgroup_parent, rig_id(number));
        FILE *file = fopen(path, "re");
        if (file != NULL && fgets(text, sizeof(text), file) == NULL)
            text[0] = 0;
        if (file != NULL)
            fclose(file);
    }
    return (pid_t)strtol(text, NULL, 10);
}

START_TEST(a_killed_agents_pods_are_adopted)
{
    in_doomed_agent(start_three, "1");
    pid_t pids[4];
    for (unsigned i = 1; i <= 3; i++) {
        pids[i] = find_pid(i);
        ck_assert_int_gt(pids[i], 0);
    }
    pid_t shim = rig_shim_pid(&rig);
    rig_open(&rig);
    ck_assert_int_eq(rig_shim_pid(&rig), shim);
    for (unsigned i = 1; i <= 3; i++) {
        struct rig_pod *pod = rig_pod(&rig, i);
        ck_assert(pod->adopted);
        ck_assert(!pod->lost);
        ck_assert_int_eq(pod->containers[0].state, RUNTIME_CONTAINER_RUNNING);
        ck_assert_int_eq(pod->containers[0].pid, pids[i]);
        ck_assert_uint_eq(pod->containers[0].restart_count, 0);
        ck_assert_uint_eq(pod->status.tag_bytes, 3);
        ck_assert_int_eq(memcmp(pod->tag, "\1\0\2", 3), 0);
    }
    /* Logging continues, and no output from the gap is missing. */
    char *before = rig_log(&rig, 1, NULL);
    char wanted[32];
    TEXT_FORMAT(wanted, "line %u\n", 40u);
    mem_free(before);
    rig_wait_log(&rig, 1, wanted);
    char *text = rig_log(&rig, 1, NULL);
    for (unsigned line = 1; line <= 40; line++) {
        TEXT_FORMAT(wanted, "line %u\n", line);
        ck_assert_ptr_nonnull(strstr(text, wanted));
    }
    mem_free(text);
}
END_TEST

static void start_until_signal(void)
{
    struct rig_spec spec;
    rig_script(&rig, &spec, 1, "trap 'exit 11' USR1; echo up; sleep 777 & wait");
    rig_start(&rig, &spec);
    rig_wait_log(&rig, 1, "up");
}

/* The next agent learns of an exit that happened while no agent was running. */
START_TEST(an_exit_without_an_agent_is_not_lost)
{
    in_doomed_agent(start_until_signal, "1");
    const pid_t pid = find_pid(1);
    ck_assert(pid > 0 && kill(pid, SIGUSR1) == 0);
    while (find_pid(1) > 0)
        uv_sleep(10);
    rig_open(&rig);
    rig_wait_phase(&rig, 1, RUNTIME_PHASE_FAILED);
    ck_assert_int_eq(rig_pod(&rig, 1)->containers[0].last.exit_code, 11);
    ck_assert_str_eq(rig_pod(&rig, 1)->containers[0].last.reason, "Error");
}
END_TEST

static boot_ms_t boot_now_ms(void)
{
    struct timespec now;
    clock_gettime(CLOCK_BOOTTIME, &now);
    return (boot_ms_t)now.tv_sec * 1000 + (boot_ms_t)now.tv_nsec / 1000000;
}

#define LIMIT_MS 1500

static void start_limited(void)
{
    struct rig_spec spec;
    rig_script(&rig, &spec, 1, "echo up; sleep 77");
    spec.pod.restart_policy = RUNTIME_RESTART_ALWAYS;
    rig_start(&rig, &spec);
    rig_wait_log(&rig, 1, "up");
    runtime_limit_pod(rig.runtime, rig_id(1), boot_now_ms() + LIMIT_MS);
    for (int i = 0; i < 20; i++)
        uv_run(&rig.loop, UV_RUN_NOWAIT), uv_sleep(5);
}

static bool has_no_processes(struct rig *r, void *user)
{
    return !rig_has_processes(r);
}

/* The shim kills the pod at its deadline. An agent that has just restarted and has no new deadline
 * must not restart the pod, because another node may be running one with the same name. */
START_TEST(an_adopted_pod_does_not_outlive_its_deadline)
{
    in_doomed_agent(start_limited, "1");
    pid_t pid = find_pid(1);
    rig_open(&rig);
    ck_assert_int_eq(rig_pod(&rig, 1)->containers[0].pid, pid);
    rig_wait(&rig, has_no_processes, NULL, "the deadline");
    /* A restart would follow within the longest backoff. */
    for (boot_ms_t until_boot_ms = boot_now_ms() + 1500; boot_now_ms() < until_boot_ms;)
        uv_run(&rig.loop, UV_RUN_NOWAIT), uv_sleep(5);
    ck_assert(!rig_has_processes(&rig));
    runtime_limit_pod(rig.runtime, rig_id(1), boot_now_ms() + 600000);
    rig_wait_running(&rig, 1);
    ck_assert_int_ne(find_pid(1), pid);
}
END_TEST

static void start_and_stop(void)
{
    struct rig_spec spec;
    rig_script(&rig, &spec, 1, "trap '' TERM; echo up; while :; do sleep 0.05; done");
    rig_start(&rig, &spec);
    rig_wait_log(&rig, 1, "up");
    rig_stop(&rig, 1, 500);
    for (int i = 0; i < 20; i++)
        uv_run(&rig.loop, UV_RUN_NOWAIT), uv_sleep(5);
}

START_TEST(a_stop_continues_under_the_next_agent)
{
    in_doomed_agent(start_and_stop, "1");
    rig_open(&rig);
    rig_wait_gone(&rig, 1);
}
END_TEST

static unsigned doom_turns;

static void start_and_turn(void)
{
    struct rig_spec spec;
    rig_script(&rig, &spec, 1, "echo up; sleep 77");
    spec.pod.restart_policy = RUNTIME_RESTART_ALWAYS;
    rig_start(&rig, &spec);
    for (unsigned i = 0; i < doom_turns; i++) {
        uv_run(&rig.loop, UV_RUN_NOWAIT);
        uv_sleep(1);
    }
}

/* Kills the agent after each number of loop iterations into a start. Afterward the pod either runs
 * once or is unknown. */
START_TEST(an_agent_killed_during_a_start)
{
    doom_turns = (unsigned)_i;
    in_doomed_agent(start_and_turn, "1");
    rig_open(&rig);
    if (!rig_pod(&rig, 1)->adopted) {
        ck_assert(!rig_has_processes(&rig));
        return;
    }
    rig_wait_running(&rig, 1);
    rig_wait_log(&rig, 1, "up");
    ck_assert_uint_le(rig_pod(&rig, 1)->containers[0].restart_count, 1);
}
END_TEST

START_TEST(a_closed_agent_leaves_its_pods)
{
    rig_open(&rig);
    start_three();
    pid_t pid = rig_pod(&rig, 2)->containers[0].pid;
    rig_close(&rig);
    ck_assert_int_eq(kill(pid, 0), 0);
    rig_open(&rig);
    ck_assert(rig_pod(&rig, 2)->adopted);
    ck_assert_int_eq(rig_pod(&rig, 2)->containers[0].pid, pid);
}
END_TEST

START_TEST(a_shim_of_another_build_is_reported)
{
    static char other[sizeof(rig.dir) + 16];
    char command[2 * sizeof(other)];
    rig_open(&rig);
    start_three();
    rig_close(&rig);
    rig_open(&rig);
    ck_assert_ptr_null(strstr(rig.problem, "another build"));
    rig_close(&rig);
    TEXT_FORMAT(other, "%s/other", rig.dir);
    TEXT_FORMAT(command, "(cat /proc/%d/exe; echo more) >%s", (int)getpid(), other);
    ck_assert_int_eq(system(command), 0);
    rig.config.shim_exe = other;
    rig_open(&rig);
    ck_assert(rig_pod(&rig, 2)->adopted);
    ck_assert_ptr_nonnull(strstr(rig.problem, "another build"));
}
END_TEST

START_TEST(a_second_agent_is_rejected)
{
    struct runtime *second;
    struct error error;
    const struct runtime_callbacks none = {.user = NULL};
    rig_open(&rig);
    ck_assert_int_eq(runtime_open(&rig.config, &none, &second, &error), -1);
    ck_assert_int_eq(error.code, ERROR_UNAVAILABLE);
    ck_assert_ptr_nonnull(strstr(error.message, "another agent"));
}
END_TEST

/* ---- shim crashes */

/* Returns true if the process is gone or is a zombie that init has not reaped. */
static bool is_dead(pid_t pid)
{
    char path[64];
    char state = 'Z';
    TEXT_FORMAT(path, "/proc/%d/stat", (int)pid);
    FILE *file = fopen(path, "re");
    if (file != NULL && fscanf(file, "%*d (%*[^)]) %c", &state) != 1)
        state = 'Z';
    if (file != NULL)
        fclose(file);
    return state == 'Z';
}

START_TEST(a_killed_shims_pods_are_started_again)
{
    rig_open(&rig);
    start_three();
    pid_t old = rig_pod(&rig, 1)->containers[0].pid;
    pid_t shim = rig_shim_pid(&rig);
    ck_assert_int_eq(kill(shim, SIGKILL), 0);
    for (unsigned i = 1; i <= 3; i++)
        rig_wait_restarts(&rig, i, 1);
    for (unsigned i = 1; i <= 3; i++) {
        rig_wait_running(&rig, i);
        ck_assert_str_eq(rig_pod(&rig, i)->containers[0].last.reason, "ContainerStatusUnknown");
    }
    ck_assert_int_ne(rig_shim_pid(&rig), shim);
    ck_assert(is_dead(old));
    ck_assert_uint_ge(rig.problems_count, 1);
}
END_TEST

START_TEST(shim_and_agent_killed_at_once)
{
    in_doomed_agent(start_three, "1");
    pid_t old = find_pid(1);
    kill(rig_shim_pid(&rig), SIGKILL);
    rig_open(&rig);
    for (unsigned i = 1; i <= 3; i++) {
        ck_assert(rig_pod(&rig, i)->adopted);
        ck_assert(rig_pod(&rig, i)->lost);
        rig_wait_restarts(&rig, i, 1);
        rig_wait_running(&rig, i);
    }
    ck_assert(is_dead(old));
}
END_TEST

START_TEST(a_killed_pause_process_restarts_the_pod)
{
    struct rig_spec spec;
    char path[512];
    char text[32] = "";
    rig_open(&rig);
    rig_script(&rig, &spec, 1, "echo up; sleep 77");
    spec.pod.restart_policy = RUNTIME_RESTART_ALWAYS;
    rig_start(&rig, &spec);
    rig_wait_log(&rig, 1, "up");
    TEXT_FORMAT(path, "/sys/fs/cgroup/pids/%s/pods/%s/cgroup.procs", rig.cgroup_parent, rig_id(1));
    FILE *file = fopen(path, "re");
    if (file == NULL) {
        TEXT_FORMAT(path, "/sys/fs/cgroup/%s/pods/%s/_pause/cgroup.procs", rig.cgroup_parent,
                    rig_id(1));
        file = fopen(path, "re");
    }
    ck_assert_ptr_nonnull(file);
    ck_assert_ptr_nonnull(fgets(text, sizeof(text), file));
    fclose(file);
    kill((pid_t)strtol(text, NULL, 10), SIGKILL);
    rig_wait_restarts(&rig, 1, 1);
    rig_wait_running(&rig, 1);
}
END_TEST

/* After a reboot the records exist, but the shim and the cgroups do not. */
START_TEST(policy_decides_after_a_reboot)
{
    struct rig_spec spec;
    rig_open(&rig);
    for (unsigned i = 1; i <= 2; i++) {
        rig_script(&rig, &spec, i, "echo up; sleep 77");
        spec.pod.restart_policy = i == 1 ? RUNTIME_RESTART_NEVER : RUNTIME_RESTART_ON_FAILURE;
        rig_start(&rig, &spec);
        rig_wait_log(&rig, i, "up");
    }
    pid_t shim = rig_shim_pid(&rig);
    rig_close(&rig);
    kill(shim, SIGKILL);
    rig_open(&rig);
    ck_assert(rig_pod(&rig, 1)->lost && rig_pod(&rig, 2)->lost);
    rig_wait_phase(&rig, 1, RUNTIME_PHASE_FAILED);
    ck_assert_str_eq(rig_pod(&rig, 1)->containers[0].last.reason, "ContainerStatusUnknown");
    rig_wait_restarts(&rig, 2, 1);
    rig_wait_running(&rig, 2);
}
END_TEST

/* ---- corrupt records */

START_TEST(a_damaged_spec_is_set_aside)
{
    struct rig_spec spec;
    char path[512];
    rig_open(&rig);
    rig_script(&rig, &spec, 1, "echo up; sleep 77");
    rig_start(&rig, &spec);
    rig_wait_log(&rig, 1, "up");
    rig_close(&rig);
    TEXT_FORMAT(path, "%s/pods/%s/pod", rig.data_dir, rig_id(1));
    FILE *file = fopen(path, "r+e");
    ck_assert_ptr_nonnull(file);
    fseek(file, 40, SEEK_SET);
    fputs("damage", file);
    fclose(file);
    rig_open(&rig);
    ck_assert(!rig_pod(&rig, 1)->adopted);
    ck_assert_uint_eq(rig.problems_count, 1);
    ck_assert_ptr_nonnull(strstr(rig.problem, "is corrupt"));
    TEXT_FORMAT(path, "%s/corrupt/%s.0/pod", rig.data_dir, rig_id(1));
    ck_assert_int_eq(access(path, R_OK), 0);
    while (rig_has_processes(&rig))
        uv_run(&rig.loop, UV_RUN_NOWAIT);
}
END_TEST

static Suite *suite(void)
{
    Suite *s = suite_create("node/runtime/lifecycle");
    TCase *c = tcase_create("lifecycle");
    tcase_set_timeout(c, 120);
    tcase_add_checked_fixture(c, set_up, tear_down);
    tcase_add_test(c, a_failing_container_is_restarted_with_backoff);
    tcase_add_test(c, success_ends_an_on_failure_pod);
    tcase_add_test(c, previous_log_is_kept);
    tcase_add_test(c, a_graceful_stop_keeps_the_exit_code);
    tcase_add_loop_test(c, the_stop_signal_arrives_once_even_before_the_handler, 0, 2);
    tcase_add_test(c, a_container_is_killed_after_the_grace_period);
    tcase_add_test(c, a_second_stop_shortens_the_grace_period);
    tcase_add_test(c, the_images_stop_signal_is_used);
    tcase_add_test(c, a_stop_at_any_moment_leaves_nothing);
    tcase_add_test(c, pre_stop_runs_before_the_signal);
    tcase_add_test(c, a_killed_agents_pods_are_adopted);
    tcase_add_test(c, an_adopted_pod_does_not_outlive_its_deadline);
    tcase_add_test(c, an_exit_without_an_agent_is_not_lost);
    tcase_add_test(c, a_stop_continues_under_the_next_agent);
    tcase_add_loop_test(c, an_agent_killed_during_a_start, 0, 16);
    tcase_add_test(c, a_closed_agent_leaves_its_pods);
    tcase_add_test(c, a_shim_of_another_build_is_reported);
    tcase_add_test(c, a_second_agent_is_rejected);
    tcase_add_test(c, a_killed_shims_pods_are_started_again);
    tcase_add_test(c, shim_and_agent_killed_at_once);
    tcase_add_test(c, a_killed_pause_process_restarts_the_pod);
    tcase_add_test(c, policy_decides_after_a_reboot);
    tcase_add_test(c, a_damaged_spec_is_set_aside);
    suite_add_tcase(s, c);
    return s;
}

int main(int argc, char **argv)
{
    return rig_main(argc, argv, suite);
}
