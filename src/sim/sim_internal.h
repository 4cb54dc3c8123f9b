/* What the rooms of this module share. */
#ifndef SHOAL_SIM_INTERNAL_H
#define SHOAL_SIM_INTERNAL_H

#include "base/intern.h"
#include "base/prng.h"
#include "base/tree.h"
#include "shoal/brain.h"
#include "sim/sim.h"

#define SIM_EPOCH_WALL_MS UINT64_C(1760000000000)
#define SIM_PORT          7600
#define SIM_REASON_BYTES  256

enum sim_event_kind {
    SIM_DATAGRAM,
    SIM_STREAM,
    SIM_STREAM_FAILED,
    SIM_WATCH_LOST,
    SIM_REFUSED,
    SIM_PERSISTED,
    SIM_POD_READY,
    SIM_POD_ENDED, /* its program, by itself: a pod of a Job */
    SIM_POD_GONE,
    SIM_POD_UNTIL, /* the keeper ends it, if it was told of no later time */
    SIM_WAKE,      /* the brain's deadline */
    SIM_BOOT,      /* the agent starts */
    SIM_RESUME,    /* a stall ends */
    SIM_FAULT,
    SIM_FLAP, /* a partition comes or goes */
    SIM_WRITE,
    SIM_LEASE,  /* client `number` of strong registers acts */
    SIM_UPDATE, /* of `number` bytes, of a key of its own (scenarios) */
    SIM_LIE,    /* of the member that lies */
    SIM_LOOK,   /* at what must hold at any time */
};

struct sim_event {
    uint64_t at_ms;
    uint64_t order; /* ties: first asked, first served */
    enum sim_event_kind kind;
    uint32_t to; /* machine */
    uint32_t from;
    uint64_t life;   /* of `to` when it was scheduled: events of an earlier life are void */
    uint64_t number; /* sequence, generation of a wake-up */
    uint8_t pod_uid[16];
    struct address address;
    struct bytes payload; /* owned */
};

/* ---- a machine */

struct sim_record {
    RB_ENTRY(sim_record) link;
    enum effect_table table;
    const void *key, *payload; /* held in sim->shared */
};
RB_HEAD(sim_records, sim_record);

struct sim_pod {
    RB_ENTRY(sim_pod) link;
    uint8_t uid[16];
    struct bytes tag; /* owned */
    bool ready, stopping;
    bool finished, failed;   /* of a Job */
    bool is_run;             /* of the CronJob that forbids concurrent runs */
    bool is_member;          /* of the StatefulSet */
    boot_ms_t until_boot_ms; /* nothing of it may run then; 0: it is not limited */
    bool late;               /* it does not run for that reason, until it is told a later time */
    struct wire_slot slot;
    uint64_t generation, template_hash;
    uint64_t cpu_milli, memory_bytes;
};
RB_HEAD(sim_pods, sim_pod);

/* The highest generation that ever ran in a slot here (invariant 8). */
struct sim_slot {
    RB_ENTRY(sim_slot) link;
    struct wire_slot slot;
    uint64_t generation;
    /* A pod of an older one that ran beside it until the power went: it may go on. All zero: none.
     */
    uint8_t cut_off_uid[16];
};
RB_HEAD(sim_slots, sim_slot);

/* A UID that this machine has seen deleted (invariant 7). */
struct sim_uid {
    RB_ENTRY(sim_uid) link;
    uint8_t uid[16];
    uint64_t sequence; /* written to disk with this sequence; 0: it is there */
};
RB_HEAD(sim_uids, sim_uid);

struct sim_machine {
    uint32_t index;
    uint64_t node;
    uint64_t life;         /* of the agent: rises with every start */
    uint64_t generation;   /* durable */
    bool powered;          /* the host */
    bool stalled;          /* the agent gets no time */
    uint32_t watched;      /* the machine it has a connection to; SIM_NO_MACHINE: none */
    struct brain *brain;   /* NULL: the agent does not run */
    int64_t clock_skew_ms; /* of the wall clock */
    int32_t drift_ppm;     /* of both clocks */
    bool disturbed;        /* something was done to it in this window (stats.h) */
    bool newer;            /* speaks a later version of the protocol */
    uint64_t wake_number;
    boot_ms_t wake_at_ms;
    uint64_t disk_busy_until_ms;
    uint64_t asked_sequence, persisted_sequence; /* of this life */
    struct sim_records disk;
    struct sim_pods pods;
    struct sim_slots slots;
    struct sim_uids deleted;
    uint8_t shown[16][16]; /* per workload: the UID that it shows */
    bool is_shown[16];
    uint64_t used_cpu_milli, used_memory_bytes;
    struct sim_event *parked; /* what arrived during a stall */
    size_t parked_count, parked_capacity;
};

