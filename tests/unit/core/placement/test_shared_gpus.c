/* Tests that namespaces never share a GPU (docs/adr/0321). All workloads have the same `gpu_group`
 * and `files_hash`, as they would after a tenant had crafted a collision. */
#include <check.h>
#include <stdlib.h>

#include "base/bytes.h"
#include "model/pod/gpu_sharing.h"
#include "placement/allocator.h"
#include "placement/queue.h"

#define HASH 77
#define NODE 1

static const struct model_resource gpu = {MODEL_GPU, 1};
static struct wire_device_count gpus;
static struct wire_resources capacity;
static struct place_allocator allocator;
static struct place_reason reason;

static void start_node(void)
{
    gpus = (struct wire_device_count){.name = bytes_of_string(MODEL_GPU), .count = 1};
    capacity = (struct wire_resources){.pods = 10, .devices = &gpus, .devices_count = 1};
    place_allocator_init(&allocator, &capacity);
}

static void stop_node(void)
{
    place_allocator_validate(&allocator);
    place_allocator_fini(&allocator);
}

static struct model_workload workload_in(const char *namespace_name)
{
    return (struct model_workload){
        .namespace_name = namespace_name,
        .requests = {.extended = &gpu, .extended_count = 1, .gpu_group = HASH},
        .files_hash = HASH};
}

static bool admit(uint8_t pod, const char *namespace_name, bool force)
{
    const struct model_workload workload = workload_in(namespace_name);
    return place_allocator_admit(&allocator, (uint8_t[16]){pod}, &workload, force, &reason);
}

static struct wire_assignment assignment_of(uint8_t pod)
{
    struct wire_assignment assignment = {.pod_uid = {pod}};
    place_allocator_save_card(&allocator, &assignment);
    return assignment;
}

static void recover(const struct wire_assignment *assignment, const char *namespace_name)
{
    ck_assert(admit(assignment->pod_uid[0], namespace_name, true));
    place_allocator_restore_card(&allocator, assignment);
}

static struct place_node read_node(void *report, size_t index)
{
    struct wire_node_status status = {.node = NODE};
    place_allocator_report(&allocator, report, &status);
    return (struct place_node){.node = NODE,
                               .capacity = capacity,
                               .allocated = status.allocated,
                               .ending = status.ending,
                               .fetching = status.fetching,
                               .fetching_count = status.fetching_count,
                               .shared_gpus = status.shared_gpus,
                               .shared_gpus_count = status.shared_gpus_count};
}

/* Returns true if a peer that reads the node's status expects it to admit a pod. */
static bool is_predicted_to_fit(const char *namespace_name, bool is_queued)
{
    const struct model_workload workload = workload_in(namespace_name);
    struct place_queue *queue = place_queue_new();
    struct place_account *account = NULL;
    struct place_seeker seeker = {.requests = &workload.requests, .namespace_name = namespace_name};
    struct place_report report;
    place_account_reset(queue, &account,
                        &(struct place_workload){.uid = (uint8_t[16]){9},
                                                 .namespace_name = namespace_name,
                                                 .requests = &workload.requests});
    if (is_queued)
        seeker.entry =
            place_account_add(account, &(struct place_demand){.requests = &workload.requests,
                                                              .nodes = (uint64_t[]){NODE},
                                                              .nodes_count = 1,
                                                              .count = 1,
                                                              .files_hash = workload.files_hash});
    else /* The queue learns of GPUs from some pod. */
        place_account_charge(
            account, &(struct wire_resources){.pods = 1, .devices = &gpus, .devices_count = 1});
    place_account_commit(&account);
    seeker.account = account;
    (void)place_queue_plan(queue, &(struct place_cluster){1, read_node, &report}, 1);
    const bool fits = place_queue_room(queue, &seeker, NODE).places_count > 0;
    ck_assert(!is_queued || fits == (place_account_outcome(account, 1).placed_count > 0));
    place_account_close(&account);
    place_queue_free(queue);
    return fits;
}

static void expect_fit(const char *namespace_name, bool fits)
{
    const struct model_workload workload = workload_in(namespace_name);
    ck_assert(place_allocator_fits(&allocator, &workload, &reason) == fits);
    ck_assert(is_predicted_to_fit(namespace_name, true) == fits);
    ck_assert(is_predicted_to_fit(namespace_name, false) == fits);
}

START_TEST(only_its_namespace_joins_a_card)
{
    ck_assert(admit(1, "shop", false));
    expect_fit("other", false);
    expect_fit("shop", true);
}
END_TEST

