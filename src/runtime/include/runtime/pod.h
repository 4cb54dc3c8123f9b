/*
 * A pod as this node runs it, and what has become of it. Plain data: no type of another module, no
 * pointer to a live thing. Callers may fill a `struct runtime_pod` with literals; the runtime
 * copies what it is given. A zeroed field means "default" everywhere; arrays are pointer and count;
 * texts are UTF-8 C strings, NULL = absent.
 */
#ifndef SHOAL_RUNTIME_POD_H
#define SHOAL_RUNTIME_POD_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#include "base/address.h"
#include "base/error.h"
#include "base/podrules.h"
#include "base/time.h"

#define RUNTIME_POD_ID_CHARS   32 /* 128 bits as lower-case hex digits */
#define RUNTIME_NAME_CHARS_MAX 253
#define RUNTIME_TAG_BYTES_MAX  4096
#define RUNTIME_CONTAINERS_MAX POD_CONTAINERS_MAX
#define RUNTIME_LINKS_MAX      500 /* variables that tell of Services */
#define RUNTIME_EPHEMERAL_MAX  8   /* added to one pod while it runs */
/* What users may have, and the volume, mount and variables by which every pod finds the API. */
#define RUNTIME_VOLUMES_MAX   (POD_VOLUMES_MAX + 1)
#define RUNTIME_MOUNTS_MAX    (POD_MOUNTS_MAX + 1)
#define RUNTIME_PORTS_MAX     (POD_CONTAINERS_MAX * POD_PORTS_MAX) /* published */
#define RUNTIME_ENV_MAX       (POD_ENV_MAX + POD_IMAGE_WORDS_MAX + 3 + RUNTIME_LINKS_MAX)
#define RUNTIME_ARGUMENTS_MAX (2 * POD_ARGUMENTS_MAX + POD_IMAGE_WORDS_MAX)
#define RUNTIME_LAYERS_MAX    128
#define RUNTIME_GROUPS_MAX    (POD_GROUPS_MAX + 1) /* and fsGroup */
#define RUNTIME_CAPS_MAX      POD_CAPS_MAX
#define RUNTIME_HEADERS_MAX   POD_HEADERS_MAX
#define RUNTIME_DEVICES_MAX   64     /* device files, and names of devices */
#define RUNTIME_FILES_MAX     256    /* of the machine */
#define RUNTIME_USERS_COUNT   65536u /* ids of a pod with users of its own */
/* Everything of one pod, encoded: POD_PROCESSES_BYTES_MAX, its images' words and layers. */
#define RUNTIME_POD_BYTES_MAX     ((size_t)8 << 20)
#define RUNTIME_REASON_BYTES_MAX  64
#define RUNTIME_MESSAGE_BYTES_MAX 512
#define RUNTIME_SAID_BYTES_MAX    4096 /* as in Kubernetes */
/* The reason of a pod that was ended because of the disk. */
#define RUNTIME_EVICTED "Evicted"
/* Of one whose time was over (active_ms_max). */
#define RUNTIME_OVERDUE  "DeadlineExceeded"
#define RUNTIME_ID_UNSET ((int64_t)-1)
/* Stands for the pod's address wherever it occurs in an env value or in a container's argv: the
 * address is only known once the pod's network is there. */
#define RUNTIME_ENV_POD_IP "\001pod-ip"

struct runtime_env {
    const char *name;
    const char *value;
};

/* What a probe or a hook does. */
enum runtime_action_kind {
    RUNTIME_ACTION_NONE = 0,
    RUNTIME_ACTION_EXEC,  /* argv inside the container; success = exit code 0 */
    RUNTIME_ACTION_HTTP,  /* GET; success = status 200..399 */
    RUNTIME_ACTION_TCP,   /* success = the connection is accepted */
    RUNTIME_ACTION_SLEEP, /* hooks only: waits sleep_ms */
    RUNTIME_ACTION_GRPC,  /* probes only: grpc.health.v1; success = SERVING */
};

struct runtime_http_header {
    const char *name;
    const char *value;
};

struct runtime_action {
    enum runtime_action_kind kind;
    const char *const *argv;
    size_t argv_count;
    const char *host; /* an address, as seen from inside the pod; NULL: the pod's, from the node */
    uint16_t port;
    const char *path; /* HTTP; NULL: "/". GRPC: the service; NULL: the server as a whole */
    const struct runtime_http_header *headers;
    size_t headers_count;
    bool tls; /* HTTP: by TLS, whatever the certificate */
    uint32_t sleep_ms;
};

