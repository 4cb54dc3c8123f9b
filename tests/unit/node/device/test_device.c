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
#include "base/array.h"
#include "base/text.h"
#include "device/device.h"
#include "device/device_choice.h"
#include "device/gpu_labels.h"
#include "device/whole_gpus.h"
#include "dirtree/dirtree.h"

#define GPU_3B "/proc/driver/nvidia/gpus/0000:3b:00.0/information"
#define GPU_0A "/proc/driver/nvidia/gpus/0000:0a:00.0/information"

static char root[64];
static struct device_table table;
static bool has_table;
static struct buf text;

static void make_directories(char *path)
{
    for (char *slash = strchr(path + 1, '/'); slash != NULL; slash = strchr(slash + 1, '/')) {
        *slash = '\0';
        ck_assert(mkdir(path, 0755) == 0 || errno == EEXIST);
        *slash = '/';
    }
}

static void put(const char *path, const char *contents)
{
    char full[512];
    TEXT_FORMAT(full, "%s%s", root, path);
    make_directories(full);
    FILE *file = fopen(full, "w");
    ck_assert_ptr_nonnull(file);
    ck_assert(fputs(contents, file) >= 0);
    ck_assert_int_eq(fclose(file), 0);
}

static void put_link(const char *path, const char *to)
{
    char full[512];
    TEXT_FORMAT(full, "%s%s", root, path);
    make_directories(full);
    ck_assert_int_eq(symlink(to, full), 0);
}

static void put_script(const char *path, const char *body)
{
    char full[512];
    buf_clear(&text);
    buf_printf(&text, "#!/bin/sh\nPATH=/usr/bin:/bin; cd %s\n%s\n", root, body);
    put(path, buf_text(&text));
    TEXT_FORMAT(full, "%s%s", root, path);
    ck_assert_int_eq(chmod(full, 0755), 0);
}

static void drop(const char *path)
{
    char full[512];
    TEXT_FORMAT(full, "%s%s", root, path);
    ck_assert_int_eq(unlink(full), 0);
}

static void setup(void)
{
    TEXT_FORMAT(root, "/tmp/shoal-test-device-XXXXXX");
    ck_assert_ptr_nonnull(mkdtemp(root));
    put_script("/modprobe", "exit 1"); /* Never the real one. */
    ck_assert_int_eq(setenv("PATH", root, 1), 0);
}

static void teardown(void)
{
    if (has_table)
        device_table_fini(&table);
    has_table = false;
    buf_fini(&text);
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
    put(ARCHITECTURE_LIBRARIES "/libnvidia-ml.so.550.54.14", "elf");
    put(ARCHITECTURE_LIBRARIES "/libc.so.6", "elf");
    put(ARCHITECTURE_LIBRARIES "/libnvidia-ml.so.535.1.2", "elf");
    put("/lib/firmware/nvidia/550.54.14/gsp_ga10x.bin", "elf");
    put("/lib/firmware/nvidia/535.1.2/gsp_ga10x.bin", "elf");
    put_script("/usr/bin/nvidia-smi", "cat smi-output");
}

static const struct runtime_file *file_at(const struct device_edits *edits, const char *target)
{
    for (size_t i = 0; i < edits->files_count; i++)
        if (string_equal(edits->files[i].target, target))
            return &edits->files[i];
    return NULL;
}

static const struct runtime_device *node_at(const struct device_edits *edits, const char *path)
{
    for (size_t i = 0; i < edits->nodes_count; i++)
        if (string_equal(edits->nodes[i].path, path))
            return &edits->nodes[i];
    return NULL;
}

static void scan_to(enum device_scan_depth depth)
{
    struct device_table next;
    device_table_find(root, has_table ? &table : NULL, depth, &next);
    if (has_table)
        device_table_fini(&table);
    table = next;
    has_table = true;
}

/* Scans the host, as the agent does at startup and then while pods have GPUs. */
static void scan(void)
{
    scan_to(has_table ? DEVICE_SCAN_CHECK : DEVICE_SCAN_FIRST);
}

static const char *problems(void)
{
    buf_clear(&text);
    device_table_explain(&table, &text);
    return buf_text(&text);
}

#define assert_problem(part) ck_assert_msg(strstr(problems(), part) != NULL, "got: %s", problems())

static const struct device_kind *gpus(void)
{
    return device_table_get(&table, "nvidia.com/gpu");
}

/* Returns the names of the devices that a pod can get. */
static const char *free_names(const struct device_kind *kind, const struct device_holder *holder)
{
    struct device_share *chosen = NULL;
    const size_t count = device_choose(kind, 1, holder, holder != NULL, 99, &table.arena, &chosen);
    buf_clear(&text);
    for (size_t i = 0; i < count; i++)
        buf_printf(&text, "%s%s", i > 0 ? " " : "", chosen[i].device->name);
    return buf_text(&text);
}

/* Gives the first `count` devices to a container. The result lasts as long as `arena`. */
static struct device_holder take(const struct device_kind *kind, size_t count, struct arena *arena,
                                 struct device_edits *ret_edits)
{
    struct device_share *chosen = NULL;
    const char **names = arena_alloc(arena, count, sizeof(*names));
    ck_assert_uint_eq(device_choose(kind, 1, NULL, 0, count, arena, &chosen), count);
    for (size_t i = 0; i < count; i++)
        names[i] = chosen[i].name;
    *ret_edits = (struct device_edits){.nodes = NULL};
    device_shares_edits(kind, chosen, count, arena, ret_edits);
    return (struct device_holder){names, count, ret_edits->nodes, ret_edits->nodes_count};
}

