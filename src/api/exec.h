/* A program in a container and the client that talks to it, whatever the frames between them. */
#ifndef SHOAL_API_EXEC_H
#define SHOAL_API_EXEC_H

#include "api_internal.h"

/* As numbered in WebSocket messages of the subprotocols v4 and v5.channel.k8s.io (KEP 4006). */
enum exec_channel {
    EXEC_INPUT,
    EXEC_OUTPUT,
    EXEC_ERROR,
    EXEC_STATUS, /* the last: a Status that says how it ended */
    EXEC_SIZE,   /* {"Width": 80, "Height": 24} */
};

/* How channels travel (exec_websocket.c, exec_spdy.c). */
struct exec_wire {
    void (*send)(void *state, enum exec_channel channel, struct bytes data);
    void (*end)(void *state); /* nothing more is sent */
    void (*free)(void *state);
};

struct exec_talk {
    struct api_connection *connection;
    const struct exec_wire *wire;
    void *wire_state;
    uint8_t pod_uid[16];
    enum api_exec_kind kind;
    void *exec;      /* the host's; NULL: not begun */
    struct buf size; /* a message of EXEC_SIZE */
    bool paused;     /* the client, until the program has read */
};

/* Runs what the request asks for. False: the client was told why not, and it is over. */
bool exec_begin(struct exec_talk *talk);
/* From the client. `last`: of a message; of the input, that it ends. */
void exec_take(struct exec_talk *talk, enum exec_channel channel, struct bytes data, bool last);
/* The client has left, or talks nonsense: ends the program and the connection. */
void exec_hang_up(struct exec_talk *talk);

/* Both answer the request, and leave the talk with the connection. */
void exec_websocket(struct exec_talk *talk);
void exec_spdy(struct exec_talk *talk);

#endif
