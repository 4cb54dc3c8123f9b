/* Internal state and interfaces of the register module. */
#ifndef SHOAL_REGISTER_INTERNAL_H
#define SHOAL_REGISTER_INTERNAL_H

#include "base/bytes.h"
#include "base/prng.h"
#include "base/tree.h"
#include "register/register.h"

/* Maximum size of an encoded value, including fields from newer releases. */
#define VALUE_BYTES_MAX (1024 + WIRE_LEASE_OBJECT_BYTES_MAX)
/* Maximum responses waiting for the disk. Further requests are dropped like lost packets. */
#define WAITING_MAX 4096
/* The size limit of one list page. */
#define PAGE_BYTES_MAX 65536
/* The first round timeout, which covers a WAN round trip and PENDING_MS. Retries wait longer. */
#define ROUND_MS 500
/* An acceptor reports a response that waits for its disk after PENDING_MS, and then periodically. A
 * proposer waits for two more reports. */
#define PENDING_MS        200
#define PENDING_PERIOD_MS 1000
#define PENDING_WAIT_MS   (2 * PENDING_PERIOD_MS + ROUND_MS)
/* Randomized exponential backoff after a conflict, so that one competing proposer can finish both
 * rounds. */
#define BACKOFF_MS     10
#define BACKOFF_MS_MAX 640
/* How often the roster is checked. It changes only if two checks in a row propose the same
 * voters. */
#define DRIVER_PERIOD_MS 1000
#define DRIVER_CHECK_MS  5000  /* Check interval while no change is needed. */
#define DRIVER_IDLE_MS   60000 /* Check interval on a node that is not a voter. */
/* Timeout of a roster change, after which the old voters are restored. */
#define JOINT_MS_MAX 60000
#define COPIES_MAX   16
/* Intervals for querying a random member's roster: fast while no roster is known, then slow. */
#define QUERY_FAST_MS 500
#define QUERY_SLOW_MS 10000
/* How long background checks may wait to share a wakeup with other work, such as probes. */
#define TIMER_SLACK_MS 3000
/* For this long after its start, a node without peers queries the first one that appears. */
#define QUERY_EAGER_MS 30000
/* An epoch's ballot counters start at epoch << `EPOCH_SHIFT` (proto/registers.md 3.1). */
#define EPOCH_SHIFT 40

struct ballot {
    uint64_t counter, node; /* A counter of 0 means no ballot. */
};

static inline int ballot_compare(const struct ballot *a, const struct ballot *b)
{
    if (a->counter != b->counter)
        return a->counter < b->counter ? -1 : 1;
    return a->node < b->node ? -1 : a->node > b->node;
}

static inline struct ballot ballot_of(const struct wire_ballot *wire)
{
    return (struct ballot){.counter = wire->counter, .node = wire->node};
}

static inline struct ballot ballot_of_known(const struct wire_chosen_ballot *known)
{
    return (struct ballot){.counter = known->counter, .node = known->node};
}

static inline struct wire_ballot ballot_to_wire(const struct ballot *ballot)
{
    return (struct wire_ballot){.counter = ballot->counter, .node = ballot->node};
}

/* A value with neither a body nor a lease records a deletion (proto/registers.md 6.1). */
static inline bool is_tombstone(const struct wire_register_value *value)
{
    return !value->has_lease && value->body.size_bytes == 0;
}

/* An acceptor's state for one register. Invariant: `accepted` <= `promised`, and `value_bytes` > 0
 * exactly if a value was accepted. */
struct record {
    RB_ENTRY(record) link;
    struct bytes key; /* Owned. */
    struct ballot promised, accepted;
    uint8_t *value; /* The encoded `wire_register_value`; owned. */
    size_t value_bytes;
    /* When the value was first accepted; for a restored record, when this process started. */
    boot_ms_t since_boot_ms;
    boot_ms_t promised_boot_ms; /* When it last promised a ballot, or was restored. */
    uint64_t sequence;          /* Disk sequence number of the record's last write. */

    /* Extensions (proto/registers.md 5.5). Only `contended` is on disk. It is the highest promised
     * ballot whose proposer may be taking over the lease. Extensions of lower ballots are refused.
     */
    struct ballot contended;
    boot_ms_t extended_boot_ms, extended_until_boot_ms;
    uint64_t copied_epoch; /* `extended_boot_ms` covers all voters of the epochs before this one. */
};
RB_HEAD(records, record);

struct waiting {
    uint64_t sequence; /* Disk sequence number that must be durable before the message is sent. */
    uint64_t to, operation;
    struct bytes payload; /* Owned. */
};

