/*
 * Runs pods on this node. Everything that forks lives in the keeper (runtime/keeper.h), a separate
 * process that outlives the agent; a `struct runtime` is the agent's side: it decides, remembers on
 * disk, and supervises on a libuv loop. All functions are called on the loop's thread; callbacks
 * come from there too, never from inside the call that caused them. Slow work (disk, cgroups,
 * netlink) happens on one thread of the runtime's own.
 *
 * Life of a pod: runtime_start_pod writes the intent durably, then cgroups, network, pause process,
 * containers. Whatever happens to the agent in between, the next runtime_open adopts what runs and
 * finishes or undoes the rest.
 */
#ifndef SHOAL_RUNTIME_RUNTIME_H
#define SHOAL_RUNTIME_RUNTIME_H

#include <stdbool.h>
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

/*
 * How a pod gets its address and its published ports; the agent wires this to module podnet. Called
 * on the runtime's worker thread, one at a time. `attach` NULL: pods other than host-network ones
 * have only a loopback device.
 */
struct runtime_network {
    void *user;
    /* Gives the network namespace an interface. `wanted` unset: any free address. */
    int (*attach)(void *user, int netns_fd, const struct runtime_pod *pod,
                  const struct address *wanted, struct address *ret_address, struct error *error);
    /* An adopted pod has this address: do not give it to another. */
    void (*adopt)(void *user, const struct runtime_pod *pod, const struct address *address);
    /* The namespace is gone. */
    void (*release)(void *user, const struct address *address);
};

/*
 * How the descriptions of pods stand on disk: their variables and arguments may hold Secrets.
 * Called on the loop's thread. `seal` NULL: as they are.
 */
struct runtime_vault {
    void *user;
    void (*seal)(void *user, const char *pod_id, struct bytes plain, struct buf *sealed);
    /* False: it does not open. */
    bool (*open)(void *user, const char *pod_id, struct bytes sealed, struct buf *plain);
};

struct runtime_config {
    uv_loop_t *loop;
    const char *data_dir; /* absolute; pods live in DATA_DIR/pods */
    const char *run_dir;  /* absolute; the keeper's socket lives in RUN_DIR/keeper */
    const char
        *cgroup_parent; /* relative to each hierarchy's root, such as "shoal" or "shoal/host1" */
    const char *node_name;
    struct address host_address; /* the ip of host-network pods; may be unset */
    struct runtime_network network;
    struct runtime_vault vault;
    /* What all pods together may use, so that the rest of the machine has something left; 0: all.
     */
    uint64_t pods_memory_bytes_max;
    uint64_t pods_pids_max;
    /* A container has ended, and what it wrote (an upperdir of overlayfs) is in `folder`, which is
     * deleted afterwards: whoever wants it renames it. On the runtime's worker thread. NULL: nobody
     * does. */
    void (*keep_layer)(void *user, const char *pod_id, const char *folder);
    void *keep_layer_user;
    /* The same of a pod whose containers will not run again: `folder` has its own volumes, by their
     * names. */
    void (*keep_volumes)(void *user, const char *pod_id, const char *folder);
    void *keep_volumes_user;
    uint64_t log_file_bytes_max; /* 0: 10 MiB */
    uint32_t log_files_max;      /* per container attempt, the current one included; 0: 5 */
    const char *keeper_exe;      /* NULL: /proc/self/exe; run as `<argv0> keeper` */
    /* Test hooks; 0: Kubernetes' values (10 s, 300 s, 10 min). */
    uint32_t backoff_initial_ms;
    uint32_t backoff_max_ms;
    uint32_t backoff_reset_ms;
    uint32_t disk_look_ms;  /* 0: 5 s */
    uint32_t usage_look_ms; /* 0: 15 s */
};

struct runtime_callbacks {
    void *user;
    /* The state of a pod changed. `status` is valid during the call. After `gone` the id is unknown
     * here. */
    void (*on_status)(void *user, const struct runtime_status *status);
    /* Once for each pod found at open, before any on_status of it: running ones are untouched (same
     * pids), others
     * (`lost`: the machine or the keeper died) are restarted by policy afterwards unless stopped
     * during this call. */
    void (*on_adopted)(void *user, const struct runtime_status *status, bool lost);
    /* All found pods were reported. */
    void (*on_adoption_done)(void *user);
    /* Something went wrong that is no pod's status, or not only: a record that cannot be read or
     * written, a keeper that died. `pod_id` may be NULL. For the log and for events. May be NULL.
     */
    void (*on_problem)(void *user, const char *pod_id, const struct error *error);
    /* The node has less disk left than it keeps free, and should take no new pods; `reason` says so
     * for people. NULL: it has enough again. May be NULL. */
    void (*on_disk_low)(void *user, const char *reason);
    /* The edge process serves what runtime_serve_edge wants; `trouble` says what it cannot, for
     * people, and is tried again. NULL: nothing. May be NULL. */
    void (*on_edge)(void *user, const char *trouble);
    /* No pod can ever run here: no cgroups, or none may be made. Not from runtime_open, which
     * fails itself where it finds that out. May be NULL. */
    void (*on_unusable)(void *user, const struct error *error);
};

/*
 * Takes the lock on the data dir, finds the keeper that may be there, and reads what runs. Cgroups
 * and a keeper are made for the first pod, or after some seconds. Blocks up to a
 * few seconds only when a keeper hangs. ERROR_UNAVAILABLE: another agent has it. The strings of
 * `config` are copied.
 */