START_TEST(no_devices)
{
    scan();
    ck_assert_uint_eq(table.kinds_count, 0);
    ck_assert_str_eq(problems(), "");
}
END_TEST

START_TEST(nvidia_gpus_are_found)
{
    struct device_edits edits;
    put_gpus();
    put("/proc/driver/nvidia/gpus/0000:4c:00.0/information",
        "Device Minor: 2\nGPU Excluded:\t Yes\n");
    scan();
    ck_assert_str_eq(problems(), "");
    ck_assert_str_eq(free_names(gpus(), NULL), "0000:3b:00.0 0000:0a:00.0");
    ck_assert_str_eq(table.gpus[0].model, "NVIDIA A100");
    (void)take(gpus(), 2, &table.arena, &edits);
    ck_assert_str_eq(edits.variables[0].name, "NVIDIA_VISIBLE_DEVICES");
    ck_assert_str_eq(edits.variables[0].value, "0000:3b:00.0,GPU-bbbb"); /* One has no UUID yet. */
    (void)take(gpus(), 1, &table.arena, &edits);
    const struct runtime_device *own = node_at(&edits, "/dev/nvidia0");
    ck_assert(own != NULL && own->major == 195 && own->minor == 0 && !own->block);
    const struct runtime_device *memory = node_at(&edits, "/dev/nvidia-uvm");
    ck_assert(memory != NULL && memory->major == 511 && memory->minor == 0);
    ck_assert_ptr_null(node_at(&edits, "/dev/nvidia1"));
    /* All names of the library resolve to the same file, although the host has no libcuda.so. */
    static const char *const names[] = {"libcuda.so", "libcuda.so.1", "libcuda.so.550.54.14"};
    for (size_t i = 0; i < 3; i++) {
        const struct runtime_file *file = file_at(&edits, names[i]);
        ck_assert(file != NULL && file->is_library && !file->writable);
        ck_assert_ptr_nonnull(strstr(file->source, "/libcuda.so.550.54.14"));
    }
    ck_assert_ptr_nonnull(file_at(&edits, "libnvidia-ml.so.550.54.14"));
    ck_assert_ptr_nonnull(file_at(&edits, "/usr/bin/nvidia-smi"));
    ck_assert_ptr_nonnull(file_at(&edits, "/lib/firmware/nvidia/550.54.14/gsp_ga10x.bin"));
    ck_assert_uint_eq(edits.files_count, 6);
    put("/run/nvidia-fabricmanager/socket", "");
    scan();
    ck_assert_ptr_nonnull(file_at(gpus()->items[0].common, "/run/nvidia-fabricmanager/socket"));
}
END_TEST

#define NODE(path, major, minor)                                                                   \
    "{path: /dev/" path ", type: c, major: " #major ", minor: " #minor "}"
#define DEVICE(name, nodes) "- {name: '" name "', containerEdits: {deviceNodes: [" nodes "]}}\n"
#define NVIDIA0             NODE("nvidia0", 195, 0)
#define NVIDIA1             NODE("nvidia1", 195, 1)
#define SLICE(name, cap)    DEVICE(name, NVIDIA0 "," NODE("nvidia-caps/nvidia-cap" #cap, 508, cap))
#define NVIDIA_SPEC         "kind: nvidia.com/gpu\ndevices:\n"

/* Each happens while a pod holds the GPU with minor number 0. */
static const struct {
    const char *path, *contents, *free;
} renames[] = {
    {GPU_3B, "GPU UUID: GPU-aaaa\nDevice Minor: 0\n", "0000:0a:00.0"},
    {"/run/cdi/a.yaml", NVIDIA_SPEC DEVICE("0", NVIDIA1) DEVICE("1", NVIDIA0), "0"},
    {"/run/cdi/a.yaml",
     NVIDIA_SPEC DEVICE("GPU-aaaa", NVIDIA0 "," NODE("dri/card0", 226, 0))
         DEVICE("GPU-bbbb", NVIDIA1),
     "GPU-bbbb"},
};

START_TEST(a_gpu_stays_held_under_another_name)
{
    struct arena arena;
    struct device_edits edits;
    arena_init(&arena, 0);
    put_gpus();
    scan();
    const struct device_holder holder = take(gpus(), 1, &arena, &edits);
    put(renames[_i].path, renames[_i].contents);
    scan();
    ck_assert_uint_eq(device_kind_offered_count(gpus()), 2);
    ck_assert_str_eq(free_names(gpus(), &holder), renames[_i].free);
    arena_fini(&arena);
}
END_TEST

#define SMI_ROW ", 1, 2, 3, Disabled\n"

