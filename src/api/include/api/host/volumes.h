/* The data of the PersistentVolumeClaims on this node. */
#ifndef SHOAL_API_HOST_VOLUMES_H
#define SHOAL_API_HOST_VOLUMES_H

#include <jansson.h>

#include "api/host.h"

/* What a delta is computed from (proto/volumes.md 2). */
enum api_volume_source {
    API_VOLUME_CAPTURE,
    API_VOLUME_LIVE,    /* The data that the pods are writing to. */
    API_VOLUME_NOTHING, /* The same, but only the header is sent. This prepares a later delta. */
    API_VOLUME_STOPPED, /* The data of a PVC that is moving, after its pods have stopped. */
    API_VOLUME_SOURCES_COUNT
};

const char *api_volume_source_name(enum api_volume_source source);

struct api_volume_delta {
    const char *pvc;
    uint64_t to; /* The requesting node. */
    enum api_volume_source source;
    uint64_t base_digest;         /* Identifies the tree that the requesting node has. */
    bool is_indexed;              /* That node can provide the index of its tree. */
    uint64_t age_ms_max, keep_ms; /* For API_VOLUME_CAPTURE. */
    uint32_t revision;            /* For API_VOLUME_STOPPED: that of the move's binding. */
};

/* Selects one of the responses in volume/files.h. */
struct api_volume_files {
    const char *pvc, *namespace_name;
    const char *path;
    bool is_recursive, is_archive;
    bool is_bind_mount;      /* The PVC stands for a path of a Compose project. */
    const json_t *selection; /* May be NULL. */
};

struct api_volume_assignment; /* See api/adopt.h. */

struct api_host_volumes {
    /* Measures the disk usage of the PVC volumes on this node. Calls `done` exactly once, from the
     * event loop, and passes it ownership of this object: {"node", "volumes": [{"name", "claim",
     * "size", "bytes", "diskBytes", "changedMs", "lastBound", "incomplete", "state", "reason",
     * "reclaimPolicy"}], "discarded": [... "since"], "replicated": {NAME: {"claim", "changedMs"}},
     * "availableBytes", "filesystem": {"capacityBytes", "usedBytes"}}. */
    void (*measure)(void *context, void (*done)(void *user, json_t *volumes), void *user);
    /* Opens the data of a PVC that is moving to node `to`. The data is a directory tree stream, and
     * is read in the same way as a log. Fails with ERROR_UNAVAILABLE if a pod uses the volume or
     * this node does not know about the move yet, which began at `revision` of the binding. */
    int (*open)(void *context, const char *pvc, uint64_t to, uint32_t revision,
                void (*on_more)(void *user), void *user, void **ret_volume, struct error *error);
    /* Like `open`, for a delta of a volume, and for the index of a replica on this node. */
    int (*open_delta)(void *context, const struct api_volume_delta *wanted,
                      void (*on_more)(void *user), void *user, void **ret_volume,
                      struct error *error);
    int (*open_index)(void *context, const char *volume, void (*on_more)(void *user), void *user,
                      void **ret_volume, struct error *error);
    /* Like `open`, for a tar archive of the files of a volume on this node. */
    int (*open_archive)(void *context, const char *volume, void (*on_more)(void *user), void *user,
                        void **ret_volume, struct error *error);
    /* Like `open`, for the files of a PVC. Fails with ERROR_LIMIT while too many are being read. */
    int (*open_files)(void *context, const struct api_volume_files *wanted,
                      void (*on_more)(void *user), void *user, void **ret_volume,
                      struct error *error);
    int (*read)(void *context, void *volume, struct buf *out, size_t size_bytes_max,
                enum api_log_state *ret_state, struct error *error);
    void (*close)(void *context, void *volume);
    /* Returns how much the copy of the CORE_VOLUME request with `ticket` has received so far. */
    uint64_t (*copied_bytes)(void *context, uint64_t ticket);
    /* Returns a new array of the PVC's retained snapshots, {"id", "timeMs", "sizeBytes",
     * "addedBytes"}, oldest first. Returns NULL unless the PVC is bound to this node. */
    json_t *(*snapshots)(void *context, const char *pvc);
    /* Checks an assignment to a PVC that is bound to this node, stops the PVC's pods, and waits
     * until they have exited. Calls `done` as `assign` does. After a success, no pod starts with
     * the PVC and nothing copies its data until `release`. `assignment` must stay valid until then.
     */
    void (*reserve)(void *context, struct api_volume_assignment *assignment,
                    void (*done)(void *user, const struct error *error), void *user);
    void (*release)(void *context, const struct api_volume_assignment *assignment);
    /* Attaches an existing volume to a PVC, which must be reserved if it is bound to this node.
     * Calls `done` exactly once, possibly before returning, with a NULL `error` on success. */
    void (*assign)(void *context, const struct api_volume_assignment *assignment,
                   void (*done)(void *user, const struct error *error), void *user);
};

#endif
