/* The simulator's internal state and interfaces. */
#ifndef SHOAL_SIM_INTERNAL_H
#define SHOAL_SIM_INTERNAL_H

#include <sys/queue.h>

#include "base/intern.h"
#include "base/prng.h"
#include "base/tree.h"
#include "effect/pod_use.h"
#include "shoal/core.h"
#include "tests/sim/src/sim.h"

#define SIM_EPOCH_WALL_MS UINT64_C(1760000000000)
#define SIM_PORT          7600
#define SIM_REASON_BYTES  256
#define SIM_LINGER_MS_MAX 6000
/* How far the `clock` fault sets a clock back. */
#define SIM_CLOCK_JUMP_MS_MAX 600000
/* The longest pause of a workload whose nodes keep dying. */
#define SIM_BACK_OFF_MS_MAX 300000
/* A pod with this image never becomes Ready. */
#define SIM_BROKEN_IMAGE "never-ready"

enum sim_event_kind {
    SIM_DATAGRAM,
    SIM_STREAM,
    SIM_STREAM_FAILED,
    SIM_WATCH_LOST,
    SIM_REJECTED,
    SIM_PERSISTED,
    SIM_ADMITTED,    /* The webhook's answer to request `number` arrives. */
    SIM_POD_FETCHED, /* The agent has checked for the files of a pod. */
    SIM_POD_READY,
    SIM_POD_ENDED, /* A Job's pod exits on its own. */
    SIM_POD_GONE,
    SIM_POD_UNTIL,       /* The shim stops a pod whose deadline was not extended. */
    SIM_WAKE,            /* The core's timer expires. */
    SIM_SERVICES,        /* The agent updates its Service table. */
    SIM_API_TICK,        /* The API's timer expires. */
    SIM_CONNECTION,      /* Input arrives on one of the agent's API connections. */
    SIM_USER_CONNECTION, /* Likewise for a user, who does not depend on the agent. */
    SIM_INBOX,           /* A slow agent turns to the datagrams that it has deferred. */
    SIM_CPU_IDLE,        /* A slow agent turns to its backlog. */
    SIM_BOOT,            /* The agent starts. */
    SIM_RESUME,          /* A paused agent resumes. */
    SIM_FAULT,
    SIM_FLAP, /* A flapping partition starts or heals. */
    SIM_WRITE,
    SIM_LEASE,    /* Register client `number` sends its next request. */
    SIM_WATCHERS, /* The clients of checks/watches.c act. */
    SIM_PHASES,   /* The informer of checks/phases.c acts. */
    SIM_UPDATE,   /* A scenario writes `number` bytes to a new key. */
    SIM_LIE,      /* The malicious node acts. */
    SIM_CHECK,    /* Check the invariants that always hold. */
};

struct sim_event {
    uint64_t at_ms;
    uint64_t order; /* A node's events with the same time run in this order. */
    enum sim_event_kind kind;
    uint32_t to; /* Node index. */
    uint32_t from;
    /* The event is dropped if node `to` has restarted since this incarnation. */
    uint64_t incarnation;
    uint64_t number; /* A disk write or wakeup number, unless the event's kind says otherwise. */
    uint8_t pod_uid[16];
    uint8_t key_id; /* The cluster key that sealed a packet, or 0. */
    struct address address;
    struct bytes payload; /* Owned. */
};

/* A node's link. Streams in both directions share its rate, and datagrams overtake them. */
struct sim_link {
    uint32_t bytes_per_ms; /* 0 if the rate is unlimited. */
    uint64_t carried_bytes, busy_until_ms;
};

/* An entry of the event queue. It has the sort key, so that sorting reads no events. */
struct sim_queued {
    uint64_t at_ms, rank;
    struct sim_event *event; /* Owned. */
};

/* ---- Simulated nodes */

struct sim_record {
    RB_ENTRY(sim_record) link;
    enum effect_table table;
    const void *key, *payload; /* Interned in `sim->shared`. */
};
RB_HEAD(sim_records, sim_record);

struct sim_pod {
    RB_ENTRY(sim_pod) link;
    uint8_t uid[16];
    struct bytes tag; /* Owned. */
    json_t *template; /* From the body that the pod was started with. Owned. */
    bool ready, stopping;
    bool finished, failed; /* Used only for a Job's pod. */
    bool is_preempted;     /* It began to drain while a preemptor waited (`--blips`, `--queue`). */
    bool is_cron_run;      /* Belongs to the CronJob that forbids concurrent runs. */
    bool in_statefulset;   /* Belongs to the StatefulSet. */
    boot_ms_t until_boot_ms; /* Deadline at which the pod is stopped, or 0. */
    bool late; /* Stopped at its kill deadline; restarts if the deadline is extended. */
    struct wire_slot slot;
    uint64_t generation, template_hash;
    uint64_t cpu_milli, memory_bytes;
    uint64_t gpu_card; /* This and the next are for the `--cards` mode. */
    uint32_t held_gpus;
    uint64_t ends_ms; /* When the `--queue` mode lets it succeed, or 0. */
    struct {          /* For the `--models` mode. */
        uint64_t started_ms, busy_until_ms, fetched_ms;
        uint64_t idle_ms; /* The last time at which it was idle; or 0. */
        bool must_serve, has_stopped;
    } model;
    struct {                        /* For the `--blips` mode. */
        uint64_t leaves_by_ms;      /* Its node flaps, and must have given it up by then; or 0. */
        const struct blip_app *app; /* NULL for a pod that runs only once. */
        uint64_t started_ms;
        bool is_protected, has_crashed;
    } blip;
    struct sim_rank {
        struct sim_gang *gang; /* NULL unless workloads/gang_ranks.c plays the pod. */
        uint32_t attempt;
        uint64_t group;    /* The process group; 0 while the rank waits for its peers. */
        uint64_t since_ms; /* When it started, or joined the group. */
        bool exits, fails;
    } rank;
};
RB_HEAD(sim_pods, sim_pod);

