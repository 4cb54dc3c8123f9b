/* The kubelet's mount points. Drivers derive the pod from such a path, and some read the record
 * beside it, so both have the kubelet's form:
 *
 *   pods/UID/volumes/kubernetes.io~csi/NAME/{mount,vol_data.json}
 *   plugins/kubernetes.io/csi/DRIVER/SHA256(HANDLE)/{globalmount,vol_data.json}
 *
 * The functions that access the disk block, but never on a mount: they do not resolve a path that
 * enters one. */
#ifndef SHOAL_CSI_RECORDS_H
#define SHOAL_CSI_RECORDS_H

#include <jansson.h>

#include "base/buf.h"
#include "base/error.h"

#define CSI_REGISTRY_NAME "plugins_registry"
#define CSI_MOUNT_TABLE   "/proc/self/mounts"

/* The members of a record. The kubelet has the first three. */
#define CSI_RECORD_DRIVER "driverName"
#define CSI_RECORD_HANDLE "volumeHandle"
#define CSI_RECORD_NAME   "specVolID"
#define CSI_RECORD_CLAIM  "shoalClaim"
#define CSI_RECORD_OWNER  "shoalOwner"
#define CSI_RECORD_TENANT "shoalTenant"
#define CSI_RECORD_POD    "shoalPodID" /* Absent for a staging path. */

/* Returns the new record of a request's target path. */
json_t *csi_record_new(const json_t *request, const char *owner);
void csi_staging_path(const char *dir, const json_t *record, struct buf *path);

/* Creates the parents of `path`, and durably writes the record beside it. Creates `path` too if it
 * is a staging path; a target path is left to the driver. */
int csi_record_write(const char *path, const char *text, struct error *error);
/* Removes the mount point, the record, and the parents that become empty. A directory with contents
 * stays. Fails without a change if `path` is still mounted. */
int csi_record_remove(const char *path, struct error *error);

enum csi_mount_kind {
    CSI_MOUNT_NONE,
    CSI_MOUNT_LINK,    /* Some drivers create a symbolic link instead of a mount. */
    CSI_MOUNT_NETWORK, /* A network or FUSE file system. */
    CSI_MOUNT_OTHER,
};
/* Returns what is at the mount point `path`. `table` is CSI_MOUNT_TABLE, except in tests. */
enum csi_mount_kind csi_mount_kind(const char *table, const char *path);

/* Visits the records of `owner`, those of target paths first. `record` is borrowed. */
void csi_records_each(const char *dir, const char *owner,
                      void (*visit)(void *context, const char *path, json_t *record),
                      void *context);

#endif
