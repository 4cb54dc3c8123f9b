/* The shim's state. The shim has one thread and handles one epoll event at a time, so a handler may
 * free its own object.
 *
 * A process is in `processes` from clone3() until waitpid() returns it. An exited instance stays in
 * its pod's list until the agent sends FORGET or STOP_POD. A pod whose pause process has exited has
 * no live instance. */
#ifndef SHOAL_RUNTIME_SHIM_INTERNAL_H
#define SHOAL_RUNTIME_SHIM_INTERNAL_H

#include <stdint.h>
#include <sys/types.h>

#include <bsd/sys/queue.h>
#include <bsd/sys/tree.h>

#include "base/buf.h"
#include "base/error.h"
#include "runtime/pod.h"
#include "src/node/runtime/child/step.h"
#include "src/node/runtime/logs/cri_format.h"
#include "src/node/runtime/shim/protocol.h"

#define SHIM_EXECS_MAX 1024

struct shim;

/* A file descriptor registered with epoll. */
struct watch {
    int fd; /* -1 if closed. */
    void (*ready)(struct shim *shim, struct watch *watch);
};

enum process_kind { PROCESS_POD, PROCESS_INSTANCE, PROCESS_EXEC, PROCESS_INGRESS_PROXY };

/* State common to pods, instances and execs. */
struct process {
    RB_ENTRY(process) by_pid;
    enum process_kind kind;
    pid_t pid; /* 0 if not started or already reaped. */
    int pidfd;
    int wait_status;
    uint64_t started_wall_ms;
    uint64_t exited_wall_ms;
    /* The error pipe, which is read while the process starts. */
    struct watch start;
    bool ready; /* The process reached execve(). */
    char user[RUNTIME_USER_BYTES_MAX];
    size_t failure_bytes;
    struct step_failure failure;
};

RB_HEAD(shim_processes, process);
RB_PROTOTYPE(shim_processes, process, by_pid, shim_compare_processes)

/* The log of one container attempt. */
struct logger {
    char *path;
    int fd; /* -1 if the file cannot be opened; output then counts as lost. */
    uint64_t size_bytes;
    uint64_t bytes_max;
    uint32_t files_max;
    uint64_t lost_bytes;
    uint64_t written_bytes;           /* Bytes written, including rotated files. */
    struct log_splitter splitters[2]; /* Indexed by `enum log_stream`. */
};

struct instance {
    struct process process;
    LIST_ENTRY(instance) in_pod;
    struct pod *pod;
    char name[RUNTIME_NAME_CHARS_MAX + 1];
    uint32_t attempt;
    struct watch output[2]; /* Indexed by `enum log_stream`. */
    bool output_paused;     /* Reading is paused by rate limiting or a slow attached client. */
    struct logger logger;
    /* Used by shim/attach.c. */
    struct watch channel; /* Receives the stdin or terminal descriptors. */
    int input_fd;         /* The container's stdin or terminal; -1 if none. */
    bool takes_input, input_once, has_terminal;
    bool is_blocked;         /* An attached client, or the expected first one, has unread output. */
    bool keeps_early;        /* No client has attached yet, so output is kept in `early`. */
    struct buf early[2];     /* Latest output from before any client attached, per stream. */
    uint64_t early_until_ms; /* How long a full `early` blocks the container; 0 until it is full. */
    /* Log rate limiting (shim/log_throttle.c). Output is not read while the instance is throttled.
     */
    LIST_ENTRY(instance) in_throttled;
    bool is_throttled;
    uint64_t log_bytes_per_s; /* 0 for the default. */
    uint64_t log_debt_bytes;
    uint64_t log_debt_ms; /* Boot time at which `log_debt_bytes` was computed. */
    uint64_t log_resume_ms;
};

LIST_HEAD(instance_list, instance);

