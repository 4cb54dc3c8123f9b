/* What the rooms of this module share. */
#ifndef SHOAL_LOOP_AGENT_INTERNAL_H
#define SHOAL_LOOP_AGENT_INTERNAL_H

#include <bsd/sys/queue.h>
#include <uv.h>

#include "api/api.h"
#include "base/tree.h"
#include "disk/disk.h"
#include "image/store.h"
#include "loop/agent.h"
#include "net/net.h"
#include "net/resolve.h"
#include "net/token_file.h"
#include "net/tunnel.h"
#include "podnet/podnet.h"
#include "runtime/log.h"
#include "runtime/runtime.h"
#include "spec/kind.h"
#include "spec/pod.h"
#include "subnet.h"
#include "turns.h"

#define AGENT_SOFTWARE "shoal/" SHOAL_VERSION
/* A pod whose image is missing looks again this often; a load looks at once. */
#define IMAGE_RETRY_MS 10000
/* As a container's restarts: Kubernetes' CrashLoopBackOff. */
#define REFUSED_RETRY_MS     10000
#define REFUSED_RETRY_MS_MAX 300000
#define RETREAT_MS_MAX       3000 /* for the end of keeper and cgroup; they take milliseconds */
/* The CPU time after which a turn of the loop starts no more pods. A usual pod takes 1 ms. */
#define STARTS_CPU_US_MAX 20000
/* A pod whose failed start took this much CPU time is retried with backoff. */
#define START_COSTLY_US 100000
/* Seeds given by name are looked up again this often: machines move. */
#define SEEDS_RESOLVE_MS 30000
/* A name that cannot be looked up is told again only after so long. */
#define SEEDS_TELL_MS 600000
/* After a failed commit (full disk) the same batch is tried again. */
#define COMMIT_RETRY_MS 1000
/* How long what nobody waits for, records of other members, gathers before it is committed. */
#define COMMIT_GATHER_MS 100
/* How often it is looked whether clients may be let in, until they are. */
#define LISTEN_RETRY_MS 20
/* So much must have come in before the heap is looked through for pages to give back, which takes
 * milliseconds; and no sooner than after this, so that what comes in bulk keeps its buffers. */
#define TIDY_BYTES ((size_t)1 << 20)
#define TIDY_MS    10000
/* How long clients wait at the door for an agent that cannot catch up with its peers. */
#define SYNC_WAIT_MS 3000
/* From the answer to `shoal leave` until the agent ends. */
#define LEFT_PAUSE_MS 200

/* A pod that the brain asked for and that is not gone. */
struct agent_pod {
    RB_ENTRY(agent_pod) by_uid;
    TAILQ_ENTRY(agent_pod) in_queue; /* agent.start_queue, if is_queued */
    bool is_queued;
    uint8_t uid[16];
    bool in_runtime; /* runtime knows it; else it waits for an image */
    bool stop_asked;
    bool remains; /* what the runtime has of it died with the machine and is being removed: no news
                     for the brain */
    bool start_when_gone; /* the remains of an earlier life are being removed first */
    char *key;            /* "namespace/name" */
    struct buf tag;
    struct buf body;                       /* the workload's canonical JSON */
    char reason[RUNTIME_REASON_BYTES_MAX]; /* what the brain was told last of why it waits */
    char message[RUNTIME_MESSAGE_BYTES_MAX];
    struct pull **pulls; /* that it waits for */
    size_t pulls_count;
    boot_ms_t retry_boot_ms; /* the runtime refused it: not before; 0: at any time */
    uint64_t retry_pause_ms;
    struct error *files_result; /* of the job that wrote its files; owned; NULL: none */
    bool configs_stale;         /* its files may be */
    boot_ms_t until_boot_ms;    /* it may run until then; 0: it is not limited */
    bool keeps_files;           /* those that it has left are becoming an image (stepfiles.h) */
};
RB_HEAD(agent_pods, agent_pod);

struct pending_submit {
    uint64_t id;
    bool waits_for_disk; /* of this node, and for nothing else */
    void (*reply)(void *user, enum error_code code, const char *message, struct bytes object);
    void *user;
    struct pending_submit *next;
    enum error_code code; /* the answer, once there is one */
    struct buf message, object;
};