#define SIM_CPU_MILLI    UINT64_C(8000)
#define SIM_MEMORY_BYTES (UINT64_C(16) << 30)
/* Every fourth machine has room for five pods of users: chains go past it, and it says no. */
#define SIM_MEMORY_SMALL_BYTES (UINT64_C(640) << 20)
#define SIM_PODS_MAX           110

/* How hard the faults of this run are (mix.c). */
struct sim_mix {
    uint32_t gap_max_ms, loss_max_ppm, duplicate_ppm, late_ppm, late_max_ms, stall_max_ms,
        disk_max_ms, down_max_ms, flap_ms;
};

#define SIM_NO_MACHINE UINT32_MAX
/* Up to so many machines what costs O(n) for each of n is done for all of them. */
#define SIM_SMALL_NODES 200

/* ---- what users were promised */

#define SIM_WORKLOADS_MAX 16

struct sim_workload {
    char key[64];
    bool exists; /* the last acknowledged write left it there */
    struct wire_version acked;
    uint8_t uid[16];
    uint32_t replicas;
    uint32_t template_number;
    uint8_t deleted_uid[16]; /* of the last acknowledged deletion */
};

/* Which machine had the data of a claim first (claims.c). */
struct sim_volume {
    char claim_key[64];
    uint8_t claim_uid[16];
    uint64_t node;
};

#define SIM_JOBS_MAX        4
#define SIM_COMPLETIONS_MAX 5

struct sim_job {
    bool seen;    /* finished, by all machines */
    uint8_t gang; /* so many pods start together; 0: each by itself */
    uint8_t failures[SIM_COMPLETIONS_MAX];
};

struct sim_pending {
    uint64_t request;
    uint32_t machine;
    uint64_t life;
    uint32_t workload;
    bool deletes;
    uint32_t replicas;
};

/* One that is judged (check_rollout.c). */
struct sim_rollout {
    bool judged;
    bool news_lost; /* or very late: only what is missing is judged */
    uint8_t uid[16];
    uint32_t desired; /* slots that are there before and after */
    uint32_t surge, unavailable;
};

struct sim {
    struct sim_options options;
    struct sim_result *result;
    /* One stream of chance each, so that fewer faults or writes leave the rest as it was. */
    struct prng prng, fault_prng, write_prng;
    struct prng liar_prng, job_prng, daemon_prng, rule_prng, claim_prng, member_prng;
    struct sim_mix mix;
    uint64_t now_ms;
    struct sim_event **heap;
    size_t heap_count, heap_capacity;
    uint64_t orders;
    struct sim_machine *machines;
    struct effects effects;
    struct intern *shared; /* what all machines know and have on disk */
    uint32_t *side;        /* partition: machines talk only within one side */
    bool one_way;          /* side 1 is not heard by side 0 */
    bool cut;              /* false: the partition is not there for the moment */
    uint32_t bridge;       /* talks with all sides; SIM_NO_MACHINE: none */
    uint64_t flap_until_ms;
    uint32_t writes_left;
    uint32_t loss_ppm;
    bool quiet; /* no more faults or writes */
    struct sim_promises *promises;
    struct stats *stats;
    bool no_seeds; /* agents that start are told of nobody */
    uint32_t updates_left;
    uint64_t updated_ms; /* the last update */
    struct sim_workload workloads[SIM_WORKLOADS_MAX];
    uint32_t workloads_count;
    struct sim_job jobs[SIM_JOBS_MAX];
    uint32_t jobs_count;
    bool has_cronjob;           /* or a user tried to make it */
    uint32_t daemons_count;     /* versions of the DaemonSet */
    uint32_t rules_count;       /* writes of Deployments with rules about pods */
    uint32_t sets_count;        /* versions of the StatefulSet */
    uint32_t claim_users_count; /* versions of the Deployment with a claim */
    struct sim_volume *volumes;
    size_t volumes_count, volumes_capacity;
    struct sim_pending *pending;
    size_t pending_count, pending_capacity;
    uint64_t requests;
    struct sim_leases *leases;
    struct sim_absences *absences; /* NULL outside the statement `absences` */
    struct sim_once *once;         /* NULL without options.run_once */
    struct sim_copy *copy;         /* whose identity check runs (check_copies.c); NULL: none */
    struct sim_rollout rollout;
    struct sim_drain *drain;  /* NULL: pods that stop are not judged (check_drain.c) */
    uint64_t broken_template; /* its pods are never Ready */
    uint64_t hash;
};