struct pod {
    struct process process; /* The pause process. */
    RB_ENTRY(pod) by_id;
    char id[RUNTIME_POD_ID_CHARS + 1];
    struct instance_list instances;
    uint64_t until_ms;   /* Kill deadline, in boot clock time; UINT64_MAX if none. */
    bool is_expired;     /* The pod was killed at `until_ms`. */
    char *frozen_cgroup; /* The cgroup to thaw at `thaw_ms`, or NULL. */
    uint64_t thaw_ms;
};

RB_HEAD(shim_pods, pod);
RB_PROTOTYPE(shim_pods, pod, by_id, shim_compare_pods)

struct exec {
    struct process process;
    LIST_ENTRY(exec) in_shim;
    uint64_t call_id;
    uint64_t deadline_ms; /* Timeout, in boot clock time; UINT64_MAX if none. */
    bool timed_out;
    bool is_session; /* It is neither a probe nor a hook. */
    uint64_t tenant;
    char *cgroup;            /* The cgroup of the exec and its descendants; may be NULL. */
    const char *cgroup_name; /* The suffix of `cgroup` that starts at the pod ID. */
    struct watch channel; /* Interactive execs only. The agent closes this socket to disconnect. */
    struct watch output[2]; /* Both streams are collected in `text`. */
    struct buf text;
    size_t text_bytes_max;
};

LIST_HEAD(exec_list, exec);

/* An attached client, which receives a copy of a container's output through pipes to the agent. */
struct attachment {
    LIST_ENTRY(attachment) in_shim;
    /* NULL once the container has exited; buffered output still drains. */
    struct instance *instance;
    uint64_t call_id;
    struct watch output[2]; /* Indexed by `enum log_stream`. */
    struct buf left[2];     /* Output that did not fit in the pipes. */
    /* When to detach this stalled client, in boot clock time; UINT64_MAX if nothing is buffered. */
    uint64_t detach_at_ms;
};

LIST_HEAD(attachment_list, attachment);

/* The ingress proxy process and its listening sockets (shim/ingress_proxy.c). The shim also holds
 * the sockets, so that connections queue instead of being refused while the proxy is replaced. */
enum {
    INGRESS_PROXY_TABLE,
    INGRESS_PROXY_DNS_UDP,
    INGRESS_PROXY_DNS_TCP,
    INGRESS_PROXY_HTTP,
    INGRESS_PROXY_HTTPS,
    INGRESS_PROXY_SOCKETS_COUNT
};
struct ingress_proxy_socket {
    int fd; /* -1 if closed. */
    uint32_t ip;
    uint16_t port;
};
struct ingress_proxy {
    struct process process; /* `pid` is 0 while the proxy is not running. */
    struct ingress_proxy_socket sockets[INGRESS_PROXY_SOCKETS_COUNT];
    int exe_fd; /* -1 if the proxy is disabled. */
    char build[65];
    uint64_t started_ms;
    uint64_t pause_ms;
    uint64_t restart_ms; /* UINT64_MAX if no restart is scheduled. */
};

struct shim {
    int epoll_fd;
    int pause_image_fd;
    struct watch listener;
    struct watch signals;
    struct watch connection; /* `fd` is -1 while no agent is connected. */
    int passed_fd;           /* Descriptor received with the current call; -1 if none. */
    struct buf input;
    struct buf output;
    bool output_blocked; /* Waiting for EPOLLOUT. */
    struct shim_pods pods;
    unsigned pods_count;
    struct shim_processes processes;
    uint64_t early_ms; /* No blocked instance's `early_until_ms` is earlier than this. */
    uint64_t limit_ms; /* No pod's kill deadline is earlier than this. */
    uint64_t thaw_ms;  /* No pod's thaw deadline is earlier than this. */
    struct exec_list execs;
    struct attachment_list attachments;
    unsigned attachments_count;
    struct instance_list throttled;
    struct ingress_proxy ingress_proxy;
    uint64_t idle_since_ms;
    uint64_t idle_max_ms;
    char build[65];
    bool quit;
};

