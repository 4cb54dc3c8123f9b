/* An exec session between a client and a process in a container, independent of the framing
 * protocol. */
#ifndef SHOAL_API_STREAMS_EXEC_H
#define SHOAL_API_STREAMS_EXEC_H

#include "api/host/exec.h"
#include "src/api/request/request.h"

/* Channel numbers of the WebSocket subprotocols *channel.k8s.io (KEP 4006). */
enum exec_channel {
    EXEC_INPUT,
    EXEC_OUTPUT,
    EXEC_ERROR,
    EXEC_STATUS, /* The final message: a Status with the exit code. */
    EXEC_SIZE,   /* {"Width": 80, "Height": 24} */
};

/* The framing protocol of a session (exec_websocket.c, exec_spdy.c). */
struct exec_framing {
    void (*send)(void *state, enum exec_channel channel, struct bytes data);
    void (*end)(void *state); /* Signals the end of output. May be NULL. */
    void (*free)(void *state);
};

struct exec_session {
    struct api_request *request;
    const struct exec_framing *wire;
    void *wire_state;
    const char *protocol; /* The subprotocol; "" if the client named none. */
    uint8_t pod_uid[16];
    enum api_exec_kind kind;
    void *exec;      /* The agent's handle; NULL unless the process runs. */
    struct buf size; /* A partial EXEC_SIZE message. */
};

/* Returns true if the request asks for the channel. */
bool exec_has_channel(const struct api_request *request, enum exec_channel channel);
/* Starts the requested operation. On failure, reports the error to the client. */
void exec_begin(struct exec_session *session);
/* Handles data from the client. `last` marks the end of a message, or EOF on EXEC_INPUT. */
void exec_receive(struct exec_session *session, enum exec_channel channel, struct bytes data,
                  bool last);
/* Closes the connection, and terminates the process if it still runs. */
void exec_end(struct exec_session *session);

/* Both functions run the session over the upgraded connection. */
void exec_websocket(struct exec_session *session);
void exec_spdy(struct exec_session *session);

/* Upgrades a request for a pod of this node to a session. */
void exec_serve(struct api_request *request, const struct wire_assignment *assignment,
                enum api_exec_kind kind);

/* ---- exec_settings.c */
bool exec_has_settings(const struct api_request *request);
/* Returns false after responding if the settings are invalid, or the user may not choose them. */
bool exec_allows_settings(struct api_request *request);
/* The options borrow from the request and from `env`, which has room for all its parameters. */
void exec_read_settings(const struct api_request *request, const char **env,
                        struct api_exec_options *options);

#endif