/* ---- world.c */
void sim_schedule(struct sim *sim,
                  const struct sim_event *event); /* copies; payload is taken over */
bool sim_next(struct sim *sim, uint64_t until_ms, struct sim_event *ret_event);
void sim_events_free(struct sim *sim);
void sim_break(struct sim *sim, const char *format, ...) __attribute__((format(printf, 2, 3)));
void sim_trace(const struct sim *sim, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
struct bytes sim_copy(struct bytes bytes);
void sim_release(struct bytes bytes);

/* ---- network.c */
struct address sim_address(uint32_t machine);
void sim_send_datagram(struct sim *sim, uint32_t from, const struct effect *effect);
void sim_send_stream(struct sim *sim, uint32_t from, const struct effect *effect);
void sim_watch(struct sim *sim, struct sim_machine *machine, const struct effect *effect);
/* The agent of `machine` has ended: its host tells those who have a connection to it. */
void sim_hang_up(struct sim *sim, const struct sim_machine *machine);
struct sim_machine *sim_machine_of(const struct sim *sim, const struct brain_member *member);
bool sim_reaches(const struct sim *sim, uint32_t from, uint32_t to);

/* ---- machine.c */
void machine_init(struct sim *sim, uint32_t index);
void machine_fini(struct sim *sim, struct sim_machine *machine);
struct instant machine_now(const struct sim *sim, const struct sim_machine *machine);
void machine_boot(struct sim *sim, struct sim_machine *machine);
void machine_kill_agent(struct sim *sim, struct sim_machine *machine);
void machine_power_off(struct sim *sim, struct sim_machine *machine);
void machine_step(struct sim *sim, struct sim_machine *machine, const struct event *event);
void machine_deliver(struct sim *sim, struct sim_machine *machine, const struct sim_event *event);

/* ---- identity.c */
uint64_t machine_memory_bytes(uint32_t index);
/* `name` and the machine are referred to. */
void machine_configure(struct sim *sim, struct sim_machine *machine, char name[static 16],
                       struct brain_config *config);
/* What a newer machine puts behind its packets. */
struct bytes machine_news(void);
/* Signs as the machine whose node id `node` points at. */
void sim_sign(const void *node, struct bytes statement,
              uint8_t ret_signature[static SIGNER_SIGNATURE_BYTES]);

/* ---- pods.c */
struct sim_pod *sim_pods_first(struct sim_machine *machine);
struct sim_pod *sim_pods_next(struct sim_pod *pod);
/* NULL: the machine does not run it. */
struct sim_pod *sim_pods_find(struct sim_machine *machine, const uint8_t uid[static 16]);
void sim_pods_start(struct sim *sim, struct sim_machine *machine, const struct effect *effect);
void sim_pods_stop(struct sim *sim, struct sim_machine *machine, const struct effect *effect);
/* The readiness probe of the pod gives this answer. */
void sim_pods_probe(struct sim *sim, struct sim_machine *machine, struct sim_pod *pod, bool ready);
/* Nothing of the pod may run after that time, which is `at_ms` of all. */
void sim_pods_limit(struct sim *sim, struct sim_machine *machine, const struct effect *effect,
                    uint64_t at_ms);
/* The keeper's part of it, which needs no agent. An agent that runs starts the pod again once it
 * may run longer. */
void sim_pods_expire(struct sim *sim, struct sim_machine *machine, const struct sim_event *event);
/* One is Ready, or gone. */
void sim_pods_deliver(struct sim *sim, struct sim_machine *machine, const struct sim_event *event);
/* Tells an agent that has started of those that run. */
void sim_pods_adopt(struct sim *sim, struct sim_machine *machine);
/* The power is gone. */
void sim_pods_lose(struct sim_machine *machine);

/* ---- disk.c */
/* What a step asks to be written, gathered and then committed as one. */
void sim_disk_collect(struct buf *batch, const struct effect *effect);
void sim_disk_commit(struct sim *sim, struct sim_machine *machine, struct buf *batch,
                     uint64_t sequence);
void sim_disk_apply(struct sim *sim, struct sim_machine *machine, struct bytes batch);
/* Adds what is on the disk to both numbers. */
void sim_disk_measure(struct sim_machine *machine, uint64_t *records_count, uint64_t *size_bytes);
/* The agent dies in the middle of what it does. */
void sim_disk_die(struct sim *sim, struct sim_machine *machine);
/* Everything on it into a brain that has not started. */
void sim_disk_restore(struct sim *sim, struct sim_machine *machine);
void sim_disk_each(struct sim *sim, struct sim_machine *machine, enum effect_table table,
                   void (*visit)(struct sim *sim, struct bytes payload));
void machine_lose_disk(struct sim *sim, struct sim_machine *machine); /* without power */

/* ---- users.c */
void users_init(struct sim *sim);
/* A machine by chance that takes writes; NULL: none was found. */
struct sim_machine *users_pick(struct sim *sim);
void users_write(struct sim *sim);
/* A deployment of so many replicas. */
void users_apply(struct sim *sim, uint32_t replicas);
/* A write that only the statistics look at. */
void users_update(struct sim *sim, size_t size_bytes);
/* The body of the workload's next template; freed with mem_free. strategy: JSON, NULL: the default.
 */
char *users_body(struct sim *sim, uint32_t workload, uint32_t replicas, const char *strategy);
/* Writes it, at a machine by chance. */
void users_put(struct sim *sim, uint32_t workload, const char *body, uint32_t replicas);
void users_reply(struct sim *sim, struct sim_machine *machine, const struct effect *effect);

/* ---- runs.c */
/* A user makes the run of a pipeline in the place of the Job with this number. */
void runs_write(struct sim *sim, struct sim_machine *machine, uint32_t number);
/* It has ended as the machine knows it, or there is none. */
bool runs_settled(const struct sim_machine *machine, uint32_t number, char *reason);

/* ---- jobs.c */
/* A user makes one, now and then. */
void jobs_write(struct sim *sim, struct sim_machine *machine);
/* A user makes an object; `text` is its manifest. */
void jobs_create(struct sim *sim, struct sim_machine *machine, const char *key, const char *text);
bool jobs_has(const struct wire_claim *claim); /* its pod is one of a Job */
void jobs_pod_started(struct sim *sim, const struct sim_machine *machine,
                      const struct wire_claim *claim);
bool jobs_pod_fails(struct sim *sim, const struct wire_claim *claim);
/* All machines see all Jobs finished; false: `reason` says which is not. */
bool jobs_settled(struct sim *sim, char *reason);

/* ---- once.c: with options.run_once */
/* A user creates or edits a Pod with restartPolicy Never; the first one also creates a CronJob. */
void once_write(struct sim *sim);
/* Checks a pod that starts, or starts again. Returns how long it runs; 0: until it is stopped. */
uint64_t once_pod_started(struct sim *sim, struct sim_pod *pod, const struct wire_claim *claim);
/* Runs after the faults, in place of the other checks. */
void once_settle(struct sim *sim);
/* Creates Pod "o<number>", which runs until it is stopped unless it `ends`. Returns the number. */
uint32_t once_create(struct sim *sim, struct sim_machine *machine, bool ends);
/* Returns true if the machine shows that Pod in this final phase; NULL: in any. */
bool once_has_ended(struct sim_machine *machine, uint32_t number, const char *phase);
/* Creates a CronJob "f" that runs each minute. */
void once_create_cronjob(struct sim *sim, struct sim_machine *machine, const char *policy,
                         uint32_t parallelism);

/* ---- check_waits.c */
void check_waits(struct sim *sim);

/* ---- soak.c: with options.cron_runs */
void soak_configure(const struct sim *sim, struct brain_config *config);
void soak_run(struct sim *sim);

/* ---- daemons.c */
/* A user changes the DaemonSet, now and then. */
void daemons_write(struct sim *sim, struct sim_machine *machine);
bool daemons_has(const struct wire_claim *claim); /* its pod is one of the DaemonSet */
/* As all machines see it, each one that should run a pod of it does; false: `reason` says where
 * not. */
bool daemons_settled(struct sim *sim, char *reason);

/* ---- rules.c */
uint32_t sim_zone(uint32_t machine); /* 0 to 2 */
/* A user changes a Deployment with rules about other pods, now and then. */
void rules_write(struct sim *sim, struct sim_machine *machine);
bool rules_has(const struct wire_claim *claim); /* its pod is one of these */
/* As all machines see it, they run and their rules hold; false: `reason` says which does not. */
bool rules_settled(struct sim *sim, char *reason);
/* ---- members.c */
/* A user changes the StatefulSet, now and then. */
void members_write(struct sim *sim, struct sim_machine *machine);
bool members_has(const struct wire_claim *claim); /* its pod is one of the StatefulSet */
void members_pod_started(struct sim *sim, const struct sim_machine *machine,
                         const struct wire_claim *claim);
/* With lost disks a majority of the voters may be lost for good, and its pods with them. Then the
 * user gives it up. */
void members_faults_end(struct sim *sim);
/* As all machines see it, each member has its pod; false: `reason` says which has not. */
bool members_settled(struct sim *sim, char *reason);

/* ---- claims.c */
/* A user changes the claim, or the Deployment that uses it, now and then. */
void claims_write(struct sim *sim, struct sim_machine *machine);
/* The same with the StatefulSet, each member of which has a claim. */
void claims_write_set(struct sim *sim, struct sim_machine *machine);
/* The same manifests each time: the claim, its Deployment, and the StatefulSet. */
void claims_apply_all(struct sim *sim, struct sim_machine *machine);
/* Those, and the claims of the set's members. */
void claims_delete_all(struct sim *sim, struct sim_machine *machine);
bool claims_has(const struct wire_claim *claim); /* its pod uses the claim */
void claims_pod_started(struct sim *sim, const struct sim_machine *machine,
                        const struct wire_claim *claim);
/* As all machines see it, the pods run where the data is; false: `reason` says what is wrong. */
bool claims_settled(struct sim *sim, char *reason);

/* ---- promises.c */
void promises_init(struct sim *sim);
void promises_free(struct sim *sim);
/* What a user asks for in the next write. */
enum brain_ack promises_level(struct sim *sim);
/* A machine without power: now and then its disk is gone with it. */
void promises_lose_disk(struct sim *sim, struct sim_machine *machine);
/* A user asks to delete `uid`. */
void promises_deleting(struct sim *sim, uint32_t workload, const uint8_t uid[static 16]);
/* No version newer than `hlc` comes of what was asked for last. */
void promises_deletion_sent(struct sim *sim, uint32_t workload, uint64_t hlc);
/* Whether a user has ever asked to delete it. */
bool promises_is_doomed(const struct sim *sim, uint32_t workload, const uint8_t uid[static 16]);
void promises_acknowledged(struct sim *sim, uint32_t workload, const struct wire_object *object);
bool promises_broke_disks(const struct sim *sim);
void promises_check(struct sim *sim, const struct sim_machine *machine, uint32_t workload);

/* ---- leases.c */
void leases_init(struct sim *sim);
void leases_fini(struct sim *sim);
void leases_act(struct sim *sim, uint64_t number);
bool leases_reply(struct sim *sim,
                  const struct effect *effect); /* false: of somebody else's request */
void leases_power_off(struct sim *sim, const struct sim_machine *machine);
void leases_check(struct sim *sim); /* when all is well again */

/* ---- mix.c */
void mix_init(struct sim *sim);
bool sim_has_fault(const struct sim *sim, enum sim_fault fault);

/* ---- faults.c */
void faults_next(struct sim *sim);
void faults_end(struct sim *sim);
void fault_heal(struct sim *sim); /* the network */
void fault_flap(struct sim *sim);
void fault_stall(struct sim *sim, struct sim_machine *machine, uint64_t for_ms);
void fault_crash(struct sim *sim, struct sim_machine *machine, uint64_t down_ms);

/* ---- reasons.c */
bool sim_wants_fast(uint32_t workload);
bool sim_is_fast(uint32_t machine);
void check_constraints(struct sim *sim, const struct sim_machine *machine,
                       const struct wire_claim *claim);
/* A slot waits because nodes died again and again soon after they had started its workload, which
 * may take SIM_BACK_OFF_MS_MAX. */
bool sim_backs_off(const struct sim *sim);
#define SIM_BACK_OFF_MS_MAX 300000
/* Of one workload, on one machine, drawn by chance. */
void check_reasons(struct sim *sim);

/* ---- liar.c: the last machine, with options.liar */
void liar_next(struct sim *sim);
void liar_lie(struct sim *sim);

/* ---- check_starts.c */
void check_pod_started(struct sim *sim, struct sim_machine *machine,
                       const struct wire_claim *claim);
/* It is gone with the power. */
void check_pod_cut_off(struct sim_machine *machine, const struct sim_pod *pod);
void check_starts_free(struct sim_machine *machine);

/* ---- check_state.c */
void check_object(struct sim *sim, struct sim_machine *machine, const char *key);
void check_settled(struct sim *sim);
/* All that is remembered of the machine's past. */
void check_free(struct sim_machine *machine);
/* The agent died: forgets what the disk does not know. */
void check_forget(struct sim_machine *machine);

/* ---- check_quiet.c */
/* False: something is still moving, `reason` says what. */
bool check_quiet(struct sim *sim, char *reason);
/* Of some machine but `but`, if possible one that knows what became of all others; NULL: none runs.
 */
struct brain *sim_any_brain(const struct sim *sim, uint32_t but);

/* ---- check_services.c */
/* The user also has a Service for the pods of that workload. */
void users_write_service(struct sim *sim, struct sim_machine *machine, uint32_t number);
void check_services(struct sim *sim);

/* ---- check_moves.c */
void check_one_death(struct sim *sim);

/* ---- check_spread.c */
#define SIM_NO_WORKLOAD UINT32_MAX
/* Places a workload of its own and checks it; returns its number, or SIM_NO_WORKLOAD if that broke.
 */
uint32_t check_spread_begin(struct sim *sim);
void check_spread(struct sim *sim, uint32_t workload, const char *when);

/* ---- check_priority.c */
void check_priority(struct sim *sim);

/* ---- check_rollout.c */
/* Some, one after the other, when all is quiet. */
void check_rollouts(struct sim *sim);
/* A pod has started, is Ready, stops, or is gone. */
void check_rollout(struct sim *sim);
/* The machine thinks otherwise of that member now. */
void check_rollout_member(struct sim *sim, const struct sim_machine *machine, uint64_t node);

/* ---- check_canary.c */
void check_canary(struct sim *sim);

/* ---- check_drain.c */
/* Rollouts behind a Service while agents restart, when all is quiet. */
void check_drains(struct sim *sim);
/* The machine asks that pod to end. */
void check_drained(struct sim *sim, const struct sim_machine *machine,
                   const uint8_t uid[static 16]);

/* ---- check_clocks.c */
void check_clocks(struct sim *sim);

/* ---- check_copies.c */
void check_copies(struct sim *sim);
/* Returns true if the stream message is for the identity check of a copy, and delivers it. */
bool copies_receive(struct sim *sim, uint32_t from, const struct effect *effect);

/* ---- check_undo.c */
void check_undo(struct sim *sim);

/* ---- check_duplicates.c */
void check_duplicates(struct sim *sim);

/* ---- check_alone.c */
void check_alone(struct sim *sim);

/* ---- sim.c */
bool sim_run_until(struct sim *sim, uint64_t until_ms); /* false: broken */
/* Runs until all is quiet, and breaks after SETTLE_MS_MAX. False: broken. */
bool sim_await_quiet(struct sim *sim, const char *when);

#endif
