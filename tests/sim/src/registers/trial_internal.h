/* Internal state of trials, which simulate the register module on its own. */
#ifndef SHOAL_SIM_REGISTERS_TRIAL_INTERNAL_H
#define SHOAL_SIM_REGISTERS_TRIAL_INTERNAL_H

#include "base/prng.h"
#include "register/register.h"
#include "tests/sim/src/registers/linearizability.h"
#include "tests/sim/src/registers/trial.h"

#define TRIAL_NODES_MAX   9
#define TRIAL_CLIENTS_MAX 6
#define TRIAL_KEYS        2 /* A plain register and a lease. */
#define TRIAL_EPOCH_MS    UINT64_C(1760000000000)

enum trial_event_kind {
    TRIAL_MESSAGE, /* Uses `to`, `from` and `payload`. */
    TRIAL_SYNCED,  /* Node `to` has synced its writes up to `number`. */
    TRIAL_WAKE,    /* The timer of node `to` expires. */
    TRIAL_START,   /* Node `to` boots or restarts. */
    TRIAL_RESUME,  /* A paused node resumes. */
    TRIAL_CLIENT,  /* Client `number` sends its next request. */
    TRIAL_CRASH,   /* Node `to` crashes during a disk sync. */
    TRIAL_FAULT,
};

struct trial_event {
    uint64_t at_us, order;
    enum trial_event_kind kind;
    uint32_t to, from;
    /* The event is dropped if node `to` has restarted since this incarnation. */
    uint64_t incarnation;
    uint64_t number;
    struct bytes payload; /* Owned. */
};

/* One put or delete. The disk keeps synced keys in the order in which they were first written. */
struct trial_write {
    struct bytes key, payload; /* Both are owned. An empty payload deletes the key. */
    uint64_t sequence;
};

struct trial_node {
    uint32_t index;
    uint64_t id;
    uint64_t incarnation;
    struct registers *registers; /* NULL while the node is down. */
    bool paused;
    bool gone;               /* The node should be removed from the voters. */
    int64_t drift_ppm;       /* Drift of the node's boot clock. */
    uint64_t clock_base_ms;  /* The clock's reading at `clock_since_us`. */
    uint64_t clock_since_us; /* Virtual time of the last power-on. */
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
    size_t history;   /* Index of the client's current operation in the history. */
    uint32_t key;
    enum register_verb verb;
    char holder[8];
    bool holds_lease; /* Held until the client's node clock reaches `holds_until_ms`. */
    uint64_t holds_until_ms;
    uint64_t token;
    uint64_t seen_sequence;  /* Last sequence that the client saw in the plain register. */
    uint64_t lease_sequence; /* Sequence of the client's last lease grant or renewal. */
    uint32_t duration_ms;    /* Of that grant. */
    struct wire_chosen_ballot ballot;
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
    uint64_t sync_us_max; /* Maximum duration of a disk sync. */
    uint64_t think_us;    /* Maximum client think time. Also paces the faults. */
    uint32_t fault_rate;  /* Fault intensity, from 0 (none) to 3. */
    uint32_t delete_ppm;  /* Deletions per million requests. 0 also disables garbage collection. */
    bool quiet;
    struct linear_operation history[TRIAL_KEYS][LINEAR_OPERATIONS_MAX];
    size_t history_count[TRIAL_KEYS];
    /* Time at which clients start using each key. The delay lets the voter roster change first. */
    uint64_t key_from_us[TRIAL_KEYS];
    uint64_t token_max;
    uint32_t token_holder; /* The client that was granted fencing token `token_max`. */
    uint64_t requests;
    struct register_member members[TRIAL_NODES_MAX];
    uint32_t acting; /* Index of the node that is handling an event. */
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
/* Crashes the node's process. If `power` is set, the host loses power, which also resets its clock
 * and clients. */
void voter_crash(struct trial *trial, struct trial_node *node, bool power);
void voter_deliver(struct trial *trial, struct trial_node *node, struct trial_event *event);
void voter_submit(struct trial *trial, struct trial_node *node,
                  const struct register_request *request);
void voter_write(struct trial_node *node, struct bytes key, struct bytes payload);
/* Returns a random clock drift of up to 1%, biased toward the extremes. */
int64_t trial_drift_ppm(struct trial *trial);
void voter_fini(struct trial_node *node);
void voter_output_init(struct trial *trial);

/* ---- trial_client.c */
void client_act(struct trial *trial, struct trial_client *client);
/* Reads a key after the faults have ended. The read must succeed. */
void client_final_read(struct trial *trial, struct trial_client *client, uint32_t key);
void client_reply(struct trial *trial, const struct register_result *result);
/* Marks the client's request as indeterminate after its node crashed. `power` is true if the node
 * lost power, which also stops the client. */
void client_lost(struct trial *trial, struct trial_client *client, bool power);
/* Decides whether a voter deletes an idle register, and adds the deletion to the history. */
bool client_is_obsolete(struct trial *trial, const struct register_idle *idle);
void client_check(struct trial *trial);

#endif
