/* Tests the messages of device plugins, their registration, and allocations. The plugin here has no
 * streams; tests/release/device-plugin runs one that has. */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/text.h"
#include "device/plugins.h"
#include "grpc/socket.h"
#include "model/encoding/protobuf.h"
#include "src/node/device/plugin_messages.h"
#include "src/node/device/plugins_internal.h"

static struct device_table table;
static struct buf message;

static void setup(void)
{
    table = (struct device_table){.problems = BUF_INIT};
    arena_init(&table.arena, SIZE_MAX);
    message = BUF_INIT;
}

static void teardown(void)
{
    device_table_fini(&table);
    buf_fini(&message);
}

/* Appends a field that holds a message of up to three strings, or only its fields if `number` is 0.
 */
static void put(struct buf *out, uint32_t number, const char *a, const char *b, const char *c)
{
    const char *strings[] = {a, b, c};
    buf_auto_t inner = BUF_INIT;
    for (uint32_t i = 0; i < 3 && strings[i] != NULL; i++)
        model_protobuf_put_bytes(i + 1, bytes_of_string(strings[i]), number != 0 ? &inner : out);
    if (number != 0)
        model_protobuf_put_bytes(number, bytes_of_buf(&inner), out);
}

static const char *const bad_registrations[][3] = {
    {"v1alpha", "a.sock", "a.example/b"},
    {"v1beta1", "../a.sock", "a.example/b"},
    {"v1beta1", "", "a.example/b"},
    {"v1beta1", "a.sock", "cpu"},
    {"v1beta1", "a.sock", "a.example/b\nc.example/d"},
};

START_TEST(bad_registrations_are_rejected)
{
    struct plugin_registration registration;
    put(&message, 0, bad_registrations[_i][0], bad_registrations[_i][1], bad_registrations[_i][2]);
    ck_assert_int_eq(
        plugin_read_registration(bytes_of_buf(&message), &table.arena, &registration, &ERROR_INIT),
        -1);
}
END_TEST

START_TEST(only_healthy_devices_are_offered_and_each_once)
{
    struct device_kind kind = {.items = NULL};
    put(&message, 1, "0", "Unhealthy", NULL);
    put(&message, 9, "unknown field", NULL, NULL);
    for (int i = 0; i < 1000; i++) {
        char id[12];
        TEXT_FORMAT(id, "%d", i / 2);
        put(&message, 1, id, "Healthy", NULL);
    }
    ck_assert_int_eq(plugin_read_devices(bytes_of_buf(&message), &table.arena, &kind, &ERROR_INIT),
                     0);
    ck_assert_uint_eq(device_kind_offered_count(&kind), DEVICE_ITEMS_MAX - 1);
    ck_assert_str_eq(kind.items[2].name, "2");
}
END_TEST

static void add_gpu(const char *kind, enum device_source source, const char *name, uint32_t minor)
{
    struct device *device = device_add(&table, device_kind_add(&table, kind, source), name);
    device_edits_node(&table.arena, &device->edits,
                      (struct runtime_device){.path = name, .major = 195, .minor = minor});
}

START_TEST(an_allocation_becomes_edits)
{
    buf_auto_t container = BUF_INIT;
    struct device_edits edits = {.nodes = NULL};
    struct error error = ERROR_INIT;
    add_gpu("a.example/gpu", DEVICE_SOURCE_CDI, "x", 0);
    add_gpu("a.example/gpu", DEVICE_SOURCE_CDI, "y", 1);
    put(&container, 1, "NAME", "a=b", NULL);
    put(&container, 2, "/data", "/tmp", NULL);
    put(&container, 3, "/dev/sink", "/dev/null", "r");
    put(&container, 4, "other", "ignored", NULL);
    put(&container, 4, "cdi.k8s.io/a", "a.example/gpu=x", NULL);
    put(&container, 5, _i == 0 ? "a.example/gpu=y" : "a.example/gpu=z", NULL, NULL);
    model_protobuf_put_bytes(1, bytes_of_buf(&container), &message);
    (void)plugin_read_allocation(bytes_of_buf(&message), &table, &table.arena, &edits, &error);
    ck_assert_str_eq(error.message, _i == 0 ? "" : "no CDI file defines a.example/gpu=z");
    ck_assert_str_eq(edits.variables[0].value, "a=b");
    ck_assert(edits.files_count == 1 && edits.files[0].writable);
    ck_assert(edits.nodes[0].major == 1 && edits.nodes[0].minor == 3 && edits.nodes[0].read_only);
    ck_assert_uint_eq(edits.nodes_count, _i == 0 ? 3 : 2);
}
END_TEST

