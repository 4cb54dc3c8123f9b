/* The agent's pod and container state machines. All state belongs to the event loop thread. Worker
 * jobs get copies and the spec, of which they must copy what a resize changes (lifecycle/resize.c).
 *
 *  pod: PREPARE -> PAUSE -> UP -> CLEAR -> (RETRY -> PREPARE | REST | gone)
 *  container: WAIT -> PREPARE -> LAUNCH -> RUN -> FINISH -> (BACKOFF -> PREPARE | DONE)
 *
 * Containers leave WAIT only while their pod is UP. A pod leaves UP only when none of its
 * containers is in PREPARE, LAUNCH, RUN or FINISH, or when its sandbox is lost. Job results and
 * replies from an older epoch are ignored. A pod is freed only when its last job completes. */
#ifndef SHOAL_RUNTIME_INTERNAL_H
#define SHOAL_RUNTIME_INTERNAL_H

#include <stdint.h>

#include <bsd/sys/queue.h>
#include <bsd/sys/tree.h>
#include <uv.h>

#include "base/status/cause.h"
#include "runtime/runtime.h"
#include "src/node/runtime/cgroup/groups.h"
#include "src/node/runtime/common/arena.h"
#include "src/node/runtime/common/deadline.h"
#include "src/node/runtime/common/worker.h"
#include "src/node/runtime/metrics/history.h"
#include "src/node/runtime/metrics/meter.h"
#include "src/node/runtime/pod/pod_store.h"
#include "src/node/runtime/pod/record.h"
#include "src/node/runtime/policy/eviction_order.h"
#include "src/node/runtime/policy/probe_thresholds.h"
#include "src/node/runtime/policy/restart_backoff.h"
#include "src/node/runtime/shim_client/client.h"

/* Timeout from START_CONTAINER to execve(); allows for slow disks. */
#define RUNTIME_START_MS_MAX      120000
#define RUNTIME_CLEAR_RETRY_MS    5
#define RUNTIME_CLEAR_RETRY_MAX   1000
#define RUNTIME_SANDBOX_RETRY_MS  1000
#define RUNTIME_SANDBOX_RETRY_MAX 60000
#define RUNTIME_SHIM_IDLE_MS      60000
/* A start that takes longer than this is slow enough for users to want to see its progress. */
#define RUNTIME_TRANSIENT_MS_MAX 1000
/* After this long, the status names the paths for which a start may be waiting. */
#define RUNTIME_SLOW_PATH_MS 3000
/* Delay before an idle agent prepares the runtime for pods. It lets agents that start together
 * discover each other first. */
#define RUNTIME_WARM_UP_MS     5000
#define RUNTIME_PATH_BYTES_MAX 4096
/* The termination message of container %s, relative to the pod's directory. */
#define RUNTIME_MESSAGE_FILE "etc/%s.message"

struct log_history;
struct managed_pod;
struct runtime_log;
struct runtime_exec;

enum container_stage {
    CONTAINER_WAIT,
    CONTAINER_PREPARE,
    CONTAINER_LAUNCH,
    CONTAINER_RUN,
    CONTAINER_FINISH,
    CONTAINER_BACKOFF,
    CONTAINER_DONE,
};

enum stop_stage { STOP_NOT, STOP_LAUNCH, STOP_REQUESTS, STOP_HOOK, STOP_TERM, STOP_KILL };

/* A container's exit status, kept while a worker job checks its cgroup for OOM kills. */
struct container_exit {
    int wait_status;
    wall_ms_t wall_ms;
    bool never_started;
    bool killed_by_us; /* Killed with SIGKILL after its grace period. */
    char message[RUNTIME_MESSAGE_BYTES_MAX];
    enum cause cause; /* Of `message`. */
};

struct action_run;

enum probe_kind { PROBE_STARTUP, PROBE_READINESS, PROBE_LIVENESS, PROBE_KINDS };

/* Maximum size of a probe result in the pod status, which is sent to every peer. */
#define PROBE_MESSAGE_BYTES_MAX 160

struct probe_state {
    struct managed_container *container;
    enum probe_kind kind;
    struct deadline timer;    /* Starts the next probe. */
    struct action_run *round; /* The probe in flight, or NULL. */
    struct probe_count count;
    bool wants_retries; /* A startup or readiness probe that has never succeeded. */
    /* In event loop time: the first attempt, the last attempt, and the next periodic attempt. An
     * attempt before `due_ms` is a retry, whose failure is ignored. */
    uint64_t first_ms, began_ms, due_ms;
    uint64_t reported_ms;        /* When a failure was last written to the container's status. */
    unsigned inconclusive_count; /* Consecutive attempts whose worker failed. */
    bool was_frozen;             /* The pod was frozen during the probe in flight. */
    bool was_excused;            /* The last failure was ignored for that reason. */
};

