/* Connections, and the driver of requests. Private to this directory. */
#ifndef SHOAL_API_SERVER_CONNECTION_H
#define SHOAL_API_SERVER_CONNECTION_H

#include "http1/framing.h"
#include "src/api/request/request.h"

/* What a connection is waiting for. See client_limits.c. */
enum phase {
    PHASE_IDLE,     /* Waiting for the next request. */
    PHASE_HEAD,     /* Waiting for the rest of the headers. */
    PHASE_BODY,     /* Waiting for the rest of the body. */
    PHASE_RESPONSE, /* Waiting for the server's response. */
};

struct api_connection {
    LIST_ENTRY(api_connection) link;
    struct api *api;
    struct api_transport transport;
    struct api_client client;
    enum phase phase;
    struct api_request *request; /* From the end of its headers to the end of its response. */
    struct http1_framing body;   /* Of the request. */
    bool has_sent_head;          /* Of the response. */
    struct buf input;            /* Received, and not parsed yet. */
    bool skips_body;             /* Of a denied request. The connection closes after it. */
    bool is_paused, closing;
    /* Of the latest request. See `access_tenant`. */
    bool is_authenticated;
    uint64_t tenant;
    uint64_t received_bytes, written_bytes;
    /* When the client last made progress, and how many bytes had been transferred by then. */
    boot_ms_t checked_boot_ms;
    uint64_t checked_bytes;
};

/* ---- input.c */
/* Parses buffered input, unless a request is being handled. */
void input_parse(struct api_connection *connection);
/* Fails the request that is being received, and ignores all further input. */
void input_reject(struct api_connection *connection, int status, const char *reason,
                  const char *message);

/* ---- output.c */
/* Sends data to the client. All output goes through this function. */
void output_send(struct api_connection *connection, struct bytes data);
/* Sends what the connection's request has produced since the last call. */
void output_flush(struct api_connection *connection);
/* Closes the connection after the client has read its output. */
void output_close(struct api_connection *connection);

/* ---- driver.c */
/* Releases all that a request holds, whether or not it has a response, and frees it. */
void driver_end(struct api_request *request);
/* Returns true if further input is for the request, and not the start of the next one. */
bool driver_takes_input(const struct api_request *request);
void driver_input(struct api_request *request, struct bytes data);
/* Runs the timers of requests, and checks their credentials again. */
boot_ms_t driver_deadline(const struct api *api);
void driver_tick(struct api *api);

/* ---- client_limits.c */
void limits_enter(struct api_connection *connection, enum phase phase);
/* Counts output that is about to be written. */
void limits_count_output(struct api_connection *connection, size_t size_bytes);
/* Returns the time by which the client must make progress, or BOOT_MS_NEVER if the server is not
 * waiting for the client. */
boot_ms_t limits_due(const struct api_connection *connection);
/* Returns true if the client missed its deadline. */
bool limits_expired(struct api_connection *connection);
/* Returns NULL unless all connections together use too much memory. Then returns the largest one of
 * the tenant that uses the most. */
struct api_connection *limits_largest_connection(struct api *api);
/* Counts a new request. Returns why it exceeds the limits of its user or tenant, or NULL.
 * O(connections). */
const char *limits_admit(const struct api_connection *connection);

/* ---- connections.c */
/* Times out clients that make no progress. */
boot_ms_t connections_deadline(const struct api *api);
void connections_tick(struct api *api);

#endif
