/* The runtime's pod spec and pod status types. They are plain data with no pointers to live
 * objects. The runtime copies what it is given, so callers may use literals. A zero field means the
 * default, arrays are a pointer and a count, and strings are UTF-8, or NULL if absent. */
#ifndef SHOAL_RUNTIME_POD_H
#define SHOAL_RUNTIME_POD_H

#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#include "base/address.h"
#include "base/container_size.h"
#include "base/error.h"
#include "base/pod_rules.h"
#include "base/status/cause.h"
#include "base/time.h"

#define RUNTIME_POD_ID_CHARS      32 /* 128 bits in lowercase hex. */
#define RUNTIME_NAME_CHARS_MAX    253
#define RUNTIME_TAG_BYTES_MAX     4096
#define RUNTIME_CONTAINERS_MAX    POD_CONTAINERS_MAX
#define RUNTIME_SERVICE_LINKS_MAX 500 /* Maximum environment variables for Service links. */
#define RUNTIME_EPHEMERAL_MAX     8   /* Maximum ephemeral containers per pod. */
/* The runtime's limits exceed the user-facing ones, to fit the volume, mount and variables that
 * give each pod API access. */
#define RUNTIME_VOLUMES_MAX   (POD_VOLUMES_MAX + 1)
#define RUNTIME_MOUNTS_MAX    (POD_MOUNTS_MAX + 1)
#define RUNTIME_PORTS_MAX     (POD_CONTAINERS_MAX * POD_PORTS_MAX) /* Maximum host ports. */
#define RUNTIME_ENV_MAX       (POD_ENV_MAX + POD_IMAGE_STRINGS_MAX + 3 + RUNTIME_SERVICE_LINKS_MAX)
#define RUNTIME_ARGUMENTS_MAX (2 * POD_ARGUMENTS_MAX + POD_IMAGE_STRINGS_MAX)
#define RUNTIME_LAYERS_MAX    128
#define RUNTIME_GROUPS_MAX    (POD_GROUPS_MAX + 1) /* One extra for fsGroup. */
#define RUNTIME_CAPS_MAX      POD_CAPS_MAX
#define RUNTIME_HEADERS_MAX   POD_HEADERS_MAX
#define RUNTIME_DEVICES_MAX   64 /* Limits both the device files and the allocated device names. */
#define RUNTIME_FILES_MAX 512    /* Maximum host files per container. A Jetson has 250 libraries. */
#define RUNTIME_HOOKS_MAX 128
#define RUNTIME_HOOK_STRINGS_MAX  256 /* Limits both the arguments and the variables of a hook. */
#define RUNTIME_PAGE_SIZES_MAX    8   /* Of huge pages. ARM64 has four. */
#define RUNTIME_RLIMITS_MAX       16
#define RUNTIME_WRITABLE_DIRS_MAX 64
#define RUNTIME_USERS_COUNT       65536u /* Number of IDs in a pod's user namespace. */
/* Maximum encoded size of a pod: POD_PROCESSES_BYTES_MAX plus image metadata and layer paths. */
#define RUNTIME_POD_BYTES_MAX     ((size_t)8 << 20)
#define RUNTIME_REASON_BYTES_MAX  64
#define RUNTIME_MESSAGE_BYTES_MAX 512
#define RUNTIME_USER_BYTES_MAX    256
#define RUNTIME_TERMINATION_BYTES_MAX                                                              \
    4096 /* Maximum termination message size, as in Kubernetes.                                    \
          */
/* Status reason of a pod that was evicted for disk or memory usage. */
#define RUNTIME_EVICTED "Evicted"
/* Status reason of a pod that exceeded `active_ms_max`. */
#define RUNTIME_DEADLINE_EXCEEDED "DeadlineExceeded"
#define RUNTIME_ID_UNSET          ((int64_t)-1)
/* Placeholder for the pod IP in environment values and argv. The runtime substitutes the address
 * once the pod's network is set up. */
#define RUNTIME_ENV_POD_IP "\001pod-ip"

struct runtime_env {
    const char *name;
    const char *value;
};

