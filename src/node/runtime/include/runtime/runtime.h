/* Runs pods on this node. The shim (runtime/shim.h), a separate process that outlives the agent,
 * does all forking. `struct runtime` is the agent's side, which makes decisions, persists state and
 * supervises pods. Call all functions on the event loop thread. Callbacks run there too, never from
 * inside the call that caused them. Slow work (disk, cgroups, netlink) runs on a worker thread.
 *
 * runtime_start_pod() first stores the spec durably, then creates the cgroups, network, pause
 * process and containers. If the agent dies in between, the next runtime_open() adopts what is
 * running and completes or rolls back the rest. */
#ifndef SHOAL_RUNTIME_H
#define SHOAL_RUNTIME_H

#include <stddef.h>
#include <stdint.h>

#include <uv.h>

#include "base/address.h"
#include "base/buf.h"
#include "base/error.h"
#include "base/usage.h"
#include "runtime/pod.h"

#define RUNTIME_PODS_MAX 4096

struct runtime;

/* Hooks that give a pod its IP and host ports; the agent connects them to podnet. They are called
 * one at a time on the worker thread. If `attach` is NULL, pods without host networking have only a
 * loopback interface. */
struct runtime_network {
    void *user;
    /* Adds an interface to the network namespace. Picks any free IP if `wanted` is unset. */
    int (*attach)(void *user, int netns_fd, const struct runtime_pod *pod,
                  const struct address *wanted, struct address *ret_address, struct error *error);
    /* Reserves the IP of an adopted pod. */
    void (*adopt)(void *user, const struct runtime_pod *pod, const struct address *address);
    /* Frees the IP after the namespace is destroyed. */
    void (*release)(void *user, const struct address *address);
    /* Deletes the pod's interface, if it still exists. Precedes `release` for a pod that offers its
     * network, because other pods can keep that namespace alive. */
    void (*disconnect)(void *user, const char *pod_id);
};

/* Hooks that encrypt pod specs on disk, because variables and arguments may contain Secrets. They
 * are called on the event loop thread. If `seal` is NULL, specs are stored as plaintext. */
struct runtime_cipher {
    void *user;
    void (*seal)(void *user, const char *pod_id, struct bytes plain, struct buf *sealed);
    /* Returns false if decryption fails. */
    bool (*open)(void *user, const char *pod_id, struct bytes sealed, struct buf *plain);
};

struct runtime_config {
    uv_loop_t *loop;
    const char *data_dir;      /* Absolute. Pods are stored in DATA_DIR/pods. */
    const char *run_dir;       /* Absolute. The shim's socket is in RUN_DIR/shim. */
    const char *cgroup_parent; /* Relative to each hierarchy's root, such as "shoal/host1". */
    /* Containers stay in the caller's cgroups, and see its /sys/fs/cgroup. They can have no limits
     * of their own. */
    bool without_cgroups;
    const char *node_name;
    struct address host_address; /* The IP of host-network pods; may be unset. */
    struct runtime_network network;
    struct runtime_cipher cipher;
    /* Limits for all pods together, so that capacity remains for the host. 0 for no limit. */
    uint64_t pods_memory_bytes_max;
    uint64_t pods_pids_max;
    /* Pods are evicted while less than this is available to them or to the host. 0 for never. */
    uint64_t memory_threshold_bytes;
    /* Called on the worker thread when a container exits. `directory` is its overlayfs upperdir,
     * which is deleted afterward unless the hook renames it. May be NULL. */
    void (*keep_layer)(void *user, const char *pod_id, const char *directory);
    void *keep_layer_user;
    /* Like `keep_layer`, but called when a pod has finished. `directory` holds the pod's volumes by
     * name. */
    void (*keep_volumes)(void *user, const char *pod_id, const char *directory);
    void *keep_volumes_user;
    uint64_t log_file_bytes_max; /* 0 means 10 MiB. */
    /* Log files per container attempt, including the current one. Default: 5. */
    uint32_t log_files_max;
    uint64_t log_bytes_per_s; /* For each container; see base/status/log_throttle.h. 0 for the
                                 default. */
    /* Absolute. Logs are written to LOG_DIR/pods in the kubelet's layout. NULL keeps them in the
     * data directory. */
    const char *log_dir;
    /* Limits for the logs of removed pods and earlier attempts. If either is 0, none are kept. */
    uint64_t log_retention_ms, log_budget_bytes;
    const char *shim_exe; /* Run as `<argv0> shim`. NULL means /proc/self/exe. */
    /* Overrides for tests. 0 selects the Kubernetes defaults (10 s, 300 s, 10 min). */
    uint32_t backoff_initial_ms;
    uint32_t backoff_max_ms;
    uint32_t backoff_reset_ms;
    uint32_t eviction_interval_ms; /* 0 means 5 s. */
    uint32_t usage_interval_ms;    /* 0 means 15 s. */
};

