/* Tests the allocator, a node's record of reserved resources (proto/placement.md 2). */
#include <check.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/prng.h"
#include "base/text.h"
#include "model/admission/pod_security.h"
#include "placement/allocator.h"

#define BYTES(text) {(const uint8_t *)(text), sizeof(text) - 1}

static struct wire_device_count devices[] = {{.name = BYTES("example.com/fpga"), .count = 1},
                                             {.name = BYTES("nvidia.com/gpu"), .count = 4}};
static const struct wire_resources capacity = {.cpu_milli = 4000,
                                               .memory_bytes = 1000,
                                               .ephemeral_bytes = 2000,
                                               .pods = 5,
                                               .devices = devices,
                                               .devices_count = 2};

static struct place_allocator allocator;
static struct place_reason reason;

static void setup(void)
{
    place_allocator_init(&allocator, &capacity);
}

static void teardown(void)
{
    place_allocator_validate(&allocator);
    place_allocator_fini(&allocator);
}

static bool admit(uint8_t pod, const struct model_workload *workload, bool force)
{
    uint8_t uid[16] = {pod};
    bool admitted = place_allocator_admit(&allocator, uid, workload, force, &reason);
    place_allocator_validate(&allocator);
    return admitted;
}

static void release(uint8_t pod)
{
    uint8_t uid[16] = {pod};
    place_allocator_release(&allocator, uid);
    place_allocator_validate(&allocator);
}

static bool holds(uint8_t pod)
{
    uint8_t uid[16] = {pod};
    return place_allocator_holds(&allocator, uid);
}

/* ---- each resource: an exact fit, and one unit too many */

static const struct model_resource gpus_4 = {"nvidia.com/gpu", 4};
static const struct model_resource gpus_1 = {"nvidia.com/gpu", 1};
static const struct model_resource strange_1 = {"amd.com/gpu", 1};
static const struct model_host_port port_80 = {80, MODEL_PROTOCOL_TCP, ""};

static const struct {
    struct model_workload all, one;
    const char *reason;
} dimensions[] = {
    {{.requests = {.cpu_milli = 4000}},
     {.requests = {.cpu_milli = 1}},
     "not enough cpu: the pod requests 1m, 0 of 4 free"},
    {{.requests = {.memory_bytes = 1000}},
     {.requests = {.memory_bytes = 1}},
     "not enough memory: the pod requests 1, 0 of 1000 free"},
    {{.requests = {.ephemeral_bytes = 2000}},
     {.requests = {.ephemeral_bytes = 1}},
     "not enough ephemeral-storage: the pod requests 1, 0 of 1.9Ki free"},
    {{.requests = {.extended = &gpus_4, .extended_count = 1}},
     {.requests = {.extended = &gpus_1, .extended_count = 1}},
     "not enough nvidia.com/gpu: the pod requests 1, 0 of 4 free"},
    {{.host_ports = &port_80, .host_ports_count = 1},
     {.host_ports = &port_80, .host_ports_count = 1},
     "host port 80 is in use"},
};

START_TEST(each_resource_is_counted)
{
    ck_assert(admit(1, &dimensions[_i].all, false));
    ck_assert_str_eq(reason.text, "");
    ck_assert(!admit(2, &dimensions[_i].one, false));
    ck_assert_str_eq(reason.text, dimensions[_i].reason);
    ck_assert(!holds(2));
    /* Other resources are still available. */
    struct model_workload nothing = {.node_name = ""};
    ck_assert(admit(3, &nothing, false));
    release(1);
    ck_assert(admit(2, &dimensions[_i].one, false));
}
END_TEST

START_TEST(forbidden_privileges_are_rejected_unless_already_running)
{
    const struct model_workload hosts = {.privileges = model_privilege_find("hostPath")};
    const struct model_workload plain = {.host_network = false};
    allocator.forbidden = model_privilege_find("hostPath") | model_privilege_find("privileged");
    ck_assert(!admit(1, &hosts, false));
    ck_assert_str_eq(reason.text, "the node forbids hostPath (agent --forbid)");
    ck_assert(admit(2, &plain, false));
    ck_assert(admit(3, &hosts, true));
}
END_TEST

