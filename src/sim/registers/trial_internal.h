/* Internal state of trials, which simulate the register module on its own. */
#ifndef SHOAL_SIM_REGISTERS_TRIAL_INTERNAL_H
#define SHOAL_SIM_REGISTERS_TRIAL_INTERNAL_H

#include "base/prng.h"
#include "linearizability.h"
#include "register/register.h"
#include "trial.h"

#define TRIAL_NODES_MAX   9
#define TRIAL_CLIENTS_MAX 6
#define TRIAL_KEYS        2 /* A plain register and a lease. */
#define TRIAL_EPOCH_MS    UINT64_C(1760000000000)

enum trial_event_kind {
    TRIAL_MESSAGE, /* Uses `to`, `from` and `payload`. */
    TRIAL_SYNCED,  /* The disk of `to` has synced up to `number`. */
    TRIAL_WAKE,    /* The deadline of `to`. */
    TRIAL_START,   /* `to` boots or restarts. */
    TRIAL_RESUME,  /* A pause ends. */
    TRIAL_CLIENT,  /* Client `number` acts. */
    TRIAL_CRASH,   /* `to` crashes during a sync. */
    TRIAL_FAULT,
};

struct trial_event {
    uint64_t at_us, order;
    enum trial_event_kind kind;
    uint32_t to, from;
    uint64_t incarnation; /* The incarnation of `to`. Stale events are dropped. */
    uint64_t number;
    struct bytes payload; /* Owned. */
};

/* One put or delete. The disk keeps synced keys in the order in which they were first written. */
struct trial_write {
    struct bytes key, payload; /* Owned. An empty payload deletes. */
    uint64_t sequence;
};

struct trial_node {
    uint32_t index;
    uint64_t id;
    uint64_t incarnation;
    struct registers *registers; /* NULL while the node is down. */
    bool paused;
    bool gone;               /* The node should be removed from the voters. */
    int64_t drift_ppm;       /* Drift of its boot clock. */
    uint64_t clock_base_ms;  /* The clock's reading at `clock_since_us`. */
    uint64_t clock_since_us; /* When power last returned. */
    uint64_t disk_busy_us, wake_us, persist_sequence;
    struct trial_write *disk; /* Synced writes. */
    size_t disk_count, disk_capacity;
    struct trial_write *unsynced;
    size_t unsynced_count, unsynced_capacity;
    struct trial_event *parked;
    size_t parked_count, parked_capacity;
};

struct trial_client {
    uint32_t index, node;
    uint64_t request; /* The request in progress, or 0. */
    size_t history;   /* Index of its operation in the history. */
    uint32_t key;
    enum register_verb verb;
    char holder[8];
    bool holds_lease; /* The lease lasts until `holds_until_ms` on its node's clock. */
    uint64_t holds_until_ms;
    uint64_t token;
    uint64_t seen_sequence;  /* Last sequence seen of the plain register. */
    uint64_t lease_sequence; /* Sequence of its last grant or renewal. */
};

struct trial {
    struct trial_options options;
    struct trial_result *result;
    struct prng prng;
    uint64_t now_us, orders;
    struct trial_event *heap;
    size_t heap_count, heap_capacity;
    struct trial_node nodes[TRIAL_NODES_MAX];
    uint32_t nodes_count;
    struct trial_client clients[TRIAL_CLIENTS_MAX];
    uint32_t clients_count;
    uint32_t side[TRIAL_NODES_MAX];
    bool one_way;
    uint32_t loss_ppm, duplicate_ppm, late_ppm;
    uint32_t torn_ppm;    /* Probability of a crash during a sync. */
    uint64_t sync_us_max; /* The slowest disk sync. */
    uint64_t think_us;    /* A client's longest pause, which also paces faults. */
    uint32_t fault_rate;  /* From 0 (none) to 3. */
    uint32_t delete_ppm;  /* Share of deletions. 0 also disables the voters' garbage collection. */
    bool quiet;
    struct linear_operation history[TRIAL_KEYS][LINEAR_OPERATIONS_MAX];
    size_t history_count[TRIAL_KEYS];
    /* When clients start using each key, so that the roster can change first. */
    uint64_t key_from_us[TRIAL_KEYS];
    uint64_t token_max;
    uint32_t token_holder; /* The client that got `token_max`. */
    uint64_t requests;
    struct register_member members[TRIAL_NODES_MAX];
    uint32_t acting; /* The node whose step is running. */
    struct wire_arena arena;
    struct register_output output;
};

/* ---- trial.c */
void trial_break(struct trial *trial, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
void trial_trace(const struct trial *trial, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* Takes ownership of the payload. */
void trial_schedule(struct trial *trial, struct trial_event event);

/* ---- trial_node.c */
uint64_t voter_clock_ms(const struct trial *trial, const struct trial_node *node);
/* Returns the virtual time at which the node's clock shows `clock_ms`. */
uint64_t voter_when_us(const struct trial *trial, const struct trial_node *node, uint64_t clock_ms);
void voter_start(struct trial *trial, struct trial_node *node);
/* Crashes the process or, with `power`, the whole host with its clock and clients. */
void voter_crash(struct trial *trial, struct trial_node *node, bool power);
void voter_deliver(struct trial *trial, struct trial_node *node, struct trial_event *event);
void voter_submit(struct trial *trial, struct trial_node *node,
                  const struct register_request *request);
void voter_write(struct trial_node *node, struct bytes key, struct bytes payload);
/* Returns a random clock drift of up to 1%, often the maximum. */
int64_t trial_drift_ppm(struct trial *trial);
void voter_fini(struct trial_node *node);
void voter_output_init(struct trial *trial);

/* ---- trial_client.c */
void client_act(struct trial *trial, struct trial_client *client);
/* Reads a key after the faults have ended, which must succeed. */
void client_final_read(struct trial *trial, struct trial_client *client, uint32_t key);
void client_reply(struct trial *trial, const struct register_result *result);
/* Marks the client's request as indeterminate after its node crashed. */
void client_lost(struct trial *trial, struct trial_client *client, bool power);
/* Decides whether a voter deletes an idle register, and adds the deletion to the history. */
bool client_is_obsolete(struct trial *trial, const struct register_idle *idle);
void client_check(struct trial *trial);

#endif
