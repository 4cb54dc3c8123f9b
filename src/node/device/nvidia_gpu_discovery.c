/* Lists the NVIDIA GPUs of the host, from the files of the kernel module. */
#include <dirent.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/array.h"
#include "base/ascii.h"
#include "base/integer.h"
#include "base/text.h"
#include "os/file.h"
#include "os/program.h"
#include "src/node/device/internal.h"

#define MAJOR_DEFAULT    195 /* From the kernel's Documentation/admin-guide/devices.txt. */
#define TEXT_BYTES_MAX   8192
#define MODPROBE_MS_MAX  10000
#define GPUS_PATH        "/proc/driver/nvidia/gpus"
#define PCI_DEVICES_PATH "/sys/bus/pci/devices"

static const char disappeared[] =
    "it has disappeared; see `dmesg`, or restart the agent if you have removed it";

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

static struct device_gpu *find_present(const struct device_table *table, const char *bus)
{
    for (size_t i = 0; i < table->gpus_count; i++)
        if (table->gpus[i].is_present && string_equal(table->gpus[i].bus, bus))
            return &table->gpus[i];
    return NULL;
}

/* Reads a GPU's model, UUID and minor number. Returns false if it has no device file, or the
 * administrator has excluded it. */
static bool read_information(const char *root, const char *bus, struct device_gpu *gpu)
{
    char text[TEXT_BYTES_MAX], excluded[4] = "";
    bool has_minor = false;
    read_host_file(root, GPUS_PATH, bus, "/information", text);
    TOKENS_FOREACH (line, text, "\n") {
        (void)sscanf(line, "Model: %95[ -~]", gpu->model);
        (void)sscanf(line, "GPU UUID: %63[!-~]", gpu->uuid);
        (void)sscanf(line, "GPU Excluded: %3s", excluded);
        has_minor |= sscanf(line, "Device Minor: %" SCNu32, &gpu->node.minor) == 1;
    }
    /* Until a GPU is first used, the driver shows its UUID as question marks. */
    if (!string_has_prefix(gpu->uuid, "GPU-") || strchr(gpu->uuid, '?') != NULL)
        gpu->uuid[0] = '\0';
    return has_minor && !string_equal(excluded, "Yes");
}

struct listing {
    struct device_table *table;
    const char *root;
    /* The information of its GPUs is not read again, which could wake them. May be NULL. */
    const struct device_table *known;
};

/* Adds a GPU that the driver lists. */
static void add_managed(const struct listing *listing, const char *bus)
{
    const struct device_gpu *known =
        listing->known != NULL ? find_present(listing->known, bus) : NULL;
    struct device_gpu gpu = known != NULL ? *known : (struct device_gpu){.is_present = true};
    if (known == NULL && !read_information(listing->root, bus, &gpu))
        return;
    gpu.node.major = nvidia_major_of(listing->root, "nvidia-frontend");
    if (gpu.node.major == 0)
        gpu.node.major = nvidia_major_of(listing->root, "nvidia");
    if (gpu.node.major == 0)
        gpu.node.major = MAJOR_DEFAULT;
    gpu.node.mode = DEVICE_PERMISSIONS;
    gpu.node.path = device_format(listing->table, "/dev/nvidia%" PRIu32, gpu.node.minor);
    add_gpu(listing->table, bus, gpu);
}

/* Adds a PCI device if it is an NVIDIA GPU that no driver has claimed. */
static void add_unclaimed(const struct listing *listing, const char *bus)
{
    const char *root = listing->root;
    char vendor[TEXT_BYTES_MAX], class[TEXT_BYTES_MAX], driver[DEVICE_PATH_BYTES_MAX];
    read_host_file(root, PCI_DEVICES_PATH, bus, "/vendor", vendor);
    if (!string_has_prefix(vendor, "0x10de"))
        return;
    read_host_file(root, PCI_DEVICES_PATH, bus, "/class", class);
    TEXT_FORMAT(driver, "%s" PCI_DEVICES_PATH "/%s/driver", root, bus);
    if (string_has_prefix(class, "0x03") && access(driver, F_OK) < 0)
        add_gpu(listing->table, bus,
                (struct device_gpu){.problem = "it has no driver; run `modprobe nvidia`, and "
                                               "reinstall the driver if that fails"});
}

static void add_each(const struct listing *listing, const char *dir,
                     void (*add)(const struct listing *listing, const char *bus))
{
    char path[DEVICE_PATH_BYTES_MAX];
    TEXT_FORMAT(path, "%s%s", listing->root, dir);
    DIR *entries = opendir(path);
    if (entries == NULL)
        return;
    for (const struct dirent *entry; (entry = readdir(entries)) != NULL;)
        if (entry->d_name[0] != '.')
            add(listing, entry->d_name);
    closedir(entries);
}

