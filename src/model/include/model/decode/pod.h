/* Everything that a node needs to run a pod, decoded from a canonical Pod or a workload's pod
 * template. fieldRef references are left for the runtime to resolve. Input that is not canonical
 * fails with ERROR_CORRUPT. The result is one allocation, freed by _fini. */
#ifndef SHOAL_MODEL_DECODE_POD_H
#define SHOAL_MODEL_DECODE_POD_H

#include "base/buf.h"
#include "base/container_size.h"
#include "base/error.h"
#include "base/pod_rules.h"
#include "model/kind.h"
#include "model/types.h"

#define MODEL_ID_NONE (-1) /* runAsUser or runAsGroup is not set. */

/* The source of an environment variable's or file's value. */
enum model_value_source {
    MODEL_VALUE_TEXT = 0,
    MODEL_VALUE_POD_NAME,        /* metadata.name */
    MODEL_VALUE_POD_NAMESPACE,   /* metadata.namespace */
    MODEL_VALUE_POD_UID,         /* metadata.uid */
    MODEL_VALUE_POD_LABEL,       /* The pod label whose key is `text`. */
    MODEL_VALUE_POD_ANNOTATION,  /* The pod annotation whose key is `text`. */
    MODEL_VALUE_POD_LABELS,      /* All labels; only for volume files. */
    MODEL_VALUE_POD_ANNOTATIONS, /* All annotations; only for volume files. */
    MODEL_VALUE_NODE_NAME,       /* spec.nodeName */
    MODEL_VALUE_SERVICE_ACCOUNT, /* spec.serviceAccountName */
    MODEL_VALUE_HOST_IP,         /* status.hostIP, also status.hostIPs */
    MODEL_VALUE_POD_IP,          /* status.podIP, also status.podIPs */
    MODEL_VALUE_KEY,             /* A key of a ConfigMap or Secret. */
    MODEL_VALUE_AMOUNT,          /* resourceFieldRef */
};

/* The resources that resourceFieldRef can select. */
enum model_amount_name {
    MODEL_AMOUNT_CPU_LIMIT = 0,
    MODEL_AMOUNT_CPU_REQUEST,
    MODEL_AMOUNT_MEMORY_LIMIT,
    MODEL_AMOUNT_MEMORY_REQUEST,
    MODEL_AMOUNT_EPHEMERAL_LIMIT,
    MODEL_AMOUNT_EPHEMERAL_REQUEST,
    MODEL_AMOUNT_HUGE_PAGES, /* The request and the limit are equal. */
};

struct model_value {
    enum model_value_source source;
    /* For TEXT, the value, which may refer to earlier variables as $(NAME) (model/pod/expand.h).
     * For POD_LABEL, POD_ANNOTATION and KEY, the key. For AMOUNT, the container name, or "" for the
     * current one. Otherwise "". */
    const char *text;
    const char *object; /* For KEY, the object as named in model/pod/config_refs.h: "secrets/db". */
    bool optional;      /* For KEY, omit the variable or file if the key is missing. */
    enum model_amount_name amount;
    uint64_t page_bytes; /* For MODEL_AMOUNT_HUGE_PAGES. */
    uint64_t divisor;    /* For AMOUNT, the value is divided by this (in millicores for CPU). */
};

struct model_env {
    const char *name;
    struct model_value value;
};

/* An envFrom entry, which turns every key of an object into a variable. */
struct model_env_from {
    const char *prefix; /* Prepended to the names; may be "". */
    const char *object; /* The ConfigMap or Secret, such as "secrets/db". */
    bool optional;
};

struct model_port {
    const char *name; /* "" if unnamed. */
    uint16_t container_port;
    uint16_t host_port; /* 0 if there is none. */
    const char *host_ip;
    enum model_protocol protocol;
};

/* recursiveReadOnly */
enum model_recursion {
    MODEL_RECURSION_DISABLED = 0,
    MODEL_RECURSION_IF_POSSIBLE,
    MODEL_RECURSION_ENABLED,
};

struct model_mount {
    size_t volume; /* Index into `model_pod.volumes`. */
    const char *path;
    const char *sub_path;  /* Relative, without ".."; "" for the whole volume. */
    bool sub_path_expands; /* subPathExpr: $(NAME) expands to a container variable. */
    bool read_only;
    bool is_shared; /* mountPropagation: Bidirectional */
    enum model_recursion recursion;
};