/* Kubernetes' defaults apply to zeros: period 10 s, timeout 1 s, success 1, failure 3, the pod's
 * grace. */
struct runtime_probe {
    struct runtime_action action;
    uint32_t initial_delay_ms;
    uint32_t period_ms;
    uint32_t timeout_ms;
    uint32_t success_threshold;
    uint32_t failure_threshold;
    uint32_t grace_ms; /* startup and liveness: for the stop that a failure causes */
};

struct runtime_resources {
    uint32_t cpu_request_milli;  /* becomes cpu.shares / cpu.weight; 0: least */
    uint32_t cpu_limit_milli;    /* quota; 0: none */
    uint64_t memory_limit_bytes; /* swap is not added; 0: none */
    uint32_t pids_max;           /* 0: RUNTIME_PIDS_MAX_DEFAULT */
    /* Of the writable layer and the logs together; beyond it the pod is evicted; 0: none. */
    uint64_t disk_limit_bytes;
};
#define RUNTIME_PIDS_MAX_DEFAULT 4096

enum runtime_volume_kind {
    RUNTIME_VOLUME_EMPTY_DIR = 0, /* a directory that lives as long as the pod */
    RUNTIME_VOLUME_MEMORY,        /* the same on tmpfs, shared by the pod's containers */
    RUNTIME_VOLUME_HOST_PATH,
    RUNTIME_VOLUME_NFS,
    RUNTIME_VOLUME_IMAGE, /* the files of an image, read-only */
};

/* A folder on a server, which the machine mounts for the pod alone. */
struct runtime_nfs {
    const char *server;  /* its name or address, for people */
    const char *address; /* IPv4 or IPv6, without a port */
    const char *path;    /* absolute, on the server */
    const char *options; /* "hard,nfsvers=4.1", as in nfs(5); NULL: none */
};

enum runtime_host_path_kind {
    RUNTIME_HOST_PATH_ANY = 0,
    RUNTIME_HOST_PATH_DIRECTORY,
    RUNTIME_HOST_PATH_DIRECTORY_OR_CREATE,
    RUNTIME_HOST_PATH_FILE,
    RUNTIME_HOST_PATH_FILE_OR_CREATE,
    RUNTIME_HOST_PATH_SOCKET,
    RUNTIME_HOST_PATH_CHAR_DEVICE,
    RUNTIME_HOST_PATH_BLOCK_DEVICE,
};

struct runtime_volume {
    const char *name; /* unique in the pod; [a-z0-9-] */
    enum runtime_volume_kind kind;
    /* MEMORY: size of the tmpfs; 0: half of the machine's memory. EMPTY_DIR: beyond it the pod is
     * evicted; 0: none. */
    uint64_t size_limit_bytes;
    const char *host_path; /* HOST_PATH: absolute */
    bool persistent;       /* HOST_PATH: the pod's own data, of which fsGroup becomes the group */
    /* HOST_PATH: its files have the ids of the node that stand for the pod's (users_base). */
    bool has_node_ids;
    enum runtime_host_path_kind host_path_kind;
    struct runtime_nfs nfs;
    /* IMAGE: as those of a container. */
    const char *const *layers;
    size_t layers_count;
};

/* Who sees what a container mounts below a volume. */
enum runtime_sharing {
    RUNTIME_SHARING_NONE = 0,
    RUNTIME_SHARING_POD,  /* the pod's containers, as long as the pod is there */
    RUNTIME_SHARING_NODE, /* the machine and all its pods, until somebody unmounts it */
};

struct runtime_mount {
    const char *volume;   /* name in the pod's volumes */
    const char *target;   /* absolute, in the container */
    const char *sub_path; /* relative, inside the volume; NULL: all of it */
    bool read_only;
    enum runtime_sharing sharing; /* of privileged containers, in pods with the node's users */
};

/* A device file for a container's /dev, beside those that every container has. */
struct runtime_device {
    const char *path; /* "/dev/dri/card0" */
    bool block;
    uint32_t major, minor;
    uint32_t mode; /* permissions */
    uint32_t uid, gid;
};

/* A file or directory of the machine that belongs to a device, such as a driver's library. */
struct runtime_file {
    const char *source; /* absolute, on the machine */
    const char *target; /* absolute, in the container */
    bool writable;
};

/* Whose processes a container sees. */
enum runtime_pids {
    RUNTIME_PIDS_CONTAINER = 0, /* its own */
    RUNTIME_PIDS_POD,           /* the pod's */
    RUNTIME_PIDS_HOST,          /* the machine's */
};