struct managed_container {
    struct managed_pod *pod;
    size_t index; /* The container's index in the pod's spec and record. */
    enum container_stage stage;
    uint32_t epoch; /* Incremented to invalidate operations in flight. */
    pid_t pid;
    wall_ms_t started_wall_ms;
    struct deadline timer; /* Launch timeout, grace period or backoff, depending on the stage. */
    struct container_exit end;
    /* Why the container is waiting; "" to derive that from `stage`. */
    char reason[RUNTIME_REASON_BYTES_MAX];
    char message[RUNTIME_MESSAGE_BYTES_MAX];
    enum cause cause; /* Of `message`, unless that is empty. */
    bool is_launch_slow;
    enum stop_stage stop;
    bool awaits_handler;       /* The stop signal was sent while the process had no handler. */
    uint64_t stop_deadline_ms; /* In event loop time. */
    struct action_run *hook;   /* The postStart or preStop hook in flight. */
    struct probe_state probes[PROBE_KINDS];
    uint64_t delays_begin_ms; /* Initial delays count from this event loop time. */
    char probe_warning[PROBE_MESSAGE_BYTES_MAX]; /* The first one of this run, or "". */
    bool was_throttled; /* In this run, it has had to wait because it logged too fast. */
    bool startup_passed;
    bool ready;
    struct meter meter;
    char stop_reason[RUNTIME_MESSAGE_BYTES_MAX]; /* Why the runtime stopped the container, or "". */
    enum cause stop_cause;                       /* Of `stop_reason`, unless that is empty. */
    char *termination_message; /* Termination message after a successful exit; may be NULL. */
    char *user;                /* As in its status; may be NULL. */
    char *resize_error;        /* As in the container's status; may be NULL. */
};

enum pod_stage {
    POD_PREPARE, /* Storing the spec and creating directories and the cgroup. */
    POD_PAUSE,   /* Creating the namespaces and network. */
    POD_UP,
    POD_CLEAR, /* Tearing down everything but the stored spec. */
    POD_RETRY, /* Waiting to retry. */
    POD_REST,  /* Finished; only the logs and the record remain. */
};

struct managed_pod {
    RB_ENTRY(managed_pod) by_id;
    TAILQ_ENTRY(managed_pod) in_dirty;
    bool is_dirty;
    struct runtime *runtime;
    struct arena arena; /* Holds the memory of `spec`. */
    struct runtime_pod spec;
    struct buf tag;
    struct pod_record record;
    struct pod_store_tail record_tail; /* Only for the `write` of worker jobs. */
    enum pod_stage stage;
    uint32_t epoch;
    bool stored;     /* The spec is on disk. */
    bool adopting;   /* Found at startup and not yet reported. */
    bool is_retired; /* It is about to leave memory, or is back only to be removed. */
    bool is_frozen;
    bool pause_started;
    bool is_grace_cut; /* Set by managed_pod_cut_grace(). */
    /* The IP to release once the network namespace is destroyed. After the pod's first worker job,
     * only the worker thread may change it, and only jobs may read it. */
    struct address worker_address;
    struct volume_job *volume_job;                /* In progress; may be NULL. */
    struct host_paths *host_paths;                /* Likewise. */
    enum { CUT_NOT, CUT_KILLED, CUT_EXITED } cut; /* See runtime_cut_off_pod(). */
    pid_t pause_pid;
    struct deadline timer;
    uint32_t retry_ms;
    uint64_t stop_began_ms; /* Event loop time; 0 if an earlier agent began stopping the pod. */
    struct open_requests *open_requests; /* NULL until a stop waits for them. */
    struct deadline transient_timer;     /* Set while the status of a new pod may be transient. */
    struct deadline active_deadline;
    /* After a resize, holds the containers' `env` and `argv`; otherwise NULL. */
    struct arena *resized;
    unsigned resize_jobs_count;
    struct deadline resize_timer; /* Set while a failed resize waits for its retry. */
    boot_ms_t until_boot_ms;      /* Set by runtime_limit_pod(); 0 if none. */
    char reason[RUNTIME_REASON_BYTES_MAX];
    char message[RUNTIME_MESSAGE_BYTES_MAX];
    enum cause cause; /* Of `message`, unless that is empty. */
    /* The files that a copy has left alone. It is the default message of the ready containers. */
    char warning[RUNTIME_MESSAGE_BYTES_MAX];
    /* The pod's disk usage when it was first measured in the period of pressure with this number.
     */
    uint64_t pressure_number, pressure_bytes, pressure_files_count;
    bool gone;
    struct history history;
    struct managed_container **containers; /* Has `spec.containers_count` elements. */
};

