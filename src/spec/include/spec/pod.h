/*
 * A pod as the node sees it: everything needed to run it, in the order it is needed. Decoded from
 * the canonical bytes of a Pod, or of a Deployment, whose template it then is. References to the
 * pod's own facts (fieldRef) stay unresolved: the runtime knows them. Refused bytes are
 * ERROR_CORRUPT. One block of memory, freed by _fini.
 */
#ifndef SHOAL_SPEC_POD_H
#define SHOAL_SPEC_POD_H

#include "base/buf.h"
#include "base/error.h"
#include "base/podrules.h"
#include "spec/kind.h"
#include "spec/types.h"

#define SPEC_ID_NONE (-1) /* no runAsUser / runAsGroup given */

/* A list of texts. */
struct spec_texts {
    const char *const *items;
    size_t count;
};

/* Where the text of a variable or file comes from. */
enum spec_value_source {
    SPEC_VALUE_TEXT = 0,
    SPEC_VALUE_POD_NAME,        /* metadata.name */
    SPEC_VALUE_POD_NAMESPACE,   /* metadata.namespace */
    SPEC_VALUE_POD_UID,         /* metadata.uid */
    SPEC_VALUE_POD_LABEL,       /* metadata.labels['text'] */
    SPEC_VALUE_POD_ANNOTATION,  /* metadata.annotations['text'] */
    SPEC_VALUE_POD_LABELS,      /* all of them; in files only */
    SPEC_VALUE_POD_ANNOTATIONS, /* likewise */
    SPEC_VALUE_NODE_NAME,       /* spec.nodeName */
    SPEC_VALUE_SERVICE_ACCOUNT, /* spec.serviceAccountName */
    SPEC_VALUE_HOST_IP,         /* status.hostIP, also status.hostIPs */
    SPEC_VALUE_POD_IP,          /* status.podIP, also status.podIPs */
    SPEC_VALUE_KEY,             /* a key of a ConfigMap or Secret */
    SPEC_VALUE_AMOUNT,          /* resourceFieldRef */
};

/* What resourceFieldRef may ask for. */
enum spec_amount_name {
    SPEC_AMOUNT_CPU_LIMIT = 0,
    SPEC_AMOUNT_CPU_REQUEST,
    SPEC_AMOUNT_MEMORY_LIMIT,
    SPEC_AMOUNT_MEMORY_REQUEST,
    SPEC_AMOUNT_EPHEMERAL_LIMIT,
    SPEC_AMOUNT_EPHEMERAL_REQUEST,
};

struct spec_value {
    enum spec_value_source source;
    /* TEXT: the text, in which $(NAME) may stand for an earlier variable (spec/expand.h);
     * POD_LABEL, POD_ANNOTATION, KEY: the key; AMOUNT: the container, "" for its own; else "". */
    const char *text;
    const char *object; /* KEY: whose, as spec/config.h names it: "secrets/db" */
    bool optional;      /* KEY: without it there is no such variable or file */
    enum spec_amount_name amount;
    uint64_t divisor; /* AMOUNT: in thousandths for cpu */
};

struct spec_env {
    const char *name;
    struct spec_value value;
};

/* envFrom: every text of an object as a variable. */
struct spec_env_from {
    const char *prefix; /* of the names; "" : none */
    const char *object; /* as in spec_value */
    bool optional;
};

struct spec_port {
    const char *name; /* "" : unnamed */
    uint16_t container_port;
    uint16_t host_port; /* 0: none */
    const char *host_ip;
    enum spec_protocol protocol;
};

struct spec_mount {
    size_t volume; /* index into spec_pod.volumes */
    const char *path;
    const char *sub_path;  /* in the volume, relative, without ".."; "" : all of it */
    bool sub_path_expands; /* subPathExpr: $(NAME) stands for a variable of the container */
    bool read_only;
    bool is_shared; /* mountPropagation: Bidirectional */
};

enum spec_pull_policy {
    SPEC_PULL_IF_NOT_PRESENT = 0,
    SPEC_PULL_ALWAYS,
    SPEC_PULL_NEVER,
};

