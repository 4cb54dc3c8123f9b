/* Tests device discovery on fake hosts: directories with the files of the kernel, the NVIDIA driver
 * and CDI. */
#include <check.h>
#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/architecture.h"
#include "device/device.h"
#include "device/shares.h"
#include "dirtree/dirtree.h"

static char root[64];

static void make_directories(char *path)
{
    for (char *slash = strchr(path + 1, '/'); slash != NULL; slash = strchr(slash + 1, '/')) {
        *slash = '\0';
        ck_assert(mkdir(path, 0755) == 0 || errno == EEXIST);
        *slash = '/';
    }
}

static void put(const char *path, const char *text)
{
    char full[512];
    (void)snprintf(full, sizeof(full), "%s%s", root, path);
    make_directories(full);
    FILE *file = fopen(full, "w");
    ck_assert_ptr_nonnull(file);
    ck_assert(fputs(text, file) >= 0);
    ck_assert_int_eq(fclose(file), 0);
}

static void put_link(const char *path, const char *to)
{
    char full[512];
    (void)snprintf(full, sizeof(full), "%s%s", root, path);
    make_directories(full);
    ck_assert_int_eq(symlink(to, full), 0);
}

static void setup(void)
{
    (void)snprintf(root, sizeof(root), "/tmp/shoal-test-device-XXXXXX");
    ck_assert_ptr_nonnull(mkdtemp(root));
}

static void teardown(void)
{
    int dir_fd = open("/tmp", O_PATH | O_DIRECTORY);
    ck_assert_int_eq(dirtree_remove(dir_fd, root + strlen("/tmp/")), 0);
    ck_assert_int_eq(close(dir_fd), 0);
}

/* Creates two GPUs, which the kernel lists in reverse order. */
static void put_gpus(void)
{
    put("/proc/devices",
        "Character devices:\n  1 mem\n195 nvidia\n195 nvidiactl\n511 nvidia-uvm\n\n"
        "Block devices:\n  8 sd\n");
    put("/proc/driver/nvidia/version",
        "NVRM version: NVIDIA UNIX Open Kernel Module for x86_64  550.54.14  Release Build\n"
        "GCC version: gcc 12.2.0\n");
    put("/proc/driver/nvidia/gpus/0000:0a:00.0/information",
        "Model: \t\t NVIDIA A100\nIRQ:   \t\t 90\nGPU UUID: \t GPU-bbbb\nBus Type: \t PCIe\n"
        "Device Minor: \t 1\n");
    put("/proc/driver/nvidia/gpus/0000:3b:00.0/information",
        "Model: \t\t NVIDIA A100\nGPU UUID: \t GPU-????????\nDevice Minor: \t 0\n");
    put(ARCHITECTURE_LIBRARIES "/libcuda.so.550.54.14", "elf");
    put_link(ARCHITECTURE_LIBRARIES "/libcuda.so.1", "libcuda.so.550.54.14");
    put_link(ARCHITECTURE_LIBRARIES "/libcuda.so", "libcuda.so.1");
    put(ARCHITECTURE_LIBRARIES "/libnvidia-ml.so.550.54.14", "elf");
    put(ARCHITECTURE_LIBRARIES "/libc.so.6", "elf");
    put("/usr/bin/nvidia-smi", "elf");
}

static const struct device_file *file_at(const struct device_edits *edits, const char *target)
{
    for (size_t i = 0; i < edits->files_count; i++)
        if (strcmp(edits->files[i].target, target) == 0)
            return &edits->files[i];
    return NULL;
}

static const struct device_node *node_at(const struct device_edits *edits, const char *path)
{
    for (size_t i = 0; i < edits->nodes_count; i++)
        if (strcmp(edits->nodes[i].path, path) == 0)
            return &edits->nodes[i];
    return NULL;
}

START_TEST(no_devices)
{
    struct device_table table;
    device_table_find(root, &table);
    ck_assert_uint_eq(table.kinds_count, 0);
    ck_assert_str_eq(buf_text(&table.problems), "");
    device_table_fini(&table);
}
END_TEST