/* Each happens after a scan that found two healthy GPUs. NULL contents remove the file. */
static const struct {
    const char *path, *contents, *free, *problem;
} faults[] = {
    {"/proc/devices", "Character devices:\n195 nvidia-frontend\n", "",
     "2 nvidia.com/gpu are unavailable: CUDA needs the kernel module nvidia-uvm"},
    {"/proc/driver/nvidia/version", "NVRM version: NVIDIA UNIX x86_64 Kernel Module  535.1.2\n", "",
     "running driver (535.1.2)"},
    {ARCHITECTURE_LIBRARIES "/libcuda.so.550.54.14", NULL, "", "are not installed"},
    {GPU_3B, NULL, "0000:0a:00.0",
     "nvidia.com/gpu 0000:3b:00.0 is unavailable: it has disappeared"},
    {"/smi-output",
     "Unable to determine the device handle for GPU0000:3B:00.0: Unknown "
     "Error\n00000000:0A:00.0" SMI_ROW,
     "0000:0a:00.0", "0000:3b:00.0 is unavailable: nvidia-smi reports"},
    {"/smi-output", "00000000:0A:00.0, [GPU requires reset], 2, 3, Disabled\n", "0000:3b:00.0",
     "0000:0a:00.0 is unavailable: nvidia-smi reports"},
    {"/smi-output", "00000000:3B:00.0" SMI_ROW "00000000:0A:00.0, [N/A], 2, 3, Enabled\n",
     "0000:3b:00.0", "MIG mode"},
    /* The following outputs are from users' reports. Some drivers stop at the GPU that is lost. */
    {"/smi-output", "Unable to determine the device handle for GPU 0000:3B:00.0: Unknown Error\n",
     "0000:0a:00.0", "0000:3b:00.0 is unavailable: nvidia-smi reports"},
    {"/smi-output", "Unable to determine the device handle for gpu 0000:3B:00.0: Not Found\n",
     "0000:0a:00.0", "0000:3b:00.0 is unavailable: nvidia-smi reports"},
    {"/smi-output", "Unable to detect the device handle for GPU0000:3B:00.0: Unknown Error\n",
     "0000:0a:00.0", "0000:3b:00.0 is unavailable: nvidia-smi reports"},
    {"/smi-output", "00000000:0A:00.0" SMI_ROW, "0000:0a:00.0",
     "0000:3b:00.0 is unavailable: nvidia-smi does not list it"},
    {"/usr/bin/nvidia-smi", "#!/bin/sh\necho No devices were found; exit 6\n", "",
     "2 nvidia.com/gpu are unavailable: nvidia-smi does not list it"},
    {"/usr/bin/nvidia-smi",
     "#!/bin/sh\necho \"NVIDIA-SMI has failed because it couldn't communicate with the NVIDIA "
     "driver.\"; exit 9\n",
     "", "2 nvidia.com/gpu are unavailable: nvidia-smi does not list it"},
    {"/run/cdi/a.yaml", NVIDIA_SPEC DEVICE("GPU-aaaa", NVIDIA1) DEVICE("0", NVIDIA0), "0",
     "a.yaml is outdated"},
    {"/run/cdi/a.yaml", NVIDIA_SPEC DEVICE("0", NVIDIA0) DEVICE("2", NODE("nvidia2", 195, 2)), "0",
     "the driver has no /dev/nvidia2"},
};

START_TEST(a_gpu_that_cannot_work_is_unavailable)
{
    put_gpus();
    scan();
    if (faults[_i].contents != NULL)
        put(faults[_i].path, faults[_i].contents);
    else
        drop(faults[_i].path);
    for (int i = 0; i < 2; i++) {
        scan();
        ck_assert_str_eq(free_names(gpus(), NULL), faults[_i].free);
        assert_problem(faults[_i].problem);
    }
}
END_TEST

START_TEST(a_gpu_that_returns_is_offered_again)
{
    put_gpus();
    scan();
    drop(GPU_0A);
    scan();
    put(GPU_0A, "Device Minor: 7\n");
    put("/smi-output",
        "00000000:0A:00.0, 45, 1024, 81920, Disabled\n00000000:3B:00.0, [N/A], 0, 8, [N/A]\n");
    scan();
    ck_assert_str_eq(problems(), "");
    ck_assert_ptr_nonnull(node_at(&device_find(gpus(), "0000:0a:00.0")->edits, "/dev/nvidia7"));
    ck_assert_int_eq(table.gpus[0].utilization_percent, -1);
    ck_assert_int_eq(table.gpus[1].utilization_percent, 45);
    ck_assert_int_eq(table.gpus[1].memory_used_bytes, INT64_C(1) << 30);
    ck_assert_int_eq(table.gpus[1].memory_total_bytes, INT64_C(80) << 30);
}
END_TEST

START_TEST(a_gpu_keeps_its_state_while_nvidia_smi_fails)
{
    put_gpus();
    put("/smi-output", "GPU 0000:3B:00.0: GPU is lost\n00000000:0A:00.0, 1, 2, 3, Enabled\n");
    scan();
    scan();
    drop("/smi-output");
    scan();
    ck_assert_str_eq(free_names(gpus(), NULL), "");
    put("/smi-output", "00000000:3B:00.0" SMI_ROW "00000000:0A:00.0" SMI_ROW);
    scan();
    ck_assert_str_eq(free_names(gpus(), NULL), "0000:3b:00.0 0000:0a:00.0");
}
END_TEST

#define SMI_UNEQUAL "00000000:3B:00.0, 0, 1, 2048, [N/A]\n00000000:0A:00.0, 0, 1, 24564, [N/A]\n"

/* Returns INDEX:NUMBER:MIB:UUID for each whole GPU, and marks those that are unavailable. */
static const char *whole_gpus(void)
{
    struct device_whole_gpu found[DEVICE_WHOLE_GPUS_MAX];
    const size_t count = device_list_whole_gpus(&table, found);
    buf_clear(&text);
    for (size_t i = 0; i < count; i++)
        buf_printf(&text, "%s%u:%u:%d:%s ", found[i].is_offered ? "" : "!", found[i].gpu->index,
                   found[i].gpu->node.minor, (int)(found[i].gpu->memory_total_bytes >> 20),
                   found[i].gpu->uuid);
    return buf_text(&text);
}