/* The handler of a probe or lifecycle hook. */
enum runtime_action_kind {
    RUNTIME_ACTION_NONE = 0,
    RUNTIME_ACTION_EXEC,  /* Runs `argv` in the container; succeeds on exit code 0. */
    RUNTIME_ACTION_HTTP,  /* Sends a GET; succeeds on status 200 to 399. */
    RUNTIME_ACTION_TCP,   /* Succeeds if the connection is accepted. */
    RUNTIME_ACTION_SLEEP, /* Hooks only. Waits for `sleep_ms`. */
    RUNTIME_ACTION_GRPC,  /* Probes only. Succeeds if grpc.health.v1 reports SERVING. */
    /* Succeeds if the pod listens on a port of the list in `path`, or if that cannot be known. */
    RUNTIME_ACTION_LISTEN,
};

struct runtime_http_header {
    const char *name;
    const char *value;
};

struct runtime_action {
    enum runtime_action_kind kind;
    const char *const *argv;
    size_t argv_count;
    /* IP to connect to from the pod's network namespace. If NULL, the agent connects to the pod IP
     * from the host's namespace. */
    const char *host;
    uint16_t port;
    const char *path; /* HTTP path (default "/") or gRPC service (default: the whole server). */
    const struct runtime_http_header *headers;
    size_t headers_count;
    bool tls; /* Use HTTPS, without verifying the certificate. */
    uint32_t sleep_ms;
};

/* Zero fields take the Kubernetes defaults: period 10 s, timeout 1 s, success threshold 1, failure
 * threshold 3, and the pod's grace period. */
struct runtime_probe {
    struct runtime_action action;
    uint32_t initial_delay_ms;
    uint32_t period_ms;
    uint32_t timeout_ms;
    uint32_t success_threshold;
    uint32_t failure_threshold;
    uint32_t grace_ms; /* Grace period after a failed startup or liveness probe. */
    /* If nonzero, a failure this long after the first attempt is reported as overdue
     * (base/status/cause.h). */
    uint32_t exhausted_ms;
};

/* An amount of huge pages of one size. */
struct runtime_huge_pages {
    uint64_t page_bytes, bytes;
};

struct runtime_resources {
    uint32_t cpu_request_milli;    /* Sets cpu.shares or cpu.weight; 0 for the minimum. */
    uint32_t cpu_limit_milli;      /* CPU quota; 0 for no limit. */
    uint64_t memory_limit_bytes;   /* Includes swap; 0 for no limit. */
    uint64_t memory_request_bytes; /* It has no effect on the cgroup. */
    uint32_t pids_max;             /* 0 for RUNTIME_PIDS_MAX_DEFAULT. */
    /* The pod is evicted if the writable layer plus logs exceed this size. 0 for no limit. */
    uint64_t disk_limit_bytes;
    uint64_t
        disk_request_bytes; /* Disk pressure evicts only pods that use more than they request. */
    const struct runtime_huge_pages *huge_pages; /* The limit for any other size is 0. */
    size_t huge_pages_count;
};
#define RUNTIME_PIDS_MAX_DEFAULT 4096

/* Each kind has a driver in volumes/drivers.c, and REMOTE has one for each file system. */
enum runtime_volume_kind {
    RUNTIME_VOLUME_EMPTY_DIR = 0, /* A directory with the pod's lifetime. */
    RUNTIME_VOLUME_MEMORY,        /* An emptyDir on tmpfs. */
    RUNTIME_VOLUME_HOST_PATH,
    RUNTIME_VOLUME_REMOTE,     /* A network file system. */
    RUNTIME_VOLUME_IMAGE,      /* An image's files, read-only. */
    RUNTIME_VOLUME_HUGE_PAGES, /* An emptyDir on hugetlbfs, as large as the pod's request. */
    RUNTIME_VOLUME_KINDS_COUNT,
};

/* A directory on a server, which the node mounts privately for one pod. */
struct runtime_remote {
    const char *type;    /* The volume type, which selects the driver. */
    const char *server;  /* Name or address, for display. */
    const char *address; /* IPv4 or IPv6, without a port */
    const char *path;    /* Absolute path on the server. */
    const char *options; /* As in mount(8), such as "ro,hard"; may be NULL. */
};

enum runtime_host_path_kind {
    RUNTIME_HOST_PATH_ANY = 0, /* A missing path is created as a directory. */
    RUNTIME_HOST_PATH_DIRECTORY,
    RUNTIME_HOST_PATH_DIRECTORY_OR_CREATE,
    RUNTIME_HOST_PATH_FILE,
    RUNTIME_HOST_PATH_FILE_OR_CREATE,
    RUNTIME_HOST_PATH_SOCKET,
    RUNTIME_HOST_PATH_CHAR_DEVICE,
    RUNTIME_HOST_PATH_BLOCK_DEVICE,
};