static int compare_gpus(const void *a, const void *b)
{
    const struct device_gpu *left = a, *right = b;
    const int order = compare_u64(left->node.minor, right->node.minor);
    return order != 0 ? order : strcmp(left->bus, right->bus);
}

/* Returns true if the driver manages a GPU. */
static bool list_installed(struct listing *listing)
{
    bool matches;
    listing->table->gpus_count = 0;
    add_each(listing, GPUS_PATH, add_managed);
    const bool has_managed = listing->table->gpus_count > 0;
    /* Also list the GPUs that the driver does not manage, but only if its libraries are installed.
     * Otherwise those GPUs are not meant to be used. */
    if (nvidia_find_libraries(listing->root, "", &matches) != NULL)
        add_each(listing, PCI_DEVICES_PATH, add_unclaimed);
    return has_managed;
}

/* Keeps what nvidia-smi has reported about a GPU, and records it if the GPU has disappeared. */
static void remember_gpu(struct device_table *table, const struct device_gpu *earlier,
                         enum device_scan_depth depth)
{
    struct device_gpu *gpu = find_present(table, earlier->bus);
    if (gpu != NULL && earlier->is_present) {
        gpu->problem = earlier->problem; /* NULL or a static string of nvidia_smi_health.c. */
        gpu->has_mig = earlier->has_mig;
        gpu->is_reported = earlier->is_reported;
        gpu->memory_total_bytes = earlier->memory_total_bytes;
    }
    if (depth != DEVICE_SCAN_FIRST && (earlier->is_present || earlier->problem == disappeared))
        add_gpu(table, earlier->bus, (struct device_gpu){.problem = disappeared});
}

/* Numbers the GPUs by PCI address, as nvidia-smi and Docker do. A GPU that has failed or
 * disappeared still counts, so that a pod that selects a later one does not suddenly get another.
 */
static void assign_indexes(struct device_table *table)
{
    for (size_t i = 0; i < table->gpus_count; i++) {
        table->gpus[i].index = 0;
        for (const struct device_gpu *other = table->gpus; other < table->gpus + table->gpus_count;
             other++)
            table->gpus[i].index += (other->is_present || other->problem == disappeared) &&
                                    strcmp(other->bus, table->gpus[i].bus) < 0;
    }
}

static bool has_new_hardware(const struct device_table *table, const struct device_table *previous)
{
    bool is_new = !string_equal(table->driver_version, previous->driver_version);
    for (size_t i = 0; i < table->gpus_count; i++)
        is_new |= table->gpus[i].is_present && find_present(previous, table->gpus[i].bus) == NULL;
    return is_new;
}

static void check_gpus(struct device_table *table, const char *root)
{
    table->is_checked = true;
    nvidia_check_gpus(table, root);
    /* The driver learns the UUID and the model when a GPU is first used, which may be just now. */
    for (size_t i = 0; i < table->gpus_count; i++)
        if (table->gpus[i].is_present && table->gpus[i].uuid[0] == '\0')
            (void)read_information(root, table->gpus[i].bus, &table->gpus[i]);
}

void nvidia_list_gpus(struct device_table *table, const char *root,
                      const struct device_table *previous, enum device_scan_depth depth)
{
    struct listing listing = {.table = table, .root = root};
    read_version(table, root);
    if (depth == DEVICE_SCAN_QUIET && string_equal(table->driver_version, previous->driver_version))
        listing.known = previous;
    bool has_managed = list_installed(&listing);
    /* On a host, the first CUDA program loads nvidia-uvm, but a container cannot. The module pulls
     * in the driver, which after the first scan may have been unloaded for an upgrade. */
    if ((has_managed || (depth == DEVICE_SCAN_FIRST && table->gpus_count > 0)) &&
        nvidia_major_of(root, "nvidia-uvm") == 0) {
        struct error error = ERROR_INIT;
        buf_auto_t output = BUF_INIT;
        if (program_read_within("modprobe nvidia-uvm", MODPROBE_MS_MAX, &output, &error) == 0)
            has_managed = list_installed(&listing);
        read_version(table, root);
    }
    if (table->gpus_count > 0)
        ARRAY_SORT(table->gpus, table->gpus_count, compare_gpus);
    for (size_t i = 0; previous != NULL && i < previous->gpus_count; i++)
        remember_gpu(table, &previous->gpus[i], depth);
    assign_indexes(table);
    if (depth == DEVICE_SCAN_FIRST || !has_managed)
        return;
    table->smi = previous->smi;
    if (depth == DEVICE_SCAN_CHECK || has_new_hardware(table, previous))
        check_gpus(table, root);
}
