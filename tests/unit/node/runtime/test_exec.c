/* Tests interactive exec sessions in running containers. */
#include <stdlib.h>
#include <string.h>

#include "base/memory.h"
#include "pool/pool.h"
#include "runtime/dial.h"
#include "runtime/exec.h"
#include "tests/unit/node/runtime/rig.h"

struct talk {
    struct rig *rig;
    struct runtime_exec *exec;
    struct buf out, err;
    bool ended, failed;
    int exit_code;
    struct error error;
};

static void on_output(void *user, bool is_error, struct bytes data)
{
    struct talk *talk = user;
    buf_append(is_error ? &talk->err : &talk->out, data.data, data.size_bytes);
}

static void on_writable(void *user)
{
}

static void on_ended(void *user, int exit_code, const struct error *error)
{
    struct talk *talk = user;
    talk->ended = true;
    talk->exit_code = exit_code;
    talk->failed = error != NULL;
    if (error != NULL)
        talk->error = *error;
}

static void begin_in(struct talk *talk, struct rig *rig, unsigned pod, const char *script,
                     bool terminal)
{
    const char *argv[] = {"sh", "-c", script};
    struct error error = ERROR_INIT;
    const struct runtime_exec_options options = {
        .argv = argv, .argv_count = 3, .terminal = terminal, .rows = 33, .columns = 99};
    const struct runtime_exec_callbacks callbacks = {talk, on_output, on_writable, on_ended};
    *talk = (struct talk){.rig = rig, .out = BUF_INIT, .err = BUF_INIT};
    ck_assert_msg(runtime_exec_start(rig->runtime, rig_id(pod), &options, &callbacks, &talk->exec,
                                     &error) == 0,
                  "%s", error.message);
}

static void begin(struct talk *talk, struct rig *rig, const char *script, bool terminal)
{
    begin_in(talk, rig, 1, script, terminal);
}

static void say(struct talk *talk, const char *text)
{
    runtime_exec_write(talk->exec, (struct bytes){(const uint8_t *)text, strlen(text)});
}

static bool has_ended(struct rig *rig, void *user)
{
    return ((struct talk *)user)->ended;
}

static bool has_output(struct rig *rig, void *user)
{
    return ((struct talk *)user)->out.size_bytes > 0;
}

static void end(struct talk *talk, int exit_code, const char *out, const char *err)
{
    rig_wait(talk->rig, has_ended, talk, "the program to end");
    ck_assert_msg(!talk->failed, "%s", talk->error.message);
    ck_assert_int_eq(talk->exit_code, exit_code);
    ck_assert_str_eq(buf_text(&talk->out), out);
    ck_assert_str_eq(buf_text(&talk->err), err);
    buf_fini(&talk->out);
    buf_fini(&talk->err);
}

static void begin_pod(struct rig *rig)
{
    struct rig_spec spec;
    rig_init(rig);
    rig_open(rig);
    rig_script(rig, &spec, 1, "echo up; while :; do sleep 0.05; done");
    rig_start(rig, &spec);
    rig_wait_log(rig, 1, "up");
}

static void wait_at_gate(void *gate)
{
    uv_sem_wait(gate);
}

static bool has_three_probes(struct rig *rig, void *user)
{
    MEM_AUTO char *log = rig_log(rig, 1, NULL);
    return strstr(log, "probed\nprobed\nprobed\n") != NULL;
}

static void begin_probed_pod(struct rig *rig, const char *const argv[static 3], uint32_t timeout_ms)
{
    struct rig_spec spec;
    rig_init(rig);
    rig_open(rig);
    rig_script(rig, &spec, 1, "touch /tmp/log; echo up; exec tail -n +1 -f /tmp/log");
    spec.pod.grace_ms = 0;
    spec.containers[0].liveness_probe = (struct runtime_probe){
        .action = {.kind = RUNTIME_ACTION_EXEC, .argv = argv, .argv_count = 3},
        .period_ms = 50,
        .timeout_ms = timeout_ms,
        .failure_threshold = 1};
    rig_start(rig, &spec);
    rig_wait_running(rig, 1);
}

START_TEST(probes_and_sessions_do_not_wait_behind_pod_starts)
{
    static const char *const probe[] = {"sh", "-c", "[ ! -e /tmp/go ] || echo probed >>/tmp/log"};
    struct rig rig;
    struct talk talk;
    uv_sem_t gate;
    begin_probed_pod(&rig, probe, RIG_WAIT_MS);
    ck_assert_int_eq(uv_sem_init(&gate, 0), 0);
    struct pool_task *slow_start = pool_start(POOL_PODS, wait_at_gate, &gate);
    begin(&talk, &rig, "touch /tmp/go; echo here", false);
    end(&talk, 0, "here\n", "");
    rig_wait(&rig, has_three_probes, NULL, "three probes");
    uv_sem_post(&gate);
    pool_wait(slow_start);
    rig_fini(&rig);
}
END_TEST

static bool has_passed(struct rig *rig, void *until_ms)
{
    return uv_now(&rig->loop) >= *(uint64_t *)until_ms;
}

