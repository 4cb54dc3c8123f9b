/* Tests whose GPU a request or a Job takes. The simulator's `--models` mode tests the rest. */
#include <check.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "src/core/controllers/gpus/model_turns.h"
#include "src/core/controllers/scheduling/scheduling.h"
#include "src/core/controllers/state/workloads.h"

#define NOW_WALL_MS 1000000

/* A taker has priority 1. It is a requested model ('R'), one that may not preempt ('N'), a model
 * without a request ('M'), a Job ('J'), one without retries ('O') or another Deployment ('D').
 *
 * Each pod is a letter, its priority, and its age in tens of seconds. Its turn ends after 20 s. It
 * is a model that is held, over, idle, spare or failed, a Job ('j'), one without retries ('n'), or
 * another Deployment ('d'). */
static const struct {
    char taker;
    const char *pods;
    int victim; /* -1 for none. */
} cases[] = {
    {'R', "i11 s15 s03 j09 o19", 1},
    {'R', "o09 j09 o19", 1},
    {'R', "o12 o15 o13 j01", 1},
    {'R', "h01 h19 h29 o29 j19 j01 n01 d01", -1},
    {'R', "j19 n09", 1},
    {'R', "j19 d09", 1},
    {'R', "h19 h02", 1},
    {'R', "s29 f21", 0},
    {'R', "o29 f21", 1},
    {'R', "j09 i21", 1},
    {'N', "o29 i21", 1},
    {'M', "s29", -1},
    {'N', "h09", -1},
    {'N', "o19 j09", -1},
    {'N', "o19 i11", 1},
    {'M', "s19 n01 h01", -1},
    {'J', "j09 s22 s25", 2},
    {'J', "i19 o19 h19", -1},
    {'O', "s29 i19", -1},
    {'O', "s29 s11", 1},
    {'D', "s19 d19", -1},
    {'D', "s19 n01", 1},
};

static char key[] = "deployments.apps/default/a";

static struct place_occupant occupant_of(const struct yield_taker *taker, const char *text)
{
    static const char turns[] = "hoisf";
    const struct control_view view = {.now.wall_ms = NOW_WALL_MS};
    const char *turn = strchr(turns, text[0]);
    const wall_ms_t wall_ms = NOW_WALL_MS - (wall_ms_t)(text[2] - '0') * 10000;
    const struct control_workload owner = {.key = key, .yielding.is_model = turn != NULL};
    const struct wire_assignment pod = {.turn = turn != NULL ? (enum wire_turn)(turn - turns)
                                                             : WIRE_TURN_HELD,
                                        .turn_end_wall_ms = wall_ms + 20000};
    const struct yield_terms terms = yielding_terms(&view, taker, &owner, &pod, text[1] - '0');
    return (struct place_occupant){.priority = terms.time == YIELD_NOW ? terms.price : INT32_MAX,
                                   .turn_wall_ms = turn != NULL ? wall_ms : 0,
                                   .amounts = {1}};
}

START_TEST(the_victim_is_the_same_on_one_node_and_on_many)
{
    const char kind = cases[_i].taker;
    const struct control_workload workload = {
        .key = key, .yielding.is_model = strchr("RNM", kind) != NULL, .resumes = kind == 'J'};
    struct yield_taker taker = {
        &workload, {.value = 1, .preempts = kind != 'N'}, .benefits = strchr("RNJO", kind) != NULL};
    const uint64_t one = 1, count = (strlen(cases[_i].pods) + 1) / 4;
    const struct place_need need = {.priority = 1, .amounts = {1}, .count = 1};
    struct place_occupant occupants[8];
    struct place_cost best = {.count = 0}, cost;
    int victim = -1;
    for (uint8_t i = 0; i < count; i++) {
        occupants[i] = occupant_of(&taker, cases[_i].pods + 4 * i);
        occupants[i].pod_uid[0] = i;
        if (place_choose_victims(&need, &one, &occupants[i], 1, &cost) &&
            (victim < 0 || place_cost_is_less(&cost, &best))) {
            best = cost;
            victim = i;
        }
    }
    ck_assert_int_eq(victim, cases[_i].victim);
    ck_assert(place_choose_victims(&need, &count, occupants, count, &cost) == (victim >= 0));
    for (size_t i = 0; i < count; i++)
        ck_assert(occupants[i].is_victim == (occupants[i].pod_uid[0] == victim));
}
END_TEST

START_TEST(a_restart_continues_the_load_and_the_turn)
{
    const struct instant now = {.boot_ms = 500000, .wall_ms = NOW_WALL_MS};
    struct wire_assignment pod = {.turn_wall_ms = NOW_WALL_MS - 90000};
    ck_assert_uint_eq(turn_of_adopted(&pod, false, now).started_boot_ms, 410000);
    pod.ready = true;
    pod.ready_wall_ms = NOW_WALL_MS - 60000;
    ck_assert_uint_eq(turn_of_adopted(&pod, true, now).began_boot_ms, 440000);
    ck_assert_uint_eq(turn_of_adopted(&pod, true, now).used_boot_ms, now.boot_ms);
    ck_assert_uint_eq(turn_of_adopted(&pod, false, now).began_boot_ms, 0);
    pod.ready_wall_ms = 1; /* The clock has been set since. */
    ck_assert_uint_eq(turn_of_adopted(&pod, true, now).began_boot_ms, 1);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("yielding");
    TCase *tcase = tcase_create("victims");
    tcase_add_loop_test(tcase, the_victim_is_the_same_on_one_node_and_on_many, 0,
                        ARRAY_LENGTH(cases));
    tcase_add_test(tcase, a_restart_continues_the_load_and_the_turn);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    const int failed_count = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed_count == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