RB_HEAD(sim_finished_rollouts, sim_finished);
RB_HEAD(sim_template_writes, sim_template_write);

/* A UID that this node has seen deleted (invariant 7). */
struct sim_uid {
    RB_ENTRY(sim_uid) link;
    uint8_t uid[16];
    /* Number of the disk write that stores the deletion; 0 once it is on disk. */
    uint64_t sequence;
};
RB_HEAD(sim_uids, sim_uid);

struct sim_node {
    struct sim_link link;
    uint32_t index;
    uint64_t node_id;
    uint64_t incarnation;  /* Increases with every agent start. */
    uint64_t generation;   /* Increases with every agent start, and survives restarts. */
    bool powered;          /* The host has power. */
    bool stalled;          /* The agent is paused. */
    uint32_t watched;      /* The node that this one watches, or `SIM_NO_NODE`. */
    struct core *core;     /* NULL while the agent is down. */
    struct sim_api *api;   /* NULL while the agent is down, and with `options.no_api`. */
    int64_t clock_skew_ms; /* Wall clock offset. */
    int32_t drift_ppm;     /* Applies to the wall clock and the boot clock. */
    bool disturbed;        /* Had a fault in this measurement window (scenario/stats.h). */
    bool was_lost;         /* It has been declared dead, or its agent has restarted. */
    bool was_damaged;      /* Its disk has lost some of its records. */
    bool newer;            /* Uses a newer protocol version. */
    const struct services *services; /* The core's table as last updated, or NULL. */
    bool services_changed;           /* The core has reported changes that are still batched. */
    uint64_t wake_number;
    boot_ms_t wake_at_ms;
    uint64_t writes_window, writes_count; /* Its writes of objects in that window of time. */
    uint64_t disk_busy_until_ms;
    uint64_t sync_begin_ms;     /* When the disk begins the last sync that was requested. */
    uint64_t cpu_busy_until_us; /* 0 if the CPU has never been slow. */
    uint64_t slow_cpu_until_ms, slow_sync_until_ms;
    uint32_t slow_step_us, slow_sync_ms; /* The cost of a step and of a sync until then. */
    uint64_t requested_sequence, persisted_sequence; /* Disk writes since the agent started. */
    struct sim_records disk;
    struct sim_pods pods;
    struct sim_finished_rollouts finished;
    uint64_t sampled_ms; /* When `finished` was last updated. */
    struct sim_uids deleted;
    json_t *started; /* Its keys are the UIDs of the pods that have started here. May be NULL. */
    uint8_t shown[16][16]; /* The UID that this node reports for each workload. */
    bool is_shown[16];
    uint64_t used_cpu_milli, used_memory_bytes;
    bool resumes_with_input;  /* After this stall, it reads its sockets before its timers. */
    struct sim_event *parked; /* Events that arrived while the agent was paused or busy. */
    size_t parked_count, parked_capacity;
    struct inbox *inbox;
    bool is_inbox_due; /* A SIM_INBOX is scheduled or parked. */
};

#define SIM_CPU_MILLI    UINT64_C(8000)
#define SIM_MEMORY_BYTES (UINT64_C(16) << 30)
/* Memory of every fourth node. Only five user pods fit, which forces these nodes to decline
 * assignments. */
#define SIM_MEMORY_SMALL_BYTES (UINT64_C(640) << 20)
#define SIM_PODS_MAX           110

/* The intensity of this run's faults (faults/fault_mix.c). */
struct sim_mix {
    uint32_t gap_max_ms, loss_max_ppm, duplicate_ppm, late_ppm, late_max_ms, stall_max_ms,
        disk_max_ms, down_max_ms, flap_ms;
};

#define SIM_NO_NODE UINT32_MAX
/* In clusters up to this size, checks that cost O(n) per node run for every node. */
#define SIM_SMALL_NODES 200

/* ---- Acknowledged user writes */

#define SIM_WORKLOADS_MAX 16

struct sim_workload {
    char key[64];
    bool exists; /* The last acknowledged write was not a deletion. */
    struct wire_version acked;
    uint8_t uid[16];
    uint32_t replicas;
    uint32_t template_number;
    uint8_t deleted_uid[16]; /* The last UID whose deletion was acknowledged. */
};

/* The first node that had a PVC's data (workloads/volumes.c). */
struct sim_volume {
    char pvc_key[64];
    uint8_t pvc_uid[16];
    uint64_t node_id;
};

#define SIM_JOBS_MAX        4
#define SIM_COMPLETIONS_MAX 5

struct sim_job {
    bool seen;    /* All nodes have seen the Job finish. */
    uint8_t gang; /* The gang size, or 0 if pods start independently. */
    uint8_t failures[SIM_COMPLETIONS_MAX];
};