struct runtime_callbacks {
    void *user;
    /* Reports a pod status change. `status` is valid only during the call. After a status with
     * `gone`, the runtime forgets the pod. */
    void (*on_status)(void *user, const struct runtime_status *status);
    /* Called once for each pod found at startup, before its first `on_status`. Running pods keep
     * their processes. `lost` pods (the host or shim died) are restarted according to their policy,
     * unless this callback stops them. */
    void (*on_adopted)(void *user, const struct runtime_status *status, bool lost);
    /* Called by runtime_open() for each retired pod. Unless it returns true, the pod is adopted
     * like any other. Optional. */
    bool (*has_final_status)(void *user, const char *pod_id);
    /* Called after the last `on_adopted`. */
    void (*on_adoption_done)(void *user);
    /* Reports an error for the log and events, such as an unreadable record or a dead shim. Both
     * the callback and `pod_id` may be NULL. */
    void (*on_problem)(void *user, const char *pod_id, const struct error *error);
    /* Reports disk pressure, during which the node should accept no new pods. `reason` is a message
     * for users, or NULL when the pressure is over. Optional. */
    void (*on_disk_low)(void *user, const char *reason);
    /* Reports that memory is low, or that it has not been low for five minutes. Optional. */
    void (*on_memory_pressure)(void *user, bool is_active);
    /* Reports that runtime_each_usage() has new samples of all pods. Optional. */
    void (*on_usage)(void *user);
    /* Reports the result of runtime_serve_ingress_proxy(). `problem` is NULL on success, or
     * describes what failed and will be retried. Optional. */
    void (*on_ingress_proxy)(void *user, const char *problem);
    /* Reports that no pod can run here because cgroups are missing or cannot be created. Not called
     * if runtime_open() itself fails for this reason. Optional. */
    void (*on_unusable)(void *user, const struct error *error);
    /* Called before a container with allocated devices restarts. While it fails, the container
     * waits with that message, and the call is repeated. Optional. */
    int (*prepare_devices)(void *user, const struct runtime_pod *pod, size_t container_index,
                           struct error *error);
    /* Called before any container starts or restarts, to confirm the pod's external volumes. While
     * it fails, the container waits with that message, and the call is repeated. Optional. */
    int (*confirm_volumes)(void *user, const struct runtime_pod *pod, struct error *error);
};

/* Fails with ERROR_UNSUPPORTED if a shim with another protocol has pods. Changes nothing, and
 * leaves all other faults to `runtime_open`, which repeats the check. Blocks for up to two seconds.
 */
int runtime_check_shim(const char *run_dir, struct error *error);

/* Locks the data directory, connects to an existing shim and loads the stored pods. Cgroups and a
 * new shim are created for the first pod, or after a few seconds. Blocks for up to a few seconds if
 * the shim hangs. Copies the strings in `config`. Fails with ERROR_UNAVAILABLE if another agent
 * holds the lock. */
int runtime_open(const struct runtime_config *config, const struct runtime_callbacks *callbacks,
                 struct runtime **ret_runtime, struct error *error);

/* Frees `runtime`, which may be NULL, and leaves the pods and the shim running. Runs the event loop
 * until the runtime's handles are closed, so the loop must still be usable. */
void runtime_close(struct runtime *runtime);

/* Reports how much of the data directory's disk persistent volumes use without having requested it.
 * A pod that uses less is not blamed for disk pressure (policy/eviction_order.h). */
void runtime_set_volume_excess(struct runtime *runtime, uint64_t bytes, uint64_t files_count);
/* Returns what `on_memory_pressure` last reported. */
bool runtime_has_memory_pressure(const struct runtime *runtime);
/* Returns true if the running shim is from another build than the agent. */
bool runtime_has_outdated_shim(const struct runtime *runtime);

/* Sets the IP of host-network pods that start from now on. */
void runtime_set_host_address(struct runtime *runtime, const struct address *address);

/* Settings of the ingress proxy (ingress/process.h), which serves pod DNS and Ingress traffic. It
 * is a child of the shim, so it outlives the agent. */
struct runtime_ingress_proxy {
    uint32_t dns_ip;                /* DNS listen address (IPv4, host byte order); 0 to disable. */
    uint16_t dns_port;              /* 0 means 53. An older shim ignores it. */
    uint16_t http_port, https_port; /* Bound on all host addresses; 0 to disable. */
};
/* Applies the settings once a shim exists, and reports the result to `on_ingress_proxy`. A proxy
 * with the same settings and build keeps running. Otherwise a new one takes over the sockets while
 * the old one drains. */
void runtime_serve_ingress_proxy(struct runtime *runtime,
                                 const struct runtime_ingress_proxy *ingress_proxy);
/* Returns true if a port could not be opened, as of the last call of `on_ingress_proxy`. `index` is
 * 0 for HTTP and 1 for HTTPS. Always returns false if the shim is of 0.4.0. */
bool runtime_has_ingress_port_failed(const struct runtime *runtime, size_t index);
/* Starts the shim and the ingress proxy without waiting for the first pod (docs/adr/0024).
 * Idempotent. */
void runtime_start_ingress_proxy(struct runtime *runtime);
/* Returns a socket for sending the proxy its routing table (ingress/feed.h). The caller owns it. */
int runtime_connect_ingress_proxy(const struct runtime *runtime, struct error *error);

