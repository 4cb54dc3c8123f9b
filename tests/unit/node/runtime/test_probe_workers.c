/* Tests what probes do when the workers that parse their responses fail, are slow, or lie. */
#include <string.h>
#include <unistd.h>

#include "base/array.h"
#include "base/text.h"
#include "src/node/runtime/exec/probe_worker.h"
#include "src/node/runtime/runtime_internal.h"
#include "tcp/parser.h"
#include "tcp/query.h"
#include "tests/unit/node/runtime/rig.h"

#define TIMEOUT_S 2

/* The path of the probe selects the fault. */
static void misbehave(struct bytes setup, struct tcp_response *response, void *result)
{
    const struct redirect_chain *chain = (const void *)setup.data;
    const char *fault = chain->url.target + strlen("/?");
    struct probe_reply *reply = result;
    (void)tcp_response_read(response, &setup);
    if (string_equal(fault, "crash"))
        _exit(1);
    if (string_equal(fault, "slow")) {
        usleep(TIMEOUT_S * 1100000);
        strcpy(reply->message, "late");
        return;
    }
    memset(reply, '/', sizeof(*reply));
    reply->tls = false;
    reply->port = string_equal(fault, "loop") ? chain->url.port : 1;
    if (!string_equal(fault, "unterminated"))
        strcpy(reply->target, string_equal(fault, "loop") ? "/?loop" : "/\r\nInjected:");
}

static int serve(struct worker_task *task, struct error *error)
{
    tcp_parser_serve(task, misbehave);
}

static const struct worker_kind faulty = {"faulty", WORKER_ACCESS_NONE, NULL, serve};
WORKER_REGISTER(faulty)

static struct rig rig;
static struct tcp_parsers *unused_parsers;

static void swap_parsers(void)
{
    struct tcp_parsers *parsers = rig.runtime->parsers;
    rig.runtime->parsers = unused_parsers;
    unused_parsers = parsers;
}

static void set_up(void)
{
    rig_init(&rig);
    rig_open(&rig);
    unused_parsers = tcp_parsers_new(&rig.loop, &faulty, sizeof(struct probe_reply));
}

static void tear_down(void)
{
    rig_stop(&rig, 1, 0);
    rig_wait_gone(&rig, 1);
    tcp_parsers_free(unused_parsers);
    rig_fini(&rig);
}

static void start_server(const char *path, uint16_t port, bool probes_readiness)
{
    struct rig_spec spec;
    struct runtime_container *container = &spec.containers[0];
    rig_script(&rig, &spec, 1, "mkdir /www; echo >/www/index.html; exec httpd -f -p 80 -h /www");
    spec.pod.grace_ms = 1;
    container->startup_probe =
        (struct runtime_probe){.action = {.kind = RUNTIME_ACTION_TCP, .port = 80}};
    container->liveness_probe =
        (struct runtime_probe){.action = {.kind = RUNTIME_ACTION_HTTP, .port = port, .path = path},
                               .period_ms = 50,
                               .timeout_ms = TIMEOUT_S * 1000,
                               .failure_threshold = 1};
    if (probes_readiness)
        container->readiness_probe = container->liveness_probe;
    rig_start(&rig, &spec);
}

static bool has_readiness(struct rig *r, void *user)
{
    ck_assert(!rig_pod(r, 1)->containers[0].has_terminated);
    return rig_pod(r, 1)->status.ready == *(bool *)user;
}

START_TEST(crashing_workers_end_readiness_but_restart_nothing)
{
    start_server("/?crash", 80, _i == 1);
    rig_wait(&rig, has_readiness, &(bool){true}, "ready");
    swap_parsers();
    rig_wait(&rig, has_readiness, &(bool){false}, "not ready");
    ck_assert_ptr_nonnull(strstr(rig_pod(&rig, 1)->containers[0].message, "worker process exited"));
    swap_parsers();
    rig_wait(&rig, has_readiness, &(bool){true}, "ready again");
}
END_TEST

static const struct {
    const char *path, *message;
    uint16_t port;
} failures[] = {
    {"/?crash", "connection refused", 81},
    {"/?slow", "failed: late", 80},
    {"/?loop", "the redirect is not valid", 80},
    {"/?inject", "the redirect is not valid", 80},
    {"/?unterminated", "the redirect is not valid", 80},
};

START_TEST(a_probe_with_a_faulty_worker_fails_for_the_right_reason)
{
    swap_parsers();
    start_server(failures[_i].path, failures[_i].port, false);
    rig_wait_terminated(&rig, 1);
    const char *message = rig_pod(&rig, 1)->containers[0].last.message;
    ck_assert_msg(strstr(message, failures[_i].message) != NULL, "%s", message);
}
END_TEST

static Suite *suite(void)
{
    Suite *s = suite_create("node/runtime/probe_workers");
    TCase *c = tcase_create("workers");
    tcase_set_timeout(c, 120);
    tcase_add_checked_fixture(c, set_up, tear_down);
    tcase_add_loop_test(c, crashing_workers_end_readiness_but_restart_nothing, 0, 2);
    tcase_add_loop_test(c, a_probe_with_a_faulty_worker_fails_for_the_right_reason, 0,
                        ARRAY_LENGTH(failures));
    suite_add_tcase(s, c);
    return s;
}

int main(int argc, char **argv)
{
    return rig_main(argc, argv, suite);
}