struct sim_pending {
    uint64_t request;
    uint32_t node;
    uint64_t incarnation;
    uint32_t workload;
    bool deletes;
};

/* A rollout being checked (checks/rollout.c). */
struct sim_rollout {
    bool checked;
    bool updates_lost; /* Updates may be lost or very late, so the surge is not checked. */
    uint8_t uid[16];
    uint32_t replicas;      /* The new replica count. */
    uint32_t desired;       /* The smaller of the old and new replica counts. */
    uint64_t ignored_slots; /* A bit for each slot that had no pod before the rollout. */
    uint32_t surge, unavailable;
};

RB_HEAD(sim_connections, sim_connection);

struct sim {
    struct sim_options options;
    struct sim_result *result;
    /* Separate generators, so that removing faults or writes leaves the rest of a run unchanged. */
    struct prng prng, fault_prng, write_prng;
    struct prng liar_prng, job_prng, daemon_prng, affinity_prng, volume_prng, statefulset_prng;
    struct prng api_prng, slowdown_prng;
    struct sim_mix mix;
    uint64_t now_ms;
    struct sim_queued *heap;
    size_t heap_count, heap_capacity;
    uint64_t orders;
    uint64_t events_count; /* Number of events that have run. */
    struct sim_node *nodes;
    struct effects effects;
    struct intern *shared; /* Deduplicated storage for the records of all nodes and disks. */
    uint32_t *side;        /* Each node's side of the partition. */
    struct sim_firewall *firewall; /* NULL outside checks/links.c and checks/relays.c. */
    struct nat_mapping *mappings;  /* For each router and each node. */
    bool one_way;                  /* Side 0 does not receive from side 1. */
    bool partitioned;              /* False while a flapping partition is in its healed phase. */
    uint32_t bridge; /* The node that reaches all sides of the partition, or `SIM_NO_NODE`. */
    uint64_t flap_until_ms;
    uint32_t writes_left;
    uint32_t loss_ppm;
    bool quiet;                        /* Faults and writes have stopped. */
    uint64_t disturbed_ms, sampled_ms; /* See causes/disturbances.c. */
    struct sim_backoff *backoff;
    struct sim_durability *durability;
    struct sim_template_writes template_writes; /* See checks/finished_rollouts.c. */
    struct stats *stats;
    bool no_seeds;          /* Agents start without seeds. */
    uint32_t address_shift; /* Node N has the first address of node N + `address_shift`. */
    uint32_t updates_left;
    uint64_t updated_ms; /* Time of the last update. */
    struct sim_workload workloads[SIM_WORKLOADS_MAX];
    uint32_t workloads_count;
    struct sim_job jobs[SIM_JOBS_MAX];
    uint32_t jobs_count;
    bool has_cronjob;               /* A user has tried to create the CronJob. */
    uint32_t daemons_count;         /* Number of DaemonSet versions written. */
    uint32_t affinity_writes_count; /* Number of writes of Deployments with pod affinity. */
    uint32_t sets_count;            /* Number of StatefulSet versions written. */
    uint32_t pvc_users_count;       /* Number of writes of the Deployment that uses a PVC. */
    struct sim_volume *volumes;
    size_t volumes_count, volumes_capacity;
    struct sim_pending *pending;
    size_t pending_count, pending_capacity;
    TAILQ_HEAD(, sim_api) woken; /* The APIs that have work to do before the next event. */
    struct sim_connections connections;
    uint64_t connections_count;    /* Number of connections ever opened. */
    LIST_HEAD(, sim_write) writes; /* Writes of users that have no response yet. */
    uint64_t failed_writes_count;
    uint64_t requests;
    bool *replied; /* Indexed by request ID. */
    size_t replied_count, replied_capacity;
    struct sim_leases *leases;
    struct sim_watches *watches;          /* NULL unless checks/watches.c is running. */
    struct sim_every_kind *every_kind;    /* NULL unless workloads/every_kind.c is running. */
    void (*after_event)(struct sim *sim); /* Both may be NULL. */
    void (*when_quiet)(struct sim *sim, const char *when);
    struct sim_phases *phases;             /* NULL unless checks/phases.c is running. */
    struct sim_counter *counter;           /* NULL unless workloads/counter.c is running. */
    struct sim_certificates *certificates; /* NULL unless workloads/certificates.c is running. */
    struct sim_alerts *alerts;             /* NULL unless workloads/alerts.c is running. */
    struct sim_absences *absences;         /* NULL outside the `absences` statement. */
    struct sim_turnover *turnover;         /* NULL outside the `turnover` statement. */
    struct sim_apps *apps;                 /* NULL before the `apps` statement. */
    struct sim_once *once;                 /* NULL without `options.run_once`. */
    struct sim_admission *admission;       /* NULL without `options.admission`. */
    struct sim_replicas *replicas;         /* NULL without `options.replicas`. */
    struct sim_gangs *gangs;               /* NULL without `options.gangs`. */
    struct sim_blips *blips;               /* NULL without `options.blips`. */
    struct sim_edits *edits;               /* NULL without `options.edits`. */
    struct models *models;                 /* NULL without `options.models`. */
    struct cards *cards;                   /* NULL without `options.cards`. */
    struct wire_resources gpus[2]; /* The devices of the first two nodes, with `options.cards`. */
    struct sim_queue *queue;       /* NULL without `options.queue`. */
    struct sim_copy *copy; /* The disk copy being checked (checks/copied_disks.c), or NULL. */
    struct sim_rollout rollout;
    struct sim_drain *drain;  /* NULL unless draining is being checked (checks/drain.c). */
    uint64_t broken_template; /* A template whose pods never become Ready. */
    /* If set, these are called when containers start or stop, also at the shim's deadline. */
    void (*on_pod_start)(struct sim *sim, const struct sim_node *node, struct sim_pod *pod);
    void (*on_pod_stop)(struct sim *sim, const struct sim_node *node, struct sim_pod *pod,
                        const char *reason);
    /* If set, it is called when a node's view of an assignment changes. */
    void (*on_assignment)(struct sim *sim, struct sim_node *node, struct bytes key);
    uint64_t hash;
};

