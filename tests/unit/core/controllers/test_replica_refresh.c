/* Tests when a node refreshes its replicas. Node 1 has the replicas, and node 2 the volumes. */
#include <stdio.h>
#include <stdlib.h>

#include "base/text.h"
#include "src/core/controllers/volumes/replication/replication.h"
#include "tests/unit/core/controllers/world.h"

#define INTERVAL_MS 20000
#define VOLUMES_MAX 32

struct copy {
    struct tracked_volume *volume;
    uint64_t takes_ms;
    bool fails;
    uint32_t refreshes_count;
};

static struct world world;
static struct copy copies[VOLUMES_MAX];
static size_t copies_count;
static struct instant now;
static uint64_t behind_ms; /* How far the clock of the volumes' node lags. */

static void setup(void)
{
    world_init(&world, 2);
    copies_count = behind_ms = 0;
    now = (struct instant){.boot_ms = 1000, .wall_ms = UINT64_C(1748736000000)};
}

static void teardown(void)
{
    world_fini(&world);
}

static struct copy *add_in(size_t tenant, uint64_t group, uint64_t takes_ms)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    TEXT_FORMAT(key, "persistentvolumeclaims/n%02zu/v%02zu", tenant, copies_count);
    struct tracked_volume *volume = tracked_ensure(world.nodes[0].control, key, (uint8_t[16]){1});
    volume->claim_state = CLAIM_BOUND;
    volume->claim.binding.node = 2;
    volume->plan = (struct model_replication){
        .node = 2, .interval_ms = INTERVAL_MS, .group = group, .nodes = {1}, .nodes_count = 1};
    copies[copies_count] = (struct copy){.volume = volume, .takes_ms = takes_ms};
    return &copies[copies_count++];
}

static struct copy *add(uint64_t group, uint64_t takes_ms)
{
    return add_in(0, group, takes_ms);
}

static void finish_if_due(struct copy *copy)
{
    const struct local_replica *replica = &copy->volume->replica;
    const struct error error = {.code = ERROR_NO_SPACE};
    uint64_t running_ms = now.boot_ms - replica->started_boot_ms;
    if (replica->task.number == 0 || running_ms < copy->takes_ms)
        return;
    copy->refreshes_count++;
    replica_take_report(world.nodes[0].control,
                        &(struct replica_report){
                            .number = replica->task.number,
                            .claim_key = copy->volume->claim.key,
                            .claim_uid = {1},
                            .exists = true,
                            .instant_wall_ms = copy->fails ? replica->instant_wall_ms
                                                           : now.wall_ms - running_ms - behind_ms,
                            .error = copy->fails ? &error : NULL});
}

static void run(uint32_t intervals_count)
{
    const struct control_member members[] = {{.node = 1, .record = &world.nodes[0].record},
                                             {.node = 2, .record = &world.nodes[1].record}};
    struct control_view view = {
        .store = world.nodes[0].store, .members = members, .members_count = 2};
    const struct control_output output = {.effects = &world.nodes[0].effects};
    const struct reconcile_context ctx = {
        .control = world.nodes[0].control, .view = &view, .output = &output};
    for (uint32_t ms = 0; ms < intervals_count * INTERVAL_MS; ms += VOLUME_TICK_MS) {
        now.boot_ms += VOLUME_TICK_MS;
        now.wall_ms += VOLUME_TICK_MS;
        view.now = now;
        for (size_t i = 0; i < copies_count; i++) {
            finish_if_due(&copies[i]);
            replica_reconcile(&ctx, copies[i].volume, true);
        }
    }
}

START_TEST(slow_volumes_do_not_starve_the_others)
{
    for (size_t i = 0; i < 12; i++)
        (void)add(i, 2 * INTERVAL_MS);
    run(20);
    for (size_t i = 0; i < 12; i++)
        ck_assert_uint_ge(copies[i].refreshes_count, 4);
}
END_TEST

