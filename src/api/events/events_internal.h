/* The state and the internal interfaces of the Event backend. */
#ifndef SHOAL_API_EVENTS_EVENTS_INTERNAL_H
#define SHOAL_API_EVENTS_EVENTS_INTERNAL_H

#include "api/peer_target.h"
#include "src/api/events/event_store.h"
#include "src/api/events/events.h"

#define HOLDERS_MAX 2
/* How long a first request waits for other nodes. */
#define EXCHANGE_TIMEOUT_MS 2000

/* The nodes that hold a namespace's Events. The first is the coordinator. */
struct holders {
    uint64_t nodes[HOLDERS_MAX];
    size_t count;
    bool has_self;
    size_t members_count; /* The live members from which the holders were chosen. */
    uint64_t identity;    /* Changes if a holder is replaced or restarts. Always above 1. */
};

struct events {
    struct api *api;
    struct event_ring *ring;
    struct event_store store;
    LIST_HEAD(, exchange) exchanges;
    bool closing; /* No exchange may begin. */
    /* The delivery in progress, if `delivering` is not empty. */
    char delivering[MODEL_NAMESPACE_CHARS_MAX + 1];
    uint64_t delivering_identity;
    boot_ms_t delivering_since_boot_ms;
    boot_ms_t deliver_boot_ms, sweep_boot_ms;
    unsigned batch_halvings; /* A full batch may never cross a slow link in time. */
};

/* ---- replication.c */
struct holders holders_of(struct api *api, const char *namespace_name);
/* Stores an Event here, and schedules its delivery. `delivered_to` is the identity of the holders
 * that the sender has given it to, or 0. */
void events_keep(struct events *events, const struct text_object *event, uint64_t delivered_to);

/* ---- holder.c: operations on this node's store */
struct held_query {
    const char *namespace_name; /* "" for all. */
    const char *name;           /* NULL for all. */
    uint64_t within_ms;         /* If not 0, selects the Events that arrived here that recently. */
    size_t bytes_max;           /* Shared equally by the namespaces; the newest Events are kept. */
};
/* Merges the selected Events and tombstones into `ret_events`. */
void held_select(struct events *events, const struct held_query *query,
                 struct text_table *ret_events);
/* Decides a write as the coordinator. Puts the result into `ret_events`, or, with ERROR_EXISTS, the
 * version that prevents it. */
enum error_code held_put(struct events *events, const struct backend_write *write,
                         struct text_table *ret_events);
/* Returns true if the Event has expired or its namespace was deleted. */
bool held_is_obsolete(struct events *events, const char *namespace_name,
                      const struct text_entry *entry);

/* ---- peer_queries.c: requests to other nodes */
#define EVENT_RECORDS_TYPE "application/vnd.shoal.events"
void event_record_write(const struct text_object *event, struct buf *text);
struct event_reader {
    struct bytes rest;
    struct buf strings; /* Of the last record. The caller frees it. */
};
/* Reads the next record, which is valid until the next call. Returns false at the end, or if it is
 * malformed. Does not check the key. */
bool event_record_read(struct event_reader *reader, struct text_object *ret_event);
/* Merges the records in `text` into `ret_events`, unless that is NULL. Returns false if one is
 * malformed. */
bool event_records_read(struct bytes text, struct text_table *ret_events);

struct exchange_result {
    struct text_table *events; /* The merged Events of all responses. */
    size_t failures_count;     /* Nodes that did not respond with 200 or 409 in time. */
    bool conflict;             /* A node responded with 409. */
};
typedef void (*exchange_done)(void *user, const struct exchange_result *result);

/* Begins a set of requests. The caller adds them and then runs them. */
struct exchange *exchange_new(struct events *events, const char *method, struct bytes body);
/* Returns the table that the responses are merged into. */
struct text_table *exchange_events(struct exchange *exchange);
/* Adds a request. Takes ownership of `target`. */
void exchange_add(struct exchange *exchange, uint64_t node, struct peer_target target);
/* Sends the requests. Calls `done`, at once if there are none, and then frees the exchange. */
void exchange_run(struct exchange *exchange, uint64_t timeout_ms, exchange_done done, void *user);
/* Calls `done` with an empty result after a delay. */
void exchanges_pause(struct events *events, uint64_t delay_ms, exchange_done done, void *user);
void exchanges_tick(struct events *events);
boot_ms_t exchanges_deadline(const struct events *events);
/* Fails the remaining exchanges. The agent has already closed their tunnels. */
void exchanges_abandon(struct events *events);

#endif
