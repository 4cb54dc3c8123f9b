/* The private state of volumes/, which manages the data of the PVCs on this node. */
#ifndef SHOAL_AGENT_VOLUMES_INTERNAL_H
#define SHOAL_AGENT_VOLUMES_INTERNAL_H

#include <bsd/sys/queue.h>
#include <jansson.h>
#include <uv.h>

#include "api/host/metrics.h"
#include "base/time.h"
#include "model/kind.h"

struct volumes {
    struct remote_servers *remote_servers; /* NULL until the first lookup. */

    bool creating;
    /* Why creations failed in this round and in the last, by volume. Either may be NULL. */
    json_t *failures, *earlier_failures;
    boot_ms_t next_round_boot_ms;

    struct volume_review *review; /* NULL until the pods are adopted. */
    uv_timer_t review_timer;
    bool reviewing;
    boot_ms_t synced_boot_ms; /* When this agent first reconciled its volumes. */

    LIST_HEAD(, volume_reservation) reservations; /* Volumes whose data is being replaced. */

    struct filesystems *filesystems;
    LIST_HEAD(, conversion) conversions;
    struct volume_monitor *monitor;

    struct captures *captures;
    LIST_HEAD(, capture_hooks) capture_hooks;
    LIST_HEAD(, capture_failure) capture_failures; /* The latest comes first. */
    struct api_snapshot_stats snapshot_stats;

    LIST_HEAD(, replica_job) replica_jobs;
    uv_timer_t replicas_timer, replicas_load_timer;

    bool copying; /* A volume is being received. */
    /* True once incomplete transfers from before the agent restarted have been removed. */
    bool cleaned;
    uv_timer_t clones_timer;
    LIST_HEAD(, clone) clones;
    LIST_HEAD(, files_read) files_reads;
};

#endif
