/* Tests the order of the queue, its plan and its reservations (proto/queue.md). */
#include <check.h>
#include <stdlib.h>
#include <string.h>

#include "base/bytes.h"
#include "base/prng.h"
#include "base/text.h"
#include "placement/queue.h"

#define NODES_COUNT 3
#define GPUS        4 /* Per node. */
#define CPUS        4
#define JOBS_MAX    2000

static struct place_queue *queue;
static struct place_account *accounts[JOBS_MAX];
static uint32_t used[NODES_COUNT], lasting[NODES_COUNT];
static uint64_t used_cpus; /* On each node, by Jobs. */
static boot_ms_t now_boot_ms;

/* A workload's number is also its age. */
struct job {
    const char *tenant;
    uint32_t gpus, waiting, running;
    int32_t priority;
    bool is_gang, is_service, is_lost;
    wall_ms_t written_wall_ms, assigned_wall_ms;
    uint64_t quota; /* The GPUs that the namespace may have; 0 if the pods are outside its scope. */
    uint64_t cpus;
    uint32_t barred;            /* Missing pods that no node may run. */
    const uint64_t *kept_nodes; /* For a gang, the node of each of the `running` pods; or NULL. */
    uint64_t node;              /* The only one that may run its pods; or 0. */
    bool is_daemon, has_started;
    bool is_loose; /* A gang whose pods get their places one by one. */
};

static void set(uint16_t number, struct job job)
{
    static const uint64_t nodes[NODES_COUNT] = {1, 2, 3};
    const uint8_t uid[16] = {(uint8_t)number, (uint8_t)(number >> 8)};
    const struct model_resource gpus = {"gpu", job.gpus};
    const struct model_requests requests = {
        .cpu_milli = job.cpus, .extended = &gpus, .extended_count = job.gpus > 0};
    const uint64_t held = (uint64_t)job.running * job.gpus;
    const struct place_quota_limit limit = {
        "q", "gpu", job.quota, job.gpus, .usage = {held, .uncharged = job.is_service ? 0 : held}};
    place_account_reset(
        queue, &accounts[number],
        &(struct place_workload){.uid = uid,
                                 .namespace_name = job.tenant,
                                 .created_wall_ms = number,
                                 .written_wall_ms = job.written_wall_ms,
                                 .assigned_wall_ms = job.assigned_wall_ms,
                                 .priority = job.priority,
                                 .is_batch = !job.is_service,
                                 .has_started = job.has_started,
                                 .requests = &requests,
                                 .running_count = job.running,
                                 .missing_count = job.waiting + job.barred,
                                 .kept_nodes = job.kept_nodes,
                                 .kept_count = job.kept_nodes != NULL ? job.running : 0});
    place_account_charge_quotas(accounts[number], &limit, job.quota > 0);
    const struct place_demand demand = {
        .requests = &requests,
        .nodes = job.node != 0 ? &job.node : nodes,
        .nodes_count = job.node != 0 ? 1 : NODES_COUNT,
        .count = job.waiting,
        .priority = job.priority,
        .standing = job.is_lost                      ? PLACE_LOST
                    : job.is_gang && job.running > 0 ? PLACE_BEGUN
                                                     : PLACE_NEW,
        .traits = {job.is_gang, job.is_gang && !job.is_loose && job.running == 0,
                   .may_reserve = !job.is_daemon, .is_charged = job.is_service},
        .limits = &limit,
        .limits_count = job.quota > 0};
    if (job.waiting > 0)
        (void)place_account_add(accounts[number], &demand);
    place_account_commit(&accounts[number]);
}

static void submit(uint16_t number, const char *tenant, uint32_t gpus)
{
    set(number, (struct job){tenant, gpus, .waiting = 1});
}