START_TEST(each_gpu_has_its_own_index_and_memory)
{
    put_gpus();
    put("/smi-output", SMI_UNEQUAL);
    scan();
    /* The driver learns a UUID when nvidia-smi initializes the GPU. */
    put_script("/usr/bin/nvidia-smi", "sed -i 's,GPU-.*,GPU-aaaa,' ." GPU_3B "; cat smi-output");
    scan();
    ck_assert_str_eq(whole_gpus(), "0:1:24564:GPU-bbbb 1:0:2048:GPU-aaaa ");
    ck_assert_str_eq(free_names(device_kind_select_gpus(&table, gpus(), 2, &table.arena), NULL),
                     "0000:0a:00.0");
    json_auto_t *labels = device_gpu_labels(&table, false, NULL);
    ck_assert_str_eq(json_string_value(json_object_get(labels, "nvidia.com/gpu.memory")), "24564");
    drop(GPU_0A);
    scan();
    ck_assert_str_eq(whole_gpus(), "1:0:2048:GPU-aaaa ");
}
END_TEST

/* None of these says anything about the GPUs. NULL removes the program. */
static const char *const silences[] = {
    NULL,
    "kill -9 $$",
    "echo '00000000:3B:00.0, 0, 1, 2048, [N/A]'; kill -9 $$",
    "echo 'Failed to initialize NVML: Unknown Error'; exit 255",
    "echo 'Failed to initialize NVML: Driver/library version mismatch'; exit 18",
    "cat smi-output; echo 'WARNING: infoROM is corrupted at gpu 0000:3B:00.0'; exit 14",
    "printf '00000000:%s:00.0, [Unknown Error], [Unknown Error], [Unknown Error], [N/A]\\n' 3B 0A",
};

START_TEST(gpus_keep_their_memory_and_health_without_evidence)
{
    put_gpus();
    put("/smi-output", SMI_UNEQUAL);
    scan();
    scan();
    if (silences[_i] != NULL)
        put_script("/usr/bin/nvidia-smi", silences[_i]);
    else
        drop("/usr/bin/nvidia-smi");
    scan();
    ck_assert_str_eq(whole_gpus(), "0:1:24564:GPU-bbbb 1:0:2048: ");
    ck_assert((table.warning != NULL) == (_i >= 1 && _i <= 4));
}
END_TEST

START_TEST(gpus_keep_their_state_over_a_restart)
{
    put_gpus();
    put("/proc/driver/nvidia/gpus/0000:4c:00.0/information", "Device Minor: 2\n");
    put("/smi-output", "00000000:0A:00.0, 0, 1, 24564, [N/A]\n00000000:4C:00.0" SMI_ROW);
    scan();
    scan();
    device_gpus_save(&table, root);
    device_table_fini(&table);
    drop("/proc/driver/nvidia/gpus/0000:4c:00.0/information"); /* A restart forgets that one. */
    put_script("/usr/bin/nvidia-smi", "kill -9 $$");
    device_gpus_load(root, &table);
    scan_to(DEVICE_SCAN_FIRST);
    ck_assert_str_eq(whole_gpus(), "0:1:24564:GPU-bbbb !1:0:-1: ");
    scan();
    ck_assert_str_eq(whole_gpus(), "0:1:24564:GPU-bbbb !1:0:-1: ");
    ck_assert_ptr_null(strstr(problems(), "disappeared"));
}
END_TEST

START_TEST(a_quiet_scan_checks_only_new_hardware)
{
    put_gpus();
    put("/smi-output", SMI_UNEQUAL);
    scan();
    scan();
    ck_assert(!device_table_awaits_repair(&table));
    put("/smi-output", "00000000:4C:00.0" SMI_ROW);
    put(GPU_0A, "Device Minor: 9\n");
    scan_to(DEVICE_SCAN_QUIET);
    ck_assert(!table.is_checked && table.gpus[0].utilization_percent == -1);
    ck_assert_str_eq(whole_gpus(), "0:1:24564:GPU-bbbb 1:0:2048: ");
    put("/proc/driver/nvidia/gpus/0000:4c:00.0/information", "Device Minor: 2\n");
    scan_to(DEVICE_SCAN_QUIET);
    ck_assert(table.is_checked && device_table_awaits_repair(&table));
    ck_assert_str_eq(free_names(gpus(), NULL), "0000:4c:00.0");
}
END_TEST

START_TEST(a_dgx_spark_has_the_memory_of_its_host)
{
    put_gpus();
    drop(GPU_0A);
    drop(GPU_3B);
    put("/proc/driver/nvidia/gpus/000f:01:00.0/information",
        "Model: NVIDIA GB10\nDevice Minor: 0\n");
    put("/proc/meminfo", "MemTotal:       125489508 kB\nMemFree:         7789944 kB\n");
    put("/smi-output", "0000000F:01:00.0, 0, [N/A], [N/A], [N/A]\n");
    scan();
    scan();
    ck_assert_str_eq(whole_gpus(), "0:0:122548: ");
}
END_TEST

#define OLD_MOUNT "containerEdits: {mounts: [{hostPath: /old.so, containerPath: /old.so}]}"

