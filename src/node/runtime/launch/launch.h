/* Launch specs, which tell the shim to start a pod sandbox, a container, an exec or the ingress
 * proxy. The agent makes all decisions and creates all paths beforehand, so the shim only executes
 * them. */
#ifndef SHOAL_RUNTIME_LAUNCH_H
#define SHOAL_RUNTIME_LAUNCH_H

#include <stddef.h>
#include <stdint.h>

#include "runtime/pod.h"

#define LAUNCH_CGROUP_DIRS_MAX 16
#define LAUNCH_BINDS_MAX       (RUNTIME_MOUNTS_MAX + RUNTIME_FILES_MAX + 8)
#define LAUNCH_BPF_BYTES_MAX   (4096 * 8)
#define LAUNCH_OCI_VERSION     "1.2.0" /* Of the runtime specification that hooks are told. */

/* The cgroups to join, as absolute directory paths. */
struct launch_cgroups {
    const char *unified; /* The v2 cgroup for CLONE_INTO_CGROUP; may be NULL. */
    const char *const *v1;
    size_t v1_count;
};

struct launch_pod {
    /* The pod's own settings, so that a new one needs no member here. Empty if the agent is older,
     * so the copies below stay. */
    struct runtime_pod pod;
    const char *pod_id;
    const char *hostname;
    bool host_network, host_ipc;
    const char *network_pod_id; /* The pod whose network namespace this one joins, or NULL. */
    uint32_t users_base;        /* As in `struct runtime_pod`. */
    const struct runtime_env *sysctls;
    size_t sysctls_count;
    bool has_fs_group;
    uint32_t fs_group;
    /* The volumes whose drivers mount them, each at its name in `volumes_dir`. The mounts are in
     * the pod's mount namespace, from which all of its containers inherit them. */
    const struct runtime_volume *volumes;
    size_t volumes_count;
    const char *volumes_dir;
    const char *shm_dir; /* Where to mount the pod's /dev/shm. */
    /* Paths of the volumes with RUNTIME_PROPAGATION_POD. */
    const char *const *shared;
    size_t shared_count;
    const char *empty_dir; /* Root directory for the pause process. */
    struct launch_cgroups cgroups;
};

struct launch_bind {
    const char *source;   /* Absolute path in the pod's mount namespace. */
    const char *sub_path; /* Path in `source`, created if missing; may be NULL. */
    const char *target;   /* Absolute path in the container. */
    bool read_only;
    bool recursive;  /* Include submounts. */
    bool is_private; /* Exclude those that appear later. */
    /* Skip ID mapping, because the files already have shifted IDs or their owner does not
     * matter. */
    bool has_node_ids;
    bool allows_devices; /* Omit nodev. The container's cgroup restricts device access instead. */
    bool allows_mount_points; /* Apply `read_only` only after all other binds are attached. */
    enum runtime_propagation propagation;
};

/* A v1 hierarchy to mount under /sys/fs/cgroup. */
struct launch_cgroup_mount {
    const char *name;    /* Directory name. */
    const char *options; /* mount(2) options, such as "cpu,cpuacct". */
};

struct launch_container {
    const char *pod_id;
    uint32_t attempt;
    uint32_t users_base;
    struct runtime_container container;
    const char *hostname; /* The value of $HOSTNAME. */
    /* Directories of the overlay mount. */
    const char *upper_dir;
    const char *work_dir;
    const char *root_dir;            /* Mount point of the container's root filesystem. */
    const char *bundle_dir;          /* For hooks (storage/bundle.h); NULL if there are none. */
    const struct launch_bind *binds; /* In mount order. */
    size_t binds_count;
    struct launch_cgroups cgroups;
    bool cgroup_v2; /* Mount cgroup2 at /sys/fs/cgroup instead of `cgroup_mounts`. */
    const struct launch_cgroup_mount *cgroup_mounts;
    size_t cgroup_mounts_count;
    uint64_t caps_mask;
    const uint8_t *bpf; /* The seccomp program; NULL if unconfined. */
    size_t bpf_bytes;
    bool bpf_last; /* Install the filter after setup, just before the command. */
    const char *log_path;
    uint64_t log_bytes_max;
    uint32_t log_files_max;
    uint64_t log_bytes_per_s; /* 0 for the default. */
};

/* The standard streams of an interactive process (child/streams.c). */
struct launch_streams {
    bool wanted;
    bool terminal;
    uint16_t rows, columns;
    uint64_t tenant; /* Whose share of the sessions the process uses (base/share.h). */
};

/* A command to run in a running container. `container` supplies argv, environment, directory, user
 * and capabilities. */
struct launch_exec {
    const char *pod_id;
    const char *container_name;
    uint32_t attempt;
    uint32_t users_base;
    struct runtime_container container;
    const char *hostname;
    struct launch_cgroups cgroups;
    /* The exec's own cgroup, one of `cgroups`. On timeout, all processes in it are killed. If NULL,
     * only the command itself is killed. */
    const char *own_cgroup;
    uint64_t caps_mask;
    const uint8_t *bpf;
    size_t bpf_bytes;
    bool bpf_last;
    /* Paths to copy out or in instead of running argv; may be NULL. */
    const char *copy_out, *copy_in;
    uint32_t timeout_ms;       /* 0 for no timeout. */
    uint32_t output_bytes_max; /* Limit on captured stdout plus stderr. */
    /* If `streams.wanted` is set, the agent passes a socket on which it receives the streams. */
    struct launch_streams streams;
};

/* The ingress proxy (ingress/process.h) and its listen addresses. */
struct launch_ingress_proxy {
    const char *exe;                /* Absolute path of the executable. */
    const char *build;              /* Build ID of `exe`. */
    const char *dir;                /* Directory for the proxy's socket. */
    uint32_t dns_ip;                /* IPv4 in host byte order; 0 disables DNS. */
    uint16_t http_port, https_port; /* 0 disables the listener. */
    uint16_t dns_port;              /* 0 means 53, which an older agent expects. */
};

#endif