static struct place_node read_node(void *context, size_t index)
{
    struct wire_device_count *gpus = context;
    const uint32_t counts[] = {GPUS, used[index], used[index] - lasting[index]};
    for (size_t i = 0; i < 3; i++)
        gpus[i] = (struct wire_device_count){.name = bytes_of_string("gpu"), .count = counts[i]};
    return (struct place_node){
        index + 1,
        {.cpu_milli = CPUS, .pods = 100, .devices = gpus, .devices_count = 1},
        {.cpu_milli = used_cpus, .devices = gpus + 1, .devices_count = 1},
        {.cpu_milli = used_cpus, .devices = gpus + 2, .devices_count = 1},
        .has_pressure = false};
}

static size_t plan(void)
{
    struct wire_device_count gpus[3];
    return place_queue_plan(queue, &(struct place_cluster){NODES_COUNT, read_node, gpus},
                            now_boot_ms);
}

static void use(uint32_t a, uint32_t b, uint32_t c)
{
    memcpy(used, (uint32_t[]){a, b, c}, sizeof(used));
    for (uint64_t node = 1; node <= NODES_COUNT; node++)
        place_queue_node_changed(queue, node);
}

static uint32_t placed(uint16_t number)
{
    (void)plan();
    return place_account_outcome(accounts[number], 1).placed_count;
}

static struct place_room room(uint16_t number, uint64_t node)
{
    (void)plan();
    return place_queue_room(queue, &(struct place_seeker){accounts[number], .entry = 1}, node);
}

static void append_number(void *text, const uint8_t *uid, bool is_urgent)
{
    ((char *)text)[strlen(text)] = (char)('0' + uid[0]);
}

static bool append_listing(void *text, const struct place_listing *listing)
{
    append_number(text, listing->uid, false);
    memset((char *)text + strlen(text), '*', listing->reserved_count);
    return true;
}

/* Returns the workloads in order, each with a star per reserved node. */
static const char *order(void)
{
    static char text[64];
    (void)plan();
    place_queue_list(queue, append_listing, memset(text, 0, sizeof(text)));
    return text;
}

static void setup(void)
{
    queue = place_queue_new();
    memset(lasting, 0, sizeof(lasting));
    now_boot_ms = 1;
    used_cpus = 0;
    use(GPUS, GPUS, GPUS);
}

static void teardown(void)
{
    for (size_t i = 0; i < JOBS_MAX; i++)
        place_account_close(&accounts[i]);
    place_queue_free(queue);
}

START_TEST(priority_comes_before_lost_replicas_shares_and_age)
{
    set(0, (struct job){"a", 1, .running = 1});
    for (uint16_t i = 1; i <= 6; i++)
        submit(i, i <= 3 ? "a" : "b", 1);
    set(7, (struct job){"c", 1, 1, .is_service = true, .is_lost = true});
    set(8, (struct job){"d", 1, 1, .priority = 1});
    ck_assert_str_eq(order(), "87415263");
}
END_TEST

START_TEST(services_count_toward_the_share)
{
    set(0, (struct job){"a", 1, .running = 6, .is_service = true});
    for (uint16_t i = 1; i <= 4; i++)
        submit(i, i <= 2 ? "a" : "b", 1);
    ck_assert_str_eq(order(), "3412");
}
END_TEST

/* The pods of lost nodes count until their slots are released. */
START_TEST(shares_above_the_capacity_still_differ)
{
    set(0, (struct job){"a", 1, .running = 3 * NODES_COUNT * GPUS});
    set(1, (struct job){"b", 1, .running = 2 * NODES_COUNT * GPUS});
    submit(2, "a", 1);
    submit(3, "b", 1);
    ck_assert_str_eq(order(), "32");
}
END_TEST

START_TEST(the_pods_of_two_sweeps_alternate)
{
    set(1, (struct job){"a", 1, .waiting = 100});
    set(2, (struct job){"b", 2, .waiting = 100});
    use(0, 0, GPUS);
    ck_assert(placed(1) == 4 && placed(2) == 2);
}
END_TEST