START_TEST(nvidia_gpus_are_found)
{
    struct device_table table;
    put_gpus();
    device_table_find(root, &table);
    const struct device_kind *gpus = device_table_get(&table, "nvidia.com/gpu");
    ck_assert_ptr_nonnull(gpus);
    ck_assert_str_eq(buf_text(&table.problems), "");
    ck_assert_uint_eq(gpus->count, 2);
    ck_assert_str_eq(gpus->items[0].listed_name, "0000:3b:00.0"); /* Its UUID is not known yet. */
    ck_assert_str_eq(gpus->items[1].listed_name, "GPU-bbbb");
    ck_assert_str_eq(gpus->list_variable, "NVIDIA_VISIBLE_DEVICES");
    /* Each GPU includes only its own device file. */
    ck_assert_uint_eq(gpus->items[1].edits.nodes_count, 1);
    const struct device_node *own = node_at(&gpus->items[1].edits, "/dev/nvidia1");
    ck_assert(own != NULL && own->major == 195 && own->minor == 1 && !own->block);
    const struct device_node *memory = node_at(&gpus->common, "/dev/nvidia-uvm");
    ck_assert(memory != NULL && memory->major == 511 && memory->minor == 0);
    ck_assert_ptr_null(node_at(&gpus->common, "/dev/nvidia0"));
    /* All names of the library resolve to the same file. */
    static const char *const names[] = {"libcuda.so", "libcuda.so.1", "libcuda.so.550.54.14"};
    for (size_t i = 0; i < 3; i++) {
        const struct device_file *file = file_at(&gpus->common, names[i]);
        ck_assert(file != NULL && file->library);
        ck_assert_ptr_nonnull(strstr(file->source, "/libcuda.so.550.54.14"));
    }
    ck_assert_ptr_nonnull(file_at(&gpus->common, "libnvidia-ml.so.550.54.14"));
    ck_assert_ptr_null(file_at(&gpus->common, "libc.so.6"));
    ck_assert_ptr_nonnull(file_at(&gpus->common, "/usr/bin/nvidia-smi"));
    device_table_fini(&table);
}
END_TEST

START_TEST(a_gpu_stays_held_when_its_uuid_appears)
{
    struct device_table before, after;
    struct device_share *first = NULL, *second = NULL;
    put_gpus();
    device_table_find(root, &before);
    ck_assert_uint_eq(device_choose(&before.kinds[0], 1, NULL, 0, 1, &before.arena, &first), 1);
    put("/proc/driver/nvidia/gpus/0000:3b:00.0/information",
        "GPU UUID: \t GPU-aaaa\nDevice Minor: \t 0\n");
    device_table_find(root, &after);
    ck_assert_uint_eq(device_choose(&after.kinds[0], 1, &first->name, 1, 2, &after.arena, &second),
                      1);
    ck_assert_str_eq(first->device->edits.nodes[0].path, "/dev/nvidia0");
    ck_assert_str_eq(second->device->edits.nodes[0].path, "/dev/nvidia1");
    device_table_fini(&before);
    device_table_fini(&after);
}
END_TEST

START_TEST(missing_components_are_reported)
{
    struct device_table table;
    put_gpus();
    put("/proc/driver/nvidia/version", "NVRM version: NVIDIA UNIX x86_64 Kernel Module  535.1.2\n");
    put("/proc/devices", "Character devices:\n195 nvidia-frontend\n");
    device_table_find(root, &table);
    ck_assert_uint_eq(device_table_get(&table, "nvidia.com/gpu")->count, 2);
    ck_assert_ptr_nonnull(strstr(buf_text(&table.problems), "modprobe nvidia-uvm"));
    ck_assert_ptr_nonnull(strstr(buf_text(&table.problems), "running driver (535.1.2)"));
    device_table_fini(&table);
}
END_TEST

