/* Tests placement on a node whose GPUs differ or fail (docs/adr/0321): the allocator, what the
 * queue predicts from its status, and the choice of victims. */
#include <check.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/prng.h"
#include "base/text.h"
#include "model/pod/gpu_sharing.h"
#include "placement/eligibility.h"
#include "placement/preemption.h"
#include "placement/queue.h"

#define NODE     1
#define PODS_MAX 12
/* The bits of the GPUs. Their numbers are not their indexes. */
#define SMALL  (1u << 1)
#define LARGE  (1u << 0)
#define MEDIUM (1u << 5)

static struct wire_gpu gpus[3];
static struct wire_device_count counts[2];
static struct wire_resources capacity;
static struct place_allocator allocator;
static struct place_report report;
static struct place_reason reason;

struct ask {
    const char *namespace_name, *ids;
    uint32_t count, gib;
};

static struct pod {
    struct model_resource extended[2];
    struct model_workload spec;
    bool is_admitted;
} pods[PODS_MAX];

static void set_healthy(place_gpu_set_t healthy)
{
    counts[0] = (struct wire_device_count){.name = bytes_of_string(MODEL_GPU)};
    counts[1] = (struct wire_device_count){.name = bytes_of_string(MODEL_GPU_MEMORY)};
    for (size_t i = 0; i < ARRAY_LENGTH(gpus); i++) {
        gpus[i].healthy = (healthy >> gpus[i].number & 1) != 0;
        counts[0].count += gpus[i].healthy;
        counts[1].count += gpus[i].healthy ? gpus[i].memory_mib : 0;
    }
    place_allocator_set_devices(&allocator, &capacity);
}

static void start_node(void)
{
    gpus[0] = (struct wire_gpu){.number = 1, .index = 0, .memory_mib = 2 << 10};
    gpus[1] = (struct wire_gpu){
        .number = 0, .index = 1, .memory_mib = 24 << 10, .uuid = bytes_of_string("GPU-8f6e-01")};
    gpus[2] = (struct wire_gpu){.number = 5, .index = 2, .memory_mib = 8 << 10};
    capacity = (struct wire_resources){
        .pods = 99, .devices = counts, .devices_count = 2, .gpus = gpus, .gpus_count = 3};
    place_allocator_init(&allocator, &(struct wire_resources){.pods = 99});
    set_healthy(SMALL | LARGE | MEDIUM);
}

static void stop_node(void)
{
    place_allocator_validate(&allocator);
    place_allocator_fini(&allocator);
    memset(pods, 0, sizeof(pods));
}

static const struct model_workload *spec_of(uint8_t number, struct ask ask)
{
    struct pod *pod = &pods[number];
    pod->extended[0] = (struct model_resource){MODEL_GPU, ask.count > 0 ? ask.count : 1};
    pod->extended[1] = (struct model_resource){MODEL_GPU_MEMORY, ask.gib << 10};
    pod->spec = (struct model_workload){.namespace_name =
                                            ask.namespace_name != NULL ? ask.namespace_name : "a",
                                        .restart_policy = MODEL_RESTART_NEVER,
                                        .requests = {.extended = pod->extended,
                                                     .extended_count = ask.gib > 0 ? 2 : 1,
                                                     .gpu_group = ask.gib > 0,
                                                     .gpu_ids = ask.ids}};
    return &pod->spec;
}
#define SPEC(number, ...) spec_of(number, (struct ask){__VA_ARGS__})

static struct wire_assignment assignment_of(uint8_t number)
{
    struct wire_assignment assignment = {.pod_uid = {number}};
    place_allocator_save_card(&allocator, &assignment);
    return assignment;
}

/* Returns the pod's GPUs, or 0 if it was rejected or has to wait. */
static place_gpu_set_t admit_spec(uint8_t number, const struct model_workload *spec, bool force)
{
    pods[number].is_admitted =
        place_allocator_admit(&allocator, (uint8_t[16]){number}, spec, force, &reason);
    return assignment_of(number).held_gpus;
}
#define ADMIT(number, ...) admit_spec(number, SPEC(number, __VA_ARGS__), false)

