/* Tests that preemption evicts as few pods as possible, lowest priority first (Kubernetes, "Pod
 * Priority and Preemption"). */
#include <check.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "placement/preemption.h"

#define ROOM 10

/* `pods` has a "PRIORITY:AMOUNT" pair for each pod. */
struct victims_case {
    const char *pods;
    int32_t priority;
    uint64_t asked;
    const char *victims; /* Indexes of the victims; NULL if preemption cannot help. */
};

static const struct victims_case cases[] = {
    {"0:5 0:5", 1, 5, "1"},                                   /* The newer pod. */
    {"1:5 0:5", 2, 5, "1"},                                   /* The pod with lower priority. */
    {"0:2 0:2 0:6", 1, 6, "2"},                               /* One victim is enough. */
    {"0:2 0:2 1:6", 2, 4, "01"}, {"0:2 0:2 1:6", 1, 6, NULL}, /* Equal priority does not preempt. */
    {"0:2 0:2", 1, 6, ""},                                    /* The pod already fits. */
    {"0:9", 1, 11, NULL},                                     /* Larger than the node. */
};

START_TEST(victims_are_minimal_and_lowest_priority)
{
    const struct victims_case *test = &cases[_i];
    struct place_occupant occupants[8] = {{.amounts = {0}}};
    struct place_cost price;
    const uint64_t room = ROOM;
    size_t count = 0;
    char victims[9] = "";
    for (const char *pod = test->pods; *pod != '\0'; pod += strcspn(pod, " "), pod += *pod == ' ') {
        occupants[count] = (struct place_occupant){.priority = pod[0] - '0',
                                                   .amounts = {(uint64_t)(pod[2] - '0')},
                                                   .created_wall_ms = count};
        occupants[count].pod_uid[0] = (uint8_t)count;
        count++;
    }
    const struct place_need need = {
        .priority = test->priority, .amounts = {test->asked}, .count = 1};
    bool helps = place_choose_victims(&need, &room, occupants, count, &price);
    ck_assert_int_eq(helps, test->victims != NULL);
    if (!helps)
        return;
    for (uint8_t uid = 0; uid < count; uid++)
        for (size_t i = 0; i < count; i++)
            if (occupants[i].pod_uid[0] == uid && occupants[i].is_victim)
                victims[strlen(victims)] = (char)('0' + uid);
    ck_assert_str_eq(victims, test->victims);
    ck_assert_uint_eq(price.count, strlen(victims));
}
END_TEST

/* Two victims share one of two GPUs. The new pod needs both GPUs, or joins a third pod there. */
START_TEST(a_shared_gpu_is_freed_once)
{
    const bool joins = _i == 1;
    const struct model_requests requests = {.gpu_group = joins};
    const size_t gpus_at = PLACE_EXTENDED_AT;
    const struct place_need need = {&requests, .priority = 1,
                                    .amounts = {2, [PLACE_EXTENDED_AT] = joins ? 1 : 2},
                                    .count = gpus_at + 1, .gpus_at = gpus_at};
    const uint64_t capacity[] = {2, [PLACE_EXTENDED_AT] = joins ? 1 : 2};
    const struct place_occupant victim = {
        .amounts = {1, [PLACE_EXTENDED_AT] = 1}, .gpu_card = 1, .is_in_group = joins};
    struct place_occupant occupants[] = {
        victim,
        victim,
        {.amounts = {[PLACE_EXTENDED_AT] = 1}, .priority = 1, .gpu_card = 1, .is_in_group = true}};
    uint64_t unused[PLACE_AMOUNTS_MAX], taken[PLACE_AMOUNTS_MAX];
    struct place_cost price;
    place_unused_amounts(&need, capacity, occupants, 2 + joins, unused);
    ck_assert(place_choose_victims(&need, capacity, occupants, 2 + joins, &price));
    ck_assert_uint_eq(price.count, 2);
    place_taken_from_free(&need, unused, occupants, 2 + joins, &price, taken);
    ck_assert_uint_eq(taken[0], 0);
    ck_assert_uint_eq(taken[gpus_at], joins ? 0 : 1);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("core/placement/preemption");
    TCase *tcase = tcase_create("preemption");
    tcase_add_loop_test(tcase, victims_are_minimal_and_lowest_priority, 0, ARRAY_LENGTH(cases));
    tcase_add_loop_test(tcase, a_shared_gpu_is_freed_once, 0, 2);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