START_TEST(a_free_place_wakes_one_job_and_its_cost_ignores_the_others)
{
    char woken[8] = "";
    for (uint16_t i = 1; i < JOBS_MAX; i++)
        submit(i, "a", 1);
    use(GPUS, GPUS - 1, GPUS);
    ck_assert_uint_lt(plan(), 50);
    place_queue_each_changed(queue, append_number, woken);
    use(GPUS, GPUS - 1, GPUS);
    ck_assert_uint_eq(plan(), 0);
    place_queue_each_changed(queue, append_number, woken);
    ck_assert_str_eq(woken, "1");
    ck_assert(room(1, 2).places_count == 1 && room(JOBS_MAX - 1, 2).places_count == 0);
    ck_assert_uint_eq(place_queue_deadline(queue), BOOT_MS_NEVER);
}
END_TEST

/* The second node frees nothing, so only the plan can tell it that it should now take the pod. */
START_TEST(a_place_that_moves_wakes_a_job_that_has_never_waited)
{
    char woken[8] = "";
    use(GPUS - 1, GPUS - 2, GPUS);
    set(1, (struct job){"a", GPUS, .waiting = 1});
    submit(2, "a", 1);
    ck_assert(placed(1) == 0 && placed(2) == 1 && room(2, 2).is_reserved);
    use(1, GPUS - 2, GPUS);
    ck_assert(room(2, 1).is_reserved && room(2, 2).planned_count == 1);
    place_queue_each_changed(queue, append_number, woken);
    ck_assert_str_eq(woken, "2");
}
END_TEST

START_TEST(devices_go_to_the_fullest_node)
{
    use(0, 2, 1);
    set(1, (struct job){"a", 1, .waiting = 3});
    ck_assert(room(1, 2).planned_count == 2 && room(1, 3).planned_count == 1);
    const struct place_seeker plain = {.requests = &(struct model_requests){.cpu_milli = 1}};
    ck_assert_uint_lt(place_queue_room(queue, &plain, 2).free_devices,
                      place_queue_room(queue, &plain, 3).free_devices);
}
END_TEST

START_TEST(a_large_pod_reserves_one_node_even_against_a_smaller_share)
{
    set(0, (struct job){"a", 1, .running = 9});
    submit(1, "a", GPUS);
    submit(2, "a", GPUS - 1);
    set(3, (struct job){"a", 1, .waiting = 9});
    use(3, 2, GPUS);
    ck_assert(placed(3) == 1 && room(3, 1).places_count == 1 && room(3, 2).is_reserved);
    submit(4, "b", 1);
    use(GPUS, 2, GPUS);
    ck_assert_str_eq(order(), "1*423");
    use(GPUS, 0, GPUS);
    ck_assert(placed(1) == 1 && placed(4) == 0);
}
END_TEST

START_TEST(a_ticket_takes_no_place_from_an_earlier_pod)
{
    submit(1, "a", 2);
    submit(2, "b", 2);
    submit(3, "b", 1);
    use(1, GPUS, GPUS);
    ck_assert(placed(1) == 1 && placed(2) == 0 && placed(3) == 0);
    use(3, GPUS, GPUS);
    set(1, (struct job){"a", 2, .running = 1});
    ck_assert_str_eq(order(), "2*3");
    submit(0, "b", 1);
    ck_assert_uint_eq(placed(0), 1);
    use(GPUS, GPUS, GPUS);
    ck_assert_str_eq(order(), "023");
}
END_TEST

START_TEST(an_older_job_has_the_share_of_its_namespace)
{
    set(0, (struct job){"b", 1, .running = 1});
    set(4, (struct job){"a", 1, .running = 6});
    for (uint16_t i = 1; i <= 3; i++)
        submit(i, i <= 2 ? "a" : "b", 1);
    ck_assert_str_eq(order(), "312");
}
END_TEST

