/* Lists the NVIDIA GPUs of the host, with their health and usage. */
#include <dirent.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/array.h"
#include "base/ascii.h"
#include "base/integer.h"
#include "base/memory.h"
#include "base/text.h"
#include "os/file.h"
#include "os/program.h"
#include "src/node/device/internal.h"

#define MAJOR_DEFAULT    195 /* From the kernel's Documentation/admin-guide/devices.txt. */
#define TEXT_BYTES_MAX   8192
#define MODPROBE_MS_MAX  10000
#define SMI_MS_MAX       30000 /* Without nvidia-persistenced, it initializes every GPU. */
#define SMI_BYTES_MAX    ((size_t)64 << 10)
#define PCI_DEVICES_PATH "/sys/bus/pci/devices"

static const char disappeared[] =
    "it has disappeared; see `dmesg`, or restart the agent if you have removed it";

static const char has_failed[] = "nvidia-smi reports that it has failed; look for Xid errors in "
                                 "`dmesg`, and reset the GPU or reboot";

/* Reads the start of a small file, or "" if it is missing. */
static void read_host_file(const char *root, const char *dir, const char *name, const char *rest,
                           char text[static TEXT_BYTES_MAX])
{
    char path[DEVICE_PATH_BYTES_MAX];
    TEXT_FORMAT(path, "%s%s/%s%s", root, dir, name, rest);
    (void)file_read_string(AT_FDCWD, path, text, TEXT_BYTES_MAX);
}

uint32_t nvidia_major_of(const char *root, const char *name)
{
    char text[TEXT_BYTES_MAX], found[64], *rest = NULL;
    uint32_t major = 0;
    read_host_file(root, "/proc", "devices", "", text);
    for (char *line = strtok_r(text, "\n", &rest);
         line != NULL && !string_has_prefix(line, "Block"); line = strtok_r(NULL, "\n", &rest))
        if (sscanf(line, "%" SCNu32 " %63s", &major, found) == 2 && string_equal(found, name))
            return major;
    return 0;
}

/* Parses "NVRM version: NVIDIA UNIX x86_64 Kernel Module 535.129.03 Thu Oct 19 ...". */
static void read_version(struct device_table *table, const char *root)
{
    char text[TEXT_BYTES_MAX], *rest = NULL;
    read_host_file(root, "/proc/driver/nvidia", "version", "", text);
    text[strcspn(text, "\n")] = '\0';
    for (char *word = strtok_r(text, " \t", &rest);
         word != NULL && table->driver_version[0] == '\0'; word = strtok_r(NULL, " \t", &rest))
        if (is_digit(word[0]) && strchr(word, '.') != NULL &&
            word[strspn(word, "0123456789.")] == '\0')
            TEXT_COPY(table->driver_version, word);
}

/* Adds a GPU, unless the table has one at that address. */
static void add_gpu(struct device_table *table, const char *bus, struct device_gpu gpu)
{
    TEXT_FORMAT(gpu.bus, "%.31s", bus);
    gpu.utilization_percent = gpu.memory_used_bytes = gpu.memory_total_bytes = -1;
    for (size_t i = 0; i < table->gpus_count; i++)
        if (string_equal(table->gpus[i].bus, gpu.bus))
            return;
    if (table->gpus_count < DEVICE_ITEMS_MAX)
        DEVICE_APPEND(&table->arena, table->gpus, table->gpus_count, gpu);
}

/* Adds a GPU that the driver lists, unless the administrator has excluded it. */
static void add_managed(struct device_table *table, const char *root, const char *bus)
{
    char text[TEXT_BYTES_MAX], excluded[4] = "";
    struct device_gpu gpu = {
        .node = {.major = nvidia_major_of(root, "nvidia-frontend"), .mode = DEVICE_PERMISSIONS}};
    if (gpu.node.major == 0)
        gpu.node.major = nvidia_major_of(root, "nvidia");
    if (gpu.node.major == 0)
        gpu.node.major = MAJOR_DEFAULT;
    read_host_file(root, "/proc/driver/nvidia/gpus", bus, "/information", text);
    TOKENS_FOREACH (line, text, "\n") {
        (void)sscanf(line, "Model: %95[ -~]", gpu.model);
        (void)sscanf(line, "GPU UUID: %63[!-~]", gpu.uuid);
        (void)sscanf(line, "GPU Excluded: %3s", excluded);
        gpu.is_present |= sscanf(line, "Device Minor: %" SCNu32, &gpu.node.minor) == 1;
    }
    /* Until a GPU is first used, the driver shows its UUID as question marks. */
    if (!string_has_prefix(gpu.uuid, "GPU-") || strchr(gpu.uuid, '?') != NULL)
        gpu.uuid[0] = '\0';
    gpu.node.path = device_format(table, "/dev/nvidia%" PRIu32, gpu.node.minor);
    if (gpu.is_present && !string_equal(excluded, "Yes"))
        add_gpu(table, bus, gpu);
}

/* Adds a PCI device if it is an NVIDIA GPU that no driver has claimed. */
static void add_unclaimed(struct device_table *table, const char *root, const char *bus)
{
    char vendor[TEXT_BYTES_MAX], class[TEXT_BYTES_MAX], driver[DEVICE_PATH_BYTES_MAX];
    read_host_file(root, PCI_DEVICES_PATH, bus, "/vendor", vendor);
    if (!string_has_prefix(vendor, "0x10de"))
        return;
    read_host_file(root, PCI_DEVICES_PATH, bus, "/class", class);
    TEXT_FORMAT(driver, "%s" PCI_DEVICES_PATH "/%s/driver", root, bus);
    if (string_has_prefix(class, "0x03") && access(driver, F_OK) < 0)
        add_gpu(table, bus,
                (struct device_gpu){.problem = "it has no driver; run `modprobe nvidia`, and "
                                               "reinstall the driver if that fails"});
}