/* ---- events.c */
void sim_schedule(struct sim *sim,
                  const struct sim_event *event); /* Takes ownership of the payload. */
bool sim_next(struct sim *sim, uint64_t until_ms, struct sim_event *ret_event);
void sim_events_free(struct sim *sim);
void sim_break(struct sim *sim, const char *format, ...) __attribute__((format(printf, 2, 3)));
void sim_trace(const struct sim *sim, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
struct bytes sim_copy(struct bytes bytes);
void sim_release(struct bytes bytes);

/* ---- cluster/network.c */
struct address sim_address(uint32_t node);
struct address sim_current_address(const struct sim *sim, uint32_t node);
/* Returns the ID of the key with which a running node seals packets; 0 if it has no key ring. */
uint8_t sim_sealing_key(const struct sim_node *node);
bool sim_has_key(const struct sim_node *node, uint8_t key_id);
uint64_t sim_latency_ms(const struct sim *sim, struct prng *prng);
void sim_send_datagram(struct sim *sim, uint32_t from, const struct effect *effect);
void sim_send_stream(struct sim *sim, uint32_t from, const struct effect *effect);
void sim_watch(struct sim *sim, struct sim_node *node, const struct effect *effect);
/* Closes the watch connections to a node whose agent has exited. */
void sim_close_watches(struct sim *sim, const struct sim_node *node);
struct sim_node *sim_node_of(const struct sim *sim, const struct core_member *member);
bool sim_reaches(const struct sim *sim, uint32_t from, uint32_t to);

/* ---- cluster/node.c */
void node_init(struct sim *sim, uint32_t index);
void node_fini(struct sim *sim, struct sim_node *node);
/* Returns the virtual time that the node has reached. A slow CPU runs past `sim->now_ms`. */
uint64_t node_time_ms(const struct sim *sim, const struct sim_node *node);
/* Returns the first virtual time at which the node's clock shows `boot_ms`. */
uint64_t node_virtual_ms(const struct sim_node *node, boot_ms_t boot_ms);
/* On a slow CPU, lets the time of one step pass, divided by `divisor`. */
void node_use_cpu(const struct sim *sim, struct sim_node *node, uint32_t divisor);
struct instant node_now(const struct sim *sim, const struct sim_node *node);
/* Returns the node's Service table, or NULL. Like an agent, updates it only if the core has
 * reported a change. */
const struct services *node_services(struct sim_node *node);
void node_boot(struct sim *sim, struct sim_node *node);
void node_kill_agent(struct sim *sim, struct sim_node *node);
void node_power_off(struct sim *sim, struct sim_node *node);
void node_step(struct sim *sim, struct sim_node *node, const struct event *event);
void node_deliver(struct sim *sim, struct sim_node *node, const struct sim_event *event);

/* ---- cluster/identity.c */
/* Fills in the core's `config`, which then points into `name` and `node`. */
void node_configure(struct sim *sim, struct sim_node *node, char name[static 16],
                    struct core_config *config);
/* Returns the unknown messages that a newer node appends to its packets. */
struct bytes node_unknown_messages(void);
/* Signs as the node whose ID `node_id` points to. */
void sim_sign(const void *node_id, struct bytes statement,
              uint8_t ret_signature[static SIGNER_SIGNATURE_BYTES]);

/* ---- cluster/pods.c */
struct sim_pod *sim_pods_first(struct sim_node *node);
struct sim_pod *sim_pods_next(struct sim_pod *pod);
/* Returns NULL if the node does not run the pod. */
struct sim_pod *sim_pods_find(struct sim_node *node, const uint8_t uid[static 16]);
void sim_pods_fetch(struct sim *sim, struct sim_node *node, const struct effect *effect);
void sim_pods_start(struct sim *sim, struct sim_node *node, const struct effect *effect);
void sim_pods_stop(struct sim *sim, struct sim_node *node, const struct effect *effect);
/* Sets the result of the pod's readiness probe. */
void sim_pods_probe(struct sim *sim, struct sim_node *node, struct sim_pod *pod, bool ready);
/* Sets the pod's kill deadline to the virtual time `at_ms`. */
void sim_pods_limit(struct sim *sim, struct sim_node *node, const struct effect *effect,
                    uint64_t at_ms);
/* Stops a pod at its kill deadline, as the shim does even without an agent. The agent restarts the
 * pod if the deadline is extended. */
void sim_pods_expire(struct sim *sim, struct sim_node *node, const struct sim_event *event);
/* Delivers a pod's readiness or exit. */
void sim_pods_deliver(struct sim *sim, struct sim_node *node, const struct sim_event *event);
/* Reports the running pods to a restarted agent. */
void sim_pods_adopt(struct sim *sim, struct sim_node *node);
/* Drops all pods after a power loss. */
void sim_pods_lose(struct sim_node *node);

/* ---- cluster/disk.c */
/* Adds a write to `batch`, which is later committed atomically. */
void sim_disk_collect(struct buf *batch, const struct effect *effect);
void sim_disk_commit(struct sim *sim, struct sim_node *node, struct buf *batch, uint64_t sequence);
void sim_disk_apply(struct sim *sim, struct sim_node *node, struct bytes batch);
/* Adds the disk's record count and size to the outputs. */
void sim_disk_measure(struct sim_node *node, uint64_t *records_count, uint64_t *size_bytes);
/* Applies or drops the commits in progress when the agent crashes. */
void sim_disk_die(struct sim *sim, struct sim_node *node);
/* Loads the disk into a core that has not started. */
void sim_disk_restore(struct sim *sim, struct sim_node *node);
bool sim_disk_has(struct sim *sim, struct sim_node *node, enum effect_table table,
                  struct bytes key);
void sim_disk_each(struct sim *sim, struct sim_node *node, enum effect_table table,
                   void (*visit)(struct sim *sim, struct bytes payload));
/* Erases the node's disk. The node must be powered off. */
void node_lose_disk(struct sim *sim, struct sim_node *node);

/* ---- workloads/requests.c */
struct user_write {
    enum core_verb verb; /* CORE_CREATE, CORE_APPLY or CORE_DELETE. */
    const char *key;
    const char *manifest; /* Valid YAML or JSON with one object; NULL for a deletion. */
    enum core_ack ack;
    bool foreground;
};
/* Starts the write as an HTTP request. It takes effect later, in any order with other writes. */
void request_to_api(struct sim *sim, struct sim_node *node, const struct user_write *write);
/* Short forms of `request_to_api`. */
void request_write(struct sim *sim, struct sim_node *node, enum core_verb verb, const char *key,
                   const char *manifest);
void request_delete(struct sim *sim, struct sim_node *node, const char *key);
/* Cordons or uncordons a running node, until its agent restarts. */
void request_cordon(struct sim *sim, struct sim_node *node, bool cordoned);
/* Runs until these writes have their responses, so it must not be called from an event. Returns
 * false on a violation. */
bool requests_await(struct sim *sim);
void requests_free(struct sim *sim);
/* Writes to the node's core at once, without admission or a coordinator. This is for conflicts
 * that the API lets through only in rare races. */
void request_to_core(struct sim *sim, struct sim_node *node, const struct user_write *write);
/* Steps the core with the request, whose ID becomes `++sim->requests`. */
void request_send(struct sim *sim, struct sim_node *node, struct core_request request);
/* Checks that the request was sent and has had no other reply. */
void request_check_reply(struct sim *sim, const struct sim_node *node, uint64_t request);
/* Returns the canonical form of a valid manifest with one object. The caller frees it. */
char *request_canonical(const char *manifest, size_t *ret_size_bytes);

/* ---- workloads/deployments.c */
void users_init(struct sim *sim);
/* Returns a random node that accepts writes, or NULL. */
struct sim_node *users_pick(struct sim *sim);
void users_write(struct sim *sim);
void users_delete(struct sim *sim, struct sim_node *node, uint32_t number, enum core_ack ack);
/* Applies a Deployment with this many replicas. */
void users_apply(struct sim *sim, uint32_t replicas);
/* Writes a new object whose only purpose is to measure update latency. */
void users_update(struct sim *sim, size_t size_bytes);
/* Returns the workload's manifest with a new template; the caller frees it. `strategy` is JSON, or
 * NULL for the default. */
char *users_body(struct sim *sim, uint32_t workload, uint32_t replicas, const char *strategy);
/* Writes the workload through a random node, and waits for the response. */
void users_put(struct sim *sim, uint32_t workload, const char *body, uint32_t replicas);
/* Call before and after a core gets any request, and for its reply. */
void users_submitting(struct sim *sim, struct sim_node *node, const struct core_request *request);
void users_submitted(struct sim *sim, struct sim_node *node, const struct core_request *request);
void users_reply(struct sim *sim, struct sim_node *node, const struct effect *effect);

/* ---- workloads/pipelines.c */
/* Creates a PipelineRun in place of Job `number`. */
void runs_write(struct sim *sim, struct sim_node *node, uint32_t number);
/* Returns true if the node sees PipelineRun `number` as finished, or if it does not exist. */
bool runs_settled(const struct sim_node *node, uint32_t number, char *reason);

/* ---- workloads/jobs.c */
/* Occasionally creates a Job. */
void jobs_write(struct sim *sim, struct sim_node *node);
/* Creates the CronJob, and a Job and a gang unless there would be too many Jobs. */
void jobs_create_pair(struct sim *sim, struct sim_node *node);
bool jobs_has(const struct wire_assignment *assignment); /* True for a Job's pod. */
void jobs_pod_started(struct sim *sim, const struct sim_node *node,
                      const struct wire_assignment *assignment);
bool jobs_pod_fails(struct sim *sim, const struct wire_assignment *assignment);
/* Returns true if all nodes see all Jobs finished. Otherwise sets `reason`. */
bool jobs_settled(struct sim *sim, char *reason);

/* ---- workloads/run_once.c, for `options.run_once` */
/* Creates or edits a Pod with restartPolicy Never. The first call also creates a CronJob. */
void once_write(struct sim *sim);
/* Checks a pod that starts or restarts. Returns its run time in ms, or 0 if it runs until
 * stopped. */
uint64_t once_pod_started(struct sim *sim, struct sim_pod *pod,
                          const struct wire_assignment *assignment);
/* Runs the final checks after the faults, in place of the usual checks. */
void once_settle(struct sim *sim);
/* Creates Pod "o<number>" and returns the number. If `ends` is set, the Pod exits on its own. */
uint32_t once_create(struct sim *sim, struct sim_node *node, bool ends);
/* Returns true if the node reports the Pod in the terminal phase `phase`. NULL matches any terminal
 * phase. */
bool once_has_ended(struct sim_node *node, uint32_t number, const char *phase);
/* Creates a CronJob "f" that runs each minute. */
void once_create_cronjob(struct sim *sim, struct sim_node *node, const char *policy,
                         uint32_t parallelism, uint32_t retries);

/* ---- workloads/admission.c, for `options.admission` */
void admission_sim_init(struct sim *sim);
void admission_sim_free(struct sim *sim);
/* Occasionally registers the webhook. */
void admission_sim_write(struct sim *sim, struct sim_node *node);
/* Handle EFFECT_ADMIT and SIM_ADMITTED. */
void admission_sim_request(struct sim *sim, struct sim_node *node, const struct effect *effect);
void admission_sim_deliver(struct sim *sim, struct sim_node *node, const struct sim_event *event);
/* Call for each EFFECT_PERSIST, to note the pods that are assigned before the webhook is known. */
void admission_sim_assigned(struct sim *sim, struct sim_node *node, const struct effect *effect);
void admission_sim_pod_started(struct sim *sim, const struct sim_node *node,
                               const struct wire_assignment *assignment, struct bytes body);
/* Runs the final checks after the faults, in place of the usual checks. */
void admission_sim_settle(struct sim *sim);

/* ---- workloads/replicas.c and cluster/replica_disks.c, for `options.replicas` */
void replicas_run(struct sim *sim);
/* Call when a pod starts. */
void replicas_check_pods(struct sim *sim);

/* ---- checks/slowness.c, for `options.slow` */
/* Call once the workloads of the `--replicas` mode are created. */
void slowness_run(struct sim *sim);
void slowness_check_stop(struct sim *sim, const struct sim_node *node, const struct sim_pod *pod,
                         const char *reason);

/* ---- workloads/on_demand.c, for `options.on_demand` */
void on_demand_run(struct sim *sim);

/* ---- workloads/cards.c, for `options.cards` */
void cards_run(struct sim *sim);

/* ---- workloads/models.c, for `options.models` */
void models_configure(const struct sim *sim, const struct sim_node *node, struct wire_member *self);
/* Starts the download that the pod in `use` needs, and reports what is missing. */
void models_fetch(struct sim *sim, const struct sim_node *node, struct pod_use *use);
void models_run(struct sim *sim);

/* ---- checks/tolerations.c */
void check_waits(struct sim *sim);

/* ---- workloads/cron_soak.c, for `options.cron_runs` */
void soak_configure(const struct sim *sim, struct core_config *config);
void soak_run(struct sim *sim);

/* ---- workloads/daemonset.c */
/* Occasionally changes the DaemonSet. */
void daemons_write(struct sim *sim, struct sim_node *node);
bool daemons_has(const struct wire_assignment *assignment); /* True for a DaemonSet pod. */
/* Returns true if all nodes see a DaemonSet pod on each eligible node. Otherwise sets `reason`. */
bool daemons_settled(struct sim *sim, char *reason);

/* ---- workloads/affinity.c */
/* Occasionally changes a Deployment with pod affinity rules. */
void affinity_write(struct sim *sim, struct sim_node *node);
void affinity_apply_all(struct sim *sim, struct sim_node *node);
bool affinity_has(
    const struct wire_assignment *assignment); /* True for a pod with affinity rules. */
/* Returns true if all nodes see the pods running within their affinity rules. Otherwise sets
 * `reason`. */
bool affinity_settled(struct sim *sim, char *reason);
/* ---- workloads/statefulset.c */
/* Occasionally changes the StatefulSet. */
void statefulset_write(struct sim *sim, struct sim_node *node);
void statefulset_apply(struct sim *sim, struct sim_node *node);
bool statefulset_has(const struct wire_assignment *assignment); /* True for a StatefulSet pod. */
void statefulset_pod_started(struct sim *sim, const struct sim_node *node,
                             const struct wire_assignment *assignment);
/* Deletes the StatefulSet if disks were lost, because the voters may lack a majority. */
void statefulset_faults_end(struct sim *sim);
/* Returns true if all nodes see a pod for each StatefulSet replica. Otherwise sets `reason`. */
bool statefulset_settled(struct sim *sim, char *reason);

/* ---- workloads/volumes.c */
/* Occasionally changes the PVC or the Deployment that uses it. */
void volumes_write(struct sim *sim, struct sim_node *node);
/* Occasionally changes the StatefulSet that has a PVC per replica. */
void volumes_write_set(struct sim *sim, struct sim_node *node);
/* Applies fixed manifests of the PVC, its Deployment and the StatefulSet. */
void volumes_apply_all(struct sim *sim, struct sim_node *node);
/* Deletes the objects of volumes_apply_all(), and the StatefulSet's PVCs. */
void volumes_delete_all(struct sim *sim, struct sim_node *node);
bool volumes_has(const struct wire_assignment *assignment); /* True for a pod that uses a PVC. */
void volumes_pod_started(struct sim *sim, const struct sim_node *node,
                         const struct wire_assignment *assignment);
/* Returns true if all nodes see the pods running where their data is. Otherwise sets `reason`. */
bool volumes_settled(struct sim *sim, char *reason);

/* ---- checks/durability.c */
void durability_init(struct sim *sim);
void durability_free(struct sim *sim);
/* Returns the acknowledgment level for the next write. */
enum core_ack durability_level(struct sim *sim);
/* Occasionally erases the disk of a powered-off node. */
void durability_lose_disk(struct sim *sim, struct sim_node *node);
/* Records a request to delete `uid`. */
void durability_deleting(struct sim *sim, uint32_t workload, const uint8_t uid[static 16]);
/* Records `hlc` as an upper bound on the version of the deletions that have none yet. */
void durability_deletion_sent(struct sim *sim, uint32_t workload, uint64_t hlc);
/* Returns true if a user has ever requested the deletion of `uid`. */
bool durability_is_deleting(const struct sim *sim, uint32_t workload, const uint8_t uid[static 16]);
void durability_acknowledged(struct sim *sim, uint32_t workload, const struct wire_object *object);
bool durability_lost_disks(const struct sim *sim);
void durability_check(struct sim *sim, const struct sim_node *node, uint32_t workload);

/* ---- workloads/leases.c */
void leases_init(struct sim *sim);
void leases_start(struct sim *sim); /* Runs the clients in a scenario, until `leases_check`. */
void leases_fini(struct sim *sim);
void leases_act(struct sim *sim, uint64_t number);
bool leases_reply(struct sim *sim,
                  /* Returns false if the reply is not for a lease client. */
                  const struct effect *effect);
void leases_power_off(struct sim *sim, const struct sim_node *node);
void leases_check(struct sim *sim); /* Call after the faults have ended. */

/* ---- workloads/certificates.c */
void check_certificates(struct sim *sim);
/* Executes an EFFECT_FEATURE of `certificates_core`. */
void certificates_execute(struct sim *sim, struct sim_node *node, const struct effect *effect);

/* ---- workloads/alerts.c */
void check_alerts(struct sim *sim);
/* Executes an EFFECT_FEATURE of `alerts_core`. */
void alerts_execute(struct sim *sim, const struct sim_node *node, const struct effect *effect);

/* ---- workloads/counter.c */
void check_counter(struct sim *sim);
/* Returns false if the reply is not for a client of the counter. */
bool counter_reply(struct sim *sim, const struct effect *effect);

/* ---- faults/fault_mix.c */
void mix_init(struct sim *sim);
bool sim_has_fault(const struct sim *sim, enum sim_fault fault);

/* ---- faults/faults.c */
void faults_next(struct sim *sim);
void faults_end(struct sim *sim);
void fault_heal(struct sim *sim); /* Ends all network faults. */
void fault_flap(struct sim *sim);
void fault_stall(struct sim *sim, struct sim_node *node, uint64_t for_ms);
void fault_crash(struct sim *sim, struct sim_node *node, uint64_t down_ms);

/* ---- faults/slowdowns.c */
/* These draw the severity from `prng`. */
void fault_slow_cpu(struct sim *sim, struct sim_node *node, struct prng *prng, uint64_t for_ms);
void fault_slow_sync(struct sim *sim, struct sim_node *node, struct prng *prng, uint64_t for_ms);
/* Occasionally slows a node down. */
void slowdowns_next(struct sim *sim);
void slowdowns_end(struct sim *sim);

/* ---- checks/scheduling.c */
/* Checks the reasons that a random node gives for a random workload's pending slots. */
void check_reasons(struct sim *sim);
void check_reasons_of(struct sim *sim, struct sim_node *node, const char *key);

/* ---- faults/malicious_node.c, for `options.liar` */
void liar_next(struct sim *sim);
void liar_lie(struct sim *sim);

/* ---- checks/pod_starts.c */
void check_pod_started(struct sim *sim, struct sim_node *node,
                       const struct wire_assignment *assignment, const json_t *template);
void check_starts_free(struct sim_node *node);

/* ---- checks/finished_rollouts.c */
/* Call after each step of the node. */
void finished_rollouts_sample(struct sim *sim, struct sim_node *node);
/* Call when an object changes on the node. */
void finished_rollouts_note_object(struct sim *sim, struct sim_node *node, const char *key);
/* Call when a pod starts. */
void finished_rollouts_check(struct sim *sim, struct sim_node *node,
                             const struct wire_assignment *pod);
/* Returns the hash of the last template that the node knows to be rolled out, or 0. */
uint64_t finished_rollouts_last(struct sim_node *node, const uint8_t uid[static 16]);
void finished_rollouts_forget(struct sim_node *node);
void finished_rollouts_free(struct sim *sim);

/* ---- checks/replication.c */
void check_object(struct sim *sim, struct sim_node *node, const char *key);
void check_settled(struct sim *sim);
/* Frees the history that the invariant checks keep for the node. */
void check_free(struct sim_node *node);
/* After a crash, makes the invariant checks forget what had not reached the node's disk. */
void check_forget(struct sim_node *node);

/* ---- checks/convergence.c */
/* Returns true if the cluster has converged. Otherwise sets `reason`. */
bool check_quiet(struct sim *sim, char *reason);
/* Returns true if `core` sees exactly one Ready, current assignment per slot (invariant 10). */
bool workload_settled(struct core *core, const char *key, char *reason);
/* Returns the core of a node other than `but`, preferably one that knows every member's status, or
 * NULL. */
struct core *sim_any_core(const struct sim *sim, uint32_t but);

/* ---- checks/services.c */
/* Creates a Service for the workload's pods. */
void users_write_service(struct sim *sim, struct sim_node *node, uint32_t number);
void check_services(struct sim *sim);

/* ---- checks/rescheduling.c */
void check_one_death(struct sim *sim);

/* ---- checks/spread.c */
#define SIM_NO_WORKLOAD UINT32_MAX
/* Places a new workload and checks its spread. Returns its number, or `SIM_NO_WORKLOAD` on a
 * violation. */
uint32_t check_spread_begin(struct sim *sim);
void check_spread(struct sim *sim, uint32_t workload, const char *when);

/* ---- checks/preemption.c */
void check_priority(struct sim *sim);

/* ---- checks/rollout.c */
struct sim_bounds {
    bool is_rolling; /* Otherwise both counts are 0. */
    uint32_t surge, unavailable;
};
/* Resolves a stored workload's maxSurge and maxUnavailable, without the code that the core uses. */
struct sim_bounds rollout_bounds(const json_t *workload, uint32_t replicas);
/* Runs and checks several rollouts in a converged cluster. */
void check_rollouts(struct sim *sim);
/* Call when a pod starts, becomes Ready, stops or is gone. */
void check_rollout(struct sim *sim);
/* Counts the workload's pods that run and are not stopping or draining. O(all pods). */
/* Returns a bit for each of the first 64 slots that has a counted pod. */
uint64_t rollout_count_pods(struct sim *sim, const struct sim_rollout *rollout, uint32_t *ret_ready,
                            uint32_t *ret_total);
/* Counts the slots of the pod's workload that run both its template and another. Two pods of one
 * template are no surge: a successor starts one if an assignment is late. O(all pods). */
uint32_t rollout_count_surge(struct sim *sim, const struct sim_pod *started, uint32_t replicas);
/* Call when a node's view of a member changes. */
void check_rollout_member(struct sim *sim, const struct sim_node *node, uint64_t node_id);

/* ---- checks/canary.c */
void check_canary(struct sim *sim);

/* ---- checks/floating.c */
void check_floating(struct sim *sim);

/* ---- checks/drain.c */
/* Checks rollouts behind a Service while agents restart. */
void check_drains(struct sim *sim);
/* Call when a node tells a pod to stop. */
void check_drained(struct sim *sim, const struct sim_node *node, const uint8_t uid[static 16]);

/* ---- checks/wrong_clocks.c */
void check_clocks(struct sim *sim);

/* ---- checks/copied_disks.c */
void check_copies(struct sim *sim);
/* Delivers a stream message for a copy's identity check. Returns false for any other message. */
bool copies_receive(struct sim *sim, uint32_t from, const struct effect *effect);

/* ---- checks/rollback.c */
void check_undo(struct sim *sim);

/* ---- checks/duplicate_pvcs.c */
void check_duplicates(struct sim *sim);

/* ---- checks/reservations.c */
void check_reservations(struct sim *sim);

/* ---- checks/deletions.c */
void check_deletions(struct sim *sim);

/* ---- checks/watches.c */
void watchers_start(struct sim *sim);
void watchers_stop(struct sim *sim); /* Does nothing if they are not running. */
void watchers_tick(struct sim *sim);
/* These record which versions the node has seen. */
void watchers_node_started(struct sim *sim, const struct sim_node *node);
void watchers_object_changed(struct sim *sim, const struct sim_node *node, const char *key);
/* Call after the faults have ended. Stops the watches. */
void check_watches(struct sim *sim);

/* ---- checks/phases.c */
void phases_start(struct sim *sim);
void phases_stop(struct sim *sim); /* Does nothing if the check is not running. */
void phases_tick(struct sim *sim);
/* Call it before the node's disk drops the writes that were not synced. */
void phases_agent_killed(struct sim *sim, struct sim_node *node);

/* ---- checks/links.c */
/* Needs at least three nodes, all of them running. */
void check_links(struct sim *sim, uint64_t rounds_count);

/* ---- checks/relays.c */
/* Needs four nodes that are not behind NAT. All nodes must be running. */
void check_relays(struct sim *sim, uint64_t rounds_count);

/* ---- checks/quotas.c */
void check_quotas(struct sim *sim);

/* ---- checks/evictions.c */
void check_evictions(struct sim *sim);

/* ---- checks/scale_down.c */
void check_scale_down(struct sim *sim);

/* ---- checks/isolation.c */
void check_alone(struct sim *sim);

/* ---- sim.c */
bool sim_run_until(struct sim *sim, uint64_t until_ms); /* Returns false on a violation. */
/* Runs until the cluster converges. Returns false on a violation, which includes exceeding
 * `SETTLE_MS_MAX`. */
bool sim_await_quiet(struct sim *sim, const char *when);

#endif