enum model_pull_policy {
    MODEL_PULL_IF_NOT_PRESENT = 0,
    MODEL_PULL_ALWAYS,
    MODEL_PULL_NEVER,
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

/* hostPath.type, which is checked before the pod starts. */
enum model_host_path_type {
    MODEL_HOST_PATH_UNCHECKED = 0,
    MODEL_HOST_PATH_DIRECTORY_OR_CREATE,
    MODEL_HOST_PATH_DIRECTORY,
    MODEL_HOST_PATH_FILE_OR_CREATE,
    MODEL_HOST_PATH_FILE,
    MODEL_HOST_PATH_SOCKET,
    MODEL_HOST_PATH_CHAR_DEVICE,
    MODEL_HOST_PATH_BLOCK_DEVICE,
};

struct model_volume {
    const char *name;
    const struct model_volume_type *type; /* NULL for a volume that the agent adds. */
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
    enum model_host_path_type host_path_type;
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
    enum model_pull_policy pull_policy;
    /* For SOURCE: its description (model/pod/source_volume.h). */
    const char *source;
    /* For CSI: the CSIVolumeSource as JSON. */
    const char *csi;
};

/* The action of a probe or lifecycle hook. */
enum model_action_kind {
    MODEL_ACTION_NONE = 0,
    MODEL_ACTION_EXEC,
    MODEL_ACTION_HTTP,
    MODEL_ACTION_TCP,
    MODEL_ACTION_GRPC,  /* Probes only. */
    MODEL_ACTION_SLEEP, /* Hooks only. */
};

struct model_action {
    enum model_action_kind kind;
    struct model_strings command;     /* For exec. */
    uint16_t port;                    /* For HTTP, TCP and gRPC. Named ports are resolved. */
    const char *host;                 /* "" for the pod's address. */
    const char *target;               /* The HTTP request target. */
    const struct model_pair *headers; /* For HTTP, in manifest order. */
    size_t headers_count;
    bool tls;            /* The HTTP scheme is HTTPS. */
    const char *service; /* For gRPC; "" for the whole server. */
    uint32_t sleep_seconds;
};

struct model_probe {
    struct model_action action;
    uint32_t initial_delay_seconds;
    uint32_t period_seconds;  /* At least 1. */
    uint32_t timeout_seconds; /* At least 1. */
    uint32_t success_threshold;
    uint32_t failure_threshold;
    int64_t grace_seconds; /* Overrides the pod's grace period if the probe fails; -1 if unset. */
};

struct model_security {
    int64_t run_as_user; /* MODEL_ID_NONE selects the image's user. */
    /* MODEL_ID_NONE selects the image's group, or the user's primary group. */
    int64_t run_as_group;
    bool run_as_non_root; /* Fail to start if the UID is 0. */
    bool read_only_root;
    bool no_new_privileges; /* allowPrivilegeEscalation: false */
    bool privileged;
    /* No seccomp filter. If false, `seccomp_profile` or the default applies. */
    bool seccomp_unconfined;
    const char *seccomp_profile;           /* A file on the node, or "". */
    struct model_strings capabilities_add; /* Uppercase, without CAP_: "NET_ADMIN", "ALL". */
    struct model_strings capabilities_drop;
    bool has_app_armor;            /* The type of the profile is RuntimeDefault or Localhost. */
    const char *app_armor_profile; /* For Localhost; otherwise "". */
};

/* A container's requests and limits; 0 if unset. A missing request defaults to the limit. */
struct model_container_resources {
    uint64_t cpu_request_milli, cpu_limit_milli;
    uint64_t memory_request_bytes, memory_limit_bytes;
    uint64_t ephemeral_request_bytes, ephemeral_limit_bytes;
    const struct model_resource *extended; /* Sorted by name. */
    size_t extended_count;
};

struct model_container {
    const char *name;
    const char *image;
    enum model_pull_policy pull_policy;
    bool sidecar;             /* An init container that keeps running beside the main containers. */
    bool input, input_once;   /* stdin and stdinOnce. */
    bool terminal;            /* Its standard streams are a TTY. */
    const char *message_path; /* terminationMessagePath */
    struct model_strings command; /* If empty, the image's entrypoint is used. */
    /* If this and `command` are both empty, the image's arguments are used. */
    struct model_strings args;
    const char *working_directory;         /* "" for the image's default. */
    const struct model_env_from *env_from; /* Applied before `env`. */
    size_t env_from_count;
    const struct model_env *env;
    size_t env_count;
    const struct model_port *ports;
    size_t ports_count;
    const struct model_mount *mounts; /* Sorted so that parent directories come first. */
    size_t mounts_count;
    struct model_container_resources resources;
    bool restarts_for_cpu, restarts_for_memory; /* resizePolicy: RestartContainer */
    struct model_security security;             /* Includes the pod-level settings. */
    struct model_probe startup, readiness, liveness;
    struct model_action post_start, pre_stop;
    const char *stop_signal; /* "SIGINT", or "" for the image's default. */
};

/* The DNS resolver that containers use. */
enum model_dns_policy {
    MODEL_DNS_CLUSTER, /* Cluster DNS, which forwards other names. */
    MODEL_DNS_HOST,    /* The host's resolver. */
    MODEL_DNS_NONE,    /* Only the settings in `model_dns`. */
};
struct model_dns {
    enum model_dns_policy policy;
    struct model_strings servers, searches;
    const char *options; /* Resolver options, such as "ndots:2 edns0". */
};

/* automountServiceAccountToken: whether containers get a service account token. */
enum model_token_mount {
    MODEL_MOUNT_DEFAULT = 0, /* Use the service account's setting. */
    MODEL_MOUNT_NEVER,
    MODEL_MOUNT_ALWAYS,
};

struct model_pod {
    const char *namespace_name;
    struct model_pairs labels, annotations; /* For a workload, those of its pod template. */
    const struct model_container
        *init_containers; /* Run to completion in order, before `containers`. */
    size_t init_containers_count;
    const struct model_container *containers; /* At least one. */
    size_t containers_count;
    const struct model_volume *volumes;
    size_t volumes_count;
    enum model_restart_policy restart_policy;
    uint32_t grace_seconds;
    uint32_t active_deadline_seconds; /* 0 if unlimited. */
    bool host_network, host_pid, host_ipc;
    bool user_namespace;              /* hostUsers: false */
    bool share_pids;                  /* shareProcessNamespace */
    const struct model_pair *sysctls; /* In manifest order. */
    size_t sysctls_count;
    const char *hostname;        /* "" for the pod's name. */
    const char *subdomain;       /* The Service under which the pod has a DNS name, or "". */
    const char *runtime_class;   /* The RuntimeClass's name, or "". */
    const char *priority_class;  /* The PriorityClass's name, or "". */
    const char *service_account; /* The ServiceAccount's name, such as "default". */
    enum model_token_mount token_mount;
    bool no_service_links;             /* enableServiceLinks: false */
    struct model_strings pull_secrets; /* Names of Secrets with registry credentials. */
    /* The group that owns the volumes and is added to all containers, or MODEL_ID_NONE. */
    int64_t fs_group;
    const int64_t *supplemental_groups;
    size_t supplemental_groups_count;
    bool has_strict_groups;     /* supplementalGroupsPolicy: Strict */
    struct container_size size; /* The pod-level resources, with their defaults. */
    const char *hosts;          /* Lines for /etc/hosts from hostAliases, or "". */
    struct model_dns dns;

