/* The protocol between the agent and the shim. Each frame is a 4-byte big-endian length and one
 * msgpack map (common/codec.h). A reply repeats the ID of its call, and events have no ID. Never
 * renumber, because a shim also serves newer agents. */
#ifndef SHOAL_RUNTIME_SHIM_PROTOCOL_H
#define SHOAL_RUNTIME_SHIM_PROTOCOL_H

#include <stddef.h>
#include <stdint.h>

#define SHIM_PROTOCOL        1
#define SHIM_FRAME_BYTES_MAX ((size_t)4 << 20)
#define SHIM_HEADER_BYTES    4
/* An agent that falls this far behind is disconnected. It resynchronizes with LIST. */
#define SHIM_QUEUE_BYTES_MAX ((size_t)16 << 20)

enum shim_message {
    SHIM_HELLO = 1,       /* -> PROTOCOL, BUILD, PID, COUNT (number of pods) */
    SHIM_LIST,            /* -> PODS */
    SHIM_START_POD,       /* BODY (launch_pod) -> PID, WALL; then POD_STARTED or POD_EXITED */
    SHIM_START_CONTAINER, /* BODY (launch_container) -> PID, WALL; then STARTED, EXITED */
    SHIM_EXEC,            /* BODY (launch_exec) -> PID; then EXEC_EXITED with CALL_ID = this id */
    SHIM_SIGNAL,          /* POD, NAME, SIGNAL */
    SHIM_STOP_POD,        /* POD. Kills and forgets the pod. */
    SHIM_FORGET,          /* POD, NAME, ATTEMPT. The exit status is now on disk. */
    SHIM_QUIT,            /* Rejected while the shim has pods. */
    SHIM_INGRESS_PROXY,   /* BODY (launch_ingress_proxy) -> PID, TEXT (listen errors) */
    /* POD, NAME, ATTEMPT, INPUT, plus a socket for returning the streams; then EXEC_EXITED with
     * CALL_ID = this ID */
    SHIM_ATTACH,
    SHIM_LIMIT, /* POD, UNTIL. Sets or extends the pod's kill deadline. */
    /* START_POD with a user namespace. A separate number makes older shims reject the pod. */
    SHIM_START_USERNS_POD,

    SHIM_REPLY = 100,
    SHIM_EXITED,      /* POD, NAME, ATTEMPT, STATUS, WALL; plus STEP, ERRNO, TEXT if setup failed */
    SHIM_POD_EXITED,  /* POD, plus any setup failure. The pause process exited unexpectedly. */
    SHIM_EXEC_EXITED, /* CALL_ID, STATUS, TIMED_OUT, OUTPUT, plus any setup failure */
    SHIM_STARTED,     /* POD, NAME, ATTEMPT. The container reached execve(). */
    SHIM_POD_STARTED, /* POD. The sandbox is ready. */
};

enum shim_field {
    SHIM_TYPE = 1,
    SHIM_ID,
    SHIM_CALL_ID,
    SHIM_BODY,
    SHIM_POD,
    SHIM_NAME,
    SHIM_ATTEMPT,
    SHIM_STATUS, /* A waitpid(2) status. */
    SHIM_WALL,   /* Start time in a list or reply, exit time in an event (ms). */
    SHIM_END_WALL,
    SHIM_PID,
    SHIM_SIGNAL_NUMBER,
    SHIM_PROTOCOL_NUMBER,
    SHIM_BUILD,
    SHIM_COUNT,
    SHIM_PODS,
    SHIM_CONTAINERS,
    SHIM_HAS_EXITED, /* In a list: 1 if the process has exited. */
    SHIM_READY,      /* In a list: 1 if the process reached execve(). */
    SHIM_TIMED_OUT,
    SHIM_OUTPUT,
    /* Fields of error replies. */
    SHIM_ERROR, /* An `enum error_code`; absent on success. */
    SHIM_ERRNO,
    SHIM_STEP,
    SHIM_TEXT,
    SHIM_INPUT, /* The attaching client wants stdin. */
    SHIM_UNTIL, /* Kill deadline in CLOCK_BOOTTIME milliseconds; also in a list. */
};

#endif