static void start(uint8_t number)
{
    (void)place_allocator_confirm_gpus(&allocator, (uint8_t[16]){number},
                                       assignment_of(number).held_gpus);
}

static void release(uint8_t number)
{
    place_allocator_release(&allocator, (uint8_t[16]){number});
    pods[number].is_admitted = false;
}

static struct place_node read_node(void *context, size_t index)
{
    struct wire_node_status status = {.node = NODE};
    place_allocator_report(&allocator, &report, &status);
    return (struct place_node){.node = NODE,
                               .capacity = capacity,
                               .allocated = status.allocated,
                               .ending = status.ending,
                               .shared_gpus = status.shared_gpus,
                               .shared_gpus_count = status.shared_gpus_count};
}

static struct place_account *enqueue(struct place_queue *queue, uint8_t number,
                                     const struct model_workload *spec)
{
    struct place_account *account = NULL;
    place_account_reset(queue, &account,
                        &(struct place_workload){.uid = (uint8_t[16]){number},
                                                 .namespace_name = spec->namespace_name,
                                                 .created_wall_ms = number});
    (void)place_account_add(account, &(struct place_demand){.requests = &spec->requests,
                                                            .nodes = (uint64_t[]){NODE},
                                                            .nodes_count = 1,
                                                            .count = 1,
                                                            .priority = -number,
                                                            .traits = {.may_reserve = true}});
    place_account_commit(&account);
    return account;
}

/* Queues the pods in the order of their numbers, and returns a bit for each that has a place. */
static uint32_t plan(uint8_t first, uint8_t last, place_gpu_set_t *ret_allotted)
{
    struct place_queue *queue = place_queue_new();
    struct place_account *accounts[PODS_MAX];
    uint32_t placed = 0;
    for (uint8_t i = first; i <= last; i++)
        accounts[i] = enqueue(queue, i, &pods[i].spec);
    (void)place_queue_plan(queue, &(struct place_cluster){1, read_node, NULL}, 1);
    for (uint8_t i = first; i <= last; i++) {
        const bool has_place = place_account_outcome(accounts[i], 1).placed_count > 0;
        const struct place_seeker seeker = {accounts[i], .entry = 1};
        ck_assert(has_place == (place_queue_room(queue, &seeker, NODE).places_count > 0));
        placed |= (uint32_t)has_place << i;
    }
    if (ret_allotted != NULL)
        *ret_allotted = place_queue_allotted_gpus(queue, NULL, NODE);
    for (uint8_t i = first; i <= last; i++)
        place_account_close(&accounts[i]);
    place_queue_free(queue);
    return placed;
}

/* Returns a bit for each admitted pod that an urgent one displaces, or -1 if that would not help.
 */
static int victims_of(const struct model_workload *spec)
{
    const struct place_need need = place_need_of(&spec->requests, 1);
    struct place_occupant occupants[PODS_MAX];
    uint64_t amounts[PLACE_AMOUNTS_MAX] = {};
    struct place_cost cost;
    size_t count = 0;
    int victims = 0;
    for (uint8_t i = 0; i < PODS_MAX; i++) {
        if (!pods[i].is_admitted)
            continue;
        const struct wire_assignment held = assignment_of(i);
        const struct model_requests *requests = &pods[i].spec.requests;
        occupants[count] = (struct place_occupant){
            .pod_uid = {i},
            .created_wall_ms = i,
            .gpu_card = held.gpu_card,
            .is_in_group = held.gpu_group != 0 && held.gpu_group == spec->requests.gpu_group &&
                           string_equal(pods[i].spec.namespace_name, spec->namespace_name)};
        for (size_t j = PLACE_EXTENDED_AT; j < need.count; j++)
            occupants[count].amounts[j] =
                model_requests_count(requests, spec->requests.extended[j - PLACE_EXTENDED_AT].name);
        place_occupant_limit_gpus(&need, &capacity, held.held_gpus, requests, &occupants[count++]);
    }
    place_capacity_of(&need, &capacity, amounts);
    if (!place_choose_victims(&need, amounts, occupants, count, &cost))
        return -1;
    for (size_t i = 0; i < count; i++)
        victims |= occupants[i].is_victim << occupants[i].pod_uid[0];
    return victims;
}