/* Something to tell the brain after the step under way. */
struct deferred {
    enum event_kind
        kind; /* EVENT_UNREACHABLE, EVENT_STREAM_FAILED, EVENT_WATCH_LOST, EVENT_POD_STATUS */
    uint64_t node;
    struct address address;
    struct brain_pod pod;
    char reason[RUNTIME_REASON_BYTES_MAX];
    char message[RUNTIME_MESSAGE_BYTES_MAX];
};

/* Purposes of keys that are not the cluster's own: authority, data. */
#define AGENT_PURPOSES 2

/* The keys with one purpose, the one that counts first. */
struct agent_secrets {
    struct wire_ring_key keys[BRAIN_KEYS_MAX];
    size_t count;
};

struct agent {
    const struct agent_options *options;
    uv_loop_t *loop;
    char name[254];
    char cluster_id[33];
    struct seal_identity identity;
    struct seal_cluster cluster; /* has its keys when has_keys */
    struct buf ring;             /* the encoded key_ring that `cluster` was made of */
    struct agent_secrets secrets[AGENT_PURPOSES]; /* of `ring` */
    uv_timer_t secrets_timer;
    bool has_keys;
    struct seal_cluster token; /* to get them with, when has_token */
    bool has_token;
    boot_ms_t unknown_key_log_boot_ms; /* not before */
    uint64_t generation;
    json_t *marks; /* that users have put on this node; NULL: none */

    struct disk *disk;
    struct disk_batch *filling, *writing;
    struct buf filling_ring, writing_ring; /* goes into its own file; empty: unchanged */
    uint64_t filling_sequence, writing_sequence;
    bool filling_urgent; /* it holds more than members' records */
    bool committing;
    struct error disk_error; /* code NONE: the last commit succeeded */
    struct error commit_error;
    uv_work_t commit_work;
    uv_timer_t commit_retry, commit_gather;

    struct net *net;
    struct address advertise;
    struct address lost_address; /* that was advertised before, when the machine had it */
    struct address seeds[BRAIN_SEEDS_MAX];
    size_t seeds_count;
    size_t resolving_count;
    bool resolve_tells; /* in the log, what cannot be looked up this time */
    boot_ms_t resolve_told_boot_ms;
    uv_timer_t resolve_timer;

    struct image_store *images;
    struct podnet *podnet;
    struct subnet pod_subnet;
    struct network *network;
    struct edge *edge; /* edge.h */
    struct service_feed *services;
    struct policy_feed *policies;
    struct runtime *runtime;
    struct agent_pods pods;
    TAILQ_HEAD(, agent_pod) start_queue; /* pods to try to start, oldest first */
    uint64_t starts_cpu_us;              /* spent on that since start_timer last ran */
    uv_timer_t start_timer;
    struct devices *devices;
    struct jobs *jobs;
    struct pulls *pulls;
    struct blobs *blobs;
    boot_ms_t prune_boot_ms; /* not before: images are deleted for room */
    uv_timer_t image_timer;
    uv_timer_t configs_timer;
    struct writing *configs_job; /* configs.c: the job that writes a pod's files; NULL: none */
    json_t *followers; /* keys of the workloads that followers.c has yet to check; may be NULL */
    uv_timer_t usage_timer;
    boot_ms_t usage_boot_ms; /* when it last told what pods use */

    struct nfsservers *nfsservers; /* NULL: none was looked up */
    struct mlflow_sending *mlflow_sendings;
    bool volumes_reviewing;
    bool volume_copying; /* volumecopy.c, volumeclone.c */
    bool volumes_tidied; /* what an earlier run had only begun to get is gone */
    bool volume_making;  /* claims.c */
    char volume_failed[SPEC_NAME_CHARS_MAX + 1]; /* the last one, and why */
    char volume_error[ERROR_MESSAGE_BYTES_MAX];
    struct volumereview *volumereview; /* NULL until the pods are adopted */
    uv_timer_t volumes_timer;
    boot_ms_t volumes_synced_boot_ms; /* when volumes were first reviewed */
    struct instant restored_at;       /* when the state was read from the disk */
    uint64_t restored_hlc;            /* the newest version in it */
    bool volumes_unrecorded;  /* the disk then had this identity, but no record of its volumes */
    uv_timer_t clones_timer;  /* volumeclone.c */
    boot_ms_t clones_boot_ms; /* not before: claims are copied */
    char clone_last[SPEC_KEY_TEXT_BYTES_MAX]; /* the claim whose turn it was last */