/* ---- proposer.c */
enum internal_verb {
    VERB_COPY = REGISTER_LIST + 1, /* Copies the newest value to the old and new voters. */
    VERB_DECIDE,                   /* Decides the next roster, given in `body`. */
    VERB_KEYS,                     /* Lists all keys except the roster's, for a roster change. */
    /* The collector's `REGISTER_DELETE`. Deletes only the value that matches `sequence` and
     * `token`. */
    VERB_EXPIRE,
    VERB_COLLECT, /* Writes a tombstone to every voter, and then frees the register. */
};

enum phase {
    PHASE_WAITING, /* Waiting for a roster, or backing off after a conflict. */
    PHASE_READING, /* Reading without a ballot. */
    PHASE_PREPARING,
    PHASE_ACCEPTING,
    PHASE_LISTING,
    PHASE_EXTENDING,
};

struct listing;

struct operation {
    uint64_t id; /* Identifies the operation in messages and written values. */
    uint64_t request;
    int verb;                               /* enum register_verb or enum internal_verb */
    struct bytes key, body, holder, object; /* Owned. */
    bool overrides;
    uint64_t token;
    uint32_t duration_ms;
    bool check_sequence;
    uint64_t sequence;
    uint64_t age_ms_min;
    bool preserves_lease, joins;
    bool is_extensible;              /* A lease on the key may be extended. */
    struct wire_chosen_ballot known; /* The request's `ballot`. */

    uint32_t timeout_ms;
    boot_ms_t start_boot_ms, give_up_boot_ms, due_boot_ms;
    uint32_t attempts;
    enum phase phase;
    bool needs_ballot; /* The read without a ballot did not settle the operation. */
    bool contends;     /* The ballot ends the extensions of a lease, so that it can be replaced. */
    bool has_floor;    /* An acceptor has freed records before, possibly this key's. */
    bool full;         /* An acceptor has reached its register limit. */
    bool uncertain;    /* The operation has proposed its own value, which may have been accepted. */
    uint64_t base_sequence; /* Sequence of the value that the operation tried to replace, or 0. */

    /* State of the current attempt. */
    uint64_t epoch;
    struct ballot ballot;
    struct register_quorum quorum;
    uint32_t responded, rejected, roster_sent;
    uint32_t pending; /* The targets that have just reported waiting for their disks. */
    uint64_t slow_ms; /* How long the last slow round has waited for disks; 0 if none was slow. */
    boot_ms_t sent_boot_ms;
    uint32_t uniform;       /* The targets whose accepted ballot is `best`. */
    uint32_t responses_max; /* The highest response count of any attempt, for the error message. */
    struct ballot best;
    /* The value accepted at ballot `best`; later, the value to propose. */
    uint8_t value[VALUE_BYTES_MAX];
    size_t value_bytes;
    uint8_t users[REGISTER_BODY_BYTES_MAX]; /* Space for the next body of a joined lease. */
    /* The time since the value at ballot `best` was written, ignoring extensions. */
    uint64_t written_age_ms;
    /* For each target that has responded, the time since it last confirmed an extension. */
    uint64_t extended_ages_ms[ROSTER_TARGETS_MAX];
    uint64_t age_ms;               /* The result of `attempt_age_ms`. */
    enum register_outcome outcome; /* The outcome to report once the proposal is accepted. */
    struct listing *listing;
};

/* ---- roster_change_steps.c */
enum driver_phase { DRIVER_IDLE, DRIVER_LISTING, DRIVER_COPYING, DRIVER_DECIDING };

struct driver {
    boot_ms_t due_boot_ms;
    bool idle; /* The last check found nothing to do. */
    enum driver_phase phase;
    uint64_t epoch; /* The epoch being worked on. */
    boot_ms_t joint_since_boot_ms;
    uint64_t planned[ROSTER_VOTERS_MAX]; /* The voters that the previous check proposed. */
    size_t planned_count;
    struct bytes *keys; /* Owned. */
    size_t keys_count, keys_capacity, keys_next;
    size_t copies; /* Copies in progress. */
    bool failed;
};

/* ---- garbage_collection.c */
struct collector {
    boot_ms_t due_boot_ms;
    struct bytes cursor;     /* The last key examined in this pass; owned. Empty between passes. */
    size_t operations_count; /* Expirations and collections in progress. */
};

struct registers {
    struct registers_config config;
    struct prng prng;
    struct instant now;
    struct register_output *output; /* Valid only during a call into this module. */
    struct wire_arena arena;
    struct buf inbox; /* Messages to this node. */
    bool started;

    struct register_roster roster;
    uint64_t roster_sequence;
    bool roster_notified; /* `roster_changed` has been called for this roster. */
    bool roster_foreign;
    boot_ms_t start_boot_ms;
    /* When this node started or the voters last changed. It may have missed earlier extensions. */
    boot_ms_t roster_boot_ms;
    boot_ms_t query_due_boot_ms;

