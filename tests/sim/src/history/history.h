/* The `--history` mode (invariant 179). Clients on all nodes record their requests while faults
 * follow each other, and the final state must contain every write that was guaranteed. */
#ifndef SHOAL_SIM_HISTORY_H
#define SHOAL_SIM_HISTORY_H

#include "tests/sim/src/workloads/http_client.h"

#define HISTORY_PATH    "/apis/example.com/v1/namespaces/default/registers"
#define HISTORY_CLIENTS 3 /* Per node. */
/* Names below this number are updated, deleted and created again. The others are created once. */
#define HISTORY_SHARED_NAMES 8
#define HISTORY_UID_BYTES    37

enum history_verb {
    HISTORY_CREATE,
    HISTORY_UPDATE,
    HISTORY_UPDATE_STATUS,
    HISTORY_DELETE,
    HISTORY_APPLY,
    HISTORY_VERBS_COUNT
};

/* What a client has read. The spec and the status each hold the number of their last write. */
struct history_state {
    char uid[HISTORY_UID_BYTES]; /* Empty if there was no object. */
    uint32_t spec, status;       /* 0 if no write has set the field. */
};

/* One write. Its number is its index plus one. */
struct history_write {
    enum history_verb verb;
    uint32_t name, node;
    struct history_state base; /* For an acknowledged creation, the UID is the new one. */
    bool waits_for_majority;
    int status; /* 0 if there was no response. */
    /* Its node was not clearly on the side of the majority at some time during the request. */
    bool was_cut_off;
    bool was_away;       /* At some time during the request, its client `is_away`. */
    bool spans_fault;    /* A fault began during the request. */
    bool spans_takeover; /* It was in progress when the only voter was lost. */
    bool has_rejoined;   /* At the response, the partition had ended, and its node had noticed. */
    bool must_fail;      /* It was sent long after its node had lost the majority. */
};

struct history_client {
    struct sim_http http;
    struct sim_node *node;
    uint64_t next_ms;
    uint32_t name, raced_name;
    bool is_away;       /* Its node was down or cut off, and has not seen the majority since. */
    uint64_t absent_ms; /* When its node, or the other one of two, was last unavailable. */
    bool is_reading;
    uint32_t write; /* The number of the write in progress, or 0. */
};

struct history {
    struct sim *sim;
    struct prng prng;
    uint64_t begin_ms;
    uint32_t joined_count; /* The other nodes have not started yet. */
    struct history_client *clients;
    struct history_write *writes;
    size_t writes_count, writes_capacity;
    uint64_t partition_ms; /* When the current partition began, or 0. */
    bool is_partial;       /* No side is the majority, as when some traffic crosses it. */
    bool is_stopping;
};

/* ---- history_clients.c */

/* Lets the clients act. Returns true if none is waiting for a response. */
bool history_tick(struct history *history);
/* Call this after a fault has begun. */
void history_note_fault(struct history *history);
/* Returns true if the node must reject conditional writes by now. */
bool history_must_reject(const struct history *history, const struct sim_node *node);
/* Reads the fields of an object, which may be NULL. */
struct history_state history_state_of(const json_t *object);

/* ---- history_check.c */

/* Compares the writes with the state of a converged cluster. */
void history_check(struct history *history);

/* ---- history_faults.c */

void history_run(struct sim *sim);

#endif