struct runtime_volume {
    const char *name; /* Unique in the pod; matches [a-z0-9-]+. */
    enum runtime_volume_kind kind;
    /* For MEMORY, the tmpfs size (0 for half of the host's memory). For EMPTY_DIR, the size above
     * which the pod is evicted (0 for no limit). */
    uint64_t size_limit_bytes;
    const char *host_path; /* HOST_PATH only; absolute. */
    bool persistent;       /* HOST_PATH only: a persistent volume, to which fsGroup applies. */
    /* If the volume is empty, first copy the image's files at the mount path to it. Only for an
     * EMPTY_DIR, or a persistent volume whose parent directory belongs to Shoal. */
    bool is_seeded;
    /* HOST_PATH only: the files already have host IDs shifted by `users_base`. */
    bool has_node_ids;
    /* HOST_PATH only: the caller generates the files. Mount points can be created among them even
     * if the mount is read-only. */
    bool is_generated;
    /* HOST_PATH only: a storage driver has mounted it. Any access may block, so only the pod's own
     * processes touch it. */
    bool is_external;
    enum runtime_host_path_kind host_path_kind;
    struct runtime_remote remote; /* REMOTE only. */
    /* IMAGE only: layer directories, as in `runtime_container`. */
    const char *const *layers;
    size_t layers_count;
    uint64_t page_bytes; /* HUGE_PAGES only. */
};

/* Mount propagation: where mounts that a container creates under a volume are visible. */
enum runtime_propagation {
    RUNTIME_PROPAGATION_NONE = 0,
    RUNTIME_PROPAGATION_POD,  /* In the pod's containers, for the pod's lifetime. */
    RUNTIME_PROPAGATION_NODE, /* On the host and in all pods, until unmounted. */
};

/* The mounts that exist below a read-only mount are read-only too, if the kernel can do that. */
enum runtime_recursion {
    RUNTIME_RECURSION_DEFAULT = 0,
    RUNTIME_RECURSION_IF_POSSIBLE, /* Later mounts of the host, which are writable, do not appear.
                                    */
    RUNTIME_RECURSION_REQUIRED,    /* As above, but the container fails if that is impossible. */
};

/* How files are copied into a mount. */
struct runtime_file_options {
    bool is_single;    /* The mount is a file, and gets the source's "file". */
    bool is_one_off;   /* The pod is new each time, and does not stand for its service. */
    const char *stamp; /* Another one applies the same files again. May be NULL. */
    /* JSON, or NULL: {"id", "paths"}. These paths below the mount get the source's version, once.
     */
    const char *overwrite;
};

struct runtime_mount {
    const char *volume;   /* Name of one of the pod's volumes. */
    const char *target;   /* Absolute path in the container. */
    const char *sub_path; /* Relative path in the volume; NULL for its root. */
    bool read_only;
    enum runtime_recursion recursion;
    /* Propagation requires a privileged container and hostUsers. */
    enum runtime_propagation propagation;
    /* For a PVC or an emptyDir: before the pod starts, apply the changes that the files in the host
     * directory `files_dir` have had since the last copy. NULL stands for no files. */
    bool gets_files;
    const char *files_dir; /* Or the name of an IMAGE volume. */
    struct runtime_file_options copy;
};

/* A device file to add to the default ones in a container's /dev. */
struct runtime_device {
    const char *path; /* Such as "/dev/dri/card0". */
    bool block;
    uint32_t major, minor;
    uint32_t mode; /* Permission bits. */
    uint32_t uid, gid;
    bool read_only;
};

/* A host file or directory that a device needs, such as a driver library. */
struct runtime_file {
    const char *source; /* Absolute path on the host. */
    const char *target; /* Absolute path in the container. */
    bool writable;
    bool is_library; /* The container's linker cache lists it, in place of the image's. */
};