enum spec_volume_kind {
    SPEC_VOLUME_EMPTY_DIR = 0,
    SPEC_VOLUME_HOST_PATH,
    SPEC_VOLUME_FILES, /* configMap, secret, downwardAPI, projected */
    SPEC_VOLUME_CLAIM, /* persistentVolumeClaim */
    SPEC_VOLUME_NFS,
    SPEC_VOLUME_IMAGE,
};

struct spec_volume_item {
    const char *path; /* relative; NULL: every key of value.object is a file of that name */
    uint32_t mode;
    struct spec_value value;
};

/* hostPath.type: what must be there before the pod starts. */
enum spec_host_path_type {
    SPEC_HOST_PATH_UNCHECKED = 0,
    SPEC_HOST_PATH_DIRECTORY_OR_CREATE,
    SPEC_HOST_PATH_DIRECTORY,
    SPEC_HOST_PATH_FILE_OR_CREATE,
    SPEC_HOST_PATH_FILE,
    SPEC_HOST_PATH_SOCKET,
    SPEC_HOST_PATH_CHAR_DEVICE,
    SPEC_HOST_PATH_BLOCK_DEVICE,
};

struct spec_volume {
    const char *name;
    enum spec_volume_kind kind;
    bool memory;               /* emptyDir on tmpfs */
    uint64_t size_limit_bytes; /* emptyDir; 0: none */
    const char *host_path;     /* hostPath; absolute, without ".." */
    enum spec_host_path_type host_path_type;
    const char *claim;                    /* name of the PersistentVolumeClaim */
    const char *server, *path;            /* nfs */
    const char *image;                    /* image */
    enum spec_pull_policy pull_policy;    /* image */
    bool read_only;                       /* of a claim or nfs: for all containers */
    const struct spec_volume_item *items; /* files; a later one hides an earlier one */
    size_t items_count;
    bool secret; /* files: some come from a Secret */
};

/* What a probe or a hook does. */
enum spec_action_kind {
    SPEC_ACTION_NONE = 0,
    SPEC_ACTION_EXEC,
    SPEC_ACTION_HTTP,
    SPEC_ACTION_TCP,
    SPEC_ACTION_GRPC,  /* probes only */
    SPEC_ACTION_SLEEP, /* hooks only */
};

struct spec_action {
    enum spec_action_kind kind;
    struct spec_texts command;       /* exec */
    uint16_t port;                   /* http, tcp, grpc; named ports are resolved */
    const char *host;                /* "" : the pod's address */
    const char *target;              /* http: the path as a request's first line has it */
    const struct spec_pair *headers; /* http; in the order given */
    size_t headers_count;
    bool tls;               /* http: scheme HTTPS */
    const char *service;    /* grpc; "" : the server as a whole */
    uint32_t sleep_seconds; /* sleep */
};

struct spec_probe {
    struct spec_action action;
    uint32_t initial_delay_seconds;
    uint32_t period_seconds;  /* >= 1 */
    uint32_t timeout_seconds; /* >= 1 */
    uint32_t success_threshold;
    uint32_t failure_threshold;
    int64_t grace_seconds; /* liveness, startup: overrides the pod's; -1: not given */
};

struct spec_security {
    int64_t run_as_user;  /* SPEC_ID_NONE: the image's user */
    int64_t run_as_group; /* SPEC_ID_NONE: the image's, or the user's primary group */
    bool run_as_non_root; /* refuse to start when the user turns out to be 0 */
    bool read_only_root;
    bool no_new_privileges; /* allowPrivilegeEscalation: false */
    bool privileged;
    bool seccomp_unconfined;            /* else the following, or the default profile */
    const char *seccomp_profile;        /* a file of the node's; "": none */
    struct spec_texts capabilities_add; /* "NET_ADMIN", "ALL": upper case, without CAP_ */
    struct spec_texts capabilities_drop;
};

/* 0 means not given, for both requests and limits. A missing request is the limit. */
struct spec_container_resources {
    uint64_t cpu_request_milli, cpu_limit_milli;
    uint64_t memory_request_bytes, memory_limit_bytes;
    uint64_t ephemeral_request_bytes, ephemeral_limit_bytes;
    const struct spec_resource *extended; /* sorted by name */
    size_t extended_count;
};

