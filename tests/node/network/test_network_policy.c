/* Tests NetworkPolicy rules between the pods of one node, and toward external hosts. */
#include <stdlib.h>
#include <unistd.h>

#include <arpa/inet.h>
#include <check.h>

#include "netns.h"

enum { SERVER, FRIEND, STRANGER, PODS_COUNT };

struct scene {
    int world, node, pods[PODS_COUNT];
    struct podnet *world_network, *network;
    struct address world_address, node_address, addresses[PODS_COUNT];
    struct number_range ips[PODS_COUNT];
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
    scene->ips[pod].first = scene->ips[pod].last = ip_of(&scene->addresses[pod]);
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
    ck_assert_msg(podnet_sync(scene->network, &error) == 0, "%s", error.message);
    for (int i = 0; i < PODS_COUNT; i++)
        attach(scene, i);
}

static void tear_down(struct scene *scene)
{
    podnet_close(scene->network);
    podnet_close(scene->world_network);
}

static void install(struct scene *scene, struct podnet_tenant *tenants, size_t tenants_count,
                    const struct number_set *sets, size_t sets_count)
{
    struct error error = ERROR_INIT;
    const struct podnet_policies policies = {
        tenants, tenants_count, sets, sets_count, {scene->ips, PODS_COUNT}};
    place_enter(scene->node);
    ck_assert_msg(podnet_set_policies(scene->network, &policies, &error) == 0, "%s", error.message);
    ck_assert_int_eq(system("nft list ruleset >/dev/null"), 0);
}

/* Isolates the server pod. `sets` is NULL, or the peers and TCP ports of its single allow rule. */
static void fence(struct scene *scene, bool outbound, const struct number_set *sets)
{
    const struct podnet_grant grant = {0, 1, IPPROTO_TCP};
    const struct podnet_policy_rule fence = {
        outbound, {&scene->ips[SERVER], 1}, &grant, sets != NULL};
    struct podnet_tenant tenant = {.pods = fence.pods, .rules = &fence, .rules_count = 1};
    install(scene, &tenant, 1, sets, sets != NULL ? 2 : 0);
    ck_assert(!tenant.rejected);
}

static bool reaches(const struct scene *scene, int from, const struct address *to, uint16_t port)
{
    return !place_is_cut_off(from < 0 ? scene->node : scene->pods[from], to, port);
}

START_TEST(only_allowed_ingress_passes)
{
    struct scene scene;
    struct error error = ERROR_INIT;
    const struct number_range http[] = {{80, 80}, {443, 443}};
    set_up(&scene);
    const struct address *server = &scene.addresses[SERVER];
    const struct number_set friend[] = {{&scene.ips[FRIEND], 1}, {http, 2}};
    int open = place_stream(scene.pods[STRANGER], server, 80);
    fence(&scene, false, friend);
    ck_assert(reaches(&scene, FRIEND, server, 80));
    ck_assert(!reaches(&scene, FRIEND, server, 81));
    ck_assert(!reaches(&scene, STRANGER, server, 80));
    ck_assert(reaches(&scene, -1, server, 81)); /* The pod's own node is always allowed. */
    ck_assert(reaches(&scene, SERVER, &scene.addresses[STRANGER], 80));
    ck_assert(reaches(&scene, STRANGER, &scene.addresses[FRIEND], 81));
    ck_assert_int_eq(write(open, "x", 1), 1); /* Established connections continue. */
    ck_assert_int_eq(podnet_set_policies(scene.network, NULL, &error), 0);
    ck_assert(reaches(&scene, STRANGER, server, 81));
    ck_assert_int_ne(system("nft list tables | grep -q policies"), 0);
    tear_down(&scene);
}
END_TEST

