/* The protocol between the agent and the shim. Each frame is a 4-byte big-endian length and one
 * `struct shim_message` (proto/runtime/shim.toml). A reply repeats the ID of its call, and events
 * have no ID. Never renumber the message types, because a shim also serves newer agents. */
#ifndef SHOAL_RUNTIME_SHIM_PROTOCOL_H
#define SHOAL_RUNTIME_SHIM_PROTOCOL_H

#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#include "base/arena.h"
#include "base/buf.h"

/* An agent works only with a shim of its own protocol. HELLO and QUIT are the same in all. */
#define SHIM_PROTOCOL        4
#define SHIM_PODS_MAX        4096
#define SHIM_FRAME_BYTES_MAX ((size_t)4 << 20)
#define SHIM_HEADER_BYTES    4
/* Maximum output queued for the agent. Beyond it, the agent is disconnected and resynchronizes with
 * LIST. */
#define SHIM_QUEUE_BYTES_MAX ((size_t)16 << 20)

/* Each comment lists the message's fields. Fields after "->" belong to the reply. */
enum shim_message_type {
    SHIM_HELLO = 1, /* Replies with protocol, build, pid, in_use_count. */
    SHIM_LIST,      /* Replies with pods. */
    SHIM_START_POD, /* body (launch_pod) -> pid, wall_ms. POD_STARTED or POD_EXITED follows. */
    /* body (launch_container) -> pid, wall_ms. The events STARTED and EXITED follow. */
    SHIM_START_CONTAINER,
    SHIM_EXEC,     /* body (launch_exec) -> pid. EXEC_EXITED follows. */
    SHIM_SIGNAL,   /* Fields: pod_id, name, signal. */
    SHIM_STOP_POD, /* pod_id. Kills and forgets the pod. */
    SHIM_FORGET,   /* pod_id, name, attempt. Sent once the exit status is saved. */
    SHIM_QUIT,     /* Rejected while the shim has pods. */
    /* body (launch_ingress_proxy) -> pid, http_failed, https_failed. Listen errors are in
     * failure.text. */
    SHIM_INGRESS_PROXY,
    /* Fields: pod_id, name, attempt, input. Passes a socket on which the shim returns the streams.
     * EXEC_EXITED follows. */
    SHIM_ATTACH,
    SHIM_LIMIT, /* pod_id, until_boot_ms. Sets or extends the pod's kill deadline. */
    /* pod_id, name (the path of its cgroup), until_boot_ms. Freezes the pod until that time. */
    SHIM_FREEZE,

    SHIM_REPLY = 100, /* Sets error_code and failure if the call failed. */
    /* A container exited. Fields: pod_id, name, attempt, wait_status, wall_ms, failure. */
    SHIM_EXITED,
    SHIM_POD_EXITED, /* pod_id, failure. The pause process exited unexpectedly. */
    /* An exec exited. Fields: call_id, wait_status, timed_out, output, failure. */
    SHIM_EXEC_EXITED,
    SHIM_STARTED,     /* pod_id, name, attempt, user. The container reached execve(). */
    SHIM_POD_STARTED, /* pod_id. The sandbox is ready. */
    SHIM_THROTTLED,   /* pod_id, name, attempt. The container waits, because it logs too fast. */
};

/* Why a call failed, or why a process exited before execve(). All zero if neither happened. */
struct shim_failure {
    uint32_t step; /* The setup step that failed (`enum step`). */
    int errnum;
    const char *text;
};

struct shim_container_entry {
    const char *name;
    uint32_t attempt;
    pid_t pid;
    bool ready; /* The process reached execve(). */
    bool has_exited;
    int wait_status;
    uint64_t started_wall_ms, exited_wall_ms;
    const char *user;
    struct shim_failure failure;
};

struct shim_pod_entry {
    const char *pod_id;
    pid_t pid;  /* The pause process. */
    bool ready; /* The sandbox is ready. */
    uint64_t started_wall_ms;
    uint64_t until_boot_ms; /* 0 if the pod has no kill deadline. */
    const struct shim_container_entry *containers;
    size_t containers_count;
};

/* Any string may be NULL in a received message. */
struct shim_message {
    uint32_t type; /* An `enum shim_message_type`. */
    uint64_t id;
    uint64_t call_id;  /* The ID of the EXEC or ATTACH call that has finished. */
    struct bytes body; /* An encoded launch spec. */
    const char *pod_id;
    const char *name; /* The container's name. */
    const char *user; /* As in `struct runtime_container_status`. */
    uint32_t attempt;
    pid_t pid;
    int signal;
    int wait_status;        /* A waitpid(2) status. */
    uint64_t wall_ms;       /* In a reply, the start time. In an event, the exit time. */
    uint64_t until_boot_ms; /* The kill or thaw deadline, in CLOCK_BOOTTIME. */
    bool input;             /* The attaching client wants stdin. */
    bool timed_out;
    bool http_failed, https_failed; /* The shim cannot listen on that port of the ingress proxy. */
    const uint8_t *output;
    size_t output_bytes;
    uint32_t protocol;
    const char *build;
    uint32_t in_use_count; /* If nonzero, an agent must not replace this shim. */
    const struct shim_pod_entry *pods;
    size_t pods_count;
    uint32_t error_code; /* An `enum error_code`. */
    struct shim_failure failure;
};

/* Initializes `ret_frame` with the encoded message, which must fit in one frame. */
void shim_frame_encode(const struct shim_message *message, struct buf *ret_frame);
/* Returns the size of the payload that follows a header. */
size_t shim_frame_size(const uint8_t header[static SHIM_HEADER_BYTES]);
/* Decodes a payload, which must outlive the message. Returns false if it is malformed. An invalid
 * field counts as absent, so that one bad value cannot break the connection. */
bool shim_frame_decode(struct bytes payload, struct arena *arena, struct shim_message *ret_message);

#endif
