/*
 * The keeper's state. One thread, one epoll set, one event at a time (so that an owner may free
 * itself while it handles its own).
 *
 * Invariants: a process is in `processes` from clone3 until waitpid has returned it; an instance
 * stays in its pod's list after its end until the agent says FORGET or STOP_POD; a pod whose pause
 * process has ended holds no live one.
 */
#ifndef SHOAL_RUNTIME_KEEPER_INTERNAL_H
#define SHOAL_RUNTIME_KEEPER_INTERNAL_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#include <bsd/sys/queue.h>
#include <bsd/sys/tree.h>

#include "../child/step.h"
#include "../common/codec.h"
#include "../policy/log_lines.h"
#include "base/buf.h"
#include "runtime/pod.h"

#define KEEPER_PODS_MAX  4096
#define KEEPER_EXECS_MAX 1024

struct keeper;

/* A descriptor that epoll looks after. */
struct watch {
    int fd; /* -1: none */
    void (*ready)(struct keeper *keeper, struct watch *watch);
};

enum process_kind { PROCESS_POD, PROCESS_INSTANCE, PROCESS_EXEC, PROCESS_EDGE };

/* The part that pods, instances and execs have in common. */
struct process {
    RB_ENTRY(process) by_pid;
    enum process_kind kind;
    pid_t pid; /* 0: ended, or not begun */
    int pidfd;
    int wait_status;
    uint64_t started_wall_ms;
    uint64_t ended_wall_ms;
    /* While it starts: what came down its error pipe so far. */
    struct watch start;
    bool ready; /* got as far as exec */
    size_t failure_bytes;
    struct step_failure failure;
};

RB_HEAD(keeper_processes, process);
RB_PROTOTYPE(keeper_processes, process, by_pid, keeper_compare_processes)

/* The log of one container attempt. */
struct logger {
    char *path;
    int fd; /* -1: cannot be opened now; output is counted as lost */
    uint64_t size_bytes;
    uint64_t bytes_max;
    uint32_t files_max;
    uint64_t lost_bytes;
    uint64_t written_bytes;           /* to all files */
    struct log_splitter splitters[2]; /* by enum log_stream */
};

struct instance {
    struct process process;
    LIST_ENTRY(instance) in_pod;
    struct pod *pod;
    char name[RUNTIME_NAME_CHARS_MAX + 1];
    uint32_t attempt;
    struct watch output[2]; /* by enum log_stream */
    bool output_waits;      /* nobody reads it: it floods, or somebody who is attached is slow */
    struct logger logger;
    /* keeper/attach.c */
    struct watch channel; /* brings the streams of one that takes input or has a terminal */
    int input_fd;         /* to its standard input, or its terminal; -1: none */
    bool takes_input, input_once, has_terminal;
    bool is_held;        /* somebody who is attached has not taken all of it yet */
    bool keeps_early;    /* nobody has been attached yet */
    struct buf early[2]; /* the newest of what it wrote until then, by enum log_stream */
    /* keeper/flood.c: what it has written lately; while it is in `flooding`, nobody reads its
     * output.
     */
    LIST_ENTRY(instance) in_flooding;
    bool is_flooding;
    uint64_t log_debt_bytes;
    uint64_t log_debt_ms; /* boot time of log_debt_bytes */
    uint64_t log_resume_ms;
};

LIST_HEAD(instance_list, instance);

struct pod {
    struct process process; /* its pause process */
    RB_ENTRY(pod) by_id;
    char id[RUNTIME_POD_ID_CHARS + 1];
    struct instance_list instances;
    uint64_t until_ms; /* boot time: nothing of it may run then; UINT64_MAX: not limited */
    bool is_late;      /* it was killed for that */
};

RB_HEAD(keeper_pods, pod);
RB_PROTOTYPE(keeper_pods, pod, by_id, keeper_compare_pods)

struct exec {
    struct process process;
    LIST_ENTRY(exec) in_keeper;
    uint64_t call_id;
    uint64_t deadline_ms; /* boot time; UINT64_MAX: none */
    bool timed_out;
    char *cgroup;            /* of all that it starts; NULL: none */
    const char *cgroup_name; /* the end of it, from the pod's id on */
    struct watch channel;    /* of one that the agent talks to: it ends when the agent hangs up */
    struct watch output[2];  /* both end up in `text` */
    struct buf text;
    size_t text_bytes_max;
};

LIST_HEAD(exec_list, exec);