/* The CDI file names the whole GPU only by its index. */
START_TEST(the_devices_of_nvidia_follow_the_other_sources)
{
    struct device_gpu gpu = {.uuid = "GPU-1", .node = {.major = 195, .minor = 1}};
    struct device items[] = {{.name = "GPU-1::3"},
                             {.name = "MIG-a"},
                             {.name = "GPU-1::4", .problem = "own"},
                             {.name = "GPU-2"}};
    struct device_plugins all = {
        .entries = {{.resource = "nvidia.com/shared",
                     .kind = {"nvidia.com/shared", DEVICE_SOURCE_PLUGIN, NULL, items, 4}}}};
    table.gpus = &gpu;
    table.gpus_count = 1;
    add_gpu("nvidia.com/gpu", DEVICE_SOURCE_CDI, "0", 0);
    add_gpu("nvidia.com/gpu", DEVICE_SOURCE_CDI, "1", 1);
    add_gpu("nvidia.com/gpu", DEVICE_SOURCE_CDI, "MIG-a", 2);
    for (int i = 0; i < 3; i++) {
        table.kinds[0].items[1].problem = i == 1 ? "failed" : NULL;
        device_plugins_publish(&all, &table);
        ck_assert(items[0].edits.nodes_count == 1 && items[0].edits.nodes[0].minor == 1);
        ck_assert(items[1].edits.nodes_count == 1 && items[1].edits.nodes[0].minor == 2);
        ck_assert_pstr_eq(items[0].problem, i == 1 ? "failed" : NULL);
        ck_assert_str_eq(items[2].problem, "own");
        ck_assert_uint_eq(items[3].edits.nodes_count, 0);
    }
}
END_TEST

/* ---- With a plugin */

static uv_loop_t loop;
static struct device_plugins *plugins;
static struct buf methods;
static unsigned events_count;
static size_t offered_max, nodes_max;

static int serve(void *user, const char *method, struct bytes request, struct buf *response,
                 struct error *error)
{
    buf_append_text(&methods, strrchr(method, '/'));
    if (strstr(method, "Options") != NULL)
        model_protobuf_put_number(1, 1, response);
    else if (strstr(method, "ListAndWatch") != NULL)
        put(response, 1, "GPU-1", "Healthy", NULL);
    else if (strstr(method, "Allocate") != NULL)
        put(response, 1, NULL, NULL, NULL);
    return 0;
}

static void on_devices(void *user)
{
    device_plugins_publish(plugins, &table);
    const struct device_kind *kind = device_table_get(&table, "nvidia.com/gpu");
    offered_max += device_kind_offered_count(kind);
    nodes_max += device_is_offered(&kind->items[0]) ? kind->items[0].edits.nodes_count : 0;
    events_count++;
}

static void on_allocation(void *user)
{
    events_count++;
}

static void ignore_message(void *user, struct bytes response)
{
}

static void await_events(unsigned count)
{
    while (events_count < count)
        uv_run(&loop, UV_RUN_ONCE);
}

static void count_holder(void *count, struct device_holder holder)
{
    *(size_t *)count += holder.names_count;
}

static size_t reserved_from(const char *pod_id)
{
    size_t count = 0;
    device_plugins_each_reservation(plugins, pod_id, count_holder, &count);
    return count;
}

static void check_allocation(void)
{
    const struct device_kind *kind = device_table_get(&table, "nvidia.com/gpu");
    const struct device_share share = {&kind->items[0], "nvidia.com/gpu=GPU-1"};
    const struct device_request request = {"pod", 0, kind, &share, 1};
    struct device_edits edits = {.nodes = NULL};
    struct error error = ERROR_INIT;
    device_edits_merge(&table.arena, &edits, &table.kinds[0].items[0].edits);
    for (int i = 0; i < 4; i++) {
        if (i == 2)
            await_events(3);
        ck_assert_int_eq(
            device_plugins_allocate(plugins, &table, &request, &table.arena, &edits, &ERROR_INIT),
            i / 2);
    }
    edits = (struct device_edits){.nodes = NULL};
    ck_assert_int_eq(
        device_plugins_allocate(plugins, &table, &request, &table.arena, &edits, &error), -1);
    ck_assert_ptr_nonnull(strstr(error.message, "the device files of GPU-1 are unknown"));
    ck_assert_str_eq(buf_text(&methods),
                     "/GetDevicePluginOptions/ListAndWatch/Allocate/PreStartContainer");
    ck_assert(reserved_from("pod") == 0 && reserved_from("other") == 1);
    device_plugins_release(plugins, "pod");
    ck_assert_uint_eq(reserved_from("other"), 0);
}

