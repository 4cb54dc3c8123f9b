/* An encrypted TCP connection: connect or accept, handshake, chunk transfer and close. A handler
 * interprets the chunks (message.c, tunnel.c). */
#ifndef SHOAL_TRANSPORT_CONNECTION_H
#define SHOAL_TRANSPORT_CONNECTION_H

#include <stddef.h>
#include <stdint.h>
#include <sys/queue.h>
#include <uv.h>

#include "base/address.h"
#include "base/buf.h"
#include "base/error.h"
#include "seal/handshake.h"
#include "seal/stream.h"
#include "seal/verdict.h"

struct net;
struct connection;

/* These callbacks run only from the event loop, and may close the connection. */
struct connection_handler {
    void (*on_open)(struct connection *connection);
    void (*on_chunk)(struct connection *connection, enum seal_chunk chunk, struct bytes plain);
    void (*on_written)(struct connection *connection);
    /* Called when the `connection_set_timer` timer fires on an open connection. */
    void (*on_timer)(struct connection *connection);
    /* The final callback, which must free `user_data`. `error` is NULL for a local or clean close.
     * If `silent` is set, the owner must not be notified. */
    void (*on_end)(struct connection *connection, const struct error *error, bool silent);
};

enum connection_state {
    CONNECTION_CONNECTING,
    CONNECTION_HANDSHAKE,
    CONNECTION_OPEN,
    CONNECTION_CLOSED, /* Freed once its handles have closed. */
};

/* Invariant: `handshake` is set if and only if the state is CONNECTION_HANDSHAKE. Unless reading is
 * paused or `is_opening` is set, `in` holds less than one frame. */
struct connection {
    TAILQ_ENTRY(connection) entry;
    struct net *net;
    enum connection_state state;
    bool outgoing;
    bool paused;
    bool fin_sent;
    bool fin_received;
    uint8_t handles_count;
    uint64_t expected_id; /* Outgoing only; 0 accepts any node. */
    uint8_t key_id;       /* Outgoing only; 0 selects the primary key. */
    struct address address;
    /* Valid once open. On outgoing connections, `peer.purpose` is set from the start. */
    struct seal_peer peer;
    struct seal_handshake *handshake;
    size_t ignored_bytes; /* What remains of the hello of a caller (accept.c). */
    struct seal_stream stream;
    struct buf in;
    size_t queued_bytes; /* Bytes that the kernel has not accepted yet. */
    /* See connection_bulk.c. */
    uint64_t carried_bytes; /* The total of both directions. */
    bool is_sealing;        /* A thread owns `stream.out`. */
    bool is_opening;        /* A thread owns `stream.in`, `in` and `opened_bytes`. */
    struct buf unsealed;    /* What was written while `is_sealing` was set. */
    size_t opened_bytes;    /* The frames at the start of `in` that are already decrypted. */
    uint64_t last_active_ms;
    uv_tcp_t tcp;
    uv_timer_t timer;
    uv_connect_t connect;
    struct error pending; /* A failure to report from the event loop. */
    const struct connection_handler
        *handler; /* NULL until an accepted connection's purpose is known. */
    void *user_data;
};

/* Starts connecting. `key_id` 0 selects the primary key, and `purpose` selects the handler.
 * Failures are reported through `on_end`. The caller must call `net_check_capacity` first. */
struct connection *connection_connect(struct net *net, uint64_t to_id,
                                      const struct address *address, enum seal_purpose purpose,
                                      uint8_t key_id, void *user_data);

/* Encrypts `data` and queues it in chunks. The final chunk has the type `last`. The connection must
 * be open. */
void connection_write(struct connection *connection, struct bytes data, enum seal_chunk last);
/* If both directions have finished and all data is written, closes the connection and returns
 * true. */
bool connection_finish(struct connection *connection);
/* Closes the connection immediately. `error` may be NULL. */
void connection_end(struct connection *connection, const struct error *error, bool silent);
/* Closes the connection later, from the event loop, with the error "WHAT ADDRESS:
 * strerror(errnum)". Use this for failures inside a public function. */
void connection_fail_soon(struct connection *connection, int errnum, const char *what);
/* Closes the connection and counts the verdict. */
void connection_reject(struct connection *connection, enum seal_verdict verdict);
void connection_pause(struct connection *connection);
/* Resumes reading on a later event loop iteration. */
void connection_resume(struct connection *connection);
/* Reads and discards input until both directions have finished. Input that was buffered during a
 * pause is handled when more input arrives. */
void connection_discard(struct connection *connection);
/* Schedules one call of `on_timer`. Do not combine this with pause and resume, which use the same
 * timer. */
void connection_set_timer(struct connection *connection, uint64_t timeout_ms);

#endif