static const struct {
    struct ask ask;
    place_gpu_set_t gpus;
    const char *reason;
} choices[] = {
    {{.count = 1}, LARGE, NULL},
    {{.count = 2}, LARGE | MEDIUM, NULL},
    {{.gib = 1}, SMALL, NULL},
    {{.gib = 3}, MEDIUM, NULL},
    {{.gib = 16}, LARGE, NULL},
    {{.ids = "0"}, SMALL, NULL},
    {{.ids = "GPU-8F6E"}, LARGE, NULL},
    {{.ids = "2,0", .count = 2}, SMALL | MEDIUM, NULL},
    {{.gib = 25}, 0, "the pod requests 25Gi, the node has 24Gi"},
    {{.ids = "2", .gib = 9}, 0, "the pod requests 9Gi, the node has 8Gi"},
    {{.ids = "3"}, 0, "selects GPU 3, of which the node has 0 in working order"},
};

START_TEST(a_pod_gets_the_gpus_that_it_asks_for)
{
    const struct model_workload *spec = spec_of(0, choices[_i].ask);
    const bool is_short =
        place_is_short(&spec->requests, &(struct wire_resources){}, &capacity, &reason);
    ck_assert(is_short == (choices[_i].gpus == 0));
    ck_assert_msg(!is_short || strstr(reason.text, choices[_i].reason) != NULL, "%s", reason.text);
    ck_assert_uint_eq(admit_spec(0, spec, false), choices[_i].gpus);
}
END_TEST

START_TEST(a_node_that_lists_no_gpus_selects_none)
{
    capacity.gpus_count = 0;
    set_healthy(SMALL | LARGE | MEDIUM);
    ck_assert(!place_allocator_fits(&allocator, SPEC(0, .ids = "0"), &reason));
    ck_assert(place_is_short(&pods[0].spec.requests, &(struct wire_resources){}, &capacity, NULL));
}
END_TEST

START_TEST(a_failed_gpu_blocks_no_other)
{
    ck_assert_uint_eq(ADMIT(0), LARGE);
    ck_assert_uint_eq(ADMIT(1), MEDIUM);
    start(0);
    set_healthy(SMALL);
    ck_assert_uint_eq(assignment_of(0).held_gpus, LARGE);
    ck_assert_uint_eq(assignment_of(1).held_gpus, SMALL); /* It had not started. */
    release(1);
    (void)SPEC(2);
    ck_assert_uint_eq(plan(2, 2, NULL), 1 << 2);
    ck_assert_uint_eq(ADMIT(2), SMALL);
    set_healthy(SMALL | LARGE);
    ck_assert_uint_eq(ADMIT(3), 0);
}
END_TEST

/* An agent of 0.4.0 has recorded no GPUs, and the memory is unknown until the first check. */
START_TEST(adopted_pods_keep_the_gpus_that_the_runtime_reports)
{
    ck_assert_uint_eq(ADMIT(0), LARGE);
    gpus[1].memory_mib = 0;
    set_healthy(SMALL | LARGE | MEDIUM);
    for (uint8_t i = 1; i <= 2; i++) {
        (void)admit_spec(i, SPEC(i, .gib = 10), true);
        place_allocator_restore_card(
            &allocator, &(struct wire_assignment){
                            .pod_uid = {i}, .gpu_card = 7, .gpu_group = 1, .held_gpus = LARGE});
    }
    gpus[1].memory_mib = 24 << 10;
    set_healthy(SMALL | LARGE | MEDIUM);
    ck_assert_uint_eq(assignment_of(0).held_gpus, MEDIUM);
    ck_assert_uint_eq(ADMIT(3, .gib = 5), 0);
    ck_assert_uint_eq(ADMIT(3, .gib = 4), LARGE);
    ck_assert_uint_eq(assignment_of(3).gpu_card, 7);
}
END_TEST