RB_HEAD(pod_tree, managed_pod);
int managed_pod_compare(const struct managed_pod *a, const struct managed_pod *b);
RB_PROTOTYPE(pod_tree, managed_pod, by_id, managed_pod_compare)
TAILQ_HEAD(pod_dirty, managed_pod);
LIST_HEAD(runtime_logs, runtime_log);
LIST_HEAD(action_runs, action_run);
LIST_HEAD(runtime_execs, runtime_exec);
LIST_HEAD(runtime_dials, runtime_dial);
LIST_HEAD(runtime_freezes, runtime_freeze);

struct seccomp_cache; /* Each is used by one thread only. */

/* Disk pressure state (storage/disk_eviction.c). */
struct eviction {
    bool running;                 /* A disk check is in progress. */
    bool is_low;                  /* Disk pressure has been reported. */
    uint32_t enough_count;        /* Checks that found enough free space since `is_low` was set. */
    uint64_t pods_begun_count;    /* The runtime's `pods_begun_count` at `measured_at_ms`. */
    uint64_t measured_at_ms;      /* Event loop time of the last size measurement; 0 if never. */
    uint64_t measured_used_bytes; /* Disk usage at `measured_at_ms`. */
    /* Least space that any pod had left below its limit at `measured_at_ms`. */
    uint64_t spare_bytes;
    uint64_t pressures_count; /* How often disk pressure has begun. */
    uint64_t volume_excess_bytes, volume_excess_files_count;
};

struct runtime {
    uv_loop_t *loop;
    struct runtime_callbacks callbacks;
    struct runtime_network network;
    struct runtime_cipher cipher;
    char data_dir[RUNTIME_PATH_BYTES_MAX / 4];
    char run_dir[RUNTIME_PATH_BYTES_MAX / 4];
    bool follows_reboot;
    char node_name[RUNTIME_NAME_CHARS_MAX + 1];
    char *shim_exe; /* NULL to use this executable. */
    void (*keep_layer)(void *user, const char *pod_id, const char *directory);
    void *keep_layer_user;
    void (*keep_volumes)(void *user, const char *pod_id, const char *directory);
    void *keep_volumes_user;
    struct address host_address;
    uint64_t log_file_bytes_max;
    uint32_t log_files_max;
    uint64_t log_bytes_per_s;
    char log_dir[RUNTIME_PATH_BYTES_MAX / 4]; /* "" if there is none. */
    uint64_t log_retention_ms, log_budget_bytes;
    struct log_history *log_history;
    uint64_t log_throttles_count;
    struct backoff_limits backoff;
    int lock_fd;
    struct groups groups;
    struct worker worker;
    /* Prepares the commands of probes, hooks and sessions, which must not wait behind pod starts.
     * Its jobs read their pod, so `worker`, whose jobs free pods and cgroups, follows it. */
    struct worker execs;
    struct deadlines deadlines;
    struct shim_client *client; /* NULL while there is no shim, as before the first pod. */
    bool link_running;          /* A job is connecting to the shim. */
    uint64_t pings_count, pongs_count;
    struct deadline link_retry;
    struct retired_pods *retired;
    struct pod_tree pods;
    unsigned pods_count;
    uint64_t pods_begun_count; /* Number of pod sandboxes that this agent has started. */
    /* Storage for the most recent status snapshot. */
    struct runtime_container_status statuses[RUNTIME_CONTAINERS_MAX];
    struct pod_dirty dirty;
    struct deadline dirty_timer;
    struct seccomp_cache *seccomp, *exec_seccomp; /* Of `worker` and of `execs`. */
    struct worker background;                     /* Runs slow disk work that nothing waits for. */
    /* Reads cgroupfs and sysfs. Opening a file there waits for any thread that is creating a cgroup
     * or an interface, which can take seconds on a busy host. */
    struct worker metrics;
    struct deadline eviction_timer;
    uint32_t eviction_interval_ms;
    struct eviction eviction;
    struct deadline memory_timer;
    uint64_t memory_threshold_bytes;
    struct evict_pressure memory_pressure;
    struct memory_shortage memory_shortage;
    struct deadline usage_timer;
    uint32_t usage_interval_ms;
    struct meter meter;     /* Node usage. */
    struct history history; /* Node usage history. */
    bool trash_running;
    bool trash_again;
    struct runtime_logs logs;
    struct action_runs actions;
    struct tcp_parsers *parsers; /* For network probes and hooks. */
    struct runtime_execs sessions;
    struct runtime_dials dials;
    struct runtime_freezes freezes;
    unsigned open_handles;
    bool closing;
    bool quitting; /* Set by runtime_shutdown(). */
    uint32_t quit_grace_ms;
    void (*on_quit)(void *user);
    void *on_quit_user;
    struct buf first_list; /* The shim's initial pod list, kept until the event loop starts. */
    struct deadline adopt_timer;
    struct deadline quit_timer;
    struct deadline warm_up_timer;
    struct runtime_ingress_proxy ingress_proxy; /* Valid if `ingress_proxy_wanted` is set. */
    bool ingress_proxy_wanted;
    bool has_ingress_port_failed[2]; /* HTTP and HTTPS, as of the shim's last reply. */
    struct deadline ingress_proxy_retry;
    char build[32];        /* Build ID of `shim_exe`; "" until a shim is connected. */
    bool is_shim_outdated; /* Valid with `client`. */
    bool groups_used;
    bool warm; /* The default seccomp filter is compiled or queued. */
};

