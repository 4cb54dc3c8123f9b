/* Snapshots of this node's state. */
#ifndef SHOAL_API_HOST_BACKUP_H
#define SHOAL_API_HOST_BACKUP_H

#include "api/host.h"

struct api_host_backup {
    /* Takes a snapshot of this node's state, optionally with the cluster and node keys. Calls
     * `done` exactly once, from the event loop, with either a `backup` that the caller must close,
     * or NULL and an error. `read` appends to `out`, and reports API_LOG_END at the end of the
     * data. */
    void (*begin)(void *context, bool with_keys,
                  void (*done)(void *user, void *backup, const struct error *error), void *user);
    int (*read)(void *context, void *backup, struct buf *out, size_t size_bytes_max,
                enum api_log_state *ret_state, struct error *error);
    void (*close)(void *context, void *backup);
};

#endif