START_TEST(an_outdated_cdi_file_gives_way_to_built_in_discovery)
{
    put("/etc/cdi/nvidia.yaml", NVIDIA_SPEC DEVICE("0", NVIDIA0) OLD_MOUNT);
    scan();
    assert_problem("/old.so does not exist");
    put_gpus();
    scan();
    ck_assert_str_eq(problems(), "");
    ck_assert_str_eq(free_names(gpus(), NULL), "0000:3b:00.0 0000:0a:00.0");
    ck_assert_ptr_nonnull(strstr(table.warning, "/etc/cdi/nvidia.yaml"));
    put("/old.so", "elf");
    scan();
    ck_assert_str_eq(free_names(gpus(), NULL), "0");
}
END_TEST

static const struct {
    const char *marker, *name, *devices;
    int libraries_count;
} platforms[] = {
    {"/usr/lib/wsl/lib/libcuda.so.1", "WSL 2", DEVICE("all", NODE("dxg", 10, 127)), 9},
    {"/etc/nv_tegra_release", "Jetson", DEVICE("0", NVIDIA0) DEVICE("all", NVIDIA0), 300},
};

START_TEST(a_platform_without_the_kernel_module_uses_a_cdi_file)
{
    struct device_edits edits;
    put(platforms[_i].marker, "");
    scan();
    ck_assert_ptr_nonnull(strstr(table.warning, platforms[_i].name));
    buf_clear(&text);
    buf_printf(&text, NVIDIA_SPEC "%scontainerEdits:\n  mounts:\n", platforms[_i].devices);
    for (int i = 0; i < platforms[_i].libraries_count; i++)
        buf_printf(&text, "  - {hostPath: %s, containerPath: /lib%d.so}\n", platforms[_i].marker,
                   i);
    put("/etc/cdi/nvidia.yaml", buf_text(&text));
    scan();
    ck_assert_ptr_null(table.warning);
    ck_assert_str_eq(whole_gpus(), "0:0:-1: ");
    (void)take(device_kind_select_gpus(&table, gpus(), 1, &table.arena), 1, &table.arena, &edits);
    ck_assert(!edits.overflowed && edits.files_count == (size_t)platforms[_i].libraries_count);
}
END_TEST

START_TEST(debian_has_libraries_in_two_directories)
{
    put_gpus();
    drop(ARCHITECTURE_LIBRARIES "/libcuda.so.550.54.14");
    put(ARCHITECTURE_LIBRARIES "/nvidia/current/libcuda.so.550.54.14", "elf");
    scan();
    ck_assert_ptr_nonnull(file_at(gpus()->items[0].common, "libcuda.so.1"));
    ck_assert_ptr_nonnull(file_at(gpus()->items[0].common, "libnvidia-ml.so.550.54.14"));
}
END_TEST

#define MODEL(name) "Device Minor: 0\nModel: " name "\n"
#define X20         "xxxxxxxxxxxxxxxxxxxx"

/* The labels after a file has changed, and nvidia-smi has stopped responding. */
static const struct {
    const char *path, *contents, *product, *memory, *count;
} relabelings[] = {
    {"/smi-output", "", "NVIDIA-A100", "81920", "2"},
    {GPU_3B, "", "NVIDIA-A100", "81920", "1"},
    {GPU_3B, MODEL("Unknown"), "NVIDIA-A100", "81920", "1"},
    {GPU_3B, MODEL("Tesla V100-SXM2-16GB"), "Tesla-V100-SXM2-16GB", "81920", "1"},
    {GPU_3B, MODEL("_TITAN  X / (Pascal). "), "TITAN-X-Pascal", "81920", "1"},
    {GPU_3B, MODEL(X20 X20 X20 "xx y"), X20 X20 X20 "xx", "81920", "1"},
    {GPU_3B, MODEL("???"), NULL, "81920", "1"},
};

START_TEST(labels_describe_the_first_model)
{
    put_gpus();
    put("/smi-output",
        "00000000:0A:00.0, 1, 2, 81920, Disabled\n00000000:3B:00.0, 1, 2, 81920, Disabled\n");
    scan();
    scan();
    json_auto_t *first = device_gpu_labels(&table, false, NULL);
    drop("/smi-output");
    put(relabelings[_i].path, relabelings[_i].contents);
    scan();
    json_auto_t *labels = device_gpu_labels(&table, false, first);
    json_auto_t *expected =
        json_pack("{s:s*, s:s*, s:s, s:s, s:s}", "nvidia.com/gpu.product", relabelings[_i].product,
                  "nvidia.com/gpu.memory", relabelings[_i].memory, "nvidia.com/gpu.count",
                  relabelings[_i].count, "nvidia.com/cuda.driver-version.full", "550.54.14",
                  "nvidia.com/cuda.driver-version.major", "550");
    ck_assert(json_equal(labels, expected));
    /* The driver is unloaded. */
    drop(GPU_3B);
    drop(GPU_0A);
    scan();
    json_auto_t *kept = device_gpu_labels(&table, false, labels);
    ck_assert(json_equal(kept, expected));
}
END_TEST

START_TEST(the_memory_module_is_loaded)
{
    put_gpus();
    put("/proc/devices", "Character devices:\n195 nvidia\n");
    put_script("/modprobe", "echo 509 $1 >>proc/devices");
    scan();
    ck_assert_str_eq(problems(), "");
    ck_assert_uint_eq(node_at(gpus()->items[0].common, "/dev/nvidia-uvm")->major, 509);
}
END_TEST

