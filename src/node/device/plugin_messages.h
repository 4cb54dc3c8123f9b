/* The messages of the device plugin API (k8s.io/kubelet, pkg/apis/deviceplugin/v1beta1/api.proto).
 * Unknown fields are skipped. Results are allocated in `arena`. Malformed input fails with
 * ERROR_INVALID. */
#ifndef SHOAL_DEVICE_PLUGIN_MESSAGES_H
#define SHOAL_DEVICE_PLUGIN_MESSAGES_H

#include "base/error.h"
#include "device/device_choice.h"

bool plugin_is_resource_name(const char *name);

struct plugin_registration {
    const char *endpoint; /* The file name of the plugin's socket. */
    const char *resource;
};
int plugin_read_registration(struct bytes message, struct arena *arena,
                             struct plugin_registration *ret_registration, struct error *error);
/* Reads DevicePluginOptions. Returns true if the plugin needs PreStartContainer. */
bool plugin_read_options(struct bytes message);
/* Reads a ListAndWatchResponse into the empty `kind`. Keeps at most DEVICE_ITEMS_MAX devices. */
int plugin_read_devices(struct bytes message, struct arena *arena, struct device_kind *kind,
                        struct error *error);
/* Appends a ContainerAllocateRequest, which is also a PreStartContainerRequest. */
void plugin_write_devices(const struct device_share *shares, size_t count, struct buf *message);
/* Adds the edits of an AllocateResponse for one container, with the CDI devices of `table` that it
 * names. Also fails if one of those, or a file of the host, is missing. */
int plugin_read_allocation(struct bytes message, const struct device_table *table,
                           struct arena *arena, struct device_edits *edits, struct error *error);

#endif