START_TEST(unsupported_user_namespaces_are_rejected_with_a_reason)
{
    const struct model_workload own = {.user_namespace = true};
    ck_assert(admit(1, &own, false));
    TEXT_FORMAT(allocator.userns_problem, "Linux 5.10 is older");
    ck_assert(!admit(2, &own, false));
    ck_assert_str_eq(reason.text, "cannot use hostUsers: false: Linux 5.10 is older");
    ck_assert(admit(3, &(struct model_workload){.user_namespace = false}, false));
}
END_TEST

START_TEST(pods_are_counted)
{
    struct model_workload nothing = {.node_name = ""};
    for (uint8_t i = 0; i < 5; i++)
        ck_assert(admit(i, &nothing, false));
    ck_assert(!admit(5, &nothing, false));
    ck_assert_str_eq(reason.text, "not enough pods: the pod requests 1, 0 of 5 free");
    release(3);
    ck_assert(admit(5, &nothing, false));
}
END_TEST

START_TEST(a_missing_device_is_rejected)
{
    struct model_workload workload = {.requests = {.extended = &strange_1, .extended_count = 1}};
    ck_assert(!admit(1, &workload, false));
    ck_assert_str_eq(reason.text, "not enough amd.com/gpu: the pod requests 1, the node has 0");
}
END_TEST

/* The pod is adopted before its device plugin has registered again. */
START_TEST(a_running_pod_holds_a_device_that_appears_later)
{
    const struct model_workload user = {.requests = {.extended = &strange_1, .extended_count = 1}};
    struct wire_device_count late = {.name = BYTES("amd.com/gpu"), .count = 1};
    ck_assert(admit(1, &user, true) && admit(2, &(struct model_workload){.replicas = 1}, true));
    ck_assert(place_allocator_is_clear(&allocator, (uint8_t[16]){2}));
    place_allocator_set_devices(&allocator,
                                &(struct wire_resources){.devices = &late, .devices_count = 1});
    ck_assert(!admit(3, &user, false));
    release(1);
    ck_assert(admit(3, &user, false));
}
END_TEST

START_TEST(huge_requests_do_not_wrap)
{
    struct model_workload small = {.requests = {.cpu_milli = 1, .memory_bytes = 1}};
    struct model_workload huge = {.requests = {.cpu_milli = UINT64_MAX}};
    ck_assert(admit(1, &small, false));
    ck_assert(!admit(2, &huge, false));
    huge.requests = (struct model_requests){.memory_bytes = UINT64_MAX};
    ck_assert(!admit(2, &huge, false));
}
END_TEST

START_TEST(a_resize_never_overcommits)
{
    const struct model_workload pod = {.requests = {.cpu_milli = 1000, .memory_bytes = 400}};
    const uint8_t uid[16] = {1};
    ck_assert(admit(1, &pod, false) && admit(2, &pod, false));
    ck_assert(place_allocator_resize(&allocator, uid, 4001, 1, &reason) == PLACE_RESIZE_INFEASIBLE);
    ck_assert(place_allocator_resize(&allocator, uid, 3001, 1, &reason) == PLACE_RESIZE_DEFERRED);
    ck_assert(place_allocator_resize(&allocator, uid, 1, 601, &reason) == PLACE_RESIZE_DEFERRED);
    ck_assert(place_allocator_resize(&allocator, uid, 3000, 600, &reason) == PLACE_RESIZED);
    ck_assert(!admit(3, &pod, false) && admit(3, &pod, true));
    /* A pod can shrink on a node that is overcommitted. */
    ck_assert(place_allocator_resize(&allocator, uid, 2999, 600, &reason) == PLACE_RESIZED);
}
END_TEST

