/* The agent's state, and declarations shared within this module. */
#ifndef SHOAL_AGENT_INTERNAL_H
#define SHOAL_AGENT_INTERNAL_H

#include <bsd/sys/queue.h>
#include <uv.h>

#include "agent/agent.h"
#include "api/api.h"
#include "base/tree.h"
#include "disk/disk.h"
#include "image/store.h"
#include "loop_stats.h"
#include "model/decode/pod.h"
#include "model/kind.h"
#include "network/podnet.h"
#include "network/subnet.h"
#include "runtime/log.h"
#include "runtime/runtime.h"
#include "transport/net.h"
#include "transport/resolve.h"
#include "transport/token_file.h"
#include "transport/tunnel.h"

#define AGENT_SOFTWARE "shoal/" SHOAL_VERSION
/* Retry interval for a pod whose image is missing. Loading an image retries immediately. */
#define IMAGE_RETRY_MS 10000
/* Backoff for pods that the runtime rejects. It matches Kubernetes' CrashLoopBackOff. */
#define REJECTED_RETRY_MS     10000
#define REJECTED_RETRY_MS_MAX 300000
#define TEARDOWN_MS_MAX       3000 /* Wait for the shim and cgroup to go away; usually milliseconds. */
/* CPU time after which a loop iteration starts no more pods. A typical pod takes 1 ms. */
#define STARTS_CPU_US_MAX 20000
/* A pod whose failed start took this much CPU time is retried with backoff. */
#define START_COSTLY_US 100000
/* Seed host names are resolved again at this interval, because addresses change. */
#define SEEDS_RESOLVE_MS 30000
/* Minimum interval between log messages about a seed that cannot be resolved. */
#define SEEDS_LOG_MS 600000
/* Delay before a batch is retried after a failed commit, such as on a full disk. */
#define COMMIT_RETRY_MS 1000
/* How long peers' member records, which nothing waits for, are batched before a commit. */
#define COMMIT_GATHER_MS 100
/* Interval between checks of whether the API may start accepting clients. */
#define LISTEN_RETRY_MS 20
/* Trimming the heap takes milliseconds, so it requires this much traffic since the last trim. The
 * minimum interval lets bulk transfers keep their buffers. */
#define HEAP_TRIM_BYTES ((size_t)1 << 20)
#define HEAP_TRIM_MS    10000
/* How long clients wait for an agent that cannot catch up with its peers. */
#define SYNC_WAIT_MS 3000
/* Delay between the response to `shoal leave` and the agent's exit. */
#define LEFT_PAUSE_MS 200

/* A pod that the core has asked this node to run and that has not been removed yet. */
struct agent_pod {
    RB_ENTRY(agent_pod) by_uid;
    TAILQ_ENTRY(agent_pod) in_queue; /* In `agent.start_queue` if `is_queued`. */
    bool is_queued;
    uint8_t uid[16];
    bool in_runtime; /* The runtime has the pod. Otherwise it is waiting for an image. */
    bool stop_requested;
    bool is_leftover; /* The pod died in a reboot and is being removed. The core is not notified. */
    bool start_when_gone; /* Start once the leftovers of a previous run are removed. */
    char *key;            /* "namespace/name" */
    struct buf tag;
    struct buf body;                       /* The workload's canonical JSON. */
    char reason[RUNTIME_REASON_BYTES_MAX]; /* The waiting reason last reported to the core. */
    char message[RUNTIME_MESSAGE_BYTES_MAX];
    struct pull **pulls; /* Pulls that the pod is waiting for. */
    size_t pulls_count;
    boot_ms_t retry_boot_ms; /* Earliest retry after the runtime rejected the pod, or 0. */
    uint64_t retry_pause_ms;
    /* Result of the job that wrote the pod's files. Owned; may be NULL. */
    struct error *files_result;
    bool configs_stale;      /* The pod's config files may be out of date. */
    boot_ms_t until_boot_ms; /* Deadline for running the pod, or 0 for none. */
    bool is_saving_files;    /* The pod's output files are being saved as an image
                                (pipelines/step_files.h). */
};
RB_HEAD(agent_pods, agent_pod);