START_TEST(cdi_devices_are_found)
{
    struct device_table table;
    put("/usr/lib/libexample.so.2", "elf");
    put("/etc/cdi/example.yaml",
        "cdiVersion: 0.6.0\nkind: example.com/fpga\ncontainerEdits:\n  env: [EXAMPLE=yes]\n"
        "  deviceNodes: [{path: /dev/control, type: c, major: 240, minor: 9}]\n"
        "  mounts: [{hostPath: /usr/lib/libexample.so.2, containerPath: "
        "/usr/lib/libexample.so.2}]\n"
        "devices:\n"
        "- name: '0'\n  containerEdits: {deviceNodes: [{path: /dev/f0, type: c, major: 240, minor: "
        "0}]}\n"
        "- name: '1'\n  containerEdits: {deviceNodes: [{path: /dev/f1, type: b, major: 240, minor: "
        "1,"
        " fileMode: 0640, gid: 44}]}\n"
        "- name: uuid-of-1\n  containerEdits: {deviceNodes: [{path: /dev/f1, type: b, major: 240,"
        " minor: 1}]}\n"
        "- name: all\n  containerEdits: {deviceNodes: [{path: /dev/f0, type: c, major: 240, minor: "
        "0},"
        " {path: /dev/f1, type: b, major: 240, minor: 1}]}\n");
    put("/run/cdi/more.json",
        "{\"cdiVersion\": \"0.6.0\", \"kind\": \"example.com/fpga\", \"devices\": [{\"name\": "
        "\"2\","
        " \"containerEdits\": {\"deviceNodes\": [{\"path\": \"/dev/f2\", \"type\": \"c\","
        " \"major\": 240, \"minor\": 2}]}}]}");
    device_table_find(root, &table);
    ck_assert_str_eq(buf_text(&table.problems), "");
    ck_assert_uint_eq(table.kinds_count, 1);
    const struct device_kind *fpgas = device_table_get(&table, "example.com/fpga");
    ck_assert(fpgas != NULL && fpgas->count == 3);
    ck_assert_str_eq(fpgas->items[0].name, "2");
    ck_assert_str_eq(fpgas->items[2].name, "1");
    const struct device_node *second = &fpgas->items[2].edits.nodes[0];
    ck_assert(second->block && second->gid == 44 && second->mode == 0640);
    ck_assert_str_eq(fpgas->common.variables[0].value, "yes");
    ck_assert(file_at(&fpgas->common, "libexample.so.2")->library);
    device_table_fini(&table);
}
END_TEST

static const char *const bad_files[] = {
    "kind: example.com/x\ndevices: [", /* Invalid YAML. */
    "kind: nonsense\n",
    "kind: example.com/x\ncontainerEdits: {deviceNodes: [{path: /etc/passwd}]}\n",
    "kind: example.com/x\ncontainerEdits: {deviceNodes: [{path: /dev/../etc/x, type: c, major: "
    "1}]}\n",
    "kind: example.com/x\ncontainerEdits: {deviceNodes: [{path: /dev/missing}]}\n",
    "kind: example.com/x\ncontainerEdits: {mounts: [{hostPath: relative, containerPath: /x}]}\n",
    "kind: example.com/x\ncontainerEdits: {mounts: [{hostPath: /missing, containerPath: /x}]}\n",
    "kind: example.com/x\ncontainerEdits: {env: [NOTHING]}\n",
};

START_TEST(a_bad_file_affects_only_its_own_devices)
{
    struct device_table table;
    put("/etc/cdi/bad.yaml", bad_files[_i]);
    put("/etc/cdi/good.yaml",
        "kind: example.com/good\ndevices: [{name: a, containerEdits: {env: [A=1]}}]\n");
    device_table_find(root, &table);
    ck_assert_ptr_nonnull(strstr(buf_text(&table.problems), "/etc/cdi/bad.yaml: "));
    ck_assert_uint_eq(device_table_get(&table, "example.com/good")->count, 1);
    const struct device_kind *bad = device_table_get(&table, "example.com/x");
    ck_assert(bad == NULL || bad->count == 0);
    device_table_fini(&table);
}
END_TEST

START_TEST(libraries_are_mounted_in_the_image_search_path)
{
    char first[512], second[512];
    const char *const layers[] = {first, second};
    put("/first/etc/x", "");
    put("/second" ARCHITECTURE_LIBRARIES "/libc.so.6", "");
    (void)snprintf(first, sizeof(first), "%s/first", root);
    (void)snprintf(second, sizeof(second), "%s/second", root);
    ck_assert_str_eq(device_library_dir(layers, 2), ARCHITECTURE_LIBRARIES);
    ck_assert_str_eq(device_library_dir(layers, 1), "/usr/lib64");
}
END_TEST