START_TEST(a_stock_of_old_jobs_wins_no_tie)
{
    submit(1, "a", 1);
    submit(2, "a", 1);
    submit(3, "b", 1);
    ck_assert(placed(1) == 0 && string_equal(order(), "132"));
    set(1, (struct job){"a", 1, .running = 1, .assigned_wall_ms = 10});
    set(1, (struct job){"a", 1, .assigned_wall_ms = 10});
    ck_assert_str_eq(order(), "32");
    /* A Job that is resumed has waited only since then. */
    set(0, (struct job){"c", 1, .waiting = 1, .written_wall_ms = 11});
    ck_assert_str_eq(order(), "320");
}
END_TEST

/* The next pod joins the queue only when its predecessor ends, so it never has to wait. It belongs
 * to the same Job, or to one that no node could run meanwhile. */
START_TEST(a_pod_that_has_not_waited_costs_a_turn_too)
{
    const uint16_t next = _i == 0 ? 1 : 2;
    set(2, (struct job){"a", 1, .barred = (uint32_t)_i});
    submit(3, "b", 1);
    set(1, (struct job){"a", 1, .running = 1, .assigned_wall_ms = 10});
    set(1, (struct job){"a", 1, .waiting = next == 1, .assigned_wall_ms = 10});
    set(next, (struct job){"a", 1, .waiting = 1});
    ck_assert_int_eq(order()[0], '3');
}
END_TEST

START_TEST(a_pod_without_devices_costs_no_turn_for_devices)
{
    submit(1, "a", 1);
    submit(2, "b", 1);
    set(3, (struct job){"a", .running = 1, .assigned_wall_ms = 10});
    set(3, (struct job){"a", .assigned_wall_ms = 10});
    ck_assert_str_eq(order(), "12");
}
END_TEST

START_TEST(a_ticket_lets_only_one_older_job_go_ahead)
{
    set(9, (struct job){"a", 1, .running = 10});
    submit(3, "a", GPUS);
    submit(4, "a", 1);
    use(3, GPUS, GPUS);
    ck_assert_str_eq(order(), "3*4");
    submit(5, "b", 1);
    submit(2, "a", 1);
    ck_assert(placed(2) == 1 && placed(5) == 0);
    use(2, GPUS, GPUS);
    ck_assert(placed(2) == 1 && placed(5) == 1);
    set(2, (struct job){"a", 1, .running = 1, .assigned_wall_ms = 10});
    use(3, GPUS, GPUS);
    submit(1, "a", 1);
    ck_assert(placed(1) == 0 && placed(5) == 1);
}
END_TEST

/* In the second run, a gang of three would need one more GPU than the quota has. */
START_TEST(a_job_that_lacks_quota_has_no_place_and_reserves_nothing)
{
    set(0, (struct job){"a", 1, .running = _i == 0, .quota = 2});
    set(1, (struct job){"a", _i == 0 ? 2 : 1, _i == 0 ? 1 : 3, .priority = 1, .is_gang = _i,
                        .quota = 2});
    set(2, (struct job){"b", 1, .waiting = 9});
    for (uint32_t free_count = 1; free_count <= GPUS; free_count++) {
        use(GPUS - free_count, GPUS, GPUS);
        ck_assert(placed(1) == 0 && placed(2) == free_count);
    }
    ck_assert(room(1, 1).lacks_quota && room(1, 1).exceeds_quota == _i);
}
END_TEST

START_TEST(placed_pods_use_the_quota_only_within_its_scope)
{
    set(1, (struct job){"a", 1, .waiting = 2});
    set(2, (struct job){"a", 1, .waiting = 2, .quota = 3});
    set(3, (struct job){"a", 1, .waiting = 2, .quota = 3});
    use(0, 0, 0);
    ck_assert(placed(1) == 2 && placed(2) == 2 && placed(3) == 1);
}
END_TEST

START_TEST(a_service_waits_only_for_uncharged_pods_and_keeps_its_quota_from_later_jobs)
{
    set(0, (struct job){"a", 1, .running = 1, .is_service = _i, .quota = 2});
    set(1, (struct job){"a", 2, .waiting = 1, .is_service = true, .quota = 2});
    set(2, (struct job){"a", 1, .waiting = 1, .quota = 2});
    use(1, 0, 0);
    ck_assert(placed(1) == (uint32_t)_i && placed(2) == 0);
}
END_TEST