    void *memory; /* Owns everything above. */
};

int model_pod_decode(struct bytes canonical, struct model_pod *ret_pod, struct error *error);
void model_pod_fini(struct model_pod *pod); /* Accepts a zeroed struct. */

/* The Kubernetes QoS class, derived from CPU and memory requests and limits. */
enum model_qos { MODEL_QOS_BEST_EFFORT, MODEL_QOS_BURSTABLE, MODEL_QOS_GUARANTEED };
enum model_qos model_pod_qos(const struct model_pod *pod);
/* Return the pod-level request, or else the larger of what the containers and sidecars request
 * together, and what an init container requests with the sidecars before it. */
uint64_t model_pod_cpu_request_milli(const struct model_pod *pod);
uint64_t model_pod_memory_request_bytes(const struct model_pod *pod);
/* Returns a container's size, with the pod-level limits where it has no lower ones. */
struct container_size model_effective_size(const struct model_pod *pod,
                                           const struct model_container *container);
/* Returns the value for /proc/PID/oom_score_adj, as the kubelet computes it
 * (pkg/kubelet/qos/policy.go). BestEffort containers are killed first and Guaranteed ones last.
 * `memory_bytes` is the memory available to all pods. */
int32_t model_oom_score_adj(const struct model_pod *pod, const struct model_container *container,
                            uint64_t memory_bytes);

#endif
