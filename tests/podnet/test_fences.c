/* Who may talk to whom: fences between the pods of one machine, and towards the world. */
#include <stdlib.h>
#include <unistd.h>

#include <arpa/inet.h>
#include <check.h>

#include "place.h"

enum { SERVER, FRIEND, STRANGER, PODS_COUNT };

struct scene {
    int world, node, pods[PODS_COUNT];
    struct podnet *world_network, *network;
    struct address world_address, node_address, addresses[PODS_COUNT];
    uint32_t ips[PODS_COUNT];
};

static uint32_t ip_of(const struct address *address)
{
    return (uint32_t)address->ip[12] << 24 | (uint32_t)address->ip[13] << 16 |
           (uint32_t)address->ip[14] << 8 | address->ip[15];
}

static void attach(struct scene *scene, int pod)
{
    scene->pods[pod] = place_new();
    place_attach(scene->network, scene->pods[pod], (unsigned)pod + 2, NULL, 0,
                 &scene->addresses[pod]);
    scene->ips[pod] = ip_of(&scene->addresses[pod]);
    place_listen(scene->pods[pod], &scene->addresses[pod], SOCK_STREAM, 80);
    place_listen(scene->pods[pod], &scene->addresses[pod], SOCK_STREAM, 81);
}

static void set_up(struct scene *scene)
{
    struct error error = ERROR_INIT;
    scene->world = place_new();
    scene->node = place_new();
    place_enter(scene->world);
    scene->world_network = place_network("10.77.1.0/24");
    place_attach(scene->world_network, scene->node, 1, NULL, 0, &scene->node_address);
    podnet_gateway(scene->world_network, &scene->world_address);
    place_listen(scene->world, &scene->world_address, SOCK_STREAM, 80);
    place_enter(scene->node);
    scene->network = place_network("10.77.2.0/24");
    ck_assert_msg(podnet_settle(scene->network, &error) == 0, "%s", error.message);
    for (int i = 0; i < PODS_COUNT; i++)
        attach(scene, i);
}

static void tear_down(struct scene *scene)
{
    podnet_close(scene->network);
    podnet_close(scene->world_network);
}

static void fence(struct scene *scene, bool outbound, const struct podnet_grant *grants,
                  size_t grants_count)
{
    struct error error = ERROR_INIT;
    const struct podnet_fence fence = {.outbound = outbound,
                                       .ips = &scene->ips[SERVER],
                                       .ips_count = 1,
                                       .grants = grants,
                                       .grants_count = grants_count};
    place_enter(scene->node);
    ck_assert_msg(podnet_set_fences(scene->network, &fence, 1, scene->ips, PODS_COUNT, &error) == 0,
                  "%s", error.message);
}

static bool reaches(const struct scene *scene, int from, const struct address *to, uint16_t port)
{
    return !place_is_cut_off(from < 0 ? scene->node : scene->pods[from], to, port);
}

START_TEST(only_what_is_granted_comes_in)
{
    struct scene scene;
    struct error error = ERROR_INIT;
    const struct podnet_ports http = {IPPROTO_TCP, 80, 80};
    set_up(&scene);
    const struct address *server = &scene.addresses[SERVER];
    const struct podnet_grant friend = {
        .ips = &scene.ips[FRIEND], .ips_count = 1, .ports = &http, .ports_count = 1};
    int open = place_stream(scene.pods[STRANGER], server, 80);
    fence(&scene, false, &friend, 1);
    ck_assert(reaches(&scene, FRIEND, server, 80));
    ck_assert(!reaches(&scene, FRIEND, server, 81));
    ck_assert(!reaches(&scene, STRANGER, server, 80));
    ck_assert(reaches(&scene, -1, server, 81)); /* its own machine */
    ck_assert(reaches(&scene, SERVER, &scene.addresses[STRANGER], 80));
    ck_assert(reaches(&scene, STRANGER, &scene.addresses[FRIEND], 81));
    ck_assert_int_eq(write(open, "x", 1), 1); /* what was open goes on */
    ck_assert_int_eq(podnet_set_fences(scene.network, NULL, 0, NULL, 0, &error), 0);
    ck_assert(reaches(&scene, STRANGER, server, 81));
    ck_assert_int_ne(system("nft list tables | grep -q policies"), 0);
    tear_down(&scene);
}
END_TEST

START_TEST(only_what_is_granted_goes_out)
{
    struct scene scene;
    set_up(&scene);
    const struct podnet_ports low = {IPPROTO_TCP, 1, 80};
    const struct podnet_subnet all = {0, 0}, world = {ip_of(&scene.world_address), 32};
    const struct podnet_grant but_the_world = {
        .block = &all, .except = &world, .except_count = 1, .ports = &low, .ports_count = 1};
    fence(&scene, true, &but_the_world, 1);
    ck_assert(reaches(&scene, SERVER, &scene.addresses[FRIEND], 80));
    ck_assert(!reaches(&scene, SERVER, &scene.addresses[FRIEND], 81));
    ck_assert(!reaches(&scene, SERVER, &scene.world_address, 80));
    ck_assert(reaches(&scene, FRIEND, &scene.world_address, 80));
    fence(&scene, true, NULL, 0);
    ck_assert(!reaches(&scene, SERVER, &scene.addresses[FRIEND], 80));
    ck_assert(reaches(&scene, FRIEND, &scene.addresses[SERVER], 80));
    tear_down(&scene);
}
END_TEST

START_TEST(a_new_pod_waits_until_it_is_known)
{
    struct scene scene;
    set_up(&scene);
    fence(&scene, false, NULL, 0);
    podnet_release(scene.network, &scene.addresses[FRIEND]);
    attach(&scene, FRIEND);
    ck_assert(!reaches(&scene, FRIEND, &scene.addresses[STRANGER], 80));
    ck_assert(!reaches(&scene, STRANGER, &scene.addresses[FRIEND], 80));
    fence(&scene, false, NULL, 0);
    ck_assert(reaches(&scene, FRIEND, &scene.addresses[STRANGER], 80));
    ck_assert(reaches(&scene, STRANGER, &scene.addresses[FRIEND], 80));
    tear_down(&scene);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("fences");
    TCase *tcase = tcase_create("fences");
    tcase_set_timeout(tcase, 60);
    tcase_add_test(tcase, only_what_is_granted_comes_in);
    tcase_add_test(tcase, only_what_is_granted_goes_out);
    tcase_add_test(tcase, a_new_pod_waits_until_it_is_known);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