/* The container must survive the delay, and be stopped only once its probe really hangs. */
START_TEST(the_timeout_of_a_probe_begins_when_its_command_starts)
{
    static const char *const probe[] = {"sh", "-c", "[ ! -e /tmp/hang ] || sleep 77"};
    struct rig rig;
    struct talk talk;
    uv_sem_t gate;
    begin_probed_pod(&rig, probe, 2000);
    ck_assert_int_eq(uv_sem_init(&gate, 0), 0);
    struct pool_task *delay = pool_start(POOL_EXECS, wait_at_gate, &gate);
    rig_wait(&rig, has_passed, &(uint64_t){uv_now(&rig.loop) + 2500}, "the timeout");
    uv_sem_post(&gate);
    pool_wait(delay);
    begin(&talk, &rig, "touch /tmp/hang", false);
    end(&talk, 0, "", "");
    rig_wait_terminated(&rig, 1);
    ck_assert_ptr_nonnull(
        strstr(rig_pod(&rig, 1)->containers[0].last.message, "no response within 2000 ms"));
    rig_fini(&rig);
}
END_TEST

START_TEST(stdout_and_stderr_are_separate)
{
    struct rig rig;
    struct talk talk;
    begin_pod(&rig);
    begin(&talk, &rig, "cat; echo bad >&2; exit 7", false);
    say(&talk, "one ");
    say(&talk, "two\n");
    runtime_exec_close_input(talk.exec);
    end(&talk, 7, "one two\n", "bad\n");
    begin(&talk, &rig, "kill -9 $$", false);
    end(&talk, 137, "", "");
    rig_fini(&rig);
}
END_TEST

static bool has_asked(struct rig *rig, void *user)
{
    return strstr(buf_text(&((struct talk *)user)->out), "x\r\n") != NULL;
}

START_TEST(the_terminal_belongs_to_the_container)
{
    struct rig rig;
    struct talk talk;
    begin_pod(&rig);
    begin(&talk, &rig, "stty size; tty; echo $TERM; echo x > /dev/tty; read word; echo got $word",
          true);
    rig_wait(&rig, has_asked, &talk, "output");
    say(&talk, "hello\n");
    end(&talk, 0, "33 99\r\n/dev/pts/0\r\nxterm\r\nx\r\nhello\r\ngot hello\r\n", "");
    rig_fini(&rig);
}
END_TEST

static size_t count_processes(struct rig *rig)
{
    struct talk talk;
    begin(&talk, rig, "ps | grep -c 'sleep 8[8]'", false);
    rig_wait(rig, has_ended, &talk, "ps");
    size_t count = (size_t)atoi(buf_text(&talk.out));
    buf_fini(&talk.out);
    buf_fini(&talk.err);
    return count;
}

START_TEST(disconnecting_terminates_the_program)
{
    struct rig rig;
    struct talk talk;
    begin_pod(&rig);
    for (int terminal = 0; terminal < 2; terminal++) {
        begin(&talk, &rig, "echo runs; exec sleep 88", terminal != 0);
        rig_wait(&rig, has_output, &talk, "output");
        ck_assert_uint_eq(count_processes(&rig), 1);
        runtime_exec_close(talk.exec);
        while (count_processes(&rig) > 0)
            ;
        buf_fini(&talk.out);
        buf_fini(&talk.err);
    }
    begin(&talk, &rig, "true", false);
    runtime_exec_close(talk.exec); /* Close it before it has started. */
    rig_fini(&rig);
}
END_TEST

START_TEST(large_output_waits_for_its_reader)
{
    struct rig rig;
    struct talk talk;
    begin_pod(&rig);
    begin(&talk, &rig, "head -c 3000000 /dev/zero; echo end >&2", false);
    rig_wait(&rig, has_output, &talk, "output");
    runtime_exec_pause(talk.exec, true);
    size_t size_bytes = talk.out.size_bytes;
    ck_assert_uint_eq(count_processes(&rig), 0); /* Runs the loop. */
    ck_assert_uint_eq(talk.out.size_bytes, size_bytes);
    runtime_exec_pause(talk.exec, false);
    rig_wait(&rig, has_ended, &talk, "the end");
    ck_assert_uint_eq(talk.out.size_bytes, 3000000);
    ck_assert_str_eq(buf_text(&talk.err), "end\n");
    buf_fini(&talk.out);
    buf_fini(&talk.err);
    rig_fini(&rig);
}
END_TEST

START_TEST(a_namespace_has_a_budget_of_forwarded_connections)
{
    static struct runtime_dial *dials[513];
    const struct runtime_dial_callbacks callbacks = {.user = NULL};
    struct rig rig;
    struct rig_spec spec;
    struct error error = ERROR_INIT;
    size_t count = 0;
    begin_pod(&rig);
    rig_script(&rig, &spec, 2, "echo up; sleep 99");
    spec.pod.namespace_name = "other";
    rig_start(&rig, &spec);
    rig_wait_log(&rig, 2, "up");
    while (count <= 512 &&
           runtime_dial_open(rig.runtime, rig_id(1), (struct runtime_dial_target){.port = 80},
                             &callbacks, &dials[count], &error) == 0)
        count++;
    ck_assert_int_eq(error.code, ERROR_LIMIT);
    ck_assert_int_eq(runtime_dial_open(rig.runtime, rig_id(2),
                                       (struct runtime_dial_target){.port = 80}, &callbacks,
                                       &dials[count++], &error),
                     0);
    runtime_dial_close(dials[0]);
    ck_assert_int_eq(runtime_dial_open(rig.runtime, rig_id(1),
                                       (struct runtime_dial_target){.port = 80}, &callbacks,
                                       &dials[0], &error),
                     0);
    while (count > 0)
        runtime_dial_close(dials[--count]);
    rig_fini(&rig);
}
END_TEST