START_TEST(a_gpu_without_a_driver_is_reported)
{
    put("/sys/bus/pci/devices/0000:3b:00.0/vendor", "0x10de\n");
    put("/sys/bus/pci/devices/0000:3b:00.0/class", "0x030200\n");
    scan();
    ck_assert_str_eq(problems(), ""); /* Nobody has installed the libraries. */
    put("/usr/lib64/libcuda.so.1", "elf");
    scan();
    assert_problem("0000:3b:00.0 is unavailable: it has no driver");
    put_link("/sys/bus/pci/devices/0000:3b:00.0/driver", "."); /* Such as vfio-pci. */
    scan();
    ck_assert_str_eq(problems(), "");
}
END_TEST

static const struct {
    const char *spec, *offered;
} namings[] = {
    {NVIDIA_SPEC DEVICE("0", NVIDIA0) DEVICE("1", NVIDIA1) DEVICE("GPU-a", NVIDIA0)
         DEVICE("GPU-b", NVIDIA1) DEVICE("all", NVIDIA0 "," NVIDIA1),
     "GPU-a GPU-b"},
    {NVIDIA_SPEC DEVICE("all", NVIDIA0) DEVICE("0", NVIDIA0) DEVICE("1", NVIDIA0), "0"},
    {NVIDIA_SPEC DEVICE("pair", NVIDIA0 "," NVIDIA1) DEVICE("0", NVIDIA0) DEVICE("1", NVIDIA1),
     "0 1"},
    {NVIDIA_SPEC DEVICE("0", NVIDIA0) SLICE("0:0", 10) SLICE("0:1", 11) SLICE("MIG-a", 10)
         DEVICE("1", NVIDIA1),
     "0:1 MIG-a 1"},
};

START_TEST(hardware_is_offered_under_one_name)
{
    put("/etc/cdi/a.yaml", namings[_i].spec);
    scan();
    ck_assert_str_eq(problems(), "");
    ck_assert_str_eq(free_names(gpus(), NULL), namings[_i].offered);
}
END_TEST

START_TEST(slices_share_their_gpu_file)
{
    struct device_edits edits;
    put_gpus();
    put("/etc/cdi/a.yaml", NVIDIA_SPEC SLICE("0:0", 10) SLICE("0:1", 11) SLICE("0:2", 12));
    put("/smi-output", "00000000:3B:00.0, [N/A], 2, 3, Enabled\n");
    scan();
    scan();
    ck_assert_str_eq(problems(), "");
    ck_assert_str_eq(whole_gpus(), "");
    const struct device_holder holder = take(gpus(), 2, &table.arena, &edits);
    ck_assert_uint_eq(edits.nodes_count, 3);
    ck_assert_str_eq(free_names(gpus(), &holder), "0:2");
}
END_TEST

START_TEST(cdi_edits_are_read)
{
    struct device_edits edits;
    put("/usr/lib/libexample.so.2", "elf");
    put("/run/example.sock", "");
    put_script("/usr/bin/hook", "");
    put_link("/dev/control", "/dev/zero");
    put("/etc/cdi/example.yaml",
        "cdiVersion: 0.7.0\nkind: example.com/fpga\ncontainerEdits:\n  env: [EXAMPLE=yes, "
        "A=common]\n"
        "  deviceNodes: [{path: /dev/control, major: 240, minor: 9, permissions: r}]\n"
        "  additionalGids: [0, 44]\n"
        "  hooks: [{hookName: createContainer, path: /usr/bin/hook, args: [hook, -x], env: [B=1], "
        "timeout: 3}]\n"
        "  mounts:\n"
        "  - {hostPath: /usr/lib/libexample.so.2, containerPath: /lib/libexample.so.2, options: "
        "[ro]}\n"
        "  - {hostPath: /run/example.sock, containerPath: /run/example.sock}\n"
        "devices:\n" DEVICE(
            "0", NODE("f0", 240,
                      0)) "- name: '1'\n  containerEdits: {env: [A=own], deviceNodes: [{path: "
                          "/dev/f1, type: b, major: 240, minor: 1, fileMode: 0640, gid: 44}]}\n");
    put("/etc/cdi/more.json",
        "{\"kind\": \"example.com/fpga\", \"containerEdits\": {\"env\": [\"MORE=1\"]}, "
        "\"devices\": [{\"name\": \"2\"}, {\"name\": \"0\"}]}");
    scan();
    ck_assert_str_eq(problems(), "");
    ck_assert_str_eq(free_names(&table.kinds[0], NULL), "0 1 2");
    (void)take(&table.kinds[0], 2, &table.arena, &edits);
    const struct runtime_device *own = node_at(&edits, "/dev/f1"),
                                *control = node_at(&edits, "/dev/control");
    ck_assert(own->block && own->gid == 44 && own->mode == 0640 && !own->read_only);
    ck_assert(control->major == 1 && control->minor == 5 && control->read_only);
    ck_assert_uint_eq(edits.variables_count, 2);
    ck_assert_str_eq(edits.variables[1].value, "own");
    ck_assert(!file_at(&edits, "/lib/libexample.so.2")->writable);
    ck_assert(file_at(&edits, "/run/example.sock")->writable);
    ck_assert(edits.groups_count == 1 && edits.groups[0] == 44);
    ck_assert(edits.hooks_count == 1 && edits.hooks[0].stage == RUNTIME_HOOK_CREATE_CONTAINER &&
              edits.hooks[0].timeout_ms == 3000);
    ck_assert_str_eq(edits.hooks[0].args[1], "-x");
    ck_assert_str_eq(edits.hooks[0].env[0].name, "B");
}
END_TEST