/* lifecycle/pod_state_and_order.c */
struct managed_pod *managed_pod_new(struct runtime *runtime, const struct runtime_pod *pod);
void managed_pod_free(struct managed_pod *pod);
void managed_pod_begin(struct managed_pod *pod);
void managed_pod_check(struct managed_pod *pod); /* Call after any container stage change. */
void managed_pod_clear(struct managed_pod *pod);
/* Handles the death of the pause process or the shim, which kills all containers. */
void managed_pod_lost(struct managed_pod *pod, const char *why);
/* Handlers for shim events, in order: START_POD was accepted or rejected; the sandbox is running;
 * the pause process exited unexpectedly; the pod has stopped. */
void managed_pod_on_accepted(struct managed_pod *pod, pid_t pause_pid, const struct error *error);
void managed_pod_on_started(struct managed_pod *pod);
void managed_pod_on_exited(struct managed_pod *pod, const char *why);
void managed_pod_on_stopped(struct managed_pod *pod);
void managed_pod_stop(struct managed_pod *pod, uint32_t grace_ms, const char *reason);
/* Stops all containers permanently and marks the pod as failed with reason "Evicted" and message
 * `why`. Does nothing if the pod is not running. */
void managed_pod_evict(struct managed_pod *pod, enum cause cause, const char *why);
/* Stops the containers of an evicted pod and prevents restarts. */
void managed_pod_stop_evicted(struct managed_pod *pod);
/* Shortens the grace period of a terminating pod to that of an eviction. */
void managed_pod_cut_grace(struct managed_pod *pod);
/* Arms the timer that enforces `active_ms_max`. */
void managed_pod_arm_deadline(struct managed_pod *pod);
/* Returns RUNTIME_EVICTED or RUNTIME_DEADLINE_EXCEEDED. */
const char *managed_pod_evicted_reason(const struct managed_pod *pod);
bool managed_pod_is_terminating(const struct managed_pod *pod);
/* Returns true if the deadline set by runtime_limit_pod() has passed. */
bool managed_pod_is_expired(const struct managed_pod *pod);
/* Returns true if all containers except sidecars have exited and will not restart. */
bool managed_pod_main_finished(const struct managed_pod *pod);
/* Returns true if all containers have exited and will not restart. */
bool managed_pod_is_finished(const struct managed_pod *pod);

/* lifecycle/container_start_and_restart.c */
struct managed_container *container_new(struct managed_pod *pod, size_t index);
void container_free(struct managed_container *container);
const struct runtime_container *container_spec(const struct managed_container *container);
struct container_record *container_record(const struct managed_container *container);
void container_start(struct managed_container *container);
void container_set_running(struct managed_container *container, pid_t pid,
                           wall_ms_t started_wall_ms);
void container_set_user(struct managed_container *container, const char *user); /* Accepts NULL. */
void container_on_exited(struct managed_container *container, const struct container_exit *end);
/* Handles a container that died with an unknown exit status. */
void container_on_lost(struct managed_container *container, const char *why);
bool container_is_settled(const struct managed_container *container);