/* Somebody gets a copy of what a container writes, through pipes whose other ends the agent has. */
struct attachment {
    LIST_ENTRY(attachment) in_keeper;
    struct instance *instance; /* NULL: it has ended; what is left still goes out */
    uint64_t call_id;
    struct watch output[2]; /* by enum log_stream */
    struct buf left[2];     /* what the pipes had no room for */
    uint64_t patience_ms;   /* boot time; then it is given up; UINT64_MAX: nothing is left */
};

LIST_HEAD(attachment_list, attachment);

/* keeper/edge.c: the process that serves DNS and HTTP, and what it listens on. The sockets are held
 * here, too, so that clients wait, and are not refused, while another one takes its place. */
enum { EDGE_TABLE, EDGE_DNS_UDP, EDGE_DNS_TCP, EDGE_HTTP, EDGE_HTTPS, EDGE_SOCKETS_COUNT };
struct edge_socket {
    int fd; /* -1: none */
    uint32_t ip;
    uint16_t port;
};
struct edge {
    struct process process; /* pid 0: it does not run */
    struct edge_socket sockets[EDGE_SOCKETS_COUNT];
    int exe_fd; /* -1: none is wanted */
    char build[65];
    uint64_t started_ms;
    uint64_t pause_ms;
    uint64_t restart_ms; /* UINT64_MAX: not planned */
};

struct keeper {
    int epoll_fd;
    int pause_image_fd;
    struct watch listener;
    struct watch signals;
    struct watch connection; /* fd -1: no agent */
    int passed_fd;           /* came with the call that is being read; -1: none */
    struct buf input;
    struct buf output;
    bool output_blocked; /* waits for EPOLLOUT */
    struct keeper_pods pods;
    unsigned pods_count;
    struct keeper_processes processes;
    uint64_t limit_ms; /* no pod's until_ms is before this */
    struct exec_list execs;
    unsigned execs_count;
    struct attachment_list attachments;
    unsigned attachments_count;
    struct instance_list flooding;
    struct edge edge;
    uint64_t idle_since_ms;
    uint64_t idle_max_ms;
    char build[65];
    bool quit;
};

/* keeper/loop.c */
int watch_add(struct keeper *keeper, struct watch *watch, int fd,
              void (*ready)(struct keeper *keeper, struct watch *watch));
void watch_close(struct keeper *keeper, struct watch *watch);
/* Between them the descriptor stays open, and nothing is told of it. */
void watch_pause(struct keeper *keeper, const struct watch *watch);
void watch_resume(struct keeper *keeper, struct watch *watch);
/* Of one to write to: whether to say when there is room. Its loss is always said. */
void watch_room(struct keeper *keeper, struct watch *watch, bool wanted);
uint64_t keeper_boot_ms(void);
uint64_t keeper_wall_ns(void);

/* keeper/held.c: what is held */
struct pod *keeper_find_pod(struct keeper *keeper, const char *id);
struct instance *keeper_find_instance(struct pod *pod, const char *name);
void held_pod_free(struct keeper *keeper, struct pod *pod);
void held_instance_free(struct keeper *keeper, struct instance *instance);
/* Reads its output or lets it wait, as its flags say. */
void held_instance_tend(struct keeper *keeper, struct instance *instance);
void held_exec_free(struct keeper *keeper, struct exec *exec);
/* With all that it has started, also what has left its session (containerd#4594). */
void held_exec_kill(const struct exec *exec);
void process_track(struct keeper *keeper, struct process *process);
/* Nobody asks for it any more; it may go on. */
void process_release(struct keeper *keeper, struct process *process);
void keeper_reap(struct keeper *keeper);
void process_kill(const struct process *process, int signal);

/* keeper/start.c: calls that start something; `body` is the launch */
void keeper_start_pod(struct keeper *keeper, uint64_t call_id, const struct decoded *body);
void keeper_start_container(struct keeper *keeper, uint64_t call_id, const struct decoded *body);
void keeper_start_exec(struct keeper *keeper, uint64_t call_id, const struct decoded *body);
/* From now on what comes there goes to its log; the second may be -1. */
void keeper_read_output(struct keeper *keeper, struct instance *instance, const int fds[static 2]);
/* Reads what is left of the error pipe; the process has ended. */
void keeper_finish_start(struct keeper *keeper, struct process *process);
/* Adds why a process that has ended never got to exec, in the child's words or from its death; else
 * nothing. */
void keeper_explain_start(const struct process *process, struct encoder *encoder);
/* The owner of an embedded process, which must be of that kind. */
#define PROCESS_OWNER(process, type) ((type *)(void *)((char *)(process)-offsetof(type, process)))