START_TEST(a_reservation_behind_another_gets_no_ticket)
{
    lasting[1] = lasting[2] = GPUS;
    submit(1, "a", GPUS);
    submit(2, "b", 1);
    submit(3, "b", 2);
    use(2, GPUS, GPUS);
    ck_assert_str_eq(order(), "1*23");
    ck_assert(place_queue_reserved_for(queue, 1)[0] == 1 &&
              place_queue_reserved_for(queue, 2) == NULL);
}
END_TEST

/* The large pod reserves a GPU and the CPUs of a node, which its namespace's small pods want. */
START_TEST(a_ticket_overtakes_no_earlier_reservation)
{
    set(0, (struct job){"a", 1, .running = 12});
    submit(1, "b", 1);
    set(2, (struct job){"a", 1, .waiting = 1, .cpus = CPUS});
    set(3, (struct job){"a", .waiting = NODES_COUNT, .cpus = CPUS});
    ck_assert_uint_eq(placed(3), NODES_COUNT - 1);
    ck_assert_uint_eq(place_queue_deadline(queue), now_boot_ms + PLACE_PATIENCE_MS);
    use(GPUS - 1, GPUS, GPUS);
    ck_assert(placed(1) == 1 && placed(2) == 0);
    /* Once the earlier pod has started, nothing is ahead of the reservation. */
    use(GPUS, GPUS, GPUS);
    set(1, (struct job){"b", 1, .running = 1, .assigned_wall_ms = 10});
    ck_assert_str_eq(order(), "2*3");
    submit(4, "c", 1);
    ck_assert_str_eq(order(), "2*43");
}
END_TEST

/* The ticket is for CPUs. The namespace then resumes an older Job, or edits the holder. */
START_TEST(a_ticket_covers_no_other_devices)
{
    used_cpus = 2;
    use(GPUS, GPUS, GPUS);
    set(0, (struct job){"a", 1, .running = 12});
    set(2, (struct job){"a", .waiting = 1, .cpus = CPUS});
    set(3, (struct job){"a", .waiting = NODES_COUNT, .cpus = 2});
    ck_assert_int_eq(strncmp(order(), "2*", 2), 0);
    submit(4, "b", 1);
    submit(_i == 0 ? 1 : 2, "a", 1);
    use(GPUS - 1, GPUS, GPUS);
    ck_assert_uint_eq(placed(4), 1);
}
END_TEST

/* Namespace "a" has the larger share. Its workload 2 reserves node 2, which workload 3 wants. */
static void reserve_second_node(void)
{
    set(0, (struct job){"a", 1, .running = 10});
    set(2, (struct job){"a", GPUS, .waiting = 1, .node = 2});
    set(3, (struct job){"a", 1, .waiting = 1, .node = 2});
    use(GPUS, 2, GPUS);
    ck_assert_uint_eq(placed(3), 0);
}

/* The neighbor's reservation turns into a place, which it keeps until its pod is assigned. */
START_TEST(a_ticket_overtakes_no_earlier_place)
{
    set(4, (struct job){"b", 1, .waiting = 1, .node = 1});
    reserve_second_node();
    use(GPUS - 1, 2, GPUS);
    ck_assert_uint_eq(placed(4), 1);
    set(1, (struct job){"a", 1, .waiting = 1, .node = 1});
    ck_assert(placed(4) == 1 && placed(1) == 0);
}
END_TEST

/* The neighbor needs the same CPUs, beside its GPU. */
START_TEST(a_ticket_for_cpus_overtakes_no_pod_with_devices)
{
    used_cpus = 2;
    use(0, 0, 0);
    set(0, (struct job){"a", .running = 2, .cpus = 2});
    set(1, (struct job){"b", 1, .waiting = 1, .cpus = CPUS, .node = 1});
    set(2, (struct job){"a", .waiting = 1, .cpus = CPUS, .node = 2});
    set(3, (struct job){"a", .waiting = 1, .cpus = 2, .node = 2});
    ck_assert_uint_eq(placed(3), 0);
    ck_assert_int_eq(order()[0], '1');
}
END_TEST