struct spec_container {
    const char *name;
    const char *image;
    enum spec_pull_policy pull_policy;
    bool sidecar; /* an init container that runs beside the main ones, to their end */
    bool input,
        input_once; /* people can attach to it and write; once: the first one's end ends it */
    bool terminal;  /* its standard streams are one */
    const char *message_path;             /* where it writes why it ends */
    struct spec_texts command;            /* count 0: the image's entrypoint */
    struct spec_texts args;               /* count 0: the image's, unless command is given */
    const char *working_directory;        /* "" : the image's */
    const struct spec_env_from *env_from; /* before `env` */
    size_t env_from_count;
    const struct spec_env *env;
    size_t env_count;
    const struct spec_port *ports;
    size_t ports_count;
    const struct spec_mount *mounts; /* parents before children */
    size_t mounts_count;
    struct spec_container_resources resources;
    struct spec_security security; /* the pod's settings already folded in */
    struct spec_probe startup, readiness, liveness;
    struct spec_action post_start, pre_stop;
    const char *stop_signal; /* "SIGINT"; "" : the image's */
};

/* Whom the containers ask for names. */
enum spec_dns_policy {
    SPEC_DNS_CLUSTER, /* the cluster's names, and the world's */
    SPEC_DNS_MACHINE, /* as the machine does */
    SPEC_DNS_NONE,    /* only what stands in the following */
};
struct spec_dns {
    enum spec_dns_policy policy;
    struct spec_texts servers, searches;
    const char *options; /* "ndots:2 edns0" */
};

/* Whether containers find a token of their service account: automountServiceAccountToken. */
enum spec_token_mount {
    SPEC_MOUNT_DEFAULT = 0, /* as the account says */
    SPEC_MOUNT_NEVER,
    SPEC_MOUNT_ALWAYS,
};

struct spec_pod {
    const char *namespace_name;
    struct spec_pairs labels, annotations; /* for a Deployment those of the template */
    const struct spec_container
        *init_containers; /* run one after the other, each to success, before the others */
    size_t init_containers_count;
    const struct spec_container *containers; /* at least one */
    size_t containers_count;
    const struct spec_volume *volumes;
    size_t volumes_count;
    enum spec_restart_policy restart_policy;
    uint32_t grace_seconds;
    uint32_t active_deadline_seconds; /* so long it may run; 0: for ever */
    bool host_network, host_pid, host_ipc;
    bool own_users;                  /* hostUsers: false */
    bool share_pids;                 /* its containers see each other's processes */
    const struct spec_pair *sysctls; /* in the order given */
    size_t sysctls_count;
    const char *hostname;        /* "" : the pod's name */
    const char *subdomain;       /* the Service under whose name the pod has one; "" : none */
    const char *service_account; /* "default" */
    enum spec_token_mount token_mount;
    bool no_service_links;          /* enableServiceLinks: false */
    struct spec_texts pull_secrets; /* names of Secrets with passwords for registries */
    int64_t fs_group; /* owns the pod's volumes, and all containers are in it; or SPEC_ID_NONE */
    const int64_t *supplemental_groups;
    size_t supplemental_groups_count;
    const char *hosts; /* of hostAliases: lines for /etc/hosts, "" for none */
    struct spec_dns dns;

    void *memory; /* owns everything above */
};

int spec_pod_decode(struct bytes canonical, struct spec_pod *ret_pod, struct error *error);
/* Appends the same object with what only the pod at `place` has in its template. False, and nothing
 * appended: all pods of the object are equal. */
bool spec_pod_individualize(struct bytes canonical, const struct spec_pod_place *place,
                            struct buf *ret_canonical);
void spec_pod_fini(struct spec_pod *pod); /* zeroed structs are fine */

/* The quality of service that Kubernetes derives from requests and limits of cpu and memory. */
enum spec_qos { SPEC_QOS_BEST_EFFORT, SPEC_QOS_BURSTABLE, SPEC_QOS_GUARANTEED };
enum spec_qos spec_pod_qos(const struct spec_pod *pod);
/* For /proc/PID/oom_score_adj, as the kubelet scores containers (pkg/kubelet/qos/policy.go): the
 * OOM killer takes first who asked for nothing, and last who has what it asked for. `memory_bytes`:
 * what all pods together may use. */
int32_t spec_oom_score_adj(const struct spec_pod *pod, const struct spec_container *container,
                           uint64_t memory_bytes);

#endif
