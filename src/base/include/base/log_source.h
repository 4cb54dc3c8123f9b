/* Describes container logs on a node. The runtime passes these descriptions to the API. */
#ifndef SHOAL_BASE_LOG_SOURCE_H
#define SHOAL_BASE_LOG_SOURCE_H

#include "base/time.h"

/* Size limit of `origin`. The descriptions of all archives are held in memory. */
#define LOG_ORIGIN_BYTES_MAX 2048

/* The logs of a pod on this node, or an archive: the logs of a removed pod, or of an earlier run of
 * one container. Strings are "" if unknown. */
struct log_source {
    const char *archive; /* The archive's ID; "" for a pod on this node. */
    const char *cursor;  /* Lets a listing continue after a retired pod; otherwise NULL. */
    const char *namespace_name, *pod_name, *pod_uid;
    const char *origin; /* What the pod belonged to (api/log_origin.h). Opaque to the runtime. */
    /* Container names, each followed by a space. The second list has the init and ephemeral
     * containers. */
    const char *containers, *other_containers;
    bool is_removed;            /* An archive with the last logs of a pod. */
    wall_ms_t started_wall_ms;  /* No line is older. */
    wall_ms_t archived_wall_ms; /* No line is newer; 0 for a pod on this node. */
};

/* Returns false to stop. `source` is valid only during the call. */
typedef bool (*log_source_visit)(void *context, const struct log_source *source);

/* A node's archives and limits for logs. */
struct log_usage {
    uint64_t archives_count, archives_max;
    uint64_t size_bytes, budget_bytes;
    uint64_t throttles_count; /* Pauses of containers that log too fast, since the agent started. */
};

#endif
