/* Tests the autoscaling algorithm: recommendations, stabilization windows, rate limits and changing
 * load. */
#include <check.h>
#include <stdlib.h>

#include "base/array.h"
#include "src/core/controllers/autoscaling/algorithm_and_stabilization.h"

#define MINUTE_MS 60000

static struct scaling_spec usual(void)
{
    return (struct scaling_spec){
        .replicas_min = 1,
        .replicas_max = 20,
        .up = {.tolerance_milli = 100,
               .policies = {{.percent = true, .value = 100, .period_seconds = 15},
                            {.value = 4, .period_seconds = 15}},
               .policies_count = 2},
        .down = {.window_seconds = 300,
                 .tolerance_milli = 100,
                 .policies = {{.percent = true, .value = 100, .period_seconds = 15}},
                 .policies_count = 1},
    };
}

static const struct {
    const char *what;
    struct scaling_load load;
    uint32_t current, needed;
} proposals[] = {
    {"twice the load", {.used = 400, .measured_count = 2, .target = 100}, 2, 4},
    {"rounded up", {.used = 410, .measured_count = 2, .target = 100}, 2, 5},
    {"within a tenth", {.used = 219, .measured_count = 2, .target = 100}, 2, 2},
    {"half the load", {.used = 200, .measured_count = 4, .target = 100}, 4, 2},
    {"nothing known", {.missing_count = 4, .target = 100, .assumed = 100}, 4, 4},
    {"unready ones will help",
     {.used = 400, .measured_count = 2, .unready_count = 2, .target = 100},
     4,
     4},
    {"a missing one may rest",
     {.used = 300, .measured_count = 2, .missing_count = 1, .target = 100},
     3,
     3},
    {"a missing one may be busy",
     {.used = 100, .measured_count = 2, .missing_count = 2, .target = 100, .assumed = 100},
     4,
     3},
    {"no work at all", {.used = 0, .measured_count = 3, .target = 100}, 3, 0},
};

START_TEST(load_determines_the_replica_count)
{
    const struct scaling_spec spec = usual();
    ck_assert_msg(scaling_propose(&proposals[_i].load, proposals[_i].current, &spec) ==
                      proposals[_i].needed,
                  "%s", proposals[_i].what);
}
END_TEST

START_TEST(scale_up_adds_four_or_doubles)
{
    static const uint32_t steps[] = {5, 10, 20, 20};
    const struct scaling_spec spec = usual();
    struct scaling_history history = {.proposals_count = 0};
    uint32_t replicas = 1;
    for (size_t i = 0; i < ARRAY_LENGTH(steps); i++) {
        replicas = scaling_decide(&history, &spec, (i + 1) * SCALING_STEP_MS, replicas, 100);
        ck_assert_uint_eq(replicas, steps[i]);
        ck_assert_str_eq(history.limit, i < 2 ? "ScaleUpLimit" : "TooManyReplicas");
    }
}
END_TEST

START_TEST(min_and_disabled_policies)
{
    struct scaling_spec spec = usual();
    struct scaling_history history = {.proposals_count = 0};
    spec.up.least = true;
    ck_assert_uint_eq(scaling_decide(&history, &spec, MINUTE_MS, 1, 9), 2);
    /* A second decision in the same period scales no further. */
    ck_assert_uint_eq(scaling_decide(&history, &spec, MINUTE_MS + 1000, 2, 9), 2);
    spec.up.disabled = true;
    ck_assert_uint_eq(scaling_decide(&history, &spec, 2 * MINUTE_MS, 2, 9), 2);
    spec.up.disabled = false;
    spec.up.policies_count = 0;
    ck_assert_uint_eq(scaling_decide(&history, &spec, 3 * MINUTE_MS, 2, 9), 9);
}
END_TEST

/* A load that oscillates every 30 seconds keeps a constant replica count, sized for its peaks. */
START_TEST(an_oscillating_load_does_not_flap)
{
    const struct scaling_spec spec = usual();
    struct scaling_history history = {.proposals_count = 0};
    uint32_t replicas = 8;
    for (uint64_t step = 1; step < 240; step++) {
        replicas =
            scaling_decide(&history, &spec, step * SCALING_STEP_MS, replicas, step % 4 < 2 ? 8 : 3);
        ck_assert_uint_eq(replicas, 8);
    }
}
END_TEST

/* Over an hour, the load rises from 1 to 10 CPUs and falls again. The target is 500m per pod. */
START_TEST(replicas_follow_the_load)
{
    const struct scaling_spec spec = usual();
    struct scaling_history history = {.proposals_count = 0};
    uint32_t replicas = 2, changes = 0;
    for (uint64_t step = 1; step <= 240; step++) {
        uint64_t used = step < 60 || step > 160 ? 1000 : 10000;
        const struct scaling_load load = {
            .used = used, .measured_count = replicas, .target = 500, .assumed = 500};
        uint32_t wanted = scaling_decide(&history, &spec, step * SCALING_STEP_MS, replicas,
                                         scaling_propose(&load, replicas, &spec));
        changes += wanted != replicas;
        replicas = wanted;
        if (step == 59 || step == 240)
            ck_assert_uint_eq(replicas, 2);
        if (step == 65 || step == 160 || step == 175) /* Up in one minute, down after five. */
            ck_assert_uint_eq(replicas, 20);
    }
    ck_assert_uint_le(changes, 6);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("core/controllers/autoscaling");
    TCase *tcase = tcase_create("autoscaling");
    tcase_add_loop_test(tcase, load_determines_the_replica_count, 0, ARRAY_LENGTH(proposals));
    tcase_add_test(tcase, scale_up_adds_four_or_doubles);
    tcase_add_test(tcase, min_and_disabled_policies);
    tcase_add_test(tcase, an_oscillating_load_does_not_flap);
    tcase_add_test(tcase, replicas_follow_the_load);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