START_TEST(a_restart_keeps_the_owner_of_a_card)
{
    ck_assert(admit(1, "shop", false));
    const struct wire_assignment assignment = assignment_of(1);
    ck_assert_uint_eq(assignment.gpu_group, HASH); /* An agent of 0.4.0 reads it back. */
    stop_node();
    start_node();
    recover(&assignment, "shop");
    expect_fit("other", false);
    ck_assert(admit(2, "shop", false));
    ck_assert_uint_eq(assignment_of(2).gpu_card, assignment.gpu_card);
}
END_TEST

START_TEST(a_preemptor_gets_the_gpu_only_when_the_neighbor_is_gone)
{
    ck_assert(admit(1, "shop", false));
    ck_assert(admit(2, "other", true));
    ck_assert(!place_allocator_is_clear(&allocator, (uint8_t[16]){2}));
    place_allocator_release(&allocator, (uint8_t[16]){1});
    ck_assert(place_allocator_is_clear(&allocator, (uint8_t[16]){2}));
    expect_fit("shop", false);
}
END_TEST

/* An agent of 0.4.0 has let the intruder in, and an upgrade stops no pod. */
START_TEST(nobody_joins_a_card_that_has_two_namespaces)
{
    recover(&(struct wire_assignment){.pod_uid = {1}, .gpu_card = 5, .gpu_group = HASH}, "shop");
    recover(&(struct wire_assignment){.pod_uid = {2}, .gpu_card = 5, .gpu_group = HASH}, "other");
    expect_fit("shop", false);
    expect_fit("other", false);
    place_allocator_release(&allocator, (uint8_t[16]){2});
    expect_fit("shop", true);
}
END_TEST

START_TEST(a_download_holds_back_only_its_namespace)
{
    const struct model_workload workload = workload_in("other");
    place_allocator_nominate(&allocator, (uint8_t[16]){1}, &workload);
    ck_assert(!is_predicted_to_fit("other", true));
    ck_assert(is_predicted_to_fit("shop", true));
}
END_TEST

static struct place_account *wait_for_gpu(struct place_queue *queue, const char *namespace_name)
{
    const struct model_workload workload = workload_in(namespace_name);
    struct place_account *account = NULL;
    place_account_reset(queue, &account,
                        &(struct place_workload){.uid = (uint8_t[16]){(uint8_t)namespace_name[0]},
                                                 .namespace_name = namespace_name});
    (void)place_account_add(account, &(struct place_demand){.requests = &workload.requests,
                                                            .nodes = (uint64_t[]){NODE},
                                                            .nodes_count = 1,
                                                            .count = 1,
                                                            .traits = {.may_reserve = true}});
    place_account_commit(&account);
    return account;
}

/* The card has a model, so a neighbor can reserve it. A second model then cannot join it. */
START_TEST(a_reservation_that_keeps_a_pod_off_its_card_lapses)
{
    struct place_report report;
    const struct place_cluster cluster = {1, read_node, &report};
    struct place_queue *queue = place_queue_new();
    ck_assert(admit(1, "shop", false));
    (void)place_allocator_set_yielding(&allocator, (uint8_t[16]){1}, true);
    struct place_account *other = wait_for_gpu(queue, "other"), *shop = wait_for_gpu(queue, "shop");
    for (uint32_t lapses = 0; lapses < 2; lapses++) {
        (void)place_queue_plan(queue, &cluster, 1 + lapses * PLACE_PATIENCE_MS);
        ck_assert_uint_eq(place_account_outcome(shop, 1).placed_count, lapses);
    }
    place_account_close(&other);
    place_account_close(&shop);
    place_queue_free(queue);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("shared_gpus");
    TCase *tcase = tcase_create("shared_gpus");
    tcase_add_checked_fixture(tcase, start_node, stop_node);
    tcase_add_test(tcase, only_its_namespace_joins_a_card);
    tcase_add_test(tcase, a_restart_keeps_the_owner_of_a_card);
    tcase_add_test(tcase, a_preemptor_gets_the_gpu_only_when_the_neighbor_is_gone);
    tcase_add_test(tcase, nobody_joins_a_card_that_has_two_namespaces);
    tcase_add_test(tcase, a_download_holds_back_only_its_namespace);
    tcase_add_test(tcase, a_reservation_that_keeps_a_pod_off_its_card_lapses);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    const int failed_count = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed_count == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