struct pending_submit {
    uint64_t id;
    bool waits_for_disk; /* Waits only for this node's disk. */
    void (*reply)(void *user, enum error_code code, const char *message, struct bytes object);
    void *user;
    struct pending_submit *next;
    enum error_code code; /* The response, once available. */
    struct buf message, object;
};

/* An event to deliver to the core after the current step. */
struct deferred {
    enum event_kind
        kind; /* EVENT_UNREACHABLE, EVENT_STREAM_FAILED, EVENT_WATCH_LOST, EVENT_POD_STATUS */
    uint64_t node;
    struct address address;
    struct core_pod pod;
    char reason[RUNTIME_REASON_BYTES_MAX];
    char message[RUNTIME_MESSAGE_BYTES_MAX];
};

/* Number of key purposes other than packet sealing: authority and data. */
#define AGENT_PURPOSES 2

/* The keys for one purpose, with the active key first. */
struct agent_secrets {
    struct wire_ring_key keys[CORE_KEYS_MAX];
    size_t count;
};

struct agent {
    const struct agent_options *options;
    uv_loop_t *loop;
    char name[254];
    char cluster_id[33];
    struct seal_identity identity;
    struct seal_cluster cluster; /* Valid if `has_keys`. */
    struct buf ring;             /* The encoded key ring from which `cluster` was built. */
    struct agent_secrets secrets[AGENT_PURPOSES]; /* Taken from `ring`. */
    uv_timer_t secrets_timer;
    bool has_keys;
    struct seal_cluster token; /* Used to fetch the keys. Valid if `has_token`. */
    bool has_token;
    boot_ms_t unknown_key_log_boot_ms; /* Earliest time for the next log message. */
    uint64_t generation;
    json_t *labels; /* Labels and taints that users set on this node, or NULL. */

    struct disk *disk;
    struct disk_batch *filling, *writing;
    struct buf filling_ring, writing_ring; /* Written to a separate file. Empty if unchanged. */
    uint64_t filling_sequence, writing_sequence;
    bool filling_urgent; /* The batch holds more than member records. */
    bool committing;
    struct error disk_error; /* ERROR_NONE if the last commit succeeded. */
    struct error commit_error;
    uv_work_t commit_work;
    uv_timer_t commit_retry, commit_gather;

    struct net *net;
    struct address advertise;
    struct address lost_address; /* Previously advertised address that the host no longer has. */
    struct address seeds[CORE_SEEDS_MAX];
    size_t seeds_count;
    size_t resolving_count;
    bool log_resolve_errors; /* Log the failures of this round of lookups. */
    boot_ms_t resolve_logged_boot_ms;
    uv_timer_t resolve_timer;

    struct image_store *images;
    struct podnet *podnet;
    struct subnet pod_subnet;
    struct network *network;
    struct ingress_proxy *ingress_proxy; /* See ingress_proxy/ingress_proxy.h. */
    struct service_feed *services;
    struct policy_feed *policies;
    struct runtime *runtime;
    struct agent_pods pods;
    TAILQ_HEAD(, agent_pod) start_queue; /* Pods to start, oldest first. */
    uint64_t starts_cpu_us;              /* Spent starting pods since `start_timer` last ran. */
    uv_timer_t start_timer;
    struct devices *devices;
    struct jobs *jobs;
    struct pulls *pulls;
    struct blobs *blobs;
    boot_ms_t prune_boot_ms; /* Earliest time to prune images to free space. */
    uv_timer_t image_timer;
    uv_timer_t configs_timer;
    struct writing
        *configs_job; /* The job that is writing a pod's files (pods/configs.c), or NULL. */
    json_t *reloader; /* Keys of workloads that pods/reloader.c has yet to check, or NULL. */
    uv_timer_t usage_timer;
    boot_ms_t usage_boot_ms; /* When pod usage was last reported. */