/* lifecycle/resize.c */
/* Takes the next step toward the sizes in the spec. */
void resize_check(struct managed_pod *pod);
void resize_on_timer(void *user);
void resize_fini(struct managed_pod *pod);
/* Returns true if the container's last attempt must be replaced for it to get its size. */
bool resize_needs_restart(const struct managed_container *container);
struct container_size resize_actual_size(const struct managed_container *container);

/* lifecycle/prestop_and_grace_period.c */
void container_stop(struct managed_container *container, uint32_t grace_ms);
/* Continues a stop that was requested while the container started, if any. */
void container_stop_launched(struct managed_container *container);
void container_stop_expired(struct managed_container *container);
/* Resends the stop signal after reconnecting to the shim. */
void container_stop_again(struct managed_container *container);
void container_stop_forget(struct managed_container *container);

/* Worker jobs (lifecycle/prepare.c, lifecycle/cleanup.c). Each job_*() is declared just before the
 * function that receives its result. */
void job_prepare_pod(struct managed_pod *pod);
void managed_pod_prepared(struct managed_pod *pod, uint32_t epoch, const struct error *error);
void job_attach(struct managed_pod *pod);
void managed_pod_attached(struct managed_pod *pod, uint32_t epoch, const struct address *address,
                          const struct error *error);
void job_prepare_container(struct managed_container *container);
/* Takes ownership of `launch`, the body of START_CONTAINER. */
void container_prepared(struct managed_container *container, uint32_t epoch, struct buf *launch,
                        const struct error *error);
void job_finish_container(struct managed_container *container);
/* `last_line` is the last log line, or "" if the container succeeded or printed nothing. */
void container_finished(struct managed_container *container, uint32_t epoch, bool had_oom_kills,
                        const char *last_line);
/* Reloads the termination message of a container that exited before this agent started. */
void container_reload_message(struct managed_container *container);
void job_clear_pod(struct managed_pod *pod, bool discard);
void managed_pod_cleared(struct managed_pod *pod, bool busy, bool discarded,
                         const struct error *error);
/* Saves the pod's record. Then, if `ended` is not NULL, tells the shim to forget that container. */
void job_save_record(struct managed_pod *pod, struct managed_container *ended);
void job_save_pod(struct managed_pod *pod);
struct seccomp_cache *seccomp_cache_new(void);
void seccomp_cache_free(struct seccomp_cache *cache);
/* Returns the container's BPF filter, or NULL and 0 if it is unconfined. Worker thread only. */
int seccomp_cache_get(struct seccomp_cache *cache, const struct runtime_container *container,
                      uint64_t caps_mask, const uint8_t **ret_bpf, size_t *ret_size_bytes,
                      struct error *error);

/* Converts the exit status in a shim event or pod list. */
void calls_read_exit(int wait_status, wall_ms_t wall_ms, const struct shim_failure *failure,
                     struct container_exit *ret_end);
/* calls.c: requests to the shim. They do nothing while no shim is connected. */
void call_start_pod(struct managed_pod *pod);
void call_start_container(struct managed_container *container, const struct buf *launch);
void call_signal(struct managed_container *container, int signal);
/* Sends the pod's kill deadline. */
void call_limit_pod(const struct managed_pod *pod);
void call_stop_pod(struct managed_pod *pod);
void call_forget(struct managed_container *container, uint32_t attempt);
void calls_on_event(void *user, const struct shim_message *event);
struct managed_container *managed_pod_find_container(struct managed_pod *pod, const char *name);

/* lifecycle/adopt.c */
void adopt_lost_shim(void *user);
/* Loads a stored pod into `runtime->pods`. Returns NULL if its spec cannot be read. */
struct managed_pod *adopt_read_pod(struct runtime *runtime, const char *pod_id,
                                   struct error *error);
/* Loads a stored pod with `adopt_read_pod`. If the pod cannot be read, moves it out of the store
 * and returns NULL. */
struct managed_pod *adopt_load_pod(struct runtime *runtime, const char *pod_id);
int adopt_load(struct runtime *runtime, struct error *error);
void adopt_first(struct runtime *runtime);
void adopt_link(struct runtime *runtime);

/* exec/handler_and_timeout.c: runs the handlers of probes and lifecycle hooks. */
struct action_result {
    bool success;
    bool is_inconclusive; /* It failed because the shim or the response's parser did. */
    int exit_code;        /* Exec only; -1 if the command did not complete. */
    int http_status;      /* HTTP only; 0 if there was no final response. */
    enum cause cause;     /* Of `message`. */
    char message[RUNTIME_MESSAGE_BYTES_MAX];
};
typedef void action_done_fn(void *user, const struct action_result *result);
/* Starts an action. `what` ("liveness", "preStop") names the cgroup of an exec, so only one action
 * per name may run at a time. A `timeout_ms` of 0 means no timeout. */