    struct records records;
    size_t records_count, pool_counts[REGISTER_POOLS_COUNT];
    /* For keys without a record, ballots up to this counter are rejected. Such a key may have had a
     * record that was freed, and the floor takes the place of that record's promise. */
    uint64_t floor;
    struct waiting *waiting;
    size_t waiting_count, waiting_capacity;
    bool has_faulty_disk, abstains;
    bool has_lost_votes, is_loss_accepted;
    /* After this node's disk has lost votes: the epoch of a roster change that this process
     * proposed, and that therefore began after the loss. The node may vote again once all registers
     * have been copied in that epoch or a later one. 0 if there is none. */
    uint64_t fresh_epoch;
    boot_ms_t pending_due_boot_ms; /* When `waiting` is next reported, unless it is empty. */
    uint64_t persisted_sequence;

    struct operation *operations[REGISTER_OPERATIONS_MAX];
    size_t operations_count;
    uint64_t counter_seen; /* The largest ballot counter seen or issued. */
    struct driver driver;
    struct collector collector;
    struct registers_stats stats;
};

struct bytes bytes_copy(struct bytes bytes);
void bytes_free(struct bytes bytes);

/* ---- register.c */
/* Sends a message. Messages to this node wait in the inbox until the current call ends. */
void send_now(struct registers *registers, uint64_t to, const struct buf *payload);
void send_when_persisted(struct registers *registers, uint64_t to, uint64_t operation,
                         uint64_t sequence, struct buf *payload);
void note_counter(struct registers *registers, uint64_t counter);

/* ---- acceptor.c */
void acceptor_prepare(struct registers *registers, uint64_t from,
                      const struct wire_register_prepare *prepare);
void acceptor_accept(struct registers *registers, uint64_t from,
                     const struct wire_register_accept *accept);
void acceptor_extend(struct registers *registers, uint64_t from,
                     const struct wire_register_extend *extend);
void acceptor_list(struct registers *registers, uint64_t from,
                   const struct wire_register_list *list);
void acceptor_forget(struct registers *registers, const struct wire_register_forget *forget);

/* ---- records.c */
bool is_roster_key(struct bytes key);
struct record *acceptor_find(struct registers *registers, struct bytes key);
/* Returns the first record after `key`, or NULL. */
struct record *acceptor_after(struct registers *registers, struct bytes key);
struct record *acceptor_next(struct record *record);
struct record *acceptor_add(struct registers *registers, struct bytes key);
/* The first returns true if the key's pool has capacity. The second returns true if the key's
 * namespace is within its share. */
bool records_have_capacity(const struct registers *registers, struct bytes key);
bool records_within_share(struct registers *registers, struct bytes key);
/* The result points into the record and the arena. */
struct wire_register_record record_to_wire(const struct record *record, struct wire_arena *arena);
void record_set_value(struct record *record, const struct wire_register_value *value);
void record_persist(struct registers *registers, struct record *record);
/* Deletes the record. Its promise must outlive it, so the floor, below which all ballots for keys
 * without a record are rejected, is first raised to the promised ballot. */
void record_forget(struct registers *registers, struct record *record);
/* Returns how long this acceptor has extended no lease on the key. `record` may be NULL. */
uint64_t record_extended_age_ms(const struct registers *registers, const struct record *record);
void records_set_floor(struct registers *registers, uint64_t floor);
/* Deletes all roster keys if `roster_keys` is set, and otherwise all other keys. */
void records_erase(struct registers *registers, bool roster_keys);
bool records_restore(struct registers *registers, struct bytes payload);
void records_free(struct registers *registers);
void records_validate(const struct registers *registers);

/* ---- garbage_collection.c */
/* Frees the key's tombstone now, or leaves it to a later pass if that is not possible. */
void collector_collect(struct registers *registers, struct bytes key);
/* Handles the completion of a `VERB_EXPIRE` or `VERB_COLLECT`. */
void collector_done(struct registers *registers, const struct operation *operation,
                    enum register_outcome outcome);
void collector_timer(struct registers *registers);
boot_ms_t collector_deadline(const struct registers *registers);

/* ---- change_function.c: computes an operation's effect on the current value */
enum change {
    CHANGE_WRITE,    /* Write `ret_value`. */
    CHANGE_NOTHING,  /* No change is needed. */
    CHANGE_CONFLICT, /* The precondition failed. */
    CHANGE_BALLOT,   /* Retry with a higher ballot, so that the lease token increases. */
};
/* Returns true if the operation joins a shared lease, and the current value `seen` shows that lease
 * as held by the operation's own holder. */