    struct nfs_servers *nfs_servers; /* NULL until the first lookup. */
    struct mlflow_export *mlflow_exports;
    bool volumes_reviewing;
    bool volume_copying;  /* volumes/volume_receive.c, volumes/volume_clone.c */
    bool volumes_cleaned; /* Incomplete transfers of a previous run have been removed. */
    bool volume_creating; /* volumes/pvc.c */
    char volume_failed[MODEL_NAME_CHARS_MAX + 1]; /* The last volume that failed, and its error. */
    char volume_error[ERROR_MESSAGE_BYTES_MAX];
    struct volume_review *volume_review; /* NULL until the pods are adopted. */
    uv_timer_t volumes_timer;
    boot_ms_t volumes_synced_boot_ms; /* When volumes were first reviewed. */
    struct instant restored_at;       /* When the state was loaded from disk. */
    uint64_t restored_hlc;            /* The newest version in the loaded state. */
    bool volumes_unrecorded;  /* The disk had this identity, but no record of its volumes. */
    uv_timer_t clones_timer;  /* volumes/volume_clone.c */
    boot_ms_t clones_boot_ms; /* Earliest time to clone a PVC. */
    char clone_last[MODEL_KEY_TEXT_BYTES_MAX]; /* The PVC that was processed last. */

    struct core *core;
    struct effects effects;
    bool stepping;
    bool has_culprits;    /* Objects blamed for crashes are not yet quarantined on disk. */
    bool configs_changed; /* Set if anything changed since `configs_timer` ran. */
    /* Namespace of the changes, or "" for several. */
    char configs_namespace[MODEL_NAMESPACE_CHARS_MAX + 1];
    size_t passed_bytes; /* Bytes of events and responses since the heap was trimmed. */
    boot_ms_t heap_trimmed_boot_ms;
    uv_timer_t core_timer;
    struct deferred *deferred;
    size_t deferred_count, deferred_capacity;

    struct api *api;
    uv_pipe_t socket;
    struct api_port *api_port; /* Listeners for Kubernetes clients. */
    bool listening;
    boot_ms_t opened_boot_ms;
    struct local *locals;   /* Connections to the local socket. */
    struct remote *remotes; /* Tunnels that carry API requests. */
    uv_timer_t api_timer;
    bool leaves, has_left;
    struct identity_run *identity_run; /* NULL once the node may use its key. */
    bool displaced; /* Another host runs as this node, so pods must stop with this agent. */
    struct ingress_drain *ingress_drain; /* NULL unless ingress requests are draining. */
    uv_timer_t left_timer;               /* Stops the agent after it has left the cluster. */
    struct pending_submit *submits;
    struct pending_submit *replied; /* Replies to deliver after the current step, oldest first. */
    bool delivering;
    uint64_t submits_created_count;
    uint64_t backups_created_count;

    uv_timer_t health_timer;
    struct limit_usage open_files; /* Most recent count. */
    boot_ms_t files_due_boot_ms;

    struct iterations iterations;
    boot_ms_t
        control_paused_boot_ms; /* When controllers began waiting for an idle iteration, or 0. */
    uv_signal_t sigterm, sigint;
    bool closing;
    bool shut_down;     /* Shutting down; the core is no longer stepped. */
    struct error fatal; /* Why the event loop stopped, unless by a signal. */
};