START_TEST(reserving_is_idempotent)
{
    struct model_workload small = {.requests = {.cpu_milli = 100}};
    struct model_workload large = {.requests = {.cpu_milli = 9000}};
    ck_assert(admit(1, &small, false));
    ck_assert(admit(1, &large, false)); /* The reservation does not grow. */
    ck_assert_uint_eq(allocator.cpu_milli, 100);
    release(1);
    release(1);
    release(9); /* Never reserved. */
    ck_assert_uint_eq(allocator.cpu_milli, 0);
    ck_assert_uint_eq(allocator.pods, 0);
}
END_TEST

START_TEST(running_pods_are_reserved_unconditionally)
{
    struct model_workload large = {.requests = {.cpu_milli = 3000, .memory_bytes = 2000}};
    ck_assert(admit(1, &large, true));
    ck_assert(admit(2, &large, true));
    ck_assert_uint_eq(allocator.cpu_milli, 6000);
    struct model_workload one = {.requests = {.cpu_milli = 1}};
    ck_assert(!admit(3, &one, false));
    ck_assert_str_eq(reason.text, "not enough cpu: the pod requests 1m, 0 of 4 free");
    release(1);
    ck_assert(admit(3, &one, false));
}
END_TEST

static const struct {
    const char *name;
    struct model_host_port held, asked;
    bool admitted;
} ports[] = {
    {"same port", {80, MODEL_PROTOCOL_TCP, ""}, {80, MODEL_PROTOCOL_TCP, ""}, false},
    {"another port", {80, MODEL_PROTOCOL_TCP, ""}, {81, MODEL_PROTOCOL_TCP, ""}, true},
    {"another protocol", {80, MODEL_PROTOCOL_TCP, ""}, {80, MODEL_PROTOCOL_UDP, ""}, true},
    {"another address",
     {80, MODEL_PROTOCOL_TCP, "10.0.0.1"},
     {80, MODEL_PROTOCOL_TCP, "10.0.0.2"},
     true},
    {"same address",
     {80, MODEL_PROTOCOL_TCP, "10.0.0.1"},
     {80, MODEL_PROTOCOL_TCP, "10.0.0.1"},
     false},
    {"every address, after one",
     {80, MODEL_PROTOCOL_TCP, "10.0.0.1"},
     {80, MODEL_PROTOCOL_TCP, ""},
     false},
    {"one address, after every",
     {80, MODEL_PROTOCOL_TCP, ""},
     {80, MODEL_PROTOCOL_TCP, "10.0.0.1"},
     false},
};

START_TEST(a_pod_that_cannot_start_yields_its_ports_to_other_namespaces)
{
    struct model_workload pod = {
        .namespace_name = "shop", .host_ports = &port_80, .host_ports_count = 1};
    struct model_workload other = pod;
    other.namespace_name = "bank";
    ck_assert(admit(1, &pod, false) && !admit(2, &other, false));
    ck_assert(place_allocator_yield_ports(&allocator, (uint8_t[16]){1}, true));
    ck_assert(!admit(3, &pod, false) && admit(2, &other, false));
}
END_TEST

START_TEST(host_ports)
{
    char host_ip[16]; /* The allocator must keep its own copy. */
    struct model_host_port held = ports[_i].held;
    strcpy(host_ip, held.host_ip);
    held.host_ip = host_ip;
    struct model_workload first = {.host_ports = &held, .host_ports_count = 1};
    struct model_workload second = {.host_ports = &ports[_i].asked, .host_ports_count = 1};
    ck_assert(admit(1, &first, false));
    memset(host_ip, 'x', sizeof(host_ip) - 1);
    ck_assert_msg(admit(2, &second, false) == ports[_i].admitted, "%s", ports[_i].name);
    release(1);
    ck_assert(admit(2, &second, false));
}
END_TEST

