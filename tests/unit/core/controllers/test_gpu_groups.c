/* Tests that a namespace whose GPU groups have the hashes of a neighbor's gets none of its GPUs
 * (docs/adr/0321). */
#include <stdlib.h>

#include "base/bytes.h"
#include "tests/lib/collisions.h"
#include "tests/unit/core/controllers/world.h"

static struct world world;

/* The first node has the only GPU. */
static void setup(void)
{
    static struct wire_device_count gpu;
    gpu = (struct wire_device_count){.name = bytes_of_string("nvidia.com/gpu"), .count = 1};
    world_init(&world, 2);
    world_apply(&world, 0, &(struct world_spec){.replicas = 0}); /* world_restart() needs one. */
    world_run(&world, 100);
    struct wire_resources capacity = world.nodes[0].record.capacity;
    capacity.devices = &gpu;
    capacity.devices_count = 1;
    world_restart(&world, 0, true, &capacity);
    world_run(&world, 5000);
}

static void teardown(void)
{
    world_fini(&world);
}

static void share_gpu(const char *namespace_name, int image, const char *priority_class)
{
    buf_auto_t key = BUF_INIT, text = BUF_INIT;
    buf_printf(&key, "deployments.apps/%s/d%d", namespace_name, image);
    buf_printf(
        &text,
        "{apiVersion: apps/v1, kind: Deployment, metadata: {name: d%d, namespace: %s}, "
        "spec: {selector: {matchLabels: {a: b}}, template: {metadata: {labels: {a: b}, "
        "annotations: {shoal.dev/gpu-group: g}}, spec: {priorityClassName: '%s', "
        "containers: [{name: c, image: 'i:%d', resources: {limits: {nvidia.com/gpu: 1}}}]}}}}",
        image, namespace_name, priority_class, image);
    world_apply_text(&world, buf_text(&key), (uint32_t)image, buf_text(&text));
    world_run(&world, 10000);
}

static uint32_t ready_count(int image)
{
    return world_count(&world, image, SIZE_MAX).ready;
}

START_TEST(the_neighbor_waits_and_the_owner_joins)
{
    share_gpu("shop", 1, "");
    if (_i == 1)
        world_restart(&world, 0, true, NULL);
    share_gpu(COLLIDING_SHOP, 2, "");
    share_gpu("shop", 3, "");
    ck_assert_uint_eq(ready_count(1), 1);
    ck_assert_uint_eq(world_count(&world, 2, SIZE_MAX).pods, 0);
    ck_assert_uint_eq(ready_count(3), 1);
}
END_TEST

START_TEST(a_neighbor_with_priority_empties_the_gpu)
{
    share_gpu("shop", 1, "");
    share_gpu(COLLIDING_SHOP, 2, "system-cluster-critical");
    ck_assert_uint_eq(world_count(&world, 1, SIZE_MAX).pods, 0);
    ck_assert_uint_eq(ready_count(2), 1);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("gpu_groups");
    TCase *tcase = tcase_create("gpu_groups");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_set_timeout(tcase, 60);
    tcase_add_loop_test(tcase, the_neighbor_waits_and_the_owner_joins, 0, 2);
    tcase_add_test(tcase, a_neighbor_with_priority_empties_the_gpu);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    const int failed_count = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed_count == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
