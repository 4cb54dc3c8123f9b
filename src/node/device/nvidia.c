/* Offers each whole NVIDIA GPU as a device, without the NVIDIA Container Toolkit. */
#include "src/node/device/internal.h"

#define MINOR_CONTROL 255
#define MINOR_MODESET 254

static void add_shared_node(struct device_table *table, struct device_edits *edits,
                            const char *path, uint32_t major, uint32_t minor)
{
    device_edits_node(
        &table->arena, edits,
        (struct runtime_device){
            .path = path, .major = major, .minor = minor, .mode = DEVICE_PERMISSIONS});
}

/* Adds what all GPUs need. Returns the reason why none of them can work, or NULL. */
static const char *add_driver(struct device_table *table, struct device_edits *edits,
                              const char *root, uint32_t major)
{
    bool matches = false;
    const uint32_t uvm_major = nvidia_major_of(root, "nvidia-uvm");
    const char *dir = nvidia_find_libraries(root, table->driver_version, &matches);
    if (uvm_major == 0)
        return "CUDA needs the kernel module nvidia-uvm; find out why `modprobe nvidia-uvm` fails";
    if (dir == NULL)
        return "the driver's libraries (libcuda.so.1) are not installed";
    if (!matches)
        return device_format(table,
                             "the libraries in %s do not match the running driver (%s); reboot to "
                             "complete the upgrade",
                             dir, table->driver_version);
    add_shared_node(table, edits, "/dev/nvidiactl", major, MINOR_CONTROL);
    add_shared_node(table, edits, "/dev/nvidia-modeset", major, MINOR_MODESET);
    add_shared_node(table, edits, "/dev/nvidia-uvm", uvm_major, 0);
    add_shared_node(table, edits, "/dev/nvidia-uvm-tools", uvm_major, 1);
    nvidia_add_files(table, edits, root, dir);
    return NULL;
}

void device_find_nvidia(struct device_table *table, const char *root,
                        const struct device_table *previous, enum device_scan_depth depth)
{
    nvidia_list_gpus(table, root, previous, depth);
    if (table->gpus_count == 0)
        return;
    struct device_kind *kind = device_kind_add(table, "nvidia.com/gpu", DEVICE_SOURCE_DRIVER);
    struct device_edits *common = arena_alloc(&table->arena, 1, sizeof(*common));
    const char *problem = NULL;
    kind->list_variable = "NVIDIA_VISIBLE_DEVICES";
    for (size_t i = 0; i < table->gpus_count; i++) {
        const struct device_gpu *gpu = &table->gpus[i];
        struct device *device = device_add(table, kind, gpu->bus);
        device->problem = gpu->problem;
        if (!gpu->is_present)
            continue;
        if (common->nodes_count == 0 && problem == NULL)
            problem = add_driver(table, common, root, gpu->node.major);
        if (device->problem == NULL)
            device->problem = gpu->has_mig ? "it is in MIG mode; run `nvidia-ctk cdi generate "
                                             "--output=/run/cdi/nvidia.yaml` to offer its slices"
                                           : problem;
        if (gpu->uuid[0] != '\0')
            device->listed_name = gpu->uuid;
        device->common = common;
        device_edits_node(&table->arena, &device->edits, gpu->node);
    }
}