enum runtime_seccomp {
    RUNTIME_SECCOMP_DEFAULT = 0, /* an allow-list with the semantics of Docker's default profile */
    RUNTIME_SECCOMP_UNCONFINED,
    RUNTIME_SECCOMP_OWN, /* a profile of the machine's own */
};
/* The folder of these profiles in the data directory. */
#define RUNTIME_PROFILES_NAME "seccomp"

struct runtime_container {
    const char *name;    /* unique in the pod, init containers included */
    bool init_container; /* runs to success before the next one; main containers start after all of
                            these */
    /* With init_container: keeps running. The next one starts when this one's startup probe has
     * passed; it ends after the main containers. */
    bool sidecar;
    /* Of one that was added to a running pod (runtime_add_container): a text of the caller's, which
     * comes back in the status. It runs once, and nothing waits for it. NULL: it is none. */
    const char *ephemeral;
    const char *target;       /* sees the processes of that container, too; NULL: see `pids` */
    const char *message_path; /* absolute, in the container: a file in which it can say why it ends;
                                 NULL: none */
    const char *image;        /* for people and status only */
    /* Directories of the root filesystem, topmost first; absolute; read-only to us. At least one.
     */
    const char *const *layers;
    size_t layers_count;
    const char *const *argv; /* at least one */
    size_t argv_count;
    const struct runtime_env *env; /* PATH, HOME and HOSTNAME are added when absent */
    size_t env_count;
    const char *cwd; /* absolute; NULL: "/"; made when missing */
    /* The image's USER ("", "1000", "1000:1000", "www", "www:www"), looked up in the container's
     * own passwd and group files; run_as_* override it and are RUNTIME_ID_UNSET (-1), not 0, when
     * absent. */
    const char *user;
    int64_t run_as_uid;
    int64_t run_as_gid;
    const uint32_t *groups; /* supplementary */
    size_t groups_count;
    bool must_not_be_root; /* runAsNonRoot: refuses to start as uid 0 */
    bool read_only_rootfs;
    bool privileged;   /* all capabilities, all devices, nothing masked, no seccomp */
    bool no_new_privs; /* allowPrivilegeEscalation: false */
    enum runtime_pids pids;
    bool init_process; /* a reaper of ours is PID 1 and passes signals on */
    enum runtime_seccomp seccomp;
    const char *seccomp_profile; /* OWN: a path in the folder of profiles, without ".." */
    const char *const *caps_add; /* "NET_ADMIN", "CAP_NET_ADMIN" or "ALL" */
    size_t caps_add_count;
    const char *const *caps_drop;
    size_t caps_drop_count;
    struct runtime_resources resources;
    int32_t oom_score_adj; /* -998..1000 */
    /* What runtime_exec_attach reaches. Without `input`, the program reads nothing. */
    bool input;
    bool input_once; /* it ends with the first that attaches to it (not of a terminal) */
    bool terminal;   /* one pseudo-terminal instead of pipes */
    const struct runtime_mount *mounts;
    size_t mounts_count;
    const struct runtime_device *devices;
    size_t devices_count;
    const struct runtime_file *files;
    size_t files_count;
    /* Names of devices that no other pod gets meanwhile: "nvidia.com/gpu=GPU-8f6e". Kept for
     * whoever gave them. */
    const char *const *held;
    size_t held_count;
    int stop_signal; /* 0: SIGTERM */
    struct runtime_probe startup_probe;
    struct runtime_probe readiness_probe;
    struct runtime_probe liveness_probe;
    struct runtime_action post_start;
    struct runtime_action pre_stop;
};

enum runtime_restart_policy {
    RUNTIME_RESTART_ALWAYS = 0,
    RUNTIME_RESTART_ON_FAILURE,
    RUNTIME_RESTART_NEVER,
};

/* A port of the machine that leads to one of the pod's. */
struct runtime_port {
    struct address host; /* ip not set: every address of the machine */
    uint16_t pod_port;
    uint8_t protocol; /* IPPROTO_TCP, _UDP, _SCTP */
};