START_TEST(allocated_lists_used_resources)
{
    struct wire_node_status status;
    struct place_report out;
    struct model_workload workload = {.requests = {.cpu_milli = 7,
                                                   .memory_bytes = 8,
                                                   .ephemeral_bytes = 9,
                                                   .extended = &gpus_1,
                                                   .extended_count = 1}};
    place_allocator_report(&allocator, &out, &status);
    ck_assert_uint_eq(status.allocated.devices_count, 0);
    ck_assert(admit(1, &workload, false));
    ck_assert(admit(2, &workload, false));
    place_allocator_report(&allocator, &out, &status);
    ck_assert_uint_eq(status.allocated.cpu_milli, 14);
    ck_assert_uint_eq(status.allocated.memory_bytes, 16);
    ck_assert_uint_eq(status.allocated.ephemeral_bytes, 18);
    ck_assert_uint_eq(status.allocated.pods, 2);
    ck_assert_uint_eq(status.allocated.devices_count, 1);
    ck_assert_mem_eq(status.allocated.devices[0].name.data, "nvidia.com/gpu", 14);
    ck_assert_uint_eq(status.allocated.devices[0].count, 2);
    ck_assert_int_eq(wire_resources_validate(&status.allocated), WIRE_OK);
}
END_TEST

START_TEST(long_names_fit_the_reason)
{
    char name[PLACE_DEVICE_NAME_MAX];
    memset(name, 'x', sizeof(name) - 1);
    name[sizeof(name) - 1] = '\0';
    struct model_resource resource = {name, 1};
    struct model_workload workload = {.requests = {.extended = &resource, .extended_count = 1}};
    ck_assert(!admit(1, &workload, false));
    ck_assert_uint_le(strlen(reason.text), WIRE_DECLINE_REASON_BYTES_MAX);
}
END_TEST

/* ---- comparison with a naive model that sums a list on every call */

#define MODEL_PODS 40

struct reference_pod {
    bool booked;
    struct model_resource extended[2];
    struct model_host_port ports[2];
    struct model_workload workload;
};

static uint64_t requested(const struct model_requests *requests, const char *name)
{
    uint64_t count = 0;
    for (size_t i = 0; i < requests->extended_count; i++)
        if (string_equal(requests->extended[i].name, name))
            count += requests->extended[i].count;
    return count;
}

static void draw(struct prng *prng, struct reference_pod *pod)
{
    static const char *const names[] = {"example.com/fpga", "nvidia.com/gpu"};
    static const char *const ips[] = {"", "10.0.0.1", "10.0.0.2"};
    pod->workload = (struct model_workload){.node_name = ""};
    struct model_requests *requests = &pod->workload.requests;
    requests->cpu_milli = prng_below(prng, 3) == 0 ? 0 : prng_below(prng, 2500);
    requests->memory_bytes = prng_below(prng, 500);
    requests->ephemeral_bytes = prng_below(prng, 900);
    for (size_t i = 0; i < 2; i++)
        if (prng_below(prng, 4) == 0)
            pod->extended[requests->extended_count++] =
                (struct model_resource){names[i], 1 + prng_below(prng, 2)};
    requests->extended = pod->extended;
    size_t ports_count = prng_below(prng, 3);
    for (size_t i = 0; i < ports_count; i++)
        pod->ports[i] = (struct model_host_port){(uint16_t)(80 + prng_below(prng, 6)),
                                                 (enum model_protocol)prng_below(prng, 2),
                                                 ips[prng_below(prng, 3)]};
    pod->workload.host_ports = pod->ports;
    pod->workload.host_ports_count = ports_count;
}