#define BAD_EDITS(edits) "kind: example.com/x\ndevices: [{name: a}]\ncontainerEdits: {" edits "}\n"

static const char *const bad_files[] = {
    "kind: example.com/x\ndevices: [", /* Invalid YAML. */
    "kind: nonsense\n",
    "kind: example.com/x\ndevices: [{name: 'a,b'}]\n",
    BAD_EDITS("deviceNodes: [{path: /etc/passwd}]"),
    BAD_EDITS("deviceNodes: [{path: /dev/../etc/x, type: c, major: 1}]"),
    BAD_EDITS("deviceNodes: [{path: /dev/missing}]"),
    BAD_EDITS("mounts: [{hostPath: relative, containerPath: /x}]"),
    BAD_EDITS("mounts: [{hostPath: /missing, containerPath: /x}]"),
    BAD_EDITS("env: [NOTHING]"),
    BAD_EDITS("hooks: [{hookName: never, path: /modprobe}]"),
    BAD_EDITS("hooks: [{hookName: poststop, path: /missing}]"),
    BAD_EDITS("netDevices: [{hostInterfaceName: eth1, name: net1}]"),
};

START_TEST(a_bad_file_affects_only_its_own_devices)
{
    put("/etc/cdi/bad.yaml", bad_files[_i]);
    put("/etc/cdi/good.yaml",
        "kind: example.com/good\ndevices: [{name: a, containerEdits: {env: [A=1]}}]\n");
    scan();
    assert_problem("/etc/cdi/bad.yaml: ");
    ck_assert_str_eq(free_names(device_table_get(&table, "example.com/good"), NULL), "a");
    const struct device_kind *bad = device_table_get(&table, "example.com/x");
    ck_assert(bad == NULL || device_kind_offered_count(bad) == 0);
}
END_TEST

START_TEST(libraries_are_mounted_in_the_image_search_path)
{
    char first[512], second[512];
    const char *const layers[] = {first, second};
    put("/first/etc/x", "");
    put("/second" ARCHITECTURE_LIBRARIES "/libc.so.6", "");
    TEXT_FORMAT(first, "%s/first", root);
    TEXT_FORMAT(second, "%s/second", root);
    ck_assert_str_eq(device_library_dir(layers, 2), ARCHITECTURE_LIBRARIES);
    ck_assert_str_eq(device_library_dir(layers, 1), "/usr/lib64");
    put_link("/first" ARCHITECTURE_LIBRARIES, "/proc"); /* Only the host has it. */
    ck_assert_str_eq(device_library_dir(layers, 1), "/usr/lib64");
}
END_TEST

START_TEST(a_fifo_does_not_block_the_scan)
{
    char path[512];
    put("/etc/cdi/good.yaml", "kind: example.com/good\ndevices: [{name: a}]\n");
    TEXT_FORMAT(path, "%s/etc/cdi/fifo.yaml", root);
    ck_assert_int_eq(mkfifo(path, 0600), 0);
    scan();
    ck_assert_str_eq(free_names(device_table_get(&table, "example.com/good"), NULL), "a");
}
END_TEST

START_TEST(exceeded_limits_are_reported)
{
    char path[64];
    buf_clear(&text);
    buf_append_text(&text, "kind: example.com/x\ncontainerEdits:\n  env:\n");
    for (int i = 0; i < DEVICE_EDITS_MAX + 2; i++)
        buf_printf(&text, "  - V%d=1\n", i);
    buf_append_text(&text, "devices:\n");
    for (int i = 0; i <= DEVICE_ITEMS_MAX; i++)
        buf_printf(&text, "- {name: d%d, containerEdits: {env: [D=%d]}}\n", i, i);
    put("/etc/cdi/a.yaml", buf_text(&text));
    for (int i = 0; i < 64; i++) {
        TEXT_FORMAT(path, "/etc/cdi/b%d.yaml", i);
        put(path, "kind: example.com/y\n");
    }
    scan();
    assert_problem("a list in containerEdits has more than 512 entries");
    assert_problem("a.yaml: only the first 256 devices");
    assert_problem("/etc/cdi: only the first 64 files");
    ck_assert_uint_eq(device_table_get(&table, "example.com/x")->count, DEVICE_ITEMS_MAX);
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
    struct device_holder holder = {.names = choices[_i].held};
    while (holder.names_count < 3 && holder.names[holder.names_count] != NULL)
        holder.names_count++;
    arena_init(&arena, 0);
    const size_t count =
        device_choose(&kind, choices[_i].shares, &holder, 1, choices[_i].needed, &arena, &chosen);
    for (size_t i = 0; i < count; i++) {
        ck_assert(!device_holder_overlaps(&holder, chosen[i].name));
        buf_printf(&names, "%s ", chosen[i].name);
    }
    ck_assert_str_eq(buf_text(&names), choices[_i].chosen);
    buf_fini(&names);
    arena_fini(&arena);
}
END_TEST

START_TEST(a_plugin_offers_nothing_that_an_earlier_holder_may_have)
{
    struct device items[] = {{.name = "a"}, {.name = "b"}};
    const struct device_kind kind = {
        .name = "x/gpu", .source = DEVICE_SOURCE_PLUGIN, .items = items, .count = 2};
    const struct device_holder holder = {(const char *[]){_i == 0 ? "x/gpu=0" : "x/gpu=a"}, 1, NULL,
                                         0};
    struct device_share *chosen = NULL;
    struct arena arena;
    arena_init(&arena, 0);
    ck_assert_uint_eq(device_choose(&kind, 1, &holder, 1, 2, &arena, &chosen), (size_t)_i);
    arena_fini(&arena);
}
END_TEST

