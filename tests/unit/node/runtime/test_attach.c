/* Tests attaching to a container's main process. */
#include <signal.h>
#include <string.h>

#include "runtime/exec.h"
#include "tests/unit/node/runtime/rig.h"

struct talk {
    struct rig *rig;
    struct runtime_exec *exec;
    struct buf out;
    const char *awaited;
    bool ended, failed;
    struct error error;
};

static void on_output(void *user, bool is_error, struct bytes data)
{
    struct talk *talk = user;
    buf_append(&talk->out, data.data, data.size_bytes);
}

static void on_writable(void *user)
{
}

static void on_ended(void *user, int exit_code, const struct error *error)
{
    struct talk *talk = user;
    talk->ended = true;
    talk->failed = error != NULL;
    if (error != NULL)
        talk->error = *error;
    else
        ck_assert_int_eq(exit_code, 0);
}

static void attach(struct talk *talk, struct rig *rig)
{
    struct error error = ERROR_INIT;
    const struct runtime_exec_callbacks callbacks = {talk, on_output, on_writable, on_ended};
    *talk = (struct talk){.rig = rig, .out = BUF_INIT};
    ck_assert_msg(runtime_exec_attach(rig->runtime, rig_id(1), NULL, true, &callbacks, &talk->exec,
                                      &error) == 0,
                  "%s", error.message);
}

static void say(struct talk *talk, const char *text)
{
    runtime_exec_write(talk->exec, (struct bytes){(const uint8_t *)text, strlen(text)});
}

static bool has_said(struct rig *rig, void *user)
{
    const struct talk *talk = user;
    return strstr(buf_text(&talk->out), talk->awaited) != NULL;
}

static void hear(struct talk *talk, const char *text)
{
    talk->awaited = text;
    rig_wait(talk->rig, has_said, talk, text);
}

static bool has_ended(struct rig *rig, void *user)
{
    return ((struct talk *)user)->ended;
}

static void leave(struct talk *talk)
{
    if (!talk->ended)
        runtime_exec_close(talk->exec);
    buf_fini(&talk->out);
}

static void begin_pod(struct rig *rig, const char *script, bool terminal, bool once)
{
    struct rig_spec spec;
    rig_init(rig);
    rig_open(rig);
    rig_script(rig, &spec, 1, script);
    spec.containers[0].input = true;
    spec.containers[0].input_once = once;
    spec.containers[0].terminal = terminal;
    spec.pod.restart_policy = RUNTIME_RESTART_NEVER;
    rig_start(rig, &spec);
    rig_wait_running(rig, 1);
}

/* The first client sees earlier output, and detaching does not affect the container. */
START_TEST(a_terminal_outlives_its_clients)
{
    struct rig rig;
    struct talk talk, other;
    begin_pod(&rig, "echo early; tty; while read word; do echo got $word; stty size; done", true,
              false);
    rig_wait_log(&rig, 1, "early");
    attach(&talk, &rig);
    runtime_exec_resize(talk.exec, 33, 99); /* Resize before the streams are connected. */
    hear(&talk, "early\r\n/dev/pts/0\r\n");
    say(&talk, "one\n");
    hear(&talk, "got one\r\n33 99\r\n");
    attach(&other, &rig);
    say(&other, "two\n");
    hear(&other, "got two\r\n");
    hear(&talk, "got two\r\n");
    ck_assert_ptr_null(strstr(buf_text(&other.out), "early"));
    leave(&talk);
    say(&other, "three\n");
    hear(&other, "got three\r\n");
    say(&other, "\x04");
    rig_wait(&rig, has_ended, &other, "the container's end");
    ck_assert_msg(!other.failed, "%s", other.error.message);
    leave(&other);
    rig_wait_log(&rig, 1, "got three");
    rig_fini(&rig);
}
END_TEST

START_TEST(stdin_once_keeps_all_output_for_the_first_client)
{
    struct rig rig;
    struct talk talk;
    begin_pod(&rig, "for i in $(seq 400); do printf '%0999d\\n' $i; done; echo end; read word",
              false, true);
    rig_wait_log(&rig, 1, "00032\n");
    attach(&talk, &rig);
    hear(&talk, "end\n");
    ck_assert_uint_eq(talk.out.size_bytes, 400 * 1000 + 4);
    leave(&talk);
    rig_fini(&rig);
}
END_TEST

START_TEST(stdin_once_closes_with_the_first_client)
{
    struct rig rig;
    struct talk talk;
    begin_pod(&rig, "cat; echo that was all", false, true);
    attach(&talk, &rig);
    say(&talk, "one\n");
    hear(&talk, "one\n");
    runtime_exec_close_input(talk.exec);
    rig_wait(&rig, has_ended, &talk, "the container's end");
    ck_assert_str_eq(buf_text(&talk.out), "one\nthat was all\n");
    leave(&talk);
    rig_fini(&rig);
}
END_TEST

/* For example, the agent died. */
START_TEST(stdin_once_closes_when_the_first_client_dies)
{
    struct rig rig;
    struct talk talk;
    begin_pod(&rig, "cat; echo that was all", false, true);
    attach(&talk, &rig);
    say(&talk, "one\n");
    hear(&talk, "one\n");
    leave(&talk);
    rig_wait_log(&rig, 1, "that was all");
    rig_fini(&rig);
}
END_TEST

