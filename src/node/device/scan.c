/* Builds the table of devices from all sources. */
#include <string.h>
#include <unistd.h>

#include "base/array.h"
#include "base/assert.h"
#include "base/text.h"
#include "device/whole_gpus.h"
#include "model/pod/gpu_sharing.h"
#include "src/node/device/internal.h"

#define PROBLEMS_BYTES_MAX 4096

/* A CDI file names the libraries of one version of the driver, so an upgrade leaves none of its
 * GPUs usable. Built-in discovery then takes over, if it finds any. */
static void drop_outdated_cdi(struct device_table *table)
{
    const struct device_kind *kind = device_table_get(table, MODEL_GPU);
    const char *problem = NULL;
    if (kind == NULL || kind->source != DEVICE_SOURCE_CDI || device_kind_offered_count(kind) > 0 ||
        table->kinds[0].source != DEVICE_SOURCE_DRIVER)
        return;
    for (size_t i = 0; i < kind->count && problem == NULL; i++)
        problem = kind->items[i].is_outdated ? kind->items[i].problem : NULL;
    if (problem == NULL || device_kind_offered_count(&table->kinds[0]) == 0)
        return;
    table->warning = device_format(table,
                                   "GPUs come from built-in discovery until you run `nvidia-ctk "
                                   "cdi generate` again: %s",
                                   problem);
    const size_t at = (size_t)(kind - table->kinds);
    table->kinds_count--;
    memmove(&table->kinds[at], &table->kinds[at + 1],
            (table->kinds_count - at) * sizeof(table->kinds[0]));
}

/* These platforms have a GPU that the kernel module does not list. */
static void advise_cdi(struct device_table *table, const char *root)
{
    static const struct {
        const char *name, *path;
    } platforms[] = {{"WSL 2", "/usr/lib/wsl/lib/libcuda.so.1"},
                     {"a Jetson", "/etc/nv_tegra_release"}};
    char path[DEVICE_PATH_BYTES_MAX];
    for (size_t i = 0; i < ARRAY_LENGTH(platforms); i++) {
        TEXT_FORMAT(path, "%s%s", root, platforms[i].path);
        if (device_table_get(table, MODEL_GPU) == NULL && access(path, F_OK) == 0)
            table->warning =
                device_format(table,
                              "on %s, pods can use the GPU only through a CDI file; install the "
                              "NVIDIA Container Toolkit, and run `nvidia-ctk cdi generate "
                              "--output=/etc/cdi/nvidia.yaml`",
                              platforms[i].name);
    }
}

void device_table_find(const char *root, const struct device_table *previous,
                       enum device_scan_depth depth, struct device_table *ret_table)
{
    *ret_table = (struct device_table){.is_checked = depth == DEVICE_SCAN_CHECK};
    ASSERT(previous != NULL || depth == DEVICE_SCAN_FIRST);
    arena_init(&ret_table->arena, SIZE_MAX); /* The number and size of the files are limited. */
    buf_init(&ret_table->problems, PROBLEMS_BYTES_MAX);
    if (root == NULL)
        return;
    device_find_nvidia(ret_table, root, previous, depth);
    if (ret_table->smi == DEVICE_SMI_FAILS)
        ret_table->warning = "nvidia-smi fails or does not respond, so the GPUs keep their last "
                             "known state; see `dmesg`";
    device_find_cdi(ret_table, root);
    drop_outdated_cdi(ret_table);
    advise_cdi(ret_table, root);
}

bool device_table_awaits_repair(const struct device_table *table)
{
    const struct device_kind *kind = device_table_get(table, MODEL_GPU);
    bool awaits = false;
    if (table->gpus_count == 0 || table->smi == DEVICE_SMI_IS_MISSING)
        return false;
    for (size_t i = 0; i < table->gpus_count; i++)
        awaits |= table->gpus[i].is_present && !table->gpus[i].is_reported;
    for (size_t i = 0; kind != NULL && i < kind->count; i++)
        awaits |=
            !kind->items[i].is_alias && kind->items[i].problem != NULL &&
            device_gpus_among(kind->items[i].edits.nodes, kind->items[i].edits.nodes_count) != 0;
    return awaits;
}