int runtime_open(const struct runtime_config *config, const struct runtime_callbacks *callbacks,
                 struct runtime **ret_runtime, struct error *error);

/* Leaves pods and keeper running and frees the runtime. Call with the loop still usable; it runs
 * the loop until its own handles are closed. NULL is fine. */
void runtime_close(struct runtime *runtime);

/* The machine has moved: host-network pods that start from now on are there. */
void runtime_set_host_address(struct runtime *runtime, const struct address *address);

/* The process that answers pods' DNS queries and the HTTP requests of Ingresses (edge/process.h).
 * It runs below the keeper, so it outlives the agent. */
struct runtime_edge {
    uint32_t dns_ip;                /* IPv4, host order: where pods ask for names; 0: nowhere */
    uint16_t http_port, https_port; /* of every address of the machine; 0: not served */
};
/* Once there is a keeper: on_edge tells. One that serves this already, of this build, goes on;
 * another one takes over the sockets and finishes what it has begun. */
void runtime_serve_edge(struct runtime *runtime, const struct runtime_edge *edge);
/* Starts the keeper, and with it the edge process, without waiting for the first pod
 * (docs/adr/0024). Later calls do nothing. */
void runtime_start_edge(struct runtime *runtime);
/* A connection for its table (edge/feed.h), which the caller owns. */
int runtime_connect_edge(const struct runtime *runtime, struct error *error);

/* How many pods it has, those that it took over included. */
size_t runtime_pods_count(const struct runtime *runtime);
/* Some pod has this hostPath as a volume. O(pods). */
bool runtime_uses_path(struct runtime *runtime, const char *host_path);
/* Moves the directory `name` in `dir_fd` to the trash, which is emptied in the background. Returns
 * false if it cannot be moved, for example because it is on another file system. */
bool runtime_discard(struct runtime *runtime, int dir_fd, const char *name);

/* Stops all pods as if by runtime_stop_pod, then ends the keeper; `on_done` is called when nothing
 * is left. The runtime must still be closed. */
void runtime_shutdown(struct runtime *runtime, uint32_t grace_ms, void (*on_done)(void *user),
                      void *user);

/* Whether pods can have users of their own on this machine, with their files below `data_dir`.
 * ERROR_UNSUPPORTED, ERROR_IO: no, and why. Before runtime_open, too. */
int runtime_try_users(const char *data_dir, struct error *error);
/* `users_base` for a pod that is to start now, or of one that is here. ERROR_LIMIT: all are taken.
 * O(pods), and reads the machine's accounts. */
int runtime_choose_users(struct runtime *runtime, const char *pod_id, uint32_t *ret_base,
                         struct error *error);

/* Copies the description; what follows is reported by on_status. ERROR_EXISTS: that id is here
 * already. ERROR_INVALID, ERROR_LIMIT: nothing was done. */
int runtime_start_pod(struct runtime *runtime, const struct runtime_pod *pod, struct error *error);

/* Runs one more container in a pod, in its namespaces and volumes; `ephemeral` must be set. Copies
 * the description. ERROR_NOT_FOUND: no such pod or target; ERROR_CONFLICT: the pod does not run;
 * ERROR_EXISTS: the name is taken; ERROR_LIMIT, ERROR_INVALID. */
int runtime_add_container(struct runtime *runtime, const char *pod_id,
                          const struct runtime_container *container, struct error *error);

/* preStop, stop signal, after `grace_ms` SIGKILL; then everything of the pod is removed, and a
 * status with `gone` is the last. Again with a shorter grace: hurries. `reason` shows in the
 * status. ERROR_NOT_FOUND. */
int runtime_stop_pod(struct runtime *runtime, const char *id, uint32_t grace_ms, const char *reason,
                     struct error *error);

/* The pod's processes are killed at that time unless a later one is told before, also when this
 * process hangs or is dead. They start again when a later one is told. Nothing happens if there is
 * no such pod. */
void runtime_limit_pod(struct runtime *runtime, const char *id, boot_ms_t until_boot_ms);

/* Replaces the opaque bytes kept with the pod; durable some milliseconds later. */
int runtime_set_tag(struct runtime *runtime, const char *id, const uint8_t *tag, size_t tag_bytes,
                    struct error *error);

/* Snapshot; valid until the next call into the runtime or the next turn of the loop. */
int runtime_pod_status(const struct runtime *runtime, const char *id,
                       struct runtime_status *ret_status, struct error *error);
/* In order of id. The runtime must not be changed meanwhile. */
void runtime_each_pod(const struct runtime *runtime,
                      void (*each)(void *user, const struct runtime_status *status), void *user);

/* What pods and the machine use, as read in the last 15 s; containers that began since then are
 * read now. Valid during the call. `traffic`: also what they have sent and received, for some 50 us
 * a pod. */
void runtime_each_usage(struct runtime *runtime, bool traffic,
                        void (*each)(void *user, const struct pod_usage *usage), void *user);
struct usage runtime_machine_usage(struct runtime *runtime);
/* What the pod of that name used after `since_s` (wall clock), an hour at most, oldest first;
 * `name` NULL: the machine. Returns the number of points. O(pods). */
size_t runtime_usage_hour(const struct runtime *runtime, const char *namespace_name,
                          const char *name, uint32_t since_s,
                          struct usage_point ret_points[static USAGE_POINTS_MAX]);

#endif