START_TEST(a_slow_client_loses_no_output)
{
    struct rig rig;
    struct talk talk;
    begin_pod(&rig, "read go; head -c 3000000 /dev/zero; echo end", false, false);
    attach(&talk, &rig);
    runtime_exec_pause(talk.exec, true);
    say(&talk, "go\n");
    struct talk other;
    attach(&other, &rig);
    hear(&other, "");
    leave(&other);
    runtime_exec_pause(talk.exec, false);
    rig_wait(&rig, has_ended, &talk, "the end");
    ck_assert_uint_eq(talk.out.size_bytes, 3000004);
    leave(&talk);
    rig_fini(&rig);
}
END_TEST

/* A client that stops reading blocks the container for only a few seconds. */
START_TEST(a_stalled_client_is_detached)
{
    struct rig rig;
    struct talk talk;
    begin_pod(&rig, "read go; yes | head -c 500000; echo that was all; read go", false, false);
    attach(&talk, &rig);
    runtime_exec_pause(talk.exec, true);
    say(&talk, "go\n");
    rig_wait_log(&rig, 1, "that was all");
    runtime_exec_pause(talk.exec, false);
    rig_wait(&rig, has_ended, &talk, "the end");
    ck_assert(talk.failed);
    ck_assert_ptr_nonnull(strstr(talk.error.message, "detached"));
    leave(&talk);
    rig_fini(&rig);
}
END_TEST

static bool runs_beside(struct rig *rig, void *user)
{
    const struct rig_pod *pod = rig_pod(rig, 1);
    return pod != NULL && pod->status.containers_count == 2 &&
           pod->containers[1].state == RUNTIME_CONTAINER_RUNNING;
}

static bool has_left(struct rig *rig, void *user)
{
    const struct rig_pod *pod = rig_pod(rig, 1);
    return pod->containers[1].state == RUNTIME_CONTAINER_TERMINATED &&
           pod->status.phase == RUNTIME_PHASE_RUNNING;
}

/* An ephemeral container sees its target's processes, survives an agent restart and runs once. It
 * changes neither the pod's phase nor the default container. */
START_TEST(an_ephemeral_container_is_added)
{
    struct rig rig;
    struct rig_spec spec;
    static const char *const tools[] = {"/bin/sh", "-c",
                                        "ps | grep -q 'sleep 77[7]' && exec sleep 5555"};
    struct error error = ERROR_INIT;
    const struct runtime_log_options unnamed = {.tail_lines = -1};
    struct runtime_log *log = NULL;
    rig_init(&rig);
    rig_open(&rig);
    rig_script(&rig, &spec, 1, "echo up; exec sleep 777");
    rig_start(&rig, &spec);
    rig_wait_log(&rig, 1, "up");
    struct runtime_container added = spec.containers[0];
    added.name = "tools";
    added.argv = tools;
    added.ephemeral = "{}";
    added.target = "absent";
    ck_assert_int_eq(runtime_add_container(rig.runtime, rig_id(1), &added, &error), -1);
    ck_assert_int_eq(error.code, ERROR_NOT_FOUND);
    added.target = spec.containers[0].name;
    ck_assert_msg(runtime_add_container(rig.runtime, rig_id(1), &added, &error) == 0, "%s",
                  error.message);
    ck_assert_int_eq(runtime_add_container(rig.runtime, rig_id(1), &added, &error), -1);
    ck_assert_int_eq(error.code, ERROR_EXISTS);
    rig_wait(&rig, runs_beside, NULL, "both");
    ck_assert_msg(runtime_log_open(rig.runtime, rig_id(1), &unnamed, NULL, NULL, &log, &error) == 0,
                  "%s", error.message);
    runtime_log_close(log);
    pid_t pid = rig_pod(&rig, 1)->containers[1].pid;
    rig_close(&rig);
    rig_open(&rig);
    rig_wait(&rig, runs_beside, NULL, "both again");
    ck_assert_int_eq(rig_pod(&rig, 1)->containers[1].pid, pid);
    ck_assert_int_eq(kill(pid, SIGKILL), 0);
    rig_wait(&rig, has_left, NULL, "its end");
    ck_assert_int_eq(rig_pod(&rig, 1)->containers[0].state, RUNTIME_CONTAINER_RUNNING);
    rig_stop(&rig, 1, 0);
    rig_wait_gone(&rig, 1);
    rig_fini(&rig);
}
END_TEST

static Suite *suite(void)
{
    Suite *suite = suite_create("node/runtime/attach");
    TCase *tcase = tcase_create("attach");
    tcase_set_timeout(tcase, 120);
    tcase_add_test(tcase, a_terminal_outlives_its_clients);
    tcase_add_test(tcase, stdin_once_keeps_all_output_for_the_first_client);
    tcase_add_test(tcase, stdin_once_closes_with_the_first_client);
    tcase_add_test(tcase, stdin_once_closes_when_the_first_client_dies);
    tcase_add_test(tcase, a_slow_client_loses_no_output);
    tcase_add_test(tcase, a_stalled_client_is_detached);
    tcase_add_test(tcase, an_ephemeral_container_is_added);
    suite_add_tcase(suite, tcase);
    return suite;
}

int main(int argc, char **argv)
{
    return rig_main(argc, argv, suite);
}