START_TEST(a_ticket_covers_no_pod_of_a_daemonset)
{
    set(1, (struct job){"a", 1, .waiting = 1, .node = 1, .is_service = true, .is_daemon = true});
    reserve_second_node();
    set(4, (struct job){"b", 1, .waiting = 1, .node = 1});
    use(GPUS - 1, 2, GPUS);
    ck_assert(placed(4) == 1 && placed(1) == 0);
}
END_TEST

/* The holder has several pods, which would all fit at once. */
START_TEST(a_ticket_gives_one_place)
{
    set(0, (struct job){"a", 1, .running = 8});
    set(1, (struct job){"a", 1, .waiting = GPUS, .cpus = 1});
    set(2, (struct job){"a", .waiting = NODES_COUNT, .cpus = CPUS});
    ck_assert_str_eq(order(), "1*2");
    set(3, (struct job){"b", 1, .waiting = GPUS});
    use(0, GPUS, GPUS);
    ck_assert(placed(1) == 1 && placed(3) == GPUS - 1);
}
END_TEST

/* The holder's first slot stays vacant, for example because its volume is on a full node. */
START_TEST(a_ticket_ends_with_any_pod_of_its_holder)
{
    reserve_second_node();
    set(4, (struct job){"b", 1, .waiting = 1, .node = 1});
    ck_assert_int_eq(order()[0], '2');
    set(2, (struct job){"a", GPUS, .waiting = 1, .running = 1, .assigned_wall_ms = 10, .node = 2});
    ck_assert_int_eq(order()[0], '4');
}
END_TEST

/* The first rank takes a GPU that the neighbor cannot use, and the second needs the neighbor's. In
 * the second run, the neighbor arrives after the gang has begun. */
START_TEST(a_gang_overtakes_nobody_by_beginning)
{
    const struct job neighbor = {"b", 1, .waiting = 1, .node = 1};
    set(0, (struct job){"a", 1, .running = 8});
    if (_i == 0)
        set(1, neighbor);
    set(2, (struct job){"a", 1, .waiting = 2, .is_gang = true, .is_loose = true});
    use(GPUS, GPUS - 1, GPUS);
    ck_assert_uint_eq(placed(2), 1);
    set(2, (struct job){"a", 1, .waiting = 1, .running = 1, .is_gang = true, .is_loose = true});
    set(1, neighbor);
    use(GPUS - 1, GPUS, GPUS);
    ck_assert(placed(1) == (_i == 0) && placed(2) == (_i == 1));
}
END_TEST

/* The gang fits beside the neighbor's reservation, and its namespace then fills one of its places.
 * In the second run, it has run by then. In the third, it keeps the place. */
START_TEST(a_gang_overtakes_nobody_by_giving_up_a_place)
{
    set(0, (struct job){"a", 1, .running = 8});
    set(1, (struct job){"b", 1, .waiting = 1, .node = 1});
    set(2, (struct job){"a", 1, .waiting = 2, .is_gang = true});
    use(GPUS, GPUS - 1, GPUS - 1);
    ck_assert_uint_eq(placed(2), 2);
    if (_i < 2)
        set(2, (struct job){"a", 1, .running = 2, .is_gang = true, .has_started = _i == 1});
    set(2, (struct job){"a", 1, .waiting = 1, .running = 1, .is_gang = true});
    use(GPUS, GPUS, GPUS - (_i == 2));
    ck_assert_uint_eq(placed(2), _i == 2);
    use(GPUS - 1, GPUS, GPUS - (_i == 2));
    ck_assert_int_eq(order()[0], _i == 0 ? '1' : '2');
}
END_TEST