/* The plugin is called once for each restart, and only for its own devices. */
static void check_restarts(void)
{
    const char *names[] = {"a.example/b=GPU-1", "nvidia.com/gpu=GPU-1::2"};
    struct device_holder holder = {.names = names, .names_count = 1};
    buf_clear(&methods);
    ck_assert_int_eq(device_plugins_pre_start(plugins, "pod", 0, &holder, &ERROR_INIT), 0);
    holder.names_count = 2;
    for (int i = 0; i < 2; i++) {
        ck_assert_int_eq(device_plugins_pre_start(plugins, "pod", 0, &holder, &ERROR_INIT), -1);
        ck_assert_uint_eq(reserved_from("other"), 0);
        await_events(events_count + 1);
        ck_assert_int_eq(device_plugins_pre_start(plugins, "pod", 0, &holder, &ERROR_INIT), 0);
    }
    ck_assert_str_eq(buf_text(&methods), "/PreStartContainer/PreStartContainer");
}

START_TEST(a_plugin_overrides_discovery_even_across_a_restart)
{
    const struct device_plugins_callbacks callbacks = {NULL, on_devices, on_allocation};
    char root[] = "/tmp/shoal-plugins-XXXXXX", dir[64], own[96], kubelet[96];
    struct device_plugins *second;
    struct grpc_server *server;
    ck_assert(mkdtemp(root) != NULL && uv_loop_init(&loop) == 0);
    TEXT_FORMAT(dir, "%s/plugins", root);
    TEXT_FORMAT(own, "%s/gpu.sock", dir);
    TEXT_FORMAT(kubelet, "%s/kubelet.sock", dir);
    add_gpu("nvidia.com/gpu", DEVICE_SOURCE_DRIVER, "GPU-1", 0);
    ck_assert_int_eq(device_plugins_open(&loop, dir, &callbacks, &plugins, &ERROR_INIT), 0);
    ck_assert_int_eq(device_plugins_open(&loop, dir, &callbacks, &second, &ERROR_INIT), -1);
    ck_assert_int_eq(grpc_server_open(&loop, own, serve, NULL, &server, &ERROR_INIT), 0);
    put(&message, 0, "v1beta1", "gpu.sock", "nvidia.com/gpu");
    (void)grpc_call(&loop, &(struct grpc_call_options){kubelet, "/v1beta1.Registration/Register",
                                                       bytes_of_buf(&message),
                                                       .on_message = ignore_message});
    await_events(2); /* The list, and the end of its stream. */
    ck_assert(offered_max == 1 && nodes_max == 1);
    check_allocation();
    check_restarts();

    device_plugins_close(plugins);
    ck_assert_int_eq(device_plugins_open(&loop, dir, &callbacks, &plugins, &ERROR_INIT), 0);
    device_plugins_publish(plugins, &table);
    ck_assert_uint_eq(device_kind_offered_count(device_table_get(&table, "nvidia.com/gpu")), 0);
    ck_assert_int_eq(access(own, F_OK), -1);
    device_plugins_close(plugins);
    grpc_server_close(server);
    uv_run(&loop, UV_RUN_DEFAULT);
    ck_assert_int_eq(uv_loop_close(&loop), 0);
    device_plugins_purge(dir);
    ck_assert_int_eq(access(root, F_OK), -1);
    buf_fini(&methods);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("node/device/plugins");
    TCase *tcase = tcase_create("plugins");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_set_timeout(tcase, 30);
    tcase_add_loop_test(tcase, bad_registrations_are_rejected, 0, ARRAY_LENGTH(bad_registrations));
    tcase_add_test(tcase, only_healthy_devices_are_offered_and_each_once);
    tcase_add_loop_test(tcase, an_allocation_becomes_edits, 0, 2);
    tcase_add_test(tcase, the_devices_of_nvidia_follow_the_other_sources);
    tcase_add_test(tcase, a_plugin_overrides_discovery_even_across_a_restart);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