START_TEST(a_reservation_keeps_only_its_own_gpu)
{
    place_gpu_set_t allotted = 0;
    ck_assert_uint_eq(ADMIT(0, .namespace_name = "b", .gib = 12), LARGE);
    (void)SPEC(1, .gib = 16);
    (void)SPEC(2, .namespace_name = "b", .gib = 10); /* It would prolong the use of that GPU. */
    (void)SPEC(3, .namespace_name = "c", .count = 2);
    ck_assert_uint_eq(plan(1, 3, &allotted), 1 << 3);
    ck_assert_uint_eq(allotted, LARGE);
    ck_assert_uint_eq(plan(2, 2, NULL), 1 << 2);
}
END_TEST

START_TEST(a_later_pod_leaves_the_gpu_that_an_earlier_one_needs)
{
    (void)SPEC(1, .ids = "1");
    (void)SPEC(2, .ids = "GPU-8f6e", .namespace_name = "b");
    (void)SPEC(3);
    ck_assert_uint_eq(plan(1, 3, &allocator.spared_gpus), 1 << 1 | 1 << 3);
    ck_assert_uint_eq(ADMIT(3), MEDIUM);
}
END_TEST

START_TEST(a_pod_displaces_only_holders_of_gpus_that_it_can_use)
{
    for (uint8_t i = 0; i < 3; i++) { /* The youngest, on the small GPU, is the cheapest victim. */
        (void)ADMIT(i);
        start(i);
    }
    ck_assert_int_eq(victims_of(SPEC(3)), 1 << 2);
    ck_assert_int_eq(victims_of(SPEC(3, .gib = 4)), 1 << 1);
    ck_assert_int_eq(victims_of(SPEC(3, .gib = 16)), 1 << 0);
    ck_assert_int_eq(victims_of(SPEC(3, .ids = "1")), 1 << 0);
    ck_assert_int_eq(victims_of(SPEC(3, .gib = 25)), -1);
    set_healthy(LARGE | MEDIUM);
    ck_assert_int_eq(victims_of(SPEC(3)), 1 << 1);
    ck_assert_int_eq(victims_of(SPEC(3, .ids = "0")), -1);
}
END_TEST

START_TEST(of_two_preemptors_the_choosy_one_goes_first)
{
    for (uint8_t i = 0; i < 3; i++)
        (void)ADMIT(i);
    ck_assert_uint_eq(admit_spec(3, SPEC(3), true), 0);
    ck_assert_uint_eq(admit_spec(4, SPEC(4, .gib = 16), true), 0);
    release(0);
    ck_assert_uint_eq(assignment_of(4).held_gpus, LARGE);
    ck_assert(!place_allocator_is_clear(&allocator, (uint8_t[16]){3}));
    release(2);
    ck_assert_uint_eq(assignment_of(3).held_gpus, SMALL);
    ck_assert(place_allocator_is_clear(&allocator, (uint8_t[16]){3}));
}
END_TEST

/* ---- Random sequences */

static struct ask random_ask(struct prng *prng)
{
    static const struct ask asks[] = {
        {.count = 1}, {.count = 2},          {.gib = 1},   {.gib = 2},
        {.gib = 6},   {.gib = 10},           {.ids = "0"}, {.ids = "1,2", .count = 2},
        {.gib = 20},  {.ids = "2", .gib = 1}};
    struct ask ask = asks[prng_below(prng, ARRAY_LENGTH(asks))];
    ask.namespace_name = prng_below(prng, 4) == 0 ? "b" : "a";
    return ask;
}

static void check_sharing(void)
{
    place_allocator_validate(&allocator);
    for (size_t i = 0; i < ARRAY_LENGTH(gpus); i++) {
        const struct model_workload *first = NULL;
        uint64_t used_mib = 0;
        for (uint8_t j = 0; j < PODS_MAX; j++) {
            const struct model_workload *spec = &pods[j].spec;
            if ((assignment_of(j).held_gpus >> gpus[i].number & 1) == 0)
                continue;
            ck_assert(first == NULL || (first->requests.gpu_group & spec->requests.gpu_group) != 0);
            ck_assert(first == NULL || string_equal(first->namespace_name, spec->namespace_name));
            first = spec;
            used_mib += model_requests_count(&spec->requests, MODEL_GPU_MEMORY);
        }
        ck_assert_uint_le(used_mib, gpus[i].memory_mib);
    }
}