START_TEST(an_older_job_does_not_renew_a_ticket)
{
    lasting[1] = lasting[2] = GPUS;
    set(0, (struct job){"a", 1, .running = 9});
    submit(2, "a", GPUS);
    submit(3, "a", 1);
    use(1, GPUS, GPUS);
    ck_assert_str_eq(order(), "2*3");
    submit(4, "b", 1);
    now_boot_ms += PLACE_PATIENCE_MS - 1;
    submit(1, "a", GPUS);
    ck_assert_uint_eq(placed(4), 0);
    now_boot_ms++;
    ck_assert_uint_eq(placed(4), 1);
}
END_TEST

START_TEST(work_that_cannot_fit_blocks_nobody)
{
    lasting[0] = lasting[1] = lasting[2] = 1;
    use(2, 2, 2);
    submit(1, "a", GPUS);
    set(2, (struct job){"a", 2, 4, .is_gang = true});
    set(3, (struct job){"a", 1, .waiting = 9});
    ck_assert(placed(2) == 0 && placed(3) == 6);
}
END_TEST

/* The first and the last node lack the least, but only for the gang's own pods. In the second run,
 * a service has the other node, so the gang cannot start at all. */
START_TEST(a_gang_does_not_reserve_the_places_of_its_own_pods)
{
    set(1, (struct job){"a", 3, 1, 2, .is_gang = true, .kept_nodes = (uint64_t[]){3, 1}});
    submit(2, "a", 1);
    lasting[1] = _i == 0 ? 0 : GPUS;
    use(3, GPUS, 3);
    ck_assert(!room(2, 1).is_reserved && !room(2, 3).is_reserved);
    ck_assert_uint_eq(placed(2), 1);
    ck_assert(place_account_will_fit(accounts[1], 1) == (_i == 0));
}
END_TEST

START_TEST(a_gang_reserves_all_of_its_places)
{
    set(1, (struct job){"a", GPUS, 2, .is_gang = true});
    set(2, (struct job){"a", 1, .waiting = 9});
    use(0, 3, 1);
    ck_assert(placed(1) == 0 && placed(2) == 1);
    ck_assert_str_eq(order(), "1**2");
    use(0, GPUS, 0);
    ck_assert(placed(1) == 2 && placed(2) == 0);
}
END_TEST

START_TEST(a_reservation_lapses_without_progress_and_returns_for_longer)
{
    submit(1, "a", GPUS);
    submit(2, "a", 3);
    submit(3, "a", 1);
    use(3, GPUS, GPUS);
    ck_assert_uint_eq(placed(3), 0);
    now_boot_ms += PLACE_PATIENCE_MS - 1;
    use(2, GPUS, GPUS);
    for (uint32_t phase = 0; phase < 6; phase++) {
        ck_assert_uint_eq(placed(3), phase % 2);
        now_boot_ms += PLACE_PATIENCE_MS << phase / 2;
        ck_assert_uint_eq(place_queue_deadline(queue), now_boot_ms);
    }
    set(3, (struct job){"b", 1, 1, .priority = -1, .is_service = true});
    ck_assert_uint_eq(placed(3), 0);
    now_boot_ms += PLACE_PATIENCE_MS;
    ck_assert_uint_eq(placed(3), 1);
}
END_TEST