START_TEST(a_failed_exec_reports_why)
{
    struct rig rig;
    struct talk talk = {.rig = &rig, .out = BUF_INIT, .err = BUF_INIT};
    struct error error = ERROR_INIT;
    const char *argv[] = {"bash"};
    struct runtime_exec_options options = {.argv = argv, .argv_count = 1};
    const struct runtime_exec_callbacks callbacks = {&talk, on_output, on_writable, on_ended};
    begin_pod(&rig);
    ck_assert_int_eq(
        runtime_exec_start(rig.runtime, rig_id(1), &options, &callbacks, &talk.exec, &error), 0);
    rig_wait(&rig, has_ended, &talk, "the failure");
    ck_assert(talk.failed);
    ck_assert_ptr_nonnull(strstr(talk.error.message, "bash"));
    options.container = "other";
    ck_assert_int_eq(
        runtime_exec_start(rig.runtime, rig_id(1), &options, &callbacks, &talk.exec, &error), -1);
    ck_assert_int_eq(error.code, ERROR_NOT_FOUND);
    rig_fini(&rig);
}
END_TEST

START_TEST(an_exec_terminates_with_its_pod)
{
    struct rig rig;
    struct talk talk;
    begin_pod(&rig);
    begin(&talk, &rig, "echo runs; exec sleep 88", true);
    rig_wait(&rig, has_output, &talk, "output");
    rig_stop(&rig, 1, 0);
    rig_wait(&rig, has_ended, &talk, "the end");
    buf_fini(&talk.out);
    buf_fini(&talk.err);
    rig_fini(&rig);
}
END_TEST

static bool has_output_or_ended(struct rig *rig, void *user)
{
    return has_output(rig, user) || has_ended(rig, user);
}

static bool is_ready(struct rig *rig, void *user)
{
    return rig_pod(rig, 2)->was_ready;
}

START_TEST(abandoned_programs_do_not_affect_other_namespaces)
{
    static const char *const check[] = {"true"};
    struct rig rig;
    struct rig_spec spec;
    struct talk talk = {.failed = false};
    begin_pod(&rig);
    while (!talk.failed) {
        begin(&talk, &rig, "trap '' HUP; echo runs; exec sleep 999", false);
        rig_wait(&rig, has_output_or_ended, &talk, "output");
        if (!talk.ended)
            runtime_exec_close(talk.exec);
        buf_fini(&talk.out);
    }
    ck_assert_ptr_nonnull(strstr(talk.error.message, "too many"));
    rig_script(&rig, &spec, 2, "sleep 999");
    spec.containers[0].readiness_probe =
        (struct runtime_probe){.action = {RUNTIME_ACTION_EXEC, .argv = check, .argv_count = 1},
                               .period_ms = 50,
                               .timeout_ms = 5000};
    spec.pod.namespace_name = "other";
    rig_start(&rig, &spec);
    rig_wait(&rig, is_ready, NULL, "the probe to pass");
    begin_in(&talk, &rig, 2, "echo runs", false);
    rig_wait(&rig, has_ended, &talk, "the session of another namespace");
    ck_assert_str_eq(buf_text(&talk.out), "runs\n");
    buf_fini(&talk.out);
    rig_fini(&rig);
}
END_TEST

static Suite *suite(void)
{
    Suite *suite = suite_create("node/runtime/exec");
    TCase *tcase = tcase_create("exec");
    tcase_set_timeout(tcase, 60);
    tcase_add_test(tcase, probes_and_sessions_do_not_wait_behind_pod_starts);
    tcase_add_test(tcase, the_timeout_of_a_probe_begins_when_its_command_starts);
    tcase_add_test(tcase, stdout_and_stderr_are_separate);
    tcase_add_test(tcase, the_terminal_belongs_to_the_container);
    tcase_add_test(tcase, disconnecting_terminates_the_program);
    tcase_add_test(tcase, large_output_waits_for_its_reader);
    tcase_add_test(tcase, a_failed_exec_reports_why);
    tcase_add_test(tcase, a_namespace_has_a_budget_of_forwarded_connections);
    tcase_add_test(tcase, an_exec_terminates_with_its_pod);
    suite_add_tcase(suite, tcase);
    TCase *large = tcase_create("large");
    tcase_set_tags(large, "large");
    tcase_set_timeout(large, 240);
    tcase_add_test(large, abandoned_programs_do_not_affect_other_namespaces);
    suite_add_tcase(suite, large);
    return suite;
}

int main(int argc, char **argv)
{
    return rig_main(argc, argv, suite);
}
