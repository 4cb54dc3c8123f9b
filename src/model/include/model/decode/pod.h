/* A pod as a node runs it, from a canonical Pod or a workload's pod template. It consists of the
 * generated types, and of what is derived from several fields. A new field needs no change here. */
#ifndef SHOAL_MODEL_DECODE_POD_H
#define SHOAL_MODEL_DECODE_POD_H

#include "base/buf.h"
#include "base/container_size.h"
#include "base/error.h"
#include "base/pod_rules.h"
#include "model/kind.h"
#include "model/types.h"

#define MODEL_ID_NONE (-1) /* A user or group is not set. */

/* The source of a variable's or file's value. One of `object`, `amount` and `field_path` is set. */
struct model_value {
    const char *object; /* As named in model/pod/config_refs.h: "secrets/db". */
    const char *key;
    bool optional; /* Omit the variable or file if the key is missing. */
    const struct kube_resource_field_selector *amount;
    const char *field_path;
};

/* How a node provides a volume. Several types (model/pod/volume_type.h) may be of one kind. */
enum model_volume_kind {
    MODEL_VOLUME_EMPTY_DIR = 0, /* A directory with the pod's lifetime. */
    MODEL_VOLUME_HOST_PATH,     /* A path on the node. It requires the hostPath privilege. */
    MODEL_VOLUME_FILES,         /* Files that the agent writes and keeps up to date. */
    MODEL_VOLUME_CLAIM,         /* The data of a PersistentVolumeClaim. */
    MODEL_VOLUME_REMOTE,        /* A network file system, which every node can mount. */
    MODEL_VOLUME_IMAGE,         /* The files of an image. */
    MODEL_VOLUME_SOURCE,        /* Files that the cluster downloads once. */
    MODEL_VOLUME_CSI,           /* An inline volume of a CSI driver. */
    MODEL_VOLUME_KINDS_COUNT,
};

struct model_volume_item {
    /* Relative to the volume. If NULL, each key of `value.object` becomes a file. */
    const char *path;
    uint32_t mode;
    struct model_value value;
};

/* A volume, reduced from its type to its kind. */
struct model_volume {
    const char *name;
    const struct model_volume_type *type; /* NULL for a volume that is not in the spec. */
    enum model_volume_kind kind;
    bool read_only; /* Applies to all containers. */
    /* For EMPTY_DIR. */
    bool memory;               /* It is on tmpfs. */
    bool has_huge_pages;       /* It is on hugetlbfs. */
    uint64_t page_bytes;       /* For that; 0 if the pod's requests do not determine it. */
    bool has_unknown_medium;   /* It cannot be created. */
    uint64_t size_limit_bytes; /* 0 if unlimited. */
    /* For HOST_PATH. The path may be relative, which the runtime rejects. */
    const char *host_path;
    enum kube_host_path_type host_path_type;
    /* For FILES. Later items override earlier ones. */
    const struct model_volume_item *items;
    size_t items_count;
    bool secret; /* Some of the files come from a Secret. */
    /* For CLAIM: the name of the PersistentVolumeClaim. */
    const char *claim;
    /* For REMOTE. */
    const char *server, *path;
    /* For IMAGE. */
    const char *image;
    enum kube_pull_policy pull_policy;
    /* For SOURCE: its description (model/pod/source_volume.h). */
    const char *source;
    /* For CSI and SOURCE. */
    const struct kube_csi_volume_source *csi;
};

struct model_pod {
    const char *namespace_name;
    struct model_pairs labels, annotations; /* For a workload, those of its pod template. */
    /* The spec, with at least one container. Unlike their `json`, the members hold what is in
     * effect:
     * - `service_account_name`, `subdomain` and `host_port` have their defaults.
     * - `dns_policy` is ClusterFirst, Default or None.
     * - A container's `security_context` includes what it inherits.
     * - Mounts are sorted by their paths, which are clean and absolute. */
    struct kube_pod_spec fields;
    /* The containers of `fields`, init containers first. The agent adds variables and mounts. */
    KUBE_LIST(model_containers, struct kube_container *) all_containers;
    /* Includes those of volumeClaimTemplates. A mount's `name` is the same pointer as its volume's.
     */
    const struct model_volume *volumes;
    size_t volumes_count;
    struct container_size size; /* The pod-level resources, with their defaults. */
    struct model_arena arena;   /* Owns everything above. */
};

/* Fails with ERROR_CORRUPT if the input is not canonical. */
int model_pod_decode(struct bytes canonical, struct model_pod *ret_pod, struct error *error);
void model_pod_fini(struct model_pod *pod); /* Accepts a zeroed struct. */
/* Returns the volume of this name, or NULL. Every mount has one. O(volumes). */
const struct model_volume *model_pod_volume(const struct model_pod *pod, const char *name);

/* The API only warns about a malformed option, which must stay out of resolv.conf. */
bool model_dns_option_is_valid(const struct kube_pod_dns_config_option *option);

bool model_amounts_are_valid(struct model_pairs amounts);
/* Return an amount in millicores or whole units, or 0. A missing request defaults to the limit. */
uint64_t model_limit_of(const struct kube_resource_requirements *resources, const char *name);
uint64_t model_request_of(const struct kube_resource_requirements *resources, const char *name);
struct container_size model_size_of(const struct kube_resource_requirements *resources);
/* Returns the number of devices or huge pages of this name, or 0 for any other resource. */
uint64_t model_units_of(const struct kube_resource_requirements *resources, const char *name);

/* The Kubernetes QoS class, derived from CPU and memory requests and limits. */
enum model_qos { MODEL_QOS_BEST_EFFORT, MODEL_QOS_BURSTABLE, MODEL_QOS_GUARANTEED };
enum model_qos model_pod_qos(const struct model_pod *pod);
/* Return the pod-level request, or else the larger of what the containers and sidecars request
 * together, and what an init container requests with the sidecars before it. */
uint64_t model_pod_cpu_request_milli(const struct model_pod *pod);
uint64_t model_pod_memory_request_bytes(const struct model_pod *pod);
/* Returns a container's size, with the pod-level limits where it has no lower ones. */
struct container_size model_effective_size(const struct model_pod *pod,
                                           const struct kube_container *container);
/* Returns the value for /proc/PID/oom_score_adj, as the kubelet computes it
 * (pkg/kubelet/qos/policy.go). BestEffort containers are killed first and Guaranteed ones last.
 * `memory_bytes` is the memory available to all pods. */
int32_t model_oom_score_adj(const struct model_pod *pod, const struct kube_container *container,
                            uint64_t memory_bytes);

#endif