    struct brain *brain;
    struct effects effects;
    bool stepping;
    bool has_culprits;    /* of earlier crashes, whose quarantine is not on disk yet */
    bool configs_changed; /* since configs_timer ran */
    char configs_namespace[SPEC_NAMESPACE_CHARS_MAX + 1]; /* where; "" : in several */
    size_t passed_bytes; /* in events and answers, since the heap was tidied */
    boot_ms_t tidied_boot_ms;
    uv_timer_t brain_timer;
    struct deferred *deferred;
    size_t deferred_count, deferred_capacity;

    struct api *api;
    uv_pipe_t socket;
    struct gate *gate; /* for Kubernetes clients */
    bool listening;
    boot_ms_t opened_boot_ms;
    struct local *locals;   /* connections to it */
    struct remote *remotes; /* tunnels that carry API requests */
    uv_timer_t api_timer;
    bool leaves, has_left;
    struct identity_run *identity_run; /* NULL: the node may use its key */
    bool displaced; /* another machine runs as this node: pods do not outlive this agent */
    struct lastrequests *lastrequests; /* NULL: it waits for none */
    uv_timer_t left_timer;             /* until it ends, after it has left the cluster */
    struct pending_submit *submits;
    struct pending_submit *answered; /* to be told after the step under way; oldest first */
    bool delivering;
    uint64_t submits_made_count;
    uint64_t backups_made_count;

    uv_timer_t health_timer;
    struct limit_usage open_files; /* as counted last */
    boot_ms_t files_due_boot_ms;

    struct turns turns;
    boot_ms_t
        control_paused_boot_ms; /* since when controllers wait for a quiet turn; 0: they do not */
    uv_signal_t sigterm, sigint;
    bool closing;
    bool ended;         /* it is being taken apart: the brain is not stepped any more */
    struct error fatal; /* why the loop ended, if not by a signal */
};