/* ---- step.c */
struct instant agent_now(void);
void agent_step(struct agent *agent, const struct event *event);
struct deferred *agent_defer(struct agent *agent, enum event_kind kind);
void agent_stop(struct agent *agent);
void agent_log(const struct agent *agent, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* ---- state/persistence.c */
int state_open(struct agent *agent, struct error *error);
int state_restore(struct agent *agent, struct error *error);
void state_persist(struct agent *agent, const struct effect *effect);
void state_commit(struct agent *agent);
void state_close(struct agent *agent);

/* ---- cluster/keys.c */
/* Loads the keys from disk, or a token to fetch them with, or creates a new cluster in `batch`. */
int keys_load(struct agent *agent, struct disk_batch *batch, struct error *error);
/* Stores the key ring that a peer sent. The ring is durable on return. */
int keys_joined(struct agent *agent, struct bytes ring, struct error *error);
/* Passes the keys to the core and writes the key file. */
int keys_publish(struct agent *agent, struct error *error);
void keys_changed(struct agent *agent, const struct effect *effect);
void keys_unknown(struct agent *agent, const struct address *from, uint64_t sender_id,
                  uint8_t key_id);
/* Generates a key without publishing it. The core sets its phase. */
void keys_generate(struct agent *agent, struct wire_ring_key *ret_key);

/* ---- cluster/key_ring_file.c */
/* Writes the key ring. It is durable if the function returns 0. */
int ring_file_write(const char *data_dir, const uint8_t cluster_id[static SEAL_CLUSTER_ID_BYTES],
                    struct bytes ring, struct error *error);
/* Reads the key ring. Fails with ERROR_NOT_FOUND or ERROR_CORRUPT. */
int ring_file_read(const char *data_dir, uint8_t ret_cluster_id[static SEAL_CLUSTER_ID_BYTES],
                   struct buf *ret_ring, struct error *error);

/* ---- cluster/purpose_keys.c */
/* Both functions return false if there is no matching key yet. Fingerprint 0 selects the active key
 * for sealing or signing. Clear `ret_key` after use. */
bool keys_old(const struct agent *agent, enum wire_key_purpose purpose,
              struct wire_ring_key *ret_key);
bool keys_secret(const struct agent *agent, enum wire_key_purpose purpose, uint64_t fingerprint,
                 struct wire_ring_key *ret_key);
/* Generates a key without publishing it. */
void secrets_generate(struct agent *agent, enum wire_key_purpose purpose,
                      struct wire_ring_key *ret_key);
/* Reloads the keys after the ring has changed. */
void secrets_reload(struct agent *agent);
/* Lets this node start generating the keys that the cluster lacks. */
void secrets_open(struct agent *agent);

/* ---- cluster/labels.c */
/* Loads the labels and taints that users have set. */
int labels_load(struct agent *agent, struct error *error);
/* Storage for the record that `labels_fill` fills in. */
struct labels {
    struct wire_label labels[WIRE_MEMBER_LABELS_COUNT_MAX];
    struct wire_taint taints[WIRE_MEMBER_TAINTS_COUNT_MAX];
};
/* Puts labels, taints and the cordon into the record. They are valid while `labels` exists, until
 * the next `labels_set`. */
void labels_fill(const struct agent *agent, struct labels *labels, struct wire_member *ret_record);
/* Implements `struct api_host`. `context` is the agent. */
void labels_set(void *context, const json_t *node);
/* Reports the current labels, taints and devices to the core. */
void labels_report(struct agent *agent);

/* ---- cluster/join.c */
/* Runs the event loop until a peer exchanges the token for the keys or the agent stops. Returns -1
 * if the token is rejected and there are no keys on disk. */
int join_run(struct agent *agent, struct error *error);

/* ---- cluster/identity_check.c */
/* Fails if this data directory is a copy that must not start as its node. Runs the loop; call it
 * before the first packet under the node key. May raise the generation. */
int identity_open(struct agent *agent, const struct address *listen, struct error *error);
/* Ends a check that continued because no peer responded. A peer's datagram is reason enough: the
 * cluster expects this node here. */
void identity_close(struct agent *agent);
/* Returns true if this packet or connection must be dropped because that check continues. */
bool identity_holds_back(struct agent *agent, const struct effect *effect);
/* Returns false for a message of this agent's own check. Responses to others are not held back. */
bool identity_admits_stream(struct agent *agent, uint64_t from_id);
/* Stops the pods of a displaced node. The agent's own runtime must be closed. Runs the loop. */
void identity_stop_pods(struct agent *agent);

/* ---- agent.c */
void seeds_resolve(struct agent *agent);

/* ---- host_info.c */
int host_capacity(const struct agent *agent, struct wire_resources *ret_capacity,
                  struct error *error);
/* Parses a list such as "privileged,hostPath" into a set (model/admission/pod_security.h). NULL is
 * the empty set. */
int host_forbidden(const char *list, model_privileges_t *ret_forbidden, struct error *error);
uint64_t host_pods_memory_bytes(void);
uint64_t host_pods_pids(void);
int host_advertise(struct agent *agent, const struct address *bound, struct error *error);
/* Returns true if the host has lost the advertised address and is reachable at another. Returns
 * false if it has no address or the user specified one. */
bool host_address_changed(const struct agent *agent, struct address *ret_address);

/* ---- pods/pod_status.c */
void pod_id_parse(const char *id, uint8_t ret_uid[static 16]);
struct pod_status {
    struct wire_container_status containers[WIRE_ASSIGNMENT_CONTAINERS_COUNT_MAX];
    char image_ids[WIRE_ASSIGNMENT_CONTAINERS_COUNT_MAX][IMAGE_DIGEST_BYTES_MAX];
    /* Each container's waiting message and last termination message. */
    char messages[WIRE_ASSIGNMENT_CONTAINERS_COUNT_MAX][2 * RUNTIME_MESSAGE_BYTES_MAX];
    char devices[WIRE_CONTAINER_STATUS_DEVICES_BYTES_MAX]; /* For all containers. */
    size_t devices_bytes;
    /* For a step with output files: a container's message with the files' digest, and why they were
     * lost. */
    char message[WIRE_CONTAINER_STATUS_MESSAGE_BYTES_MAX +
                 WIRE_CONTAINER_STATUS_MESSAGE_REST_BYTES_MAX + 1];
    char problem[ERROR_MESSAGE_BYTES_MAX];
};
/* Prepends a line to the message of the first container of a pod that has succeeded. */
void pod_status_prepend_message(struct pod_status *report, const struct core_pod *pod,
                                const char *line);
/* Returns true if this waiting reason means that the pod cannot start on this node. */
bool pod_status_is_rejection(const char *reason);
/* Converts a runtime status for the core. `ret_pod` points into `status` and `report`. */
void pod_status_from_runtime(struct agent *agent, const struct runtime_status *status,
                             struct pod_status *report, struct core_pod *ret_pod);

/* ---- pods/pods.c */
#define PIN_NAME_BYTES 64
/* Formats the name that pins a container's image. `index` counts init containers first. */
void pin_name(const uint8_t uid[static 16], size_t index, char name[static PIN_NAME_BYTES]);
/* Formats the name that pins a volume's image. */
void pin_volume_name(const uint8_t uid[static 16], size_t index, char name[static PIN_NAME_BYTES]);
int pods_open(struct agent *agent, struct error *error);
void pods_start(struct agent *agent, const struct effect *effect);
void pods_stop(struct agent *agent, const struct effect *effect);
void pods_limit(struct agent *agent, const struct effect *effect);
void pods_try_waiting(struct agent *agent);
/* Returns the pod after `pod`, or the first if `pod` is NULL. Returns NULL at the end. */
struct agent_pod *pods_next(struct agent *agent, struct agent_pod *pod);
/* Returns NULL if there is no such pod. */
struct agent_pod *agent_pod_find(struct agent *agent, const uint8_t uid[static 16]);
/* Reports the pod's status to the core again. */
void pods_report_again(struct agent *agent, const uint8_t uid[static 16]);
void pods_close(struct agent *agent);
/* Reports the progress of the image pulls that pods are waiting for to the core. */
void pods_report_progress(struct agent *agent);
void pod_id_format(const uint8_t uid[static 16], char id[static RUNTIME_POD_ID_CHARS + 1]);

/* ---- network/pod_network.c */
int network_open(struct agent *agent, struct error *error);
/* Returns the network callbacks for the runtime. */
struct runtime_network network_of_runtime(struct agent *agent);
/* Starts reconciling the network. Call it once the previous agent's pods are adopted. */
void network_start_reconciling(struct agent *agent);
/* Handles a change to a member's record. */
void network_member_changed(struct agent *agent);
/* Call `network_stop` before closing the pods, and `network_free` after the event loop has
 * stopped. */
void network_stop(struct agent *agent);
void network_free(struct agent *agent);

/* ---- pods/usage.c; requires the runtime */
void usage_open(struct agent *agent);

/* ---- pods/pod_vault.c */
struct runtime_cipher pod_vault_of(struct agent *agent);

/* ---- pods/pod_images.c */
/* `podspec_build` builds a self-contained argument for `runtime_start_pod`. It fails with
 * ERROR_UNAVAILABLE while the pod waits for the image that `wait` names. */
struct podspec;
struct podspec_place;
struct pulls_wait;
/* Fills in everything but the tag for a pod on this node. The strings are borrowed from the
 * arguments. */
void podspec_place_here(const struct agent *agent, const uint8_t uid[static 16], const char *key,
                        char host_ip[static ADDRESS_TEXT_BYTES_MAX],
                        struct podspec_place *ret_place);
/* Sets `place->users_base` for a pod with a user namespace. */
int podspec_choose_users(struct agent *agent, const struct podspec *podspec,
                         struct podspec_place *place, struct error *error);
int podspec_build(struct agent *agent, struct agent_pod *pod, struct podspec **ret_podspec,
                  struct pulls_wait *wait, struct error *error);

/* ---- api_host.c */
void host_init(struct agent *agent, struct api_host *ret_host);
/* `context` is the agent. */
void host_submit(void *context, const struct core_request *request,
                 void (*reply)(void *user, enum error_code code, const char *message,
                               struct bytes object),
                 void *user);
void host_reply(struct agent *agent, const struct effect *effect);
/* Delivers the results of submitted requests. Call it after a step. */
void host_deliver(struct agent *agent);
void host_forget_submits(struct agent *agent);
/* Fails the requests that are waiting for the disk, because it cannot be written. */
void host_disk_failed(struct agent *agent);

/* ---- metrics.c; implements `struct api_host`, with the agent as `context` */
void metrics_counter_each(void *context,
                          void (*each)(void *user, const struct api_counter *counter), void *user);
void metrics_rejected_each(void *context,
                           void (*each)(void *user, const struct api_rejections *rejected),
                           void *user);
void metrics_key_each(void *context, void (*each)(void *user, uint8_t key_id, bool primary),
                      void *user);
void metrics_process(void *context, struct api_process *ret_process);

/* ---- state/offline_backup.c */
/* Writes a copy of the state. A copy without keys restores as a new node. */
int backup_copy(struct disk *disk, const char *data_dir, const char *file, bool with_keys,
                struct error *error);

/* ---- state/online_backup.c; implements `struct api_host` */
void backup_begin(void *context, bool with_keys,
                  void (*done)(void *user, void *backup, const struct error *error), void *user);
int backup_read(void *context, void *handle, struct buf *out, size_t size_bytes_max,
                struct error *error);
void backup_close(void *context, void *handle);

/* ---- listeners/api_port.c */
void api_port_open(struct agent *agent);
/* Reconciles the API listeners and certificate now, and periodically afterward. */
void api_port_reconcile(struct agent *agent);
/* Implements `struct api_host`. `context` is the agent. */
bool api_port_authority(void *context, struct buf *text);
/* Call `api_port_free` after the event loop has stopped. */
void api_port_close(struct agent *agent);
void api_port_free(struct agent *agent);

/* ---- listeners/connections.c */
int listeners_open(struct agent *agent, struct error *error);
/* Serves the API on the socket `fd`, which it takes. Each request must carry a token. Returns false
 * if there are too many connections. */
bool listeners_adopt(struct agent *agent, int fd);
/* Schedules the API's timer. Call it after each step. */
void listeners_arm(struct agent *agent);
void listeners_on_tunnel(void *context, struct net_tunnel *tunnel, const struct seal_peer *peer,
                         const struct address *from);
void listeners_close(struct agent *agent);

#endif
