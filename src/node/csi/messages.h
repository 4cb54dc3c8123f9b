/* The messages of plugin registration (k8s.io/kubelet, pkg/apis/pluginregistration/v1/api.proto)
 * and of CSI's Node service (container-storage-interface/spec, csi.proto). */
#ifndef SHOAL_CSI_MESSAGES_H
#define SHOAL_CSI_MESSAGES_H

#include <jansson.h>

#include "base/buf.h"
#include "base/error.h"

#define CSI_NODE_SERVICE "/csi.v1.Node/"

/* The values of NodeServiceCapability.RPC.Type that matter here. */
enum csi_capability {
    CSI_CAN_STAGE = 1,
    CSI_CAN_EXPAND = 3,
    CSI_CAN_COUNT_WRITERS = 5, /* SINGLE_NODE_MULTI_WRITER */
    CSI_CAN_SET_GROUP = 6,     /* VOLUME_MOUNT_GROUP */
};
bool csi_driver_can(const json_t *driver, enum csi_capability capability);
/* Returns true if Kubernetes allows this name for a driver, which makes it a safe file name. */
bool csi_is_driver_name(const char *name);

/* These add members to `driver`, and skip unknown fields. They fail with ERROR_INVALID. */
int csi_read_plugin_info(struct bytes message, json_t *driver, struct error *error);
int csi_read_node_info(struct bytes message, json_t *driver, struct error *error);
int csi_read_capabilities(struct bytes message, json_t *driver, struct error *error);

/* Appends a RegistrationStatus. */
void csi_write_registration_status(const struct error *error, struct buf *message);

struct csi_arguments {
    const json_t *driver;
    const json_t *request; /* See csi/csi.h. Not needed to unpublish or unstage. */
    const char *handle;
    const char *staging_path; /* "" if the volume is not staged. */
    const char *target_path;
    uint64_t size_bytes; /* Only to expand. */
};
void csi_write_stage(const struct csi_arguments *arguments, struct buf *message);
void csi_write_publish(const struct csi_arguments *arguments, struct buf *message);
void csi_write_expand(const struct csi_arguments *arguments, struct buf *message);
void csi_write_unpublish(const struct csi_arguments *arguments, struct buf *message);
void csi_write_unstage(const struct csi_arguments *arguments, struct buf *message);

#endif