/* When an OCI hook runs, in this order (runtime-spec, config.md). */
enum runtime_hook_stage {
    /* On the host, once the container's mounts exist. */
    RUNTIME_HOOK_PRESTART = 0,
    RUNTIME_HOOK_CREATE_RUNTIME,
    /* A program of the host, in the container's namespaces before its root is changed. */
    RUNTIME_HOOK_CREATE_CONTAINER,
    RUNTIME_HOOK_START_CONTAINER, /* A program in the container, with its user and confinement. */
    /* On the host. A failure is only logged. The pod is active until its hooks have ended. */
    RUNTIME_HOOK_POSTSTART,
    RUNTIME_HOOK_POSTSTOP,
    RUNTIME_HOOK_STAGES_COUNT,
};

/* Returns the specification's name, such as "createContainer". */
const char *runtime_hook_stage_name(enum runtime_hook_stage stage);

/* A program that a device's vendor wants to run for each attempt of a container. */
struct runtime_hook {
    enum runtime_hook_stage stage;
    const char *path;        /* Absolute. */
    const char *const *args; /* Includes argv[0]; may be empty. */
    size_t args_count;
    const struct runtime_env *env;
    size_t env_count;
    uint32_t timeout_ms; /* 0 for one minute. */
};

/* A limit of setrlimit(2). If the node may not raise its own hard limit, that applies instead. */
struct runtime_rlimit {
    uint32_t resource;
    uint64_t soft, hard; /* UINT64_MAX means no limit. */
};

/* The PID namespace that a container runs in. */
enum runtime_pids {
    RUNTIME_PIDS_CONTAINER = 0,
    RUNTIME_PIDS_POD,
    RUNTIME_PIDS_HOST,
};

enum runtime_seccomp {
    RUNTIME_SECCOMP_DEFAULT = 0, /* An allowlist equivalent to Docker's default profile. */
    RUNTIME_SECCOMP_UNCONFINED,
    RUNTIME_SECCOMP_LOCALHOST, /* A profile file on the node (type Localhost). */
};
/* The subdirectory of the data directory that holds Localhost profiles. */
#define RUNTIME_PROFILES_NAME "seccomp"
/* The AppArmor profile that the runtime loads when a container first needs it. */
#define RUNTIME_APP_ARMOR_DEFAULT "shoal-default"