/* Returns the number of pods, including adopted ones but not retired ones. */
size_t runtime_pods_count(const struct runtime *runtime);
/* Returns true if a pod that has not finished uses `host_path` as a volume. O(pods). */
bool runtime_uses_path(struct runtime *runtime, const char *host_path);
/* Moves the directory `name` in `dir_fd` to the trash, which is emptied in the background. Returns
 * false if it cannot be moved, for example because it is on another file system. */
bool runtime_discard(struct runtime *runtime, int dir_fd, const char *name);

/* Stops all pods, then the shim, and calls `on_done`. The caller must still close the runtime. */
void runtime_shutdown(struct runtime *runtime, uint32_t grace_ms, void (*on_done)(void *user),
                      void *user);

/* Checks that this host supports user namespaces for pods stored under `data_dir`. Fails with
 * ERROR_UNSUPPORTED or ERROR_IO. May be called before runtime_open(). */
int runtime_try_users(const char *data_dir, struct error *error);
/* Returns true if the kernel can make a tree of mounts read-only (Linux 5.12). */
bool runtime_has_recursive_read_only(void);
/* Returns the `users_base` of an existing pod, or picks one for a pod that is about to start. Fails
 * with ERROR_LIMIT if no ID range is free. Takes O(pods) and reads the host's account files. */
int runtime_choose_users(struct runtime *runtime, const char *pod_id, uint32_t *ret_base,
                         struct error *error);

/* Starts a pod and reports progress to `on_status`. Copies the spec. Fails without side effects
 * with ERROR_EXISTS (duplicate ID), ERROR_INVALID or ERROR_LIMIT. */
int runtime_start_pod(struct runtime *runtime, const struct runtime_pod *pod, struct error *error);

/* Adds an ephemeral container to a running pod. Copies the spec, in which `ephemeral` must be set.
 * Fails with ERROR_NOT_FOUND (no such pod or target), ERROR_CONFLICT (pod not running),
 * ERROR_EXISTS (duplicate name), ERROR_LIMIT or ERROR_INVALID. */
int runtime_add_container(struct runtime *runtime, const char *pod_id,
                          const struct runtime_container *container, struct error *error);

/* What a resize changes in one container. */
struct runtime_resize {
    struct container_size size;
    bool restarts_for_cpu, restarts_for_memory;
    /* The following apply from the container's next start. */
    int32_t oom_score_adj;
    const struct runtime_env *env; /* New values of existing variables. */
    size_t env_count;
    const char *const *last_args; /* They replace as many at the end of `argv`. */
    size_t last_args_count;
};
/* Resizes the first `count` containers of a pod, by changing their cgroups or by restarting them,
 * and retries until that succeeds, also under the next agent. Copies its arguments. Does nothing
 * for a pod that is unknown or has stopped. */
void runtime_resize_pod(struct runtime *runtime, const char *id, struct container_size pod_size,
                        const struct runtime_resize *containers, size_t count);

/* Runs preStop hooks, sends the stop signal, sends SIGKILL after `grace_ms` and removes the pod.
 * The final status has `gone` set. A later call can shorten the grace period. `reason` appears in
 * the status. Fails with ERROR_NOT_FOUND. */
int runtime_stop_pod(struct runtime *runtime, const char *id, uint32_t grace_ms, const char *reason,
                     struct error *error);

/* Drops a pod that `is_at_rest` from memory, because the caller keeps its status. Its logs stay
 * readable until runtime_stop_pod(). The only further report is `gone`, which has no containers. */
void runtime_retire_pod(struct runtime *runtime, const char *id);
bool runtime_is_retired(const struct runtime *runtime, const char *id);

/* Sets the time at which the shim kills the pod's processes, even if the agent hangs or dies. A
 * later call extends the deadline and restarts a pod that was killed. Unknown IDs are ignored. */
void runtime_limit_pod(struct runtime *runtime, const char *id, boot_ms_t until_boot_ms);
/* Sets or lowers the pod's `active_ms_max`; 0 changes nothing. The new value is not stored, so the
 * caller repeats the call after adopting the pod. */
void runtime_shorten_deadline(struct runtime *runtime, const char *id, uint64_t active_ms_max);

/* Returns a snapshot that is valid until the next runtime call or event loop iteration. */
int runtime_pod_status(const struct runtime *runtime, const char *id,
                       struct runtime_status *ret_status, struct error *error);

/* Visits each pod's resource usage, sampled within the last 15 s. `usage` is valid only during
 * the call. `is_query` samples newer containers now and adds network counters, at about 50 us per
 * pod. */
void runtime_each_usage(struct runtime *runtime, bool is_query,
                        void (*each)(void *user, const struct pod_usage *usage), void *user);
struct usage runtime_node_usage(struct runtime *runtime);
/* Returns up to an hour of usage samples after `since_s` (wall clock), oldest first, for the named
 * pod, or for the node if `name` is NULL. The result is the number of points. O(pods). */
size_t runtime_usage_history(const struct runtime *runtime, const char *namespace_name,
                             const char *name, uint32_t since_s,
                             struct usage_point ret_points[static USAGE_POINTS_MAX]);

#endif