struct runtime_pod {
    const char *id; /* RUNTIME_POD_ID_CHARS hex digits; the key of everything here */
    const char *name;
    const char *namespace_name;
    const char *uid;      /* for people; may equal id */
    const char *hostname; /* NULL: name, cut to 63 bytes */
    const char *domain;   /* of its full name (`hostname -f`); NULL: none */
    /* Opaque to the runtime, kept with the pod and given back after an agent restart. */
    const uint8_t *tag;
    size_t tag_bytes;
    bool host_network;
    bool host_ipc;
    /* Its ids from 0 on are those of the node from here on (runtime_choose_users), so that its root
     * is nobody there; 0: the same. Not with a namespace of the node. */
    uint32_t users_base;
    const struct runtime_env *sysctls; /* of the pod's own network and IPC: "net.ipv4.tcp_rmem" */
    size_t sysctls_count;
    bool has_fs_group;
    uint32_t fs_group; /* group of the volumes that are made for the pod; containers are in it */
    enum runtime_restart_policy restart_policy;
    /* For stops that the runtime decides itself (a failed liveness probe). 0: SIGKILL at once. */
    uint32_t grace_ms;
    /* From its start on this node; then it is ended and has failed. 0: none. */
    uint64_t active_ms_max;
    /* /etc/resolv.conf of the containers; NULL: as on the host. Extra lines for /etc/hosts; NULL:
     * none. */
    const char *resolv_conf;
    const char *hosts_extra;
    const struct runtime_port *ports; /* published; none with host_network */
    size_t ports_count;
    const struct runtime_volume *volumes;
    size_t volumes_count;
    const struct runtime_container *containers;
    size_t containers_count;
};

/* Says what is wrong with a description (ERROR_INVALID, ERROR_LIMIT) or returns 0. */
int runtime_pod_validate(const struct runtime_pod *pod, struct error *error);

/* --- What has become of it
 * ------------------------------------------------------------------------------ */

enum runtime_phase {
    RUNTIME_PHASE_PENDING = 0, /* not every main container was ever started */
    RUNTIME_PHASE_RUNNING,     /* at least one runs, starts or will be restarted */
    RUNTIME_PHASE_SUCCEEDED,   /* all ended with 0 and stay so */
    RUNTIME_PHASE_FAILED, /* all ended and stay so, at least one not with 0, or it was evicted */
};

enum runtime_container_state {
    RUNTIME_CONTAINER_WAITING =
        0, /* reason: ContainerCreating, PodInitializing, CrashLoopBackOff */
    RUNTIME_CONTAINER_RUNNING,
    RUNTIME_CONTAINER_TERMINATED, /* reason: Completed, Error, OOMKilled, StartError,
                                     ContainerStatusUnknown */
};

struct runtime_termination {
    int exit_code; /* 128 + signal when killed by one; 128 for StartError */
    int signal;    /* 0: exited by itself */
    char reason[RUNTIME_REASON_BYTES_MAX];
    char message[RUNTIME_MESSAGE_BYTES_MAX];
    wall_ms_t started_wall_ms; /* 0: never started */
    wall_ms_t finished_wall_ms;
};

struct runtime_container_status {
    const char *name;
    const char *const *held; /* as in the description */
    size_t held_count;
    bool init_container;
    const char *ephemeral; /* as in the description */
    enum runtime_container_state state;
    char reason[RUNTIME_REASON_BYTES_MAX];   /* WAITING */
    char message[RUNTIME_MESSAGE_BYTES_MAX]; /* WAITING; RUNNING and not ready: the last answer of
                                                its probe */
    pid_t pid;                               /* RUNNING: as this node sees it */
    wall_ms_t started_wall_ms;               /* RUNNING */
    bool started;                            /* startup probe passed (or none) */
    bool ready;
    uint32_t restart_count;
    bool has_terminated; /* `last` holds the most recent end, also while it runs again */
    struct runtime_termination last; /* TERMINATED: this end */
    /* TERMINATED, with exit code 0: what it wrote to message_path, at most RUNTIME_SAID_BYTES_MAX,
     * of which last.message has the beginning; "": nothing. */
    const char *said;
};

struct runtime_status {
    const char *id;
    const uint8_t *tag;
    size_t tag_bytes;
    enum runtime_phase phase;
    bool ready;       /* all main containers are */
    bool terminating; /* runtime_stop_pod was called, or the pod is being undone */
    bool gone;        /* the last report: nothing of it is left on the node */
    char reason[RUNTIME_REASON_BYTES_MAX];
    char message[RUNTIME_MESSAGE_BYTES_MAX];
    struct address ip;                                 /* port 0; unset until it is known */
    wall_ms_t started_wall_ms;                         /* first accepted by this node */
    const struct runtime_container_status *containers; /* in the order of the description */
    size_t containers_count;
};

const char *
runtime_phase_name(enum runtime_phase phase); /* "Pending", ... as Kubernetes spells it */

#endif
