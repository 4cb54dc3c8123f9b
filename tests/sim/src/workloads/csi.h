/* The `--csi` mode: workloads whose volumes belong to simulated CSI drivers. */
#ifndef SHOAL_SIM_WORKLOADS_CSI_H
#define SHOAL_SIM_WORKLOADS_CSI_H

#include "model/kind.h"
#include "tests/sim/src/workloads/http_client.h"

#define CSI_VOLUMES_COUNT 6

/* A volume as the storage system knows it. One workload uses it. */
struct csi_volume {
    const char *claim, *workload_key;
    bool is_shared, needs_attacher, is_network;
    bool has_idle_attacher; /* It has VolumeAttachments, but they have no effect. */
    char name[64];          /* Of its PersistentVolume; "" while it has no data. */
    uint64_t attached;      /* A bit for each node. */
};

/* The part of a node's agent that mounts volumes. */
struct csi_mounter {
    uint64_t incarnation;              /* Of the agent that got the last list. */
    bool is_listed[CSI_VOLUMES_COUNT]; /* The agent has a record of it, which outlasts a reboot. */
    bool is_mounted[CSI_VOLUMES_COUNT];
    uint64_t expanded_bytes[CSI_VOLUMES_COUNT];
};

struct csi {
    struct sim *sim;
    struct prng prng;
    struct csi_volume volumes[CSI_VOLUMES_COUNT];
    struct csi_mounter *mounters;
    bool are_claims_deleted;
    /* The sidecars elect a leader, which uses the API of its own node. */
    uint32_t leader;
    uint64_t renewed_ms;          /* When the leader last reached a majority. */
    uint64_t *connected_since_ms; /* Since when each node has reached one. */
    struct sim_http http;
    /* If set, the next node that creates a VolumeAttachment is cut off before its peers get that.
     */
    bool hides_attachment;
    /* If not NULL, the next node that mounts this volume loses power before it can report that. */
    const struct csi_volume *fatal_mount;
};

/* ---- csi_driver.c */
/* Runs the cluster, the nodes' mounters and the sidecars. Returns false on a violation. */
bool csi_run_for(struct csi *csi, uint64_t duration_ms);
/* Returns a bit for each node on which a pod uses the volume. `is_ready` counts only Ready pods. */
uint64_t csi_nodes_with_pods(const struct csi *csi, const struct csi_volume *volume, bool is_ready);
/* Sends a request to the leader's node. Returns the object in the response, or NULL on a failure.
 */
json_t *csi_call(struct csi *csi, const char *method, const char *path, const char *name,
                 const char *body);

/* ---- csi.c */
void csi_run(struct sim *sim);

#endif