static void add_each(struct device_table *table, const char *root, const char *dir,
                     void (*add)(struct device_table *table, const char *root, const char *bus))
{
    char path[DEVICE_PATH_BYTES_MAX];
    TEXT_FORMAT(path, "%s%s", root, dir);
    DIR *listing = opendir(path);
    if (listing == NULL)
        return;
    for (const struct dirent *entry; (entry = readdir(listing)) != NULL;)
        if (entry->d_name[0] != '.')
            add(table, root, entry->d_name);
    closedir(listing);
}

static int compare_gpus(const void *a, const void *b)
{
    const struct device_gpu *left = a, *right = b;
    const int order = compare_u64(left->node.minor, right->node.minor);
    return order != 0 ? order : strcmp(left->bus, right->bus);
}

/* Parses a column of nvidia-smi, which is "[N/A]" for an unknown value. */
static int64_t parse_column(const char *text, int64_t unit)
{
    return is_digit(text[0]) ? saturate_u32(strtoull(text, NULL, 10)) * unit : -1;
}

/* Parses "00000000:3B:00.0, 45, 1024, 81920, Disabled", or an error message about the GPU. */
static void parse_smi_line(const char *line, struct device_gpu *gpu)
{
    static const char *const failures[] = {"Unable to determine the device handle", "GPU is lost",
                                           "GPU requires reset"};
    char columns[4][32];
    bool is_failure = false;
    for (size_t i = 0; i < ARRAY_LENGTH(failures); i++)
        is_failure = is_failure || strstr(line, failures[i]) != NULL;
    const bool is_row = sscanf(line, "%*[^,], %31[^,], %31[^,], %31[^,], %31s", columns[0],
                               columns[1], columns[2], columns[3]) == 4;
    if (is_failure || is_row)
        gpu->problem = is_failure ? has_failed : NULL;
    if (!is_row)
        return;
    gpu->utilization_percent = parse_column(columns[0], 1);
    gpu->memory_used_bytes = parse_column(columns[1], 1 << 20);
    gpu->memory_total_bytes = parse_column(columns[2], 1 << 20);
    gpu->has_mig = string_equal(columns[3], "Enabled");
}

/* A static program cannot load NVML, so this runs nvidia-smi. A GPU that it does not mention keeps
 * its state, because the program is optional, and may hang on a GPU that has failed. */
static void query_gpus(struct device_table *table, const char *root)
{
    struct error error = ERROR_INIT;
    buf_auto_t command = BUF_INIT;
    buf_auto_t output = {.limit_bytes = SMI_BYTES_MAX};
    buf_printf(&command,
               "%s/usr/bin/nvidia-smi --format=csv,noheader,nounits --query-gpu=pci.bus_id,"
               "utilization.gpu,memory.used,memory.total,mig.mode.current",
               root);
    (void)program_read_within(buf_text(&command), SMI_MS_MAX, &output, &error);
    MEM_AUTO char *text = mem_strdup(buf_text(&output));
    TOKENS_FOREACH (line, text, "\n")
        for (size_t i = 0; i < table->gpus_count; i++)
            if (table->gpus[i].is_present && strcasestr(line, table->gpus[i].bus) != NULL)
                parse_smi_line(line, &table->gpus[i]);
}

/* Returns true if the driver manages a GPU. */
static bool list_installed(struct device_table *table, const char *root)
{
    bool matches;
    table->gpus_count = 0;
    add_each(table, root, "/proc/driver/nvidia/gpus", add_managed);
    const bool has_managed = table->gpus_count > 0;
    /* Also list the GPUs that the driver does not manage, but only if its libraries are installed.
     * Otherwise those GPUs are not meant to be used. */
    if (nvidia_find_libraries(root, "", &matches) != NULL)
        add_each(table, root, PCI_DEVICES_PATH, add_unclaimed);
    return has_managed;
}

/* Keeps a GPU's problem and MIG mode from the previous scan, and records it if the GPU has
 * disappeared. */
static void remember_gpu(struct device_table *table, const struct device_gpu *earlier)
{
    for (struct device_gpu *gpu = table->gpus; gpu != NULL && gpu < table->gpus + table->gpus_count;
         gpu++)
        if (gpu->is_present && earlier->is_present && string_equal(gpu->bus, earlier->bus)) {
            gpu->problem = earlier->problem; /* NULL or `has_failed`. */
            gpu->has_mig = earlier->has_mig;
        }
    if (earlier->is_present || earlier->problem == disappeared)
        add_gpu(table, earlier->bus, (struct device_gpu){.problem = disappeared});
}

void nvidia_list_gpus(struct device_table *table, const char *root,
                      const struct device_table *previous)
{
    bool has_managed = list_installed(table, root);
    /* On a host, the first CUDA program loads nvidia-uvm, but a container cannot. The module pulls
     * in the driver, which after the first scan may have been unloaded for an upgrade. */
    if ((has_managed || (previous == NULL && table->gpus_count > 0)) &&
        nvidia_major_of(root, "nvidia-uvm") == 0) {
        struct error error = ERROR_INIT;
        buf_auto_t output = BUF_INIT;
        if (program_read_within("modprobe nvidia-uvm", MODPROBE_MS_MAX, &output, &error) == 0)
            has_managed = list_installed(table, root);
    }
    read_version(table, root);
    if (table->gpus_count > 0)
        ARRAY_SORT(table->gpus, table->gpus_count, compare_gpus);
    for (size_t i = 0; previous != NULL && i < previous->gpus_count; i++)
        remember_gpu(table, &previous->gpus[i]);
    if (previous != NULL && has_managed)
        query_gpus(table, root);
}