START_TEST(refreshes_that_never_end_delay_no_other_namespace)
{
    for (size_t i = 0; i < 12; i++)
        (void)add(i, UINT64_MAX);
    run(1);
    const struct copy *first = add_in(1, 20, 0), *second = add_in(1, 21, 0);
    run(10);
    ck_assert_uint_ge(first->refreshes_count, 10);
    ck_assert_uint_ge(second->refreshes_count, 10);
}
END_TEST

START_TEST(many_namespaces_run_a_bounded_number_of_refreshes)
{
    size_t running_count = 0;
    for (size_t i = 0; i < VOLUMES_MAX; i++)
        (void)add_in(i, i, UINT64_MAX);
    run(2);
    for (size_t i = 0; i < VOLUMES_MAX; i++)
        running_count += copies[i].volume->replica.task.number != 0;
    ck_assert_uint_eq(running_count, 24);
}
END_TEST

START_TEST(a_slow_clock_does_not_cause_continuous_refreshes)
{
    const struct copy *copy = add(1, 0);
    behind_ms = 3600000;
    run(10);
    ck_assert_uint_ge(copy->refreshes_count, 10);
    ck_assert_uint_le(copy->refreshes_count, 40);
}
END_TEST

START_TEST(a_group_waits_for_a_volume_that_fails)
{
    struct copy *log = add(1, 0), *data = add(1, 0), *other = add(2, 0);
    const struct local_replica *ahead = &log->volume->replica, *behind = &data->volume->replica;
    run(2);
    data->fails = true;
    run(10);
    ck_assert_uint_le(ahead->instant_wall_ms, behind->instant_wall_ms + INTERVAL_MS);
    ck_assert_uint_ge(other->volume->replica.instant_wall_ms, now.wall_ms - INTERVAL_MS);
    data->fails = false;
    run(2);
    ck_assert_uint_ge(ahead->instant_wall_ms, now.wall_ms - INTERVAL_MS);
    ck_assert_uint_ge(behind->instant_wall_ms, now.wall_ms - INTERVAL_MS);
}
END_TEST

START_TEST(a_replica_is_refreshed_as_soon_as_the_last_pod_has_stopped)
{
    struct copy *copy = add(1, 0);
    const struct local_replica *replica = &copy->volume->replica;
    copy->volume->plan.interval_ms = 100 * INTERVAL_MS;
    copy->fails = _i == 1; /* The backoff grows beyond one call of `run`. */
    run(4);
    uint32_t refreshes_count = copy->refreshes_count;
    copy->fails = false;
    copy->volume->plan.idle_id = 7;
    run(1);
    ck_assert_uint_eq(copy->refreshes_count, refreshes_count + 1);
    ck_assert_uint_eq(replica->task.age_ms_max, 0);
    ck_assert_uint_eq(replica->idle_id, 7);
}
END_TEST

START_TEST(a_refresh_from_before_the_stop_does_not_complete_a_replica)
{
    struct copy *copy = add(1, 3 * INTERVAL_MS / 2);
    run(1);
    copy->volume->plan.idle_id = 7;
    run(1);
    ck_assert(copy->refreshes_count == 1 && copy->volume->replica.idle_id == 0);
    run(2);
    ck_assert_uint_eq(copy->volume->replica.idle_id, 7);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("core/controllers/replica_refresh");
    TCase *tcase = tcase_create("all");
    tcase_set_timeout(tcase, 60);
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_test(tcase, slow_volumes_do_not_starve_the_others);
    tcase_add_test(tcase, refreshes_that_never_end_delay_no_other_namespace);
    tcase_add_test(tcase, many_namespaces_run_a_bounded_number_of_refreshes);
    tcase_add_test(tcase, a_slow_clock_does_not_cause_continuous_refreshes);
    tcase_add_test(tcase, a_group_waits_for_a_volume_that_fails);
    tcase_add_loop_test(tcase, a_replica_is_refreshed_as_soon_as_the_last_pod_has_stopped, 0, 2);
    tcase_add_test(tcase, a_refresh_from_before_the_stop_does_not_complete_a_replica);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed_count = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed_count == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
