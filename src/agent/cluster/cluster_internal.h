/* The private state of cluster/: joining, and the node's identity, name and labels. */
#ifndef SHOAL_AGENT_CLUSTER_INTERNAL_H
#define SHOAL_AGENT_CLUSTER_INTERNAL_H

#include <uv.h>

#include "shoal/core.h"

struct cluster {
    struct identity_check *check; /* NULL once no clone of this node can be running. */
    uv_timer_t secrets_timer;
    size_t resolving_count;
    bool log_resolve_errors; /* Log the failures of this round of lookups. */
    boot_ms_t resolve_logged_boot_ms;
    uv_timer_t resolve_timer;

    json_t *labels; /* What users set on this Node, and the labels of its GPUs; or NULL. */
    char first_name[WIRE_MEMBER_NAME_BYTES_MAX + 1]; /* See model/object/first_name.h. */
    /* Identity check in progress; NULL once the node may use its key. */
    struct identity_run *identity_run;
    /* The check's own ID. A query to this node's former address can arrive after the check. */
    uint64_t temporary_id;
};

#endif
