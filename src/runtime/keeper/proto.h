/* The protocol between the agent and the shim. Each frame is a 4-byte big-endian length and one
 * msgpack map (common/codec.h). A reply repeats the ID of its call, and events have no ID. Never
 * renumber, because a shim also serves newer agents. */
#ifndef SHOAL_RUNTIME_PROTO_H
#define SHOAL_RUNTIME_PROTO_H

#include <stddef.h>
#include <stdint.h>

#define KEEPER_PROTOCOL        1
#define KEEPER_FRAME_BYTES_MAX ((size_t)4 << 20)
#define KEEPER_HEADER_BYTES    4
/* An agent that falls this far behind is disconnected. It resynchronizes with LIST. */
#define KEEPER_QUEUE_BYTES_MAX ((size_t)16 << 20)

enum keeper_message {
    KEEPER_HELLO = 1,       /* -> PROTOCOL, BUILD, PID, COUNT (number of pods) */
    KEEPER_LIST,            /* -> PODS */
    KEEPER_START_POD,       /* BODY (launch_pod) -> PID, WALL; then POD_STARTED or POD_EXITED */
    KEEPER_START_CONTAINER, /* BODY (launch_container) -> PID, WALL; then STARTED, EXITED */
    KEEPER_EXEC,            /* BODY (launch_exec) -> PID; then EXEC_EXITED with CALL_ID = this id */
    KEEPER_SIGNAL,          /* POD, NAME, SIGNAL */
    KEEPER_STOP_POD,        /* POD. Kills and forgets the pod. */
    KEEPER_FORGET,          /* POD, NAME, ATTEMPT. The exit status is now on disk. */
    KEEPER_QUIT,            /* Rejected while the shim has pods. */
    KEEPER_EDGE,            /* BODY (launch_ingress_proxy) -> PID, TEXT (listen errors) */
    /* POD, NAME, ATTEMPT, INPUT, plus a socket for returning the streams; then EXEC_EXITED with
     * CALL_ID = this ID */
    KEEPER_ATTACH,
    KEEPER_LIMIT, /* POD, UNTIL. Sets or extends the pod's kill deadline. */
    /* START_POD with a user namespace. A separate number makes older shims reject the pod. */
    KEEPER_START_OWN_USERS,

    KEEPER_REPLY = 100,
    KEEPER_EXITED, /* POD, NAME, ATTEMPT, STATUS, WALL; plus STEP, ERRNO, TEXT if setup failed */
    KEEPER_POD_EXITED,  /* POD, plus any setup failure. The pause process exited unexpectedly. */
    KEEPER_EXEC_EXITED, /* CALL_ID, STATUS, TIMED_OUT, OUTPUT, plus any setup failure */
    KEEPER_STARTED,     /* POD, NAME, ATTEMPT. The container reached execve(). */
    KEEPER_POD_STARTED, /* POD. The sandbox is ready. */
};

enum keeper_field {
    KEEPER_TYPE = 1,
    KEEPER_ID,
    KEEPER_CALL_ID,
    KEEPER_BODY,
    KEEPER_POD,
    KEEPER_NAME,
    KEEPER_ATTEMPT,
    KEEPER_STATUS, /* A waitpid(2) status. */
    KEEPER_WALL,   /* Start time in a list or reply, exit time in an event (ms). */
    KEEPER_END_WALL,
    KEEPER_PID,
    KEEPER_SIGNAL_NUMBER,
    KEEPER_PROTOCOL_NUMBER,
    KEEPER_BUILD,
    KEEPER_COUNT,
    KEEPER_PODS,
    KEEPER_CONTAINERS,
    KEEPER_ENDED, /* In a list: 1 if the process has exited. */
    KEEPER_READY, /* In a list: 1 if the process reached execve(). */
    KEEPER_TIMED_OUT,
    KEEPER_OUTPUT,
    /* Fields of error replies. */
    KEEPER_ERROR, /* An `enum error_code`; absent on success. */
    KEEPER_ERRNO,
    KEEPER_STEP,
    KEEPER_TEXT,
    KEEPER_INPUT, /* The attaching client wants stdin. */
    KEEPER_UNTIL, /* Kill deadline in CLOCK_BOOTTIME milliseconds; also in a list. */
};

#endif