static bool model_fits(const struct reference_pod pods[static MODEL_PODS],
                       const struct reference_pod *one)
{
    const struct model_requests *asked = &one->workload.requests;
    uint64_t cpu = asked->cpu_milli;
    uint64_t memory = asked->memory_bytes;
    uint64_t disk = asked->ephemeral_bytes;
    uint64_t fpga = requested(asked, "example.com/fpga");
    uint64_t gpu = requested(asked, "nvidia.com/gpu");
    uint32_t count = 1;
    for (size_t i = 0; i < MODEL_PODS; i++) {
        const struct model_workload *held = &pods[i].workload;
        if (!pods[i].booked)
            continue;
        cpu += held->requests.cpu_milli;
        memory += held->requests.memory_bytes;
        disk += held->requests.ephemeral_bytes;
        fpga += requested(&held->requests, "example.com/fpga");
        gpu += requested(&held->requests, "nvidia.com/gpu");
        count++;
        for (size_t j = 0; j < held->host_ports_count; j++)
            for (size_t k = 0; k < one->workload.host_ports_count; k++)
                if (model_host_port_conflicts(&held->host_ports[j], &one->workload.host_ports[k]))
                    return false;
    }
    /* An overcommitted resource does not block a pod that requests none of it. */
    return (cpu <= 4000 || asked->cpu_milli == 0) && (memory <= 1000 || asked->memory_bytes == 0) &&
           (disk <= 2000 || asked->ephemeral_bytes == 0) && count <= 5 &&
           (fpga <= 1 || requested(asked, "example.com/fpga") == 0) &&
           (gpu <= 4 || requested(asked, "nvidia.com/gpu") == 0);
}

START_TEST(agrees_with_a_naive_model)
{
    struct reference_pod pods[MODEL_PODS] = {{.booked = false}};
    struct prng prng;
    size_t admitted = 0;
    size_t rejected = 0;
    prng_seed(&prng, (uint64_t)_i + 1);
    for (int step = 0; step < 4000; step++) {
        uint8_t index = (uint8_t)prng_below(&prng, MODEL_PODS);
        struct reference_pod *pod = &pods[index];
        if (prng_below(&prng, 3) == 0) {
            release(index);
            pod->booked = false;
        } else if (pod->booked) {
            ck_assert(admit(index, &pod->workload, false));
        } else {
            bool force = prng_below(&prng, 50) == 0;
            draw(&prng, pod);
            bool expected = force || model_fits(pods, pod);
            ck_assert_msg(admit(index, &pod->workload, force) == expected, "step %d: %s", step,
                          reason.text);
            ck_assert_int_eq(reason.text[0] == '\0', expected && (!force || model_fits(pods, pod)));
            pod->booked = expected;
            admitted += expected;
            rejected += !expected;
        }
        ck_assert_int_eq(holds(index), pod->booked);
    }
    ck_assert_uint_gt(admitted, 100);
    ck_assert_uint_gt(rejected, 100);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("core/placement/allocator");
    TCase *tcase = tcase_create("all");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_loop_test(tcase, each_resource_is_counted, 0, (int)ARRAY_LENGTH(dimensions));
    tcase_add_test(tcase, forbidden_privileges_are_rejected_unless_already_running);
    tcase_add_test(tcase, unsupported_user_namespaces_are_rejected_with_a_reason);
    tcase_add_test(tcase, pods_are_counted);
    tcase_add_test(tcase, a_missing_device_is_rejected);
    tcase_add_test(tcase, a_running_pod_holds_a_device_that_appears_later);
    tcase_add_test(tcase, huge_requests_do_not_wrap);
    tcase_add_test(tcase, reserving_is_idempotent);
    tcase_add_test(tcase, a_resize_never_overcommits);
    tcase_add_test(tcase, running_pods_are_reserved_unconditionally);
    tcase_add_test(tcase, a_pod_that_cannot_start_yields_its_ports_to_other_namespaces);
    tcase_add_loop_test(tcase, host_ports, 0, (int)ARRAY_LENGTH(ports));
    tcase_add_test(tcase, allocated_lists_used_resources);
    tcase_add_test(tcase, long_names_fit_the_reason);
    suite_add_tcase(suite, tcase);
    TCase *laws = tcase_create("laws");
    tcase_add_checked_fixture(laws, setup, teardown);
    tcase_add_loop_test(laws, agrees_with_a_naive_model, 0, 10);
    suite_add_tcase(suite, laws);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