/* ---- step.c */
struct instant agent_now(void);
void agent_step(struct agent *agent, const struct event *event);
struct deferred *agent_defer(struct agent *agent, enum event_kind kind);
void agent_stop(struct agent *agent);
void agent_log(const struct agent *agent, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* ---- state.c */
int state_open(struct agent *agent, struct error *error);
int state_restore(struct agent *agent, struct error *error);
void state_persist(struct agent *agent, const struct effect *effect);
void state_commit(struct agent *agent);
void state_close(struct agent *agent);

/* ---- keys.c */
/* What the disk holds, or a token to get it with, or a new cluster (into the batch). */
int keys_load(struct agent *agent, struct disk_batch *batch, struct error *error);
/* A member has sent the ring: durable when it returns. */
int keys_joined(struct agent *agent, struct bytes ring, struct error *error);
/* Tells the brain and writes the key file. */
int keys_publish(struct agent *agent, struct error *error);
void keys_changed(struct agent *agent, const struct effect *effect);
void keys_unknown(struct agent *agent, const struct address *from, uint64_t sender_id,
                  uint8_t key_id);
/* A new key, of which nobody knows yet; its phase is the brain's. */
void keys_make(struct agent *agent, struct wire_ring_key *ret_key);

/* ---- ringfile.c */
/* Durable when it returns 0. */
int ring_file_write(const char *data_dir, const uint8_t cluster_id[static SEAL_CLUSTER_ID_BYTES],
                    struct bytes ring, struct error *error);
/* ERROR_NOT_FOUND, ERROR_CORRUPT. */
int ring_file_read(const char *data_dir, uint8_t ret_cluster_id[static SEAL_CLUSTER_ID_BYTES],
                   struct buf *ret_ring, struct error *error);

/* ---- secrets.c */
/* The cluster's key with that purpose and fingerprint; 0: the one to seal or sign with. False:
 * there is none (yet). Clear `ret_key` after use. */
bool keys_old(const struct agent *agent, enum wire_key_purpose purpose,
              struct wire_ring_key *ret_key);
bool keys_secret(const struct agent *agent, enum wire_key_purpose purpose, uint64_t fingerprint,
                 struct wire_ring_key *ret_key);
/* A new one, of which nobody knows yet. */
void secrets_make(struct agent *agent, enum wire_key_purpose purpose,
                  struct wire_ring_key *ret_key);
/* The ring has changed. */
void secrets_take(struct agent *agent);
/* From now on this member makes the keys that the cluster lacks. */
void secrets_open(struct agent *agent);

/* ---- marks.c */
/* Of the user; see marks.c. */
int marks_load(struct agent *agent, struct error *error);
/* What marks_fill's record points to. */
struct marks {
    struct wire_pair labels[WIRE_MEMBER_LABELS_COUNT_MAX];
    struct wire_taint taints[WIRE_MEMBER_TAINTS_COUNT_MAX];
};
/* Puts labels, taints and the cordon into the record; they live as long as `marks` and until
 * marks_set. */
void marks_fill(const struct agent *agent, struct marks *marks, struct wire_member *ret_record);
/* For struct api_host; `context` is the agent. */
void marks_set(void *context, const json_t *node);
/* Tells the brain of marks and devices as they are now. */
void marks_tell(struct agent *agent);

/* ---- join.c */
/* Runs the loop until a member has given the keys for the token, or the agent closes; -1: it is
 * refused, and the disk holds no keys. */
int join_run(struct agent *agent, struct error *error);

/* ---- identity.c */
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

/* ---- machine.c */
int machine_capacity(const struct agent *agent, struct wire_resources *ret_capacity,
                     struct error *error);
/* What all pods together may use of the machine; the rest is the system's and the agent's. */
/* "privileged,hostPath" as a set (spec/podsecurity.h); NULL: none. */
int machine_forbidden(const char *list, spec_privileges_t *ret_forbidden, struct error *error);
uint64_t machine_pods_memory_bytes(void);
uint64_t machine_pods_pids(void);
int machine_advertise(struct agent *agent, const struct address *bound, struct error *error);
/* The advertised address is the machine's no more, and others reach it at another. False also when
 * it has none now, and when the user has said which it is. */
bool machine_moved(const struct agent *agent, struct address *ret_address);

/* ---- podnews.c */
void pod_id_parse(const char *id, uint8_t ret_uid[static 16]);
struct podnews {
    struct wire_container_status containers[WIRE_CLAIM_CONTAINERS_COUNT_MAX];
    char image_ids[WIRE_CLAIM_CONTAINERS_COUNT_MAX][IMAGE_DIGEST_BYTES_MAX];
    /* Why it waits, and what its last end said. */
    char messages[WIRE_CLAIM_CONTAINERS_COUNT_MAX][2 * RUNTIME_MESSAGE_BYTES_MAX];
    char devices[WIRE_CONTAINER_STATUS_DEVICES_BYTES_MAX]; /* of all of them */
    size_t devices_bytes;
    /* Of a step that leaves files: what a container said, with their digest; why they are lost. */
    char said[WIRE_CONTAINER_STATUS_MESSAGE_BYTES_MAX +
              WIRE_CONTAINER_STATUS_MESSAGE_REST_BYTES_MAX + 1];
    char trouble[ERROR_MESSAGE_BYTES_MAX];
};
/* Puts a line before what the first container of a pod said that has succeeded. */
void podnews_say_first(struct podnews *told, const struct brain_pod *pod, const char *line);
/* Whether a pod that waits for this reason cannot be started here, rather than being on its way. */
bool podnews_is_refusal(const char *reason);
/* `ret_pod` points into `status` and `told`. */
void podnews_of(struct agent *agent, const struct runtime_status *status, struct podnews *told,
                struct brain_pod *ret_pod);

/* ---- pods.c */
#define PIN_NAME_BYTES 64
/* What holds the image of a pod's container: by its place, init containers first. */
void pin_name(const uint8_t uid[static 16], size_t index, char name[static PIN_NAME_BYTES]);
/* The same for a volume. */
void pin_volume_name(const uint8_t uid[static 16], size_t index, char name[static PIN_NAME_BYTES]);
int pods_open(struct agent *agent, struct error *error);
void pods_start(struct agent *agent, const struct effect *effect);
void pods_stop(struct agent *agent, const struct effect *effect);
void pods_limit(struct agent *agent, const struct effect *effect);
void pods_try_waiting(struct agent *agent);
/* The pod after this one, the first after NULL; NULL: there is none. */
struct agent_pod *pods_next(struct agent *agent, struct agent_pod *pod);
/* NULL: there is none. */
struct agent_pod *agent_pod_find(struct agent *agent, const uint8_t uid[static 16]);
/* As if the runtime had said something new of it. */
void pods_tell_again(struct agent *agent, const uint8_t uid[static 16]);
void pods_close(struct agent *agent);
/* Tells the brain how far the images are that pods wait for. */
void pods_tell_progress(struct agent *agent);
void pod_id_format(const uint8_t uid[static 16], char id[static RUNTIME_POD_ID_CHARS + 1]);

/* ---- network.c */
int network_open(struct agent *agent, struct error *error);
/* What the runtime asks of it. */
struct runtime_network network_of_runtime(struct agent *agent);
/* The pods of the last agent are adopted: from now on the network is kept as it has to be. */
void network_settle(struct agent *agent);
/* Something is known anew of a member. */
void network_member_changed(struct agent *agent);
/* Before the pods are let go; network_free after the loop has ended. */
void network_stop(struct agent *agent);
void network_free(struct agent *agent);

/* ---- usage.c: once there is a runtime */
void usage_open(struct agent *agent);

/* ---- podvault.c */
struct runtime_vault podvault_of(struct agent *agent);

/* ---- podimages.c */
/* What runtime_start_pod wants, owning everything. ERROR_UNAVAILABLE: it waits for an image, `wait`
 * says which. */
struct podspec;
struct podspec_place;
struct pulls_wait;
/* Of a pod on this node, all but its tag; the texts live as long as the arguments. */
void podspec_place_here(const struct agent *agent, const uint8_t uid[static 16], const char *key,
                        char host_ip[static ADDRESS_TEXT_BYTES_MAX],
                        struct podspec_place *ret_place);
/* Fills `users_base` of the place, for a pod with users of its own. */
int podspec_choose_users(struct agent *agent, const struct podspec *podspec,
                         struct podspec_place *place, struct error *error);
int podspec_build(struct agent *agent, struct agent_pod *pod, struct podspec **ret_podspec,
                  struct pulls_wait *wait, struct error *error);

/* ---- host.c */
void host_init(struct agent *agent, struct api_host *ret_host);
/* `context` is the agent. */
void host_submit(void *context, const struct brain_request *request,
                 void (*reply)(void *user, enum error_code code, const char *message,
                               struct bytes object),
                 void *user);
void host_reply(struct agent *agent, const struct effect *effect);
/* After a step: tells those who asked what came of it. */
void host_deliver(struct agent *agent);
void host_forget_submits(struct agent *agent);
/* The disk takes nothing: tells so to those who wait for it. */
void host_disk_failed(struct agent *agent);

/* ---- accounts.c: for struct api_host; `context` is the agent */
void accounts_counter_each(void *context,
                           void (*each)(void *user, const struct api_counter *counter), void *user);
void accounts_refused_each(void *context,
                           void (*each)(void *user, const struct api_refused *refused), void *user);
void accounts_key_each(void *context, void (*each)(void *user, uint8_t key_id, bool primary),
                       void *user);
void accounts_process(void *context, struct api_process *ret_process);

/* ---- restore.c */
/* Writes a copy of the state; without keys it is that of a new node. */
int backup_copy(struct disk *disk, const char *data_dir, const char *file, bool with_keys,
                struct error *error);

/* ---- backup.c: for struct api_host */
void backup_begin(void *context, bool with_keys,
                  void (*done)(void *user, void *backup, const struct error *error), void *user);
int backup_read(void *context, void *handle, struct buf *out, size_t size_bytes_max,
                struct error *error);
void backup_close(void *context, void *handle);

/* ---- gate.c */
void gate_open(struct agent *agent);
/* Something that it depends on has changed: looks at once, and again from time to time. */
void gate_tend(struct agent *agent);
/* For struct api_host; `context` is the agent. */
bool gate_authority(void *context, struct buf *text);
/* gate_free after the loop has ended. */
void gate_close(struct agent *agent);
void gate_free(struct agent *agent);

/* ---- doors.c */
int doors_open(struct agent *agent, struct error *error);
/* Serves the API on the socket `fd`, which it takes. Each request must carry a token. Returns false
 * if there are too many connections. */
bool doors_adopt(struct agent *agent, int fd);
/* After each step: when the API is due. */
void doors_arm(struct agent *agent);
void doors_on_tunnel(void *context, struct net_tunnel *tunnel, const struct seal_peer *peer,
                     const struct address *from);
void doors_close(struct agent *agent);

#endif