struct action_run *action_start(struct managed_container *container, const char *what,
                                const struct runtime_action *action, uint32_t timeout_ms,
                                action_done_fn *done, void *user);
/* Cancels `run`, which may be NULL, without calling its callback. */
void action_cancel(struct action_run *run);
void action_on_exec_exited(struct runtime *runtime, const struct shim_message *event);
/* exec/exec_job.c */
void job_exec(struct action_run *run);
void exec_prepared(struct action_run *run, struct buf *launch, const struct error *error);

/* exec/probe_stages.c */
/* Runs a container's postStart hook, and then starts its probes. An adopted container repeats a
 * hook that the previous agent did not see succeed. */
void probes_start(struct managed_container *container);
void probes_stop(struct managed_container *container);
/* Excuses a failure of the probes that are in flight. */
void probes_note_freeze(struct managed_container *container);

/* lifecycle/freeze.c */
/* Fails the freezes of the volumes that this starting pod writes to. */
void freeze_check_start(const struct managed_pod *pod);
/* Fails the freezes that are past their deadline and still wait for the shim. */
void freeze_fail_unanswered(struct runtime *runtime);
/* Thaws a pod that the previous agent may have left frozen. */
void freeze_thaw_adopted(const struct managed_pod *pod);

/* lifecycle/status.c */
void managed_pod_mark_dirty(struct managed_pod *pod);
void status_flush(void *user);
void status_fill(const struct managed_pod *pod, struct runtime_status *ret_status);

/* runtime.c */
struct managed_pod *runtime_find(const struct runtime *runtime, const char *id);
void runtime_problem(struct runtime *runtime, const char *pod_id, const struct error *error);
void runtime_check_quit(struct runtime *runtime);
/* Removes leftover cgroups once the hierarchies are open. Idempotent. */
void runtime_use_groups(struct runtime *runtime);
/* Connects to the shim and compiles the default seccomp filter in advance, so that the next pod
 * starts faster. */
void runtime_warm_up(struct runtime *runtime);
/* Takes ownership of a shim connection that has completed the handshake. */
struct link;
void runtime_use_link(struct runtime *runtime, const struct link *link);
void managed_pod_path(const struct managed_pod *pod, char path[static RUNTIME_PATH_BYTES_MAX],
                      const char *rest);

/* storage/disk_eviction.c: monitors disk usage while there are pods or log archives. */
void eviction_on_timer(void *user);
void eviction_begin(struct runtime *runtime);

/* metrics/memory_pressure.c: checks the available memory and reschedules itself. */
void memory_pressure_on_timer(void *user);

/* metrics/usage.c: samples a batch of pods and reschedules itself. */
void usage_on_timer(void *user);

/* ingress_proxy.c: sends the ingress proxy settings to the shim. `user` is the runtime. */
void ingress_proxy_send_config(void *user);

/* storage/volume_job.c: returns the limits of the process that prepares the pod's volumes, which
 * are the highest of its containers. */
struct runtime_resources volume_job_limits(const struct runtime_pod *pod);
/* Worker thread only. */
int volume_job_create_cgroup(const struct managed_pod *pod, const struct runtime_resources *limits,
                             struct error *error);
/* Calls `done`, at once if there is nothing to do, with NULL on success. */
void volume_job_begin(struct managed_pod *pod,
                      void (*done)(struct managed_pod *pod, const struct error *error));
void volume_job_cancel(struct managed_pod *pod);
void volume_jobs_close(const struct runtime *runtime);

/* storage/trash.c: deletes discarded directories in the background. */
void runtime_empty_trash(struct runtime *runtime);

/* exec/session.c */
void sessions_pod_gone(struct managed_pod *pod);

/* lifecycle/pod_api.c */
/* Fails for a pod that runtime_find() does not find. */
int fail_absent_pod(const struct runtime *runtime, const char *id, struct error *error);
/* Finds the container called `name`. If `name` is NULL, picks the only main container, or fails
 * with ERROR_INVALID if there are several. */
int choose_container(const struct managed_pod *pod, const char *name, size_t *ret_index,
                     struct error *error);
/* logs/log_reader.c */
void logs_pod_changed(struct managed_pod *pod);
void logs_pod_gone(struct managed_pod *pod);

#endif