/* Displaces the victims, which must be holders of suitable GPUs, and must suffice. */
static void preempt(uint8_t number, const struct model_workload *spec)
{
    const place_gpu_set_t suitable =
        place_gpus_suitable(place_gpus_of(&capacity), place_gpu_need_of(&spec->requests));
    const int victims = victims_of(spec);
    ck_assert((victims < 0) == (place_gpus_count(suitable) < pods[number].extended[0].count));
    if (victims < 0)
        return;
    ck_assert_int_ne(victims, 0);
    (void)admit_spec(number, spec, true);
    for (uint8_t i = 0; i < PODS_MAX; i++)
        if ((victims >> i & 1) != 0)
            ck_assert_uint_ne(assignment_of(i).held_gpus & suitable, 0);
    for (uint8_t i = 0; i < PODS_MAX; i++)
        if ((victims >> i & 1) != 0)
            release(i);
    ck_assert(place_allocator_is_clear(&allocator, (uint8_t[16]){number}));
}

static void submit(struct prng *prng, uint8_t number)
{
    const struct model_workload *spec = spec_of(number, random_ask(prng));
    const bool is_predicted = plan(number, number, NULL) != 0;
    (void)admit_spec(number, spec, false);
    ck_assert_msg(pods[number].is_admitted == is_predicted, "the allocator says: %s", reason.text);
    if (!pods[number].is_admitted && prng_below(prng, 2) == 0)
        preempt(number, spec);
    if (!pods[number].is_admitted)
        return;
    const place_gpu_set_t held = assignment_of(number).held_gpus;
    ck_assert_uint_eq(place_gpus_count(held), pods[number].extended[0].count);
    ck_assert_uint_eq(
        held & ~place_gpus_suitable(place_gpus_of(&capacity), place_gpu_need_of(&spec->requests)),
        0);
    if (prng_below(prng, 3) > 0)
        start(number);
}

START_TEST(the_invariants_hold_while_gpus_fail)
{
    struct prng prng;
    prng_seed(&prng, (uint64_t)_i);
    for (size_t step = 0; step < 1000; step++) {
        const uint8_t number = (uint8_t)prng_below(&prng, PODS_MAX);
        if (prng_below(&prng, 20) == 0)
            set_healthy((place_gpu_set_t)(prng_below(&prng, 64) | prng_below(&prng, 64)));
        else if (pods[number].is_admitted)
            release(number);
        else
            submit(&prng, number);
        check_sharing();
        for (uint8_t i = 0; i < PODS_MAX; i++) /* A pod that has lost its GPU moves on. */
            if (pods[i].is_admitted && assignment_of(i).held_gpus == 0)
                release(i);
    }
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("gpus");
    TCase *tcase = tcase_create("gpus");
    tcase_add_checked_fixture(tcase, start_node, stop_node);
    tcase_set_timeout(tcase, 60);
    tcase_add_loop_test(tcase, a_pod_gets_the_gpus_that_it_asks_for, 0, ARRAY_LENGTH(choices));
    tcase_add_test(tcase, a_node_that_lists_no_gpus_selects_none);
    tcase_add_test(tcase, a_failed_gpu_blocks_no_other);
    tcase_add_test(tcase, adopted_pods_keep_the_gpus_that_the_runtime_reports);
    tcase_add_test(tcase, a_reservation_keeps_only_its_own_gpu);
    tcase_add_test(tcase, a_later_pod_leaves_the_gpu_that_an_earlier_one_needs);
    tcase_add_test(tcase, a_pod_displaces_only_holders_of_gpus_that_it_can_use);
    tcase_add_test(tcase, of_two_preemptors_the_choosy_one_goes_first);
    tcase_add_loop_test(tcase, the_invariants_hold_while_gpus_fail, 0, 20);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    const int failed_count = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed_count == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
