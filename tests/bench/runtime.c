/* Measures the runtime's time for a full pod lifecycle and for an exec, without an agent. Prints
 * one "NAME VALUE" line per measurement for `scripts/bench runtime`. */
#include <stdio.h>

#include "network/podnet.h"
#include "runtime/exec.h"
#include "tests/unit/node/runtime/rig.h"

#define TRIALS       100
#define BURST_TRIALS 5
#define BURST_PODS   50
#define SETTLE_MS    300 /* The kernel frees namespaces and cgroups in the background. */

static const char *const program[] = {"/bin/true"};
static struct rig rig;
static unsigned pods_made_count;

static double since_ms(uint64_t begin_ns)
{
    return (double)(uv_hrtime() - begin_ns) / 1e6;
}

/* Returns the number of the first pod. */
static unsigned start_pods(unsigned count, const char *const *argv, size_t argv_count)
{
    unsigned first = pods_made_count + 1;
    for (unsigned i = 0; i < count; i++) {
        struct rig_spec spec;
        rig_script(&rig, &spec, ++pods_made_count, "");
        spec.containers[0].argv = argv;
        spec.containers[0].argv_count = argv_count;
        rig_start(&rig, &spec);
    }
    return first;
}

static void wait_gone(unsigned first)
{
    for (unsigned number = first; number <= pods_made_count; number++)
        rig_wait_gone(&rig, number);
    rig.pods_count = 0;
}

/* Starts `count` pods at once and removes each when it exits. Returns the elapsed milliseconds. */
static double cycle_ms(unsigned count)
{
    uint64_t begin_ns = uv_hrtime();
    unsigned first = start_pods(count, program, 1);
    for (unsigned number = first; number <= pods_made_count; number++) {
        rig_wait_terminated(&rig, number);
        ck_assert_int_eq(rig_pod(&rig, number)->containers[0].last.exit_code, 0);
        rig_stop(&rig, number, 0);
    }
    wait_gone(first);
    return since_ms(begin_ns);
}

/* Starts `count` pods at once, and returns the milliseconds until all run. Then removes them. */
static double start_ms(unsigned count)
{
    static const char *const sleeper[] = {"/bin/sleep", "600"};
    uint64_t begin_ns = uv_hrtime();
    unsigned first = start_pods(count, sleeper, 2);
    for (unsigned number = first; number <= pods_made_count; number++)
        rig_wait_running(&rig, number);
    double elapsed_ms = since_ms(begin_ns);
    for (unsigned number = first; number <= pods_made_count; number++)
        rig_stop(&rig, number, 0);
    wait_gone(first);
    return elapsed_ms;
}

static void on_output(void *user, bool is_error, struct bytes data)
{
    ck_assert_uint_eq(data.size_bytes, 0);
}

static void on_writable(void *user)
{
}

static void on_ended(void *user, int exit_code, const struct error *error)
{
    ck_assert(exit_code == 0 && error == NULL);
    *(bool *)user = true;
}

static double exec_ms(unsigned number)
{
    bool ended = false;
    const struct runtime_exec_options options = {.argv = program, .argv_count = 1};
    const struct runtime_exec_callbacks callbacks = {&ended, on_output, on_writable, on_ended};
    struct error error = ERROR_INIT;
    struct runtime_exec *exec;
    uint64_t begin_ns = uv_hrtime();
    ck_assert_msg(
        runtime_exec_start(rig.runtime, rig_id(number), &options, &callbacks, &exec, &error) == 0,
        "%s", error.message);
    while (!ended)
        uv_run(&rig.loop, UV_RUN_ONCE);
    return since_ms(begin_ns);
}

START_TEST(with_loopback_only)
{
    struct rig_spec spec;
    rig_init(&rig);
    rig_open(&rig);
    (void)cycle_ms(1); /* Starts the shim. */
    for (int i = 0; i < TRIALS; i++)
        printf("cycle %.3f\n", cycle_ms(1));
    rig_script(&rig, &spec, ++pods_made_count, "exec sleep 600");
    rig_start(&rig, &spec);
    rig_wait_running(&rig, pods_made_count);
    for (int i = 0; i < TRIALS; i++)
        printf("exec %.3f\n", exec_ms(pods_made_count));
    rig_fini(&rig);
}
END_TEST

START_TEST(with_network)
{
    rig_init(&rig);
    rig_open_podnet(&rig);
    rig_open(&rig);
    (void)cycle_ms(1);
    for (int i = 0; i < BURST_TRIALS; i++) {
        printf("starts %.3f\n", BURST_PODS * 1000 / start_ms(BURST_PODS));
        uv_sleep(SETTLE_MS);
    }
    for (int i = 0; i < BURST_TRIALS; i++)
        printf("rate %.3f\n", BURST_PODS * 1000 / cycle_ms(BURST_PODS));
    rig_fini(&rig);
    podnet_close(rig.podnet);
}
END_TEST

static Suite *suite(void)
{
    Suite *made = suite_create("bench: runtime");
    TCase *tcase = tcase_create("runtime");
    tcase_set_timeout(tcase, 300);
    tcase_add_test(tcase, with_loopback_only);
    tcase_add_test(tcase, with_network);
    suite_add_tcase(made, tcase);
    return made;
}

int main(int argc, char **argv)
{
    return rig_main(argc, argv, suite);
}