START_TEST(only_allowed_egress_passes)
{
    struct scene scene;
    set_up(&scene);
    const uint32_t world = ip_of(&scene.world_address);
    const struct number_range ports[] = {{0, 9}, {10, 80}, {82, UINT16_MAX}};
    const struct number_range peers[] = {{0, world - 1}, {world + 1, UINT32_MAX}};
    fence(&scene, true, (const struct number_set[]){{peers, 2}, {ports, 3}});
    ck_assert(reaches(&scene, SERVER, &scene.addresses[FRIEND], UINT16_MAX));
    ck_assert(reaches(&scene, SERVER, &scene.addresses[FRIEND], 80));
    ck_assert(!reaches(&scene, SERVER, &scene.addresses[FRIEND], 81));
    ck_assert(!reaches(&scene, SERVER, &scene.world_address, 80));
    ck_assert(reaches(&scene, FRIEND, &scene.world_address, 80));
    fence(&scene, true, NULL);
    ck_assert(!reaches(&scene, SERVER, &scene.addresses[FRIEND], 80));
    ck_assert(reaches(&scene, FRIEND, &scene.addresses[SERVER], 80));
    tear_down(&scene);
}
END_TEST

START_TEST(a_new_pod_is_blocked_until_its_rules_exist)
{
    struct scene scene;
    set_up(&scene);
    fence(&scene, false, NULL);
    podnet_release(scene.network, &scene.addresses[FRIEND]);
    attach(&scene, FRIEND);
    ck_assert(!reaches(&scene, FRIEND, &scene.addresses[STRANGER], 80));
    ck_assert(!reaches(&scene, STRANGER, &scene.addresses[FRIEND], 80));
    fence(&scene, false, NULL);
    ck_assert(reaches(&scene, FRIEND, &scene.addresses[STRANGER], 80));
    ck_assert(reaches(&scene, STRANGER, &scene.addresses[FRIEND], 80));
    tear_down(&scene);
}
END_TEST

START_TEST(thousands_of_ranges_fit_into_one_rule)
{
    enum { COUNT = 5000 };
    static struct number_range peers[COUNT];
    struct scene scene;
    set_up(&scene);
    for (uint32_t i = 0; i < COUNT - 1; i++)
        peers[i] = (struct number_range){16 * i, 16 * i + 7};
    peers[COUNT - 1] = scene.ips[FRIEND];
    fence(&scene, false,
          (const struct number_set[]){{peers, COUNT}, {&(struct number_range){1, 80}, 1}});
    ck_assert(reaches(&scene, FRIEND, &scene.addresses[SERVER], 80));
    ck_assert(!reaches(&scene, STRANGER, &scene.addresses[SERVER], 80));
    tear_down(&scene);
}
END_TEST

/* The outsider's tenant is over its budget (0), or has ranges that the kernel rejects (1). */
START_TEST(a_failing_tenant_is_isolated_alone)
{
    struct scene scene;
    set_up(&scene);
    const struct number_range overlapping[] = {{0, 100}, {50, 60}, {55, 200}}, http = {80, 80};
    const struct number_set sets[] = {{overlapping, 3}, {&http, 1}};
    const struct podnet_grant bad = {0, PODNET_ANY, 0}, good = {PODNET_ANY, 1, IPPROTO_TCP};
    const struct podnet_policy_rule fences[] = {{false, {&scene.ips[STRANGER], 1}, &bad, 1},
                                                {false, {&scene.ips[SERVER], 1}, &good, 1}};
    struct podnet_tenant tenants[] = {
        {.pods = fences[0].pods, .isolated = _i == 0, .rules = &fences[0], .rules_count = 1},
        {.pods = fences[1].pods, .rules = &fences[1], .rules_count = 1}};
    install(&scene, tenants, 2, sets, 2);
    ck_assert(tenants[0].rejected == (_i == 1) && !tenants[1].rejected);
    ck_assert(!reaches(&scene, STRANGER, &scene.addresses[FRIEND], 80));
    ck_assert(!reaches(&scene, FRIEND, &scene.addresses[STRANGER], 80));
    ck_assert(reaches(&scene, FRIEND, &scene.addresses[SERVER], 80));
    ck_assert(!reaches(&scene, FRIEND, &scene.addresses[SERVER], 81));
    tear_down(&scene);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("node/network/network_policy");
    TCase *tcase = tcase_create("fences");
    tcase_set_timeout(tcase, 60);
    tcase_add_test(tcase, only_allowed_ingress_passes);
    tcase_add_test(tcase, only_allowed_egress_passes);
    tcase_add_test(tcase, a_new_pod_is_blocked_until_its_rules_exist);
    tcase_add_test(tcase, thousands_of_ranges_fit_into_one_rule);
    tcase_add_loop_test(tcase, a_failing_tenant_is_isolated_alone, 0, 2);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