bool change_joins_holder(const struct operation *operation, const struct wire_register_value *seen);
/* Computes the change. `seen` is the current value, which may be a tombstone or NULL. */
enum change change_decide(struct operation *operation, const struct wire_register_value *seen,
                          uint64_t age_ms, uint64_t writer, wall_ms_t wall_ms,
                          struct wire_register_value *ret_value);

/* ---- attempt.c */
/* Returns true if the operation begins with a read, and takes a ballot only if it has to. A failed
 * condition then costs no disk write, and does not disturb the holder of a lease (5.5). */
bool attempt_reads_first(const struct operation *operation);
enum wire_register_intent attempt_intent(const struct operation *operation);
/* Returns true if the operation's write may take a lease from its holder. */
bool attempt_must_contend(const struct operation *operation,
                          const struct wire_register_value *seen);
/* Decodes the newest value that an acceptor has reported. Returns NULL if there is none. */
const struct wire_register_value *attempt_best_value(struct registers *registers,
                                                     const struct operation *operation,
                                                     struct wire_register_value *storage);
bool attempt_finds_own(const struct registers *registers, const struct operation *operation,
                       const struct wire_register_value *seen);
/* Returns true if the outcome is unknown: an earlier attempt may have succeeded, and its value may
 * since have been replaced or deleted (3.4). */
bool attempt_is_overtaken(const struct operation *operation,
                          const struct wire_register_value *seen);
void attempt_note_value(struct operation *operation, uint32_t bit,
                        const struct wire_register_promise *promise);
/* Returns the highest age of the best value that any quorum among the responses proves (5.5). */
uint64_t attempt_age_ms(const struct operation *operation);
/* Returns true if the responses so far do not prove that a lease has expired, but the missing ones
 * still could. */
bool attempt_may_prove_expiry(struct registers *registers, const struct operation *operation);
/* Returns true if no quorum has reported the newest value yet, but the missing responses could
 * still complete one. The value would then not have to be written back. */
bool attempt_may_become_uniform(const struct operation *operation);

/* ---- proposer.c */
/* Creates an operation with copies of `key` and `body`. Returns NULL if there are too many. */
struct operation *operation_new(struct registers *registers, int verb, struct bytes key,
                                struct bytes body, uint32_t timeout_ms);
void operation_begin(struct registers *registers, struct operation *operation);
/* Reports the outcome to the requester, driver or collector, and frees the operation. */
void operation_finish(struct registers *registers, struct operation *operation,
                      enum register_outcome outcome);
void operation_free(struct operation *operation);
struct operation *operation_find(struct registers *registers, uint64_t id);
/* Sends the current phase's request to `target`, optionally preceded by the roster. */
void operation_send(struct registers *registers, struct operation *operation, uint64_t target,
                    bool with_roster);
void proposer_promise(struct registers *registers, uint64_t from,
                      const struct wire_register_promise *promise);
void proposer_accepted(struct registers *registers, uint64_t from,
                       const struct wire_register_accepted *accepted);
void proposer_rejected(struct registers *registers, uint64_t from,
                       const struct wire_register_reject *reject);
void proposer_pending(struct registers *registers, uint64_t from,
                      const struct wire_register_pending *pending);
void proposer_timer(struct registers *registers);
/* After a roster change, fails the operations that belong to the old epoch and restarts the
 * rest. */
void proposer_restart(struct registers *registers);

/* ---- result.c */
void report(struct registers *registers, const struct operation *operation,
            enum register_outcome outcome);

/* ---- listing.c */
void listing_free(struct listing *listing); /* Accepts NULL. */
void listing_begin(struct operation *operation);
void listing_put_request(const struct operation *operation, uint64_t target, struct buf *payload);
void listing_page(struct registers *registers, uint64_t from,
                  const struct wire_register_page *page);
size_t listing_count(const struct listing *listing);
/* Fills `listing_count` records in key order. They point into the listing. */
void listing_records(struct registers *registers, struct listing *listing,
                     struct wire_register_record *ret_records);

/* ---- roster_change_steps.c */
void roster_adopt(struct registers *registers, const struct register_roster *roster);
void roster_bootstrap(struct registers *registers);
void roster_reset(struct registers *registers);
void roster_take_query(struct registers *registers, uint64_t from,
                       const struct wire_roster_query *query);
void roster_timer(struct registers *registers);
boot_ms_t roster_deadline(const struct registers *registers);
/* Returns true once the roster is on disk, after which it may be sent to peers. */
bool roster_is_durable(const struct registers *registers);
void roster_notify(struct registers *registers);
void roster_put(const struct register_roster *roster, struct buf *payload);
/* Handles the completion of one of the driver's operations. */
void driver_done(struct registers *registers, const struct operation *operation,
                 enum register_outcome outcome);
void driver_clear(struct driver *driver);

#endif