/* No node is promised more than it has, and a pod that fits waits only for a reservation. */
START_TEST(random_plans_neither_overcommit_nor_waste)
{
    static const char *const tenants[] = {"a", "b", "c"};
    struct job jobs[10] = {{.waiting = 0}};
    struct prng prng;
    prng_seed(&prng, 1);
#define BELOW(limit) ((uint32_t)prng_below(&prng, limit))
    for (int round = 0; round < 5000; round++, now_boot_ms += 30000) {
        const uint16_t number = (uint16_t)BELOW(10);
        jobs[number] =
            (struct job){tenants[number % 3], 1 + BELOW(GPUS),         BELOW(3), BELOW(2),
                         (int32_t)BELOW(2),   .is_gang = BELOW(4) == 0};
        set(number, jobs[number]);
        use(BELOW(GPUS + 1), BELOW(GPUS + 1), BELOW(GPUS + 1));
        for (uint64_t node = 1; node <= NODES_COUNT; node++) {
            uint32_t total = used[node - 1];
            for (uint16_t i = 0; i < 10; i++)
                total += jobs[i].waiting > 0 ? room(i, node).planned_count * jobs[i].gpus : 0;
            ck_assert_uint_le(total, GPUS);
            for (uint16_t i = 0; i < 10; i++)
                if (jobs[i].waiting > 0 && !jobs[i].is_gang && placed(i) < jobs[i].waiting &&
                    total + jobs[i].gpus <= GPUS)
                    ck_assert_ptr_nonnull(strchr(order(), '*'));
        }
    }
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("queue");
    TCase *tests = tcase_create("queue");
    tcase_add_checked_fixture(tests, setup, teardown);
    tcase_set_timeout(tests, 60);
    tcase_add_test(tests, priority_comes_before_lost_replicas_shares_and_age);
    tcase_add_test(tests, services_count_toward_the_share);
    tcase_add_test(tests, shares_above_the_capacity_still_differ);
    tcase_add_test(tests, the_pods_of_two_sweeps_alternate);
    tcase_add_test(tests, a_free_place_wakes_one_job_and_its_cost_ignores_the_others);
    tcase_add_test(tests, a_place_that_moves_wakes_a_job_that_has_never_waited);
    tcase_add_test(tests, devices_go_to_the_fullest_node);
    tcase_add_test(tests, a_large_pod_reserves_one_node_even_against_a_smaller_share);
    tcase_add_test(tests, a_ticket_takes_no_place_from_an_earlier_pod);
    tcase_add_test(tests, an_older_job_has_the_share_of_its_namespace);
    tcase_add_test(tests, a_stock_of_old_jobs_wins_no_tie);
    tcase_add_loop_test(tests, a_pod_that_has_not_waited_costs_a_turn_too, 0, 2);
    tcase_add_test(tests, a_pod_without_devices_costs_no_turn_for_devices);
    tcase_add_test(tests, a_ticket_lets_only_one_older_job_go_ahead);
    tcase_add_loop_test(tests, a_job_that_lacks_quota_has_no_place_and_reserves_nothing, 0, 2);
    tcase_add_test(tests, placed_pods_use_the_quota_only_within_its_scope);
    tcase_add_loop_test(
        tests, a_service_waits_only_for_uncharged_pods_and_keeps_its_quota_from_later_jobs, 0, 2);
    tcase_add_test(tests, a_reservation_behind_another_gets_no_ticket);
    tcase_add_test(tests, a_ticket_overtakes_no_earlier_reservation);
    tcase_add_loop_test(tests, a_ticket_covers_no_other_devices, 0, 2);
    tcase_add_test(tests, a_ticket_overtakes_no_earlier_place);
    tcase_add_test(tests, a_ticket_for_cpus_overtakes_no_pod_with_devices);
    tcase_add_test(tests, a_ticket_covers_no_pod_of_a_daemonset);
    tcase_add_test(tests, a_ticket_gives_one_place);
    tcase_add_test(tests, a_ticket_ends_with_any_pod_of_its_holder);
    tcase_add_loop_test(tests, a_gang_overtakes_nobody_by_beginning, 0, 2);
    tcase_add_loop_test(tests, a_gang_overtakes_nobody_by_giving_up_a_place, 0, 3);
    tcase_add_test(tests, an_older_job_does_not_renew_a_ticket);
    tcase_add_test(tests, work_that_cannot_fit_blocks_nobody);
    tcase_add_loop_test(tests, a_gang_does_not_reserve_the_places_of_its_own_pods, 0, 2);
    tcase_add_test(tests, a_gang_reserves_all_of_its_places);
    tcase_add_test(tests, a_reservation_lapses_without_progress_and_returns_for_longer);
    tcase_add_test(tests, random_plans_neither_overcommit_nor_waste);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
