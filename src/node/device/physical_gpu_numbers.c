#include "device/whole_gpus.h"

#include "model/pod/gpu_sharing.h"
#include "src/node/device/internal.h"

uint32_t device_gpus_among(const struct runtime_device *nodes, size_t count)
{
    uint32_t set = 0;
    for (size_t i = 0; i < count; i++)
        if (device_is_gpu_file(nodes[i].path) && nodes[i].minor < DEVICE_WHOLE_GPUS_MAX)
            set |= UINT32_C(1) << nodes[i].minor;
    return set;
}

/* WSL 2 and Jetson have one GPU, which only their CDI file knows. */
static bool has_only_unlisted_gpu(const struct device_table *table, const struct device_kind *kind)
{
    size_t count = 0;
    for (size_t i = 0; i < kind->count; i++)
        count += !kind->items[i].is_alias;
    return table->gpus_count == 0 && kind->source == DEVICE_SOURCE_CDI && count == 1;
}

/* Returns the one whole GPU that the device stands for, or NULL. */
static const struct device_gpu *gpu_of(const struct device_table *table,
                                       const struct device *device)
{
    const struct device_gpu *found = NULL;
    size_t count = 0;
    for (size_t i = 0; i < table->gpus_count; i++) {
        const struct device_gpu *gpu = &table->gpus[i];
        if (gpu->is_present &&
            device_nodes_contain(device->edits.nodes, device->edits.nodes_count, &gpu->node)) {
            found = gpu;
            count++;
        }
    }
    return count == 1 && !device_is_mig_slice(device) && found->node.minor < DEVICE_WHOLE_GPUS_MAX
               ? found
               : NULL;
}

size_t device_list_whole_gpus(const struct device_table *table,
                              struct device_whole_gpu ret_gpus[static DEVICE_WHOLE_GPUS_MAX])
{
    static const struct device_gpu unlisted = {.memory_total_bytes = -1};
    const struct device_kind *kind = device_table_get(table, MODEL_GPU);
    uint32_t offered = 0;
    size_t count = 0;
    if (kind == NULL)
        return 0;
    if (has_only_unlisted_gpu(table, kind)) {
        ret_gpus[0] = (struct device_whole_gpu){&unlisted, device_kind_offered_count(kind) > 0};
        return 1;
    }
    for (size_t i = 0; i < kind->count; i++) {
        const struct device_gpu *gpu = gpu_of(table, &kind->items[i]);
        if (!device_is_offered(&kind->items[i]))
            continue;
        if (gpu == NULL || (offered >> gpu->node.minor & 1) != 0)
            return 0;
        offered |= UINT32_C(1) << gpu->node.minor;
    }
    for (size_t index = 0; index < table->gpus_count; index++)
        for (const struct device_gpu *gpu = table->gpus; gpu < table->gpus + table->gpus_count;
             gpu++)
            if (gpu->is_present && gpu->index == index && gpu->node.minor < DEVICE_WHOLE_GPUS_MAX &&
                count < DEVICE_WHOLE_GPUS_MAX)
                ret_gpus[count++] =
                    (struct device_whole_gpu){gpu, (offered >> gpu->node.minor & 1) != 0};
    return count;
}

const struct device_kind *device_kind_select_gpus(const struct device_table *table,
                                                  const struct device_kind *kind, uint32_t set,
                                                  struct arena *arena)
{
    struct device_kind *copy = arena_alloc(arena, 1, sizeof(*copy));
    *copy = *kind;
    copy->items = arena_alloc(arena, kind->count + 1, sizeof(*copy->items));
    for (size_t i = 0; i < kind->count; i++) {
        const struct device_gpu *gpu = gpu_of(table, &kind->items[i]);
        copy->items[i] = kind->items[i];
        if ((set >> (gpu != NULL ? gpu->node.minor : 0) & 1) == 0)
            copy->items[i].problem = "it is not selected";
    }
    return copy;
}