/* shim/event_loop.c */
int watch_add(struct shim *shim, struct watch *watch, int fd,
              void (*ready)(struct shim *shim, struct watch *watch));
void watch_close(struct shim *shim, struct watch *watch);
/* Suspend and resume events for a descriptor without closing it. */
void watch_pause(struct shim *shim, const struct watch *watch);
void watch_resume(struct shim *shim, struct watch *watch);
/* Enables or disables writability events. Hangups are always reported. */
void watch_writable(struct shim *shim, struct watch *watch, bool wanted);
uint64_t shim_boot_ms(void);

/* shim/processes.c */
struct pod *shim_find_pod(struct shim *shim, const char *id);
struct instance *shim_find_instance(struct pod *pod, const char *name);
void shim_pod_free(struct shim *shim, struct pod *pod);
void instance_free(struct shim *shim, struct instance *instance);
/* Pauses or resumes reading a container's output, as log throttling and attached clients
 * require. */
void instance_update_reading(struct shim *shim, struct instance *instance);
void exec_free(struct shim *shim, struct exec *exec);
/* Kills the exec and all its descendants, even those that left its session (containerd#4594). */
void exec_kill(const struct exec *exec);
void process_track(struct shim *shim, struct process *process);
/* Stops tracking the process, which may keep running. */
void process_release(struct shim *shim, struct process *process);
void shim_reap(struct shim *shim);
void process_kill(const struct process *process, int signal);

/* shim/start.c. `body` is the encoded launch spec, and is decoded into `arena`. */
void shim_start_pod(struct shim *shim, uint64_t call_id, struct bytes body, struct arena *arena);
void shim_start_container(struct shim *shim, uint64_t call_id, struct bytes body,
                          struct arena *arena);
void shim_start_exec(struct shim *shim, uint64_t call_id, struct bytes body, struct arena *arena);
/* Starts copying `fds` to the instance's log. `fds[1]` may be -1. */
void shim_read_output(struct shim *shim, struct instance *instance, const int fds[static 2]);
/* Drains the error pipe of a process that has exited. */
void shim_finish_start(struct shim *shim, struct process *process);
/* Explains why a process exited before execve(): returns the failure that it reported, or its exit
 * status if it reported none. The result's text points into `process`. */
struct shim_failure shim_explain_start(struct process *process);
/* Returns the `type` object that embeds `process`. */
#define PROCESS_OWNER(process, type) ((type *)(void *)((char *)(process) - offsetof(type, process)))

/* shim/spawn.c */
struct spawn_fds {
    int error_fd;      /* Read end of the error pipe. */
    int output_fds[2]; /* stdout and stderr; -1 if unused. */
    int channel_fd;    /* Socket that delivers an attachable container's streams, or -1. */
};
struct launch_pod;
struct launch_container;
struct launch_exec;
/* The pod joins the network namespace of `network_pidfd`, unless that is -1. */
int spawn_pod(struct shim *shim, const struct launch_pod *launch, int network_pidfd,
              struct process *process, struct spawn_fds *ret_fds, struct step_failure *failure);
/* Spawns a container. It joins the PID namespace of `target_pidfd`, unless that is -1. */
int spawn_container(struct shim *shim, const struct launch_container *launch,
                    const struct process *pause, int target_pidfd, struct process *process,
                    struct spawn_fds *ret_fds, struct step_failure *failure);
/* Spawns an exec, which sends its standard streams over `channel_fd`. If `channel_fd` is -1, the
 * streams are returned in `ret_fds`. */
int spawn_exec(struct shim *shim, const struct launch_exec *launch, const struct process *target,
               int channel_fd, struct process *process, struct spawn_fds *ret_fds,
               struct step_failure *failure);

