/* The state that the files of the CSI module share: drivers, volumes and their mounts. */
#ifndef SHOAL_CSI_INTERNAL_H
#define SHOAL_CSI_INTERNAL_H

#include <bsd/sys/queue.h>

#include "csi/csi.h"
#include "grpc/socket.h"

/* The exponential backoff of something that has failed. */
struct csi_retry {
    uint64_t at_ms; /* In event loop time. */
    uint64_t pause_ms;
    struct error error; /* ERROR_NONE unless the last attempt failed. */
};

/* ---- Drivers (driver_registration.c) */

enum csi_plugin_step {
    CSI_PLUGIN_GET_INFO,
    CSI_PLUGIN_GET_NODE,
    CSI_PLUGIN_GET_CAPABILITIES,
    CSI_PLUGIN_NOTIFY,
    CSI_PLUGIN_DONE,
};

/* A socket in the registration directory, and the driver that it stands for. */
struct csi_plugin {
    LIST_ENTRY(csi_plugin) in_csi;
    struct csi *csi;
    char *socket;
    struct timespec created; /* Distinguishes a new socket with the same name. */
    bool is_listed;          /* The current scan has seen it. */
    enum csi_plugin_step step;
    struct grpc_connection *call;
    struct buf response;
    json_t *driver; /* What the steps have found out (messages.h). */
    bool is_registered;
    struct csi_retry retry;
};

/* ---- Volumes (mount_table.c, mount_unmount_steps.c) */

/* The states of a mount point, in the order in which it passes them. It then begins again. */
enum csi_point_state {
    CSI_POINT_ABSENT,
    CSI_POINT_RECORDED, /* It may or may not be mounted. */
    CSI_POINT_MOUNTED,
    CSI_POINT_READY, /* Only for a pod's mount: fsGroup has been applied. */
    CSI_POINT_UNMOUNTED,
};

/* A volume's staging path, or a pod's target path. */
struct csi_point {
    char *path;
    json_t *record; /* See records.h. */
    enum csi_point_state state;
    bool is_plain; /* The driver has prepared it without mounting anything there. */
};

struct csi_mount {
    LIST_ENTRY(csi_mount) in_volume;
    struct csi_point target;
    json_t *request; /* NULL unless the volume is to be published. */
    bool is_needed;
    bool is_lost; /* It was found unmounted, and has not been published since. */
    struct csi_retry retry;
};

/* A volume, identified by its driver and its handle. It exists while it has mounts or its staging
 * path does. */
struct csi_volume {
    LIST_ENTRY(csi_volume) in_csi;
    struct csi *csi;
    struct csi_point staging;
    LIST_HEAD(, csi_mount) mounts;
    bool is_draining;  /* It has lost its last pod, and is not yet unstaged. */
    bool is_network;   /* As in `csi_volume_state`. */
    json_t *expansion; /* The request of `csi_expand`, until it has succeeded. */
    uint64_t wanted_bytes, expanded_bytes;
    struct csi_retry retry; /* Of expanding, or of unstaging if it is draining. */

    /* The operation in progress, or NULL. `mount` is NULL if it is for the whole volume. */
    const struct csi_operation *operation;
    struct csi_mount *mount;
    struct grpc_connection *call;
    struct pool_child *group_task;
};

struct csi {
    struct csi_options options;
    LIST_HEAD(, csi_plugin) plugins; /* The newest is first. */
    LIST_HEAD(, csi_volume) volumes;
    size_t writes_count; /* Threads that write or remove a record. */
    uv_timer_t timer;
    uv_fs_event_t watch;
    bool needs_scan, has_changed, is_closing;
};

/* csi.c */

/* Makes the timer start all work that is due, and call `on_change`. */
void csi_note_change(struct csi *csi);
/* Returns true if the backoff is over. Otherwise makes the timer run then. */
bool csi_retry_is_due(struct csi *csi, const struct csi_retry *retry);
/* Records the result of an attempt. `error` is NULL after a success. */
void csi_retry_note(struct csi *csi, struct csi_retry *retry, const struct error *error);

/* driver_registration.c */

/* Follows the registration directory, and continues the registrations. */
void csi_drivers_advance(struct csi *csi);
void csi_drivers_free(struct csi *csi);
/* Returns the registered driver, or fails with ERROR_NOT_FOUND. */
const json_t *csi_driver_find(const struct csi *csi, const char *name, struct error *error);

/* mount_table.c */

void csi_volumes_load(struct csi *csi);
/* Returns true if there is a mount or a link at `point`. Sets `is_network` if that shows it. */
bool csi_point_inspect(struct csi_volume *volume, const struct csi_point *point);
/* Starts the operations that are due, and frees the mounts and volumes that are gone. */
void csi_volumes_advance(struct csi *csi);
void csi_volumes_free(struct csi *csi);

/* mount_unmount_steps.c */

/* Starts the next operation, if one is due and none is in progress. */
void csi_operation_start_next(struct csi_volume *volume);
/* Returns the name of the operation in progress, or NULL. */
const char *csi_operation_name(const struct csi_volume *volume);

/* fs_group.c */

/* Applies fsGroup to the current mount of a `struct csi_volume`, in a child process. Returns 0 or
 * an errno. */
int csi_set_group(void *context);
/* Returns true if the file system does not allow the change, so that a retry is of no use. */
bool csi_group_is_refused(int errnum);

#endif