/* The second run has time slicing. */
START_TEST(the_pods_of_a_card_get_one_device)
{
    struct device items[] = {{.name = "a"}, {.name = "ab"}};
    const struct device_kind kind = {.name = "x/gpu", .items = items, .count = 2};
    static const uint64_t cards[] = {7, 9, 7, 9};
    const uint32_t shares = 1 + (uint32_t)_i;
    struct device_holder holders[ARRAY_LENGTH(cards)];
    struct device_share *chosen = NULL;
    struct arena arena;
    arena_init(&arena, 0);
    for (size_t i = 0; i < ARRAY_LENGTH(cards); i++) {
        const char pod_id[] = {(char)('0' + i), '\0'};
        ck_assert_uint_eq(
            device_choose_shared(&kind, shares, holders, i, cards[i], pod_id, &arena, &chosen), 1);
        ck_assert_ptr_eq(chosen->device, &items[i % 2]);
        for (size_t j = 0; j < i; j++)
            ck_assert(!device_holder_overlaps(&holders[j], chosen->name));
        holders[i] = (struct device_holder){.names = &chosen->name, .names_count = 1};
    }
    ck_assert_uint_eq(device_share_shown_chars(holders[2].names[0]), strlen("x/gpu=a::0"));
    ck_assert_uint_eq(device_choose(&kind, shares, holders + 2, 2, 4, &arena, &chosen),
                      2 * shares - 2);
    items[0].problem = "failed";
    ck_assert_uint_eq(device_choose_shared(&kind, shares, holders, 4, 7, "4", &arena, &chosen), 0);
    arena_fini(&arena);
}
END_TEST

START_TEST(a_device_overlaps_its_shares)
{
    const struct device_holder holder = {(const char *[]){"x/gpu=a", "x/gpu=b::1"}, 2, NULL, 0};
    ck_assert(device_holder_overlaps(&holder, "x/gpu=a"));
    ck_assert(device_holder_overlaps(&holder, "x/gpu=a::0"));
    ck_assert(device_holder_overlaps(&holder, "x/gpu=b"));
    ck_assert(!device_holder_overlaps(&holder, "x/gpu=b::10"));
    ck_assert(!device_holder_overlaps(&holder, "x/gpu=ab"));
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("node/device");
    TCase *cases = tcase_create("device");
    tcase_add_checked_fixture(cases, setup, teardown);
    tcase_add_test(cases, no_devices);
    tcase_add_test(cases, nvidia_gpus_are_found);
    tcase_add_loop_test(cases, a_gpu_stays_held_under_another_name, 0, ARRAY_LENGTH(renames));
    tcase_add_loop_test(cases, a_gpu_that_cannot_work_is_unavailable, 0, ARRAY_LENGTH(faults));
    tcase_add_test(cases, a_gpu_that_returns_is_offered_again);
    tcase_add_test(cases, a_gpu_keeps_its_state_while_nvidia_smi_fails);
    tcase_add_loop_test(cases, labels_describe_the_first_model, 0, ARRAY_LENGTH(relabelings));
    tcase_add_test(cases, each_gpu_has_its_own_index_and_memory);
    tcase_add_loop_test(cases, gpus_keep_their_memory_and_health_without_evidence, 0,
                        ARRAY_LENGTH(silences));
    tcase_add_test(cases, gpus_keep_their_state_over_a_restart);
    tcase_add_test(cases, a_quiet_scan_checks_only_new_hardware);
    tcase_add_test(cases, a_dgx_spark_has_the_memory_of_its_host);
    tcase_add_test(cases, an_outdated_cdi_file_gives_way_to_built_in_discovery);
    tcase_add_loop_test(cases, a_platform_without_the_kernel_module_uses_a_cdi_file, 0,
                        ARRAY_LENGTH(platforms));
    tcase_add_test(cases, debian_has_libraries_in_two_directories);
    tcase_add_test(cases, the_memory_module_is_loaded);
    tcase_add_test(cases, a_gpu_without_a_driver_is_reported);
    tcase_add_loop_test(cases, hardware_is_offered_under_one_name, 0, ARRAY_LENGTH(namings));
    tcase_add_test(cases, slices_share_their_gpu_file);
    tcase_add_test(cases, cdi_edits_are_read);
    tcase_add_loop_test(cases, a_plugin_offers_nothing_that_an_earlier_holder_may_have, 0, 2);
    tcase_add_test(cases, a_device_overlaps_its_shares);
    tcase_add_loop_test(cases, the_pods_of_a_card_get_one_device, 0, 2);
    tcase_add_loop_test(cases, a_bad_file_affects_only_its_own_devices, 0,
                        (int)ARRAY_LENGTH(bad_files));
    tcase_add_test(cases, a_fifo_does_not_block_the_scan);
    tcase_add_test(cases, libraries_are_mounted_in_the_image_search_path);
    tcase_add_test(cases, exceeded_limits_are_reported);
    tcase_add_loop_test(cases, shares_come_from_the_least_used_device, 0,
                        (int)ARRAY_LENGTH(choices));
    suite_add_tcase(suite, cases);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