struct runtime_container {
    const char *name;    /* Unique in the pod, including init containers. */
    bool init_container; /* Must succeed before the next container starts. */
    /* Marks an init container that keeps running. The next container starts once the sidecar's
     * startup probe passes. Sidecars stop after the main containers. */
    bool sidecar;
    /* Non-NULL marks an ephemeral container (runtime_add_container()), which runs once and does not
     * delay other containers. The value is caller data, returned unchanged in the status. */
    const char *ephemeral;
    const char *target;       /* Container whose PID namespace to join; NULL to use `pids`. */
    const char *message_path; /* Absolute terminationMessagePath; may be NULL. */
    const char *image;        /* For display only. */
    /* Absolute paths of the read-only layer directories, topmost first. At least one. */
    const char *const *layers;
    size_t layers_count;
    const char *const *argv; /* At least one element. */
    size_t argv_count;
    const struct runtime_env *env; /* PATH, HOME and HOSTNAME are added if absent. */
    size_t env_count;
    const char *cwd; /* Absolute, and created if missing. NULL means "/". */
    /* The image's USER ("", "1000", "1000:1000", "www", "www:www"), resolved in the container's
     * passwd and group files. The `run_as_*` fields override it unless they are
     * RUNTIME_ID_UNSET. */
    const char *user;
    int64_t run_as_uid;
    int64_t run_as_gid;
    const uint32_t *groups; /* Supplementary groups. */
    size_t groups_count;
    bool has_strict_groups; /* Ignore the user's groups in the image's /etc/group. */
    bool must_not_be_root;  /* runAsNonRoot: fail instead of starting as UID 0. */
    bool read_only_rootfs;
    const char *const *writable_dirs; /* Exceptions to `read_only_rootfs`: the image's VOLUMEs. */
    size_t writable_dirs_count;
    bool privileged;   /* All capabilities and devices, no masked paths, no seccomp. */
    bool no_new_privs; /* Set by allowPrivilegeEscalation: false. */
    enum runtime_pids pids;
    bool init_process; /* Run a minimal init as PID 1, which reaps zombies and forwards signals. */
    enum runtime_seccomp seccomp;
    const char *seccomp_profile; /* Path under RUNTIME_PROFILES_NAME, without "..". */
    /* A profile that is loaded on the host, RUNTIME_APP_ARMOR_DEFAULT, or NULL for none. */
    const char *app_armor;
    const char *const *caps_add; /* "NET_ADMIN", "CAP_NET_ADMIN" or "ALL" */
    size_t caps_add_count;
    const char *const *caps_drop;
    size_t caps_drop_count;
    struct runtime_resources resources;
    /* A change of that resource restarts the container. Set by runtime_resize_pod(). */
    bool restarts_for_cpu, restarts_for_memory;
    const struct runtime_rlimit *rlimits; /* They replace the defaults. */
    size_t rlimits_count;
    int32_t oom_score_adj; /* From -998 to 1000. */
    /* Keep stdin open for runtime_exec_attach(). Otherwise stdin is empty. */
    bool input;
    bool input_once; /* Close stdin when the first client detaches (not for terminals). */
    bool terminal;   /* Use a pseudo-terminal instead of pipes. */
    const struct runtime_mount *mounts;
    size_t mounts_count;
    const struct runtime_device *devices;
    size_t devices_count;
    const struct runtime_file *files;
    size_t files_count;
    const struct runtime_hook *hooks;
    size_t hooks_count;
    /* Devices of the host, or directories of them. Their numbers can change, so they are looked up
     * at each start. */
    const struct runtime_file *host_devices;
    size_t host_devices_count;
    bool locks_memory; /* RLIMIT_MEMLOCK is lifted, as RDMA and GPUDirect require. */
    /* Names of the devices allocated exclusively to this container, such as
     * "nvidia.com/gpu=GPU-8f6e". The runtime only stores them for the caller. */
    const char *const *allocated_devices;
    size_t allocated_devices_count;
    int stop_signal; /* 0 means SIGTERM. */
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

/* A host port that is forwarded to a pod port. */
struct runtime_port {
    struct address host; /* An unset IP means all host addresses. */
    uint16_t pod_port;
    uint8_t protocol; /* IPPROTO_TCP, IPPROTO_UDP or IPPROTO_SCTP. */
};

struct runtime_pod {
    const char *id; /* The pod's key: RUNTIME_POD_ID_CHARS hex digits. */
    const char *name;
    const char *namespace_name;
    const char *uid;        /* As the API shows it; may equal `id`. */
    const char *log_origin; /* See `struct log_source`. May be NULL. */
    const char *hostname;   /* NULL means `name`, truncated to 63 bytes. */
    const char *domain;     /* Domain part of the FQDN; may be NULL. */
    /* Opaque bytes that are stored with the pod and returned after an agent restart. */
    const uint8_t *tag;
    size_t tag_bytes;
    bool host_network;
    bool host_ipc;
    /* A pod with `joined_network` gets no network of its own. It runs in the network namespace of
     * the pod whose `offered_network` and `namespace_name` are the same, waits until this node has
     * one, and restarts when that one stops. Each may be NULL, and is incompatible with
     * `host_network` and `users_base`. */
    const char *offered_network, *joined_network;
    bool has_docker_resolver; /* 127.0.0.11 leads to the node's DNS server. */
    /* The host ID that ID 0 in the pod's user namespace maps to (runtime_choose_users()), or 0 for
     * no user namespace. Incompatible with host namespaces. */
    uint32_t users_base;
    const struct runtime_env *sysctls; /* Network and IPC sysctls, such as "net.ipv4.tcp_rmem". */
    size_t sysctls_count;
    bool has_fs_group;
    uint32_t fs_group; /* Owns the pod's volumes; containers join this group. */
    enum runtime_restart_policy restart_policy;
    uint32_t restarts_max; /* How often that policy restarts each container; 0 for no limit. */
    /* Grace period for stops that the runtime initiates, such as after a failed liveness probe. 0
     * sends SIGKILL immediately. */
    uint32_t grace_ms;
    /* If not 0, a stop waits for open requests first. A connection that is silent for this long
     * after a response has none. */
    uint32_t idle_connection_ms;
    /* Stop and fail the pod this long after it started on this node; 0 for no limit. */
    uint64_t active_ms_max;
    /* The CPU weight and the limits of the pod's cgroup. The other members are not used. */
    struct runtime_resources resources;
    bool is_resized; /* Set by runtime_resize_pod(). */
    /* These rank the pod for eviction when memory is low. */
    uint64_t memory_request_bytes;
    int32_t priority;
    /* Contents of /etc/resolv.conf (NULL to use the host's), and extra lines for /etc/hosts (may be
     * NULL). */
    const char *resolv_conf;
    const char *hosts_extra;
    bool extends_host_resolver;       /* `resolv_conf` is merged into the host's file. */
    const struct runtime_port *ports; /* Host ports; not forwarded with `host_network`. */
    size_t ports_count;
    const struct runtime_volume *volumes;
    size_t volumes_count;
    const struct runtime_container *containers;
    size_t containers_count;
};

/* Validates a pod spec. Fails with ERROR_INVALID or ERROR_LIMIT. */
int runtime_pod_validate(const struct runtime_pod *pod, struct error *error);

/* ---- Pod status */

enum runtime_phase {
    RUNTIME_PHASE_PENDING = 0, /* At least one main container has not started yet. */
    RUNTIME_PHASE_RUNNING,     /* Some container is running, starting or will restart. */
    RUNTIME_PHASE_SUCCEEDED,   /* All containers exited with 0 and will not restart. */
    RUNTIME_PHASE_FAILED,      /* Evicted, or all containers are done and at least one failed. */
};

enum runtime_container_state {
    RUNTIME_CONTAINER_WAITING = 0, /* ContainerCreating, PodInitializing or CrashLoopBackOff. */
    RUNTIME_CONTAINER_RUNNING,
    /* The reason is Completed, Error, OOMKilled, StartError or ContainerStatusUnknown. */
    RUNTIME_CONTAINER_TERMINATED,
};

struct runtime_termination {
    int exit_code; /* 128 + the signal number if killed; 128 for StartError. */
    int signal;    /* 0 after a normal exit. */
    char reason[RUNTIME_REASON_BYTES_MAX];
    char message[RUNTIME_MESSAGE_BYTES_MAX];
    enum cause cause;          /* Of `message`. */
    wall_ms_t started_wall_ms; /* 0 if the container never started. */
    wall_ms_t finished_wall_ms;
};

struct runtime_container_status {
    const char *name;
    const char *const *allocated_devices; /* Same as in the spec. */
    size_t allocated_devices_count;
    bool init_container;
    const char *ephemeral; /* Same as in the spec. */
    enum runtime_container_state state;
    char reason[RUNTIME_REASON_BYTES_MAX]; /* Why the container is WAITING. */
    /* Why the container is WAITING, or the last probe result if it is not ready. */
    char message[RUNTIME_MESSAGE_BYTES_MAX];
    enum cause cause;          /* Of `message`. */
    pid_t pid;                 /* Host PID while RUNNING. */
    wall_ms_t started_wall_ms; /* Set while RUNNING. */
    bool started;              /* The startup probe has passed, or there is none. */
    bool ready;
    uint32_t restart_count;
    bool has_terminated;             /* `last` is valid, even if the container has restarted. */
    struct runtime_termination last; /* The most recent termination. */
    /* The text that the container wrote to `message_path`, at most RUNTIME_TERMINATION_BYTES_MAX
     * bytes. It is "" unless the container is TERMINATED with exit code 0. `last.message` holds a
     * prefix of it. */
    const char *termination_message;
    /* "UID GID GROUP..." of the last process that started; "" if that is unknown or too long. */
    const char *user;
    /* Set once the pod was resized: the size that the container has, and why that is not the one
     * that it should have, or "". */
    bool has_size;
    struct container_size size;
    const char *resize_error;
};

struct runtime_status {
    const char *id;
    const uint8_t *tag;
    size_t tag_bytes;
    enum runtime_phase phase;
    bool ready;       /* All main containers are ready. */
    bool terminating; /* The pod is being stopped or torn down. */
    bool gone;        /* The final status: the pod has been removed from the node. */
    bool is_at_rest;  /* It has finished and was torn down, so it can be retired. */
    /* The pod is new, nothing has run or failed yet, and another report follows within a second. */
    bool is_transient;
    char reason[RUNTIME_REASON_BYTES_MAX];
    char message[RUNTIME_MESSAGE_BYTES_MAX];
    enum cause cause;                                  /* Of `message`. */
    struct address ip;                                 /* Unset until known. The port is 0. */
    wall_ms_t started_wall_ms;                         /* When this node first accepted the pod. */
    const struct runtime_container_status *containers; /* In spec order. */
    size_t containers_count;
};

#endif