/* keeper/spawn.c */
struct spawn_fds {
    int error_fd;      /* to read from */
    int output_fds[2]; /* stdout, stderr; -1 without */
    int channel_fd;    /* of a container that somebody may attach to: brings its streams; else -1 */
};
struct launch_pod;
struct launch_container;
struct launch_exec;
int spawn_pod(struct keeper *keeper, const struct launch_pod *launch, struct process *process,
              struct spawn_fds *ret_fds, struct step_failure *failure);
/* `target_pidfd`: the container whose processes it sees; -1: none. */
int spawn_container(struct keeper *keeper, const struct launch_container *launch,
                    const struct process *pause, int target_pidfd, struct process *process,
                    struct spawn_fds *ret_fds, struct step_failure *failure);
/* `channel_fd`: the other ends of its standard streams are sent there; -1: to `ret_fds`. */
int spawn_exec(struct keeper *keeper, const struct launch_exec *launch,
               const struct process *target, int channel_fd, struct process *process,
               struct spawn_fds *ret_fds, struct step_failure *failure);

/* keeper/logger.c */
int logger_open(struct logger *logger, const char *path, uint64_t bytes_max, uint32_t files_max);
void logger_feed(struct logger *logger, enum log_stream stream, const char *data,
                 size_t size_bytes);
/* Output has ended: writes what is left and closes. Again: nothing. */
void logger_close(struct logger *logger);

/* keeper/limit.c */
/* The pod is killed at `until_ms`, boot time, unless it is told a later one before. */
void limit_pod(struct keeper *keeper, struct pod *pod, uint64_t until_ms);
/* Kills those whose time is over. Returns when to come back at the latest; UINT64_MAX: no need. */
uint64_t limit_enforce(struct keeper *keeper, uint64_t now_ms);

/* keeper/flood.c */
/* The instance has caused so many bytes of log. */
void flood_charge(struct keeper *keeper, struct instance *instance, uint64_t size_bytes);
/* Reads those again whose time has come. Returns when the next is due; UINT64_MAX: none. */
uint64_t flood_resume(struct keeper *keeper, uint64_t now_ms);
void flood_forget(struct instance *instance);

/* keeper/attach.c */
/* The container will hand over its streams through `channel_fd`, which is taken over. */
void attach_expect(struct keeper *keeper, struct instance *instance, int channel_fd,
                   const struct runtime_container *container);
/* Takes them if they are there. */
void attach_take_streams(struct keeper *keeper, struct instance *instance);
/* KEEPER_ATTACH */
void attach_begin(struct keeper *keeper, uint64_t call_id, const struct decoded *call);
/* The container has written. */
void attach_pass(struct keeper *keeper, struct instance *instance, enum log_stream stream,
                 const char *data, size_t size_bytes);
/* It has ended, and all that it wrote was passed. Again: nothing. */
void attach_leave(struct keeper *keeper, struct instance *instance);
/* Gives up whoever takes nothing for too long. Returns when the next may be due. */
uint64_t attach_expire(struct keeper *keeper, uint64_t now_ms);
/* The agent has gone, and all its ends with it. */
void attach_forget_all(struct keeper *keeper);

/* keeper/edge.c */
void edge_init(struct edge *edge);
void edge_fini(struct keeper *keeper);
/* KEEPER_EDGE: leaves one that runs as it is wanted alone; else starts another, after which the old
 * one finishes what it has begun. */
void edge_serve(struct keeper *keeper, uint64_t call_id, const struct decoded *body);
void edge_ended(struct keeper *keeper);
/* Starts it again when its time has come. Returns when that is; UINT64_MAX: not planned. */
uint64_t edge_resume(struct keeper *keeper, uint64_t now_ms);
/* HTTP comes in here for the whole cluster: the keeper stays, also without pods. */
bool edge_is_needed(const struct edge *edge);

/* keeper/serve.c */
void serve_accept(struct keeper *keeper, struct watch *watch);
void serve_disconnect(struct keeper *keeper);
void serve_flush(struct keeper *keeper);
/* A frame under construction: fill in fields, then send. Dropped when no agent is there. */
struct frame {
    struct buf bytes;
    struct encoder encoder;
};
void frame_begin(struct frame *frame, uint64_t type, uint64_t id);
void frame_send(struct keeper *keeper, struct frame *frame);
void reply_failure(struct keeper *keeper, uint64_t id, uint64_t error_code,
                   const struct step_failure *failure);
void reply_error(struct keeper *keeper, uint64_t id, uint64_t error_code, const char *text);

#endif