/* shim/log_writer.c */
int logger_open(struct logger *logger, const char *path, uint64_t bytes_max, uint32_t files_max);
void logger_feed(struct logger *logger, enum log_stream stream, const char *data,
                 size_t size_bytes);
/* Flushes and closes the log. Idempotent. */
void logger_close(struct logger *logger);

/* shim/kill_deadline.c */
/* Sets or extends the pod's kill deadline, given in boot clock time. */
void limit_pod(struct shim *shim, struct pod *pod, uint64_t until_ms);
/* Kills pods whose deadline has passed. Returns the next time to check, or UINT64_MAX. */
uint64_t limit_enforce(struct shim *shim, uint64_t now_ms);

/* shim/thaw_deadline.c */
/* Freezes the pod until `thaw_ms`, in boot clock time. Returns -1 with errno on failure. */
int shim_freeze_pod(struct shim *shim, struct pod *pod, const char *cgroup, uint64_t thaw_ms);
void shim_thaw_pod(struct pod *pod);
/* Thaws pods whose deadline has passed. Returns the next time to check, or UINT64_MAX. */
uint64_t shim_thaw_due(struct shim *shim, uint64_t now_ms);

/* shim/log_throttle.c */
/* Charges `size_bytes` of log output against the instance's rate limit. */
void throttle_charge(struct shim *shim, struct instance *instance, uint64_t size_bytes);
/* Resumes throttled instances that are due. Returns the next due time, or UINT64_MAX. */
uint64_t throttle_resume(struct shim *shim, uint64_t now_ms);
void throttle_forget(struct instance *instance);

/* Used by shim/attach.c. */
/* Waits for the container to send its streams over `channel_fd`. Takes ownership of the
 * descriptor. */
void attach_expect(struct shim *shim, struct instance *instance, int channel_fd,
                   const struct runtime_container *container);
/* Receives the container's stream descriptors, if they have arrived. */
void attach_take_streams(struct shim *shim, struct instance *instance);
/* Handles SHIM_ATTACH. */
void attach_begin(struct shim *shim, const struct shim_message *call);
/* Forwards container output to attached clients. */
void attach_pass(struct shim *shim, struct instance *instance, enum log_stream stream,
                 const char *data, size_t size_bytes);
/* Ends the attachments of an exited container after its last output. Idempotent. */
void attach_leave(struct shim *shim, struct instance *instance);
/* Detaches clients that have stalled. Returns the next time to check. */
uint64_t attach_expire(struct shim *shim, uint64_t now_ms);
/* Drops all attachments after the agent disconnects. */
void attach_forget_all(struct shim *shim);

/* shim/ingress_proxy.c */
void ingress_proxy_init(struct ingress_proxy *ingress_proxy);
void ingress_proxy_fini(struct shim *shim);
/* Handles SHIM_INGRESS_PROXY. Keeps a running proxy that matches the request. Otherwise starts a
 * new one and lets the old one drain. */
void ingress_proxy_serve(struct shim *shim, uint64_t call_id, struct bytes body,
                         struct arena *arena);
void ingress_proxy_exited(struct shim *shim);
/* Restarts the proxy if a restart is due. Returns the scheduled time, or UINT64_MAX. */
uint64_t ingress_proxy_resume(struct shim *shim, uint64_t now_ms);
/* Returns true if the proxy serves HTTP, in which case the shim keeps running without pods. */
bool ingress_proxy_is_needed(const struct ingress_proxy *ingress_proxy);

/* shim/server.c */
void serve_accept(struct shim *shim, struct watch *watch);
void serve_disconnect(struct shim *shim);
void serve_flush(struct shim *shim);
/* Queues a message, or drops it if no agent is connected. */
void serve_send(struct shim *shim, const struct shim_message *message);
void reply_failure(struct shim *shim, uint64_t id, enum error_code error_code,
                   const struct step_failure *failure);
void reply_error(struct shim *shim, uint64_t id, enum error_code error_code, const char *text);

#endif