START_TEST(exceeded_limits_are_reported)
{
    struct device_table table;
    struct buf text = BUF_INIT;
    char path[64];
    buf_append_text(&text, "kind: example.com/x\ncontainerEdits:\n  env:\n");
    for (int i = 0; i < DEVICE_EDITS_MAX + 2; i++)
        buf_printf(&text, "  - V%d=1\n", i);
    buf_append_text(&text, "devices:\n");
    for (int i = 0; i <= DEVICE_ITEMS_MAX; i++)
        buf_printf(&text, "- {name: d%d, containerEdits: {env: [D=%d]}}\n", i, i);
    put("/etc/cdi/a.yaml", buf_text(&text));
    for (int i = 0; i < 64; i++) {
        (void)snprintf(path, sizeof(path), "/etc/cdi/b%d.yaml", i);
        put(path, "kind: example.com/y\n");
    }
    device_table_find(root, &table);
    const char *problems = buf_text(&table.problems);
    ck_assert_ptr_nonnull(strstr(problems, "first 128 environment variables"));
    ck_assert_ptr_nonnull(strstr(problems, "a.yaml: only the first 256 devices"));
    ck_assert_ptr_nonnull(strstr(problems, "/etc/cdi: only the first 64 files"));
    ck_assert_uint_eq(device_table_get(&table, "example.com/x")->count, DEVICE_ITEMS_MAX);
    device_table_fini(&table);
    buf_fini(&text);
}
END_TEST

static const struct {
    uint32_t shares;
    const char *held[3];
    size_t needed;
    const char *chosen;
} choices[] = {
    {1, {"x/gpu=a"}, 2, "x/gpu=ab "},
    {2, {NULL}, 9, "x/gpu=a::0 x/gpu=ab::0 x/gpu=a::1 x/gpu=ab::1 "},
    {3, {"x/gpu=a::1", "x/gpu=a::1", "y/gpu=ab::0"}, 2, "x/gpu=ab::0 x/gpu=a::0 "},
    /* The number of shares has changed while pods hold some. */
    {2, {"x/gpu=a"}, 3, "x/gpu=ab::0 x/gpu=ab::1 "},
    {1, {"x/gpu=a::3"}, 2, "x/gpu=ab "},
    {2, {"x/gpu=a::5", "x/gpu=a::6", "x/gpu=ab::0"}, 2, "x/gpu=ab::1 "},
};

START_TEST(shares_come_from_the_least_used_device)
{
    struct device items[] = {{.name = "a"}, {.name = "ab"}};
    const struct device_kind kind = {.name = "x/gpu", .items = items, .count = 2};
    struct device_share *chosen = NULL;
    struct buf names = BUF_INIT;
    struct arena arena;
    size_t held_count = 0;
    while (held_count < 3 && choices[_i].held[held_count] != NULL)
        held_count++;
    arena_init(&arena, 0);
    const size_t count = device_choose(&kind, choices[_i].shares, choices[_i].held, held_count,
                                       choices[_i].needed, &arena, &chosen);
    for (size_t i = 0; i < count; i++)
        buf_printf(&names, "%s ", chosen[i].name);
    ck_assert_str_eq(buf_text(&names), choices[_i].chosen);
    buf_fini(&names);
    arena_fini(&arena);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("node/device");
    TCase *cases = tcase_create("device");
    tcase_add_checked_fixture(cases, setup, teardown);
    tcase_add_test(cases, no_devices);
    tcase_add_test(cases, nvidia_gpus_are_found);
    tcase_add_test(cases, a_gpu_stays_held_when_its_uuid_appears);
    tcase_add_test(cases, missing_components_are_reported);
    tcase_add_test(cases, cdi_devices_are_found);
    tcase_add_loop_test(cases, a_bad_file_affects_only_its_own_devices, 0,
                        (int)(sizeof(bad_files) / sizeof(bad_files[0])));
    tcase_add_test(cases, libraries_are_mounted_in_the_image_search_path);
    tcase_add_test(cases, exceeded_limits_are_reported);
    tcase_add_loop_test(cases, shares_come_from_the_least_used_device, 0,
                        (int)(sizeof(choices) / sizeof(choices[0])));
    suite_add_tcase(suite, cases);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
