/* Linearizable registers and leases (proto/registers.md). Each key is one CASPaxos instance
 * (Rystsov 2018, arXiv 1802.07000) over a roster of voters, which only its own quorum can change.
 *
 * The module is pure and single-threaded. Each call supplies the time, and randomness comes from
 * the configured seed. Actions go through `struct register_output`, whose callbacks must not
 * reenter the module.
 *
 * Call `registers_new`, `registers_restore` for each record on disk, and `registers_start`. Then
 * call `registers_receive`, `registers_submit`, `registers_persisted` and `registers_reset` in any
 * order, and `registers_timer` by `registers_deadline`. */
#ifndef SHOAL_REGISTER_H
#define SHOAL_REGISTER_H

#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/limit.h"
#include "base/time.h"
#include "register/roster.h"
#include "wire/wire.h"

#define REGISTERS_MAX_DEFAULT     16384
#define REGISTER_KEY_BYTES_MAX    WIRE_REGISTER_RECORD_KEY_BYTES_MAX
#define REGISTER_BODY_BYTES_MAX   WIRE_REGISTER_VALUE_BODY_BYTES_MAX
#define REGISTER_HOLDER_BYTES_MAX WIRE_LEASE_HOLDER_BYTES_MAX
#define REGISTER_OPERATIONS_MAX   256
#define REGISTER_LEASE_MS_MIN     1000
#define REGISTER_LEASE_MS_MAX     600000

/* A repair writes this record if the disk may have lost others (proto/registers.md 4.8). Its value
 * is REGISTER_LOSS_ACCEPTED once an administrator has allowed a reset. */
#define REGISTER_LOSS_KEY           "l"
#define REGISTER_LOSS_ACCEPTED      "accepted"
#define REGISTER_TIMEOUT_MS_DEFAULT 5000
/* An operation that waits only for the voters' disks outlasts its timeout, up to this limit. */
#define REGISTER_SLOW_MS_MAX 30000
/* A register that is never written. Reading it checks that a quorum responds. */
#define REGISTER_PROBE_KEY "probe"

struct registers_config {
    uint64_t node;
    uint64_t seed; /* Random seed. Must be different each time the agent starts. */
    /* Maximum registers per pool on a voter; 0 means `REGISTERS_MAX_DEFAULT`. */
    size_t registers_max;
};

/* Register pools. Each has its own limit, so that Leases cannot use up the registers that workloads
 * need. */
enum register_pool {
    REGISTER_POOL_LEASES, /* API Lease objects, with the prefix "leases/". */
    REGISTER_POOL_SYSTEM, /* All other keys. */
};
#define REGISTER_POOLS_COUNT 2
enum register_pool register_pool_of(struct bytes key);

enum register_verb {
    REGISTER_READ,
    REGISTER_WRITE, /* Requires a nonempty `body`. A compare-and-set if `check_sequence` is set. */
    REGISTER_ACQUIRE, /* Requires `holder` and `duration_ms`. */
    REGISTER_RENEW,   /* Requires `token`. */
    REGISTER_RELEASE, /* Requires `token`. The holder must first stop relying on the lease. */
    /* Renews the lease if `holder` and `duration_ms` match, and otherwise acquires it. An empty
     * `holder` releases it. If there is no lease, creates one only as a compare-and-set. */
    REGISTER_REPLACE,
    /* Deletes the value, including any lease. Fails with a conflict if there is none. */
    REGISTER_DELETE,
    /* Restarts a lease of `duration_ms` without a disk write (proto/registers.md 5.5). Requires the
     * `ballot` of a result that showed the caller as the holder, and a key in REGISTER_POOL_SYSTEM.
     * After a conflict, which has no value, the caller needs a later ballot. */
    REGISTER_EXTEND,
    /* Lists keys with the prefix `key`, which may be empty. Not linearizable as a whole. */
    REGISTER_LIST,
};

struct register_request {
    uint64_t id; /* Request ID; nonzero, and returned in the result. */
    enum register_verb verb;
    /* 1 to `REGISTER_KEY_BYTES_MAX` bytes of UTF-8, not starting with "roster#". */
    struct bytes key;
    struct bytes body;
    struct bytes holder;
    uint64_t token;
    uint32_t duration_ms; /* From `REGISTER_LEASE_MS_MIN` to `REGISTER_LEASE_MS_MAX`. */
    /* Compare-and-set: the current sequence must be `sequence` (0 for no value). */
    bool check_sequence;
    uint64_t sequence;
    /* For `REGISTER_REPLACE` (proto/registers.md 5.4): the Lease object, which may be empty, and
     * whether to take the lease even if it is held. `overrides` requires `check_sequence`. */
    struct bytes object;
    bool overrides;
    /* For `REGISTER_WRITE`: the value must have been neither written nor extended for this long. */
    uint64_t age_ms_min;
    /* For `REGISTER_WRITE`: the holder of a lease writes a value that leaves the lease with it. */
    bool preserves_lease;
    /* The lease lists the nodes that rely on it (proto/registers.md 5.7). `REGISTER_RELEASE` then
     * takes `holder`, and removes this node. `REGISTER_ACQUIRE` writes nothing if this node already
     * has such a lease at a ballot above `ballot`. It then grants no time, but a ballot to extend.
     */
    bool joins;
    struct wire_chosen_ballot ballot;
    uint32_t timeout_ms; /* 0 means `REGISTER_TIMEOUT_MS_DEFAULT`. */
};

enum register_outcome {
    REGISTER_DONE,
    REGISTER_CONFLICT,    /* The precondition failed. `value` is the current value. */
    REGISTER_UNKNOWN,     /* The operation may have taken effect, or may still do so. */
    REGISTER_UNAVAILABLE, /* No quorum responded in time. The operation had no effect. */
    REGISTER_LIMIT,       /* Too many local operations, or too many registers on the voters. */
    REGISTER_INVALID,     /* A request field is out of range. */
};
#define REGISTER_OUTCOMES_COUNT 6
const char *register_outcome_name(enum register_outcome outcome);

/* The result of an operation. Valid only during the callback. */
struct register_result {
    uint64_t id;
    enum register_outcome outcome;
    bool has_value; /* False if the register is empty or its value is unknown. */
    struct wire_register_value value;
    uint64_t age_ms; /* A lower bound on the time since the value was written or extended. */
    struct wire_chosen_ballot ballot; /* A ballot at which a quorum accepted `value`. */
    /* After an acquire, renew or extend, the time until which the holder may rely on the lease. */
    boot_ms_t holds_until_boot_ms;
    const struct wire_register_record
        *records; /* The result of `REGISTER_LIST` in key order, without roster keys. */
    size_t records_count;
    const char *text; /* The error message; "" on success. */
};

/* A register that holds no active lease and is therefore a candidate for deletion. Valid only
 * during the callback. */
struct register_idle {
    struct bytes key;
    const struct wire_register_value *value;
    uint64_t age_ms; /* Time since the value was written, or its lease expired or was released. */
    bool crowded;    /* The register's pool is more than half full. */
};

struct register_output {
    void *context;
    /* Sends one or more complete messages. */
    void (*send)(void *context, uint64_t node, struct bytes payload);
    /* Reports that `node` has not responded within a round. May be NULL. */
    void (*overdue)(void *context, uint64_t node);
    /* Writes a key, or deletes it if `payload` is empty. Returns an increasing sequence number,
     * which `registers_persisted` later confirms. */
    uint64_t (*persist)(void *context, struct bytes key, struct bytes payload);
    void (*reply)(void *context, const struct register_result *result);
    /* Reports a new roster to broadcast. If `foreign`, it comes from a separately founded cluster;
     * this cluster's earlier writes are then lost, and users must be warned (proto/registers.md
     * 4.5). */
    void (*roster_changed)(void *context, const struct register_roster *roster, bool foreign);
    /* Returns a random live peer, or 0 if there is none. */
    uint64_t (*peer)(void *context);
    /* Returns the members in node ID order, valid until the next call. */
    const struct register_member *(*members)(void *context, size_t *ret_count);
    /* Returns true to delete the register if it still has this value (proto/registers.md 6.5). If
     * NULL, nothing is deleted. */
    bool (*is_obsolete)(void *context, const struct register_idle *idle);
};

struct registers;

struct registers *registers_new(const struct registers_config *config);
void registers_free(struct registers *registers); /* Accepts NULL. */
/* Loads a record from disk. Returns false if it is malformed or breaks an invariant. */
bool registers_restore(struct registers *registers, struct instant now, struct bytes key,
                       struct bytes payload);
/* Starts the module. If `alone` is set and no roster was restored, this node becomes the only
 * voter. */
void registers_start(struct registers *registers, struct instant now, bool alone,
                     struct register_output *output);

/* Handles a register message from an authenticated peer. Returns false if it is invalid or of
 * another type. O(log n), but O(size) for a page and O(operations) for a new roster. */
bool registers_receive(struct registers *registers, struct instant now, uint64_t from,
                       const struct wire_message *message, struct register_output *output);
/* Starts an operation. `reply` is always called, possibly before this returns. */
void registers_submit(struct registers *registers, struct instant now,
                      const struct register_request *request, struct register_output *output);
void registers_persisted(struct registers *registers, struct instant now, uint64_t sequence,
                         struct register_output *output);
/* Does any work that is due. It is cheap enough to call after every event, so that background
 * checks need no wakeups. O(operations). */
void registers_timer(struct registers *registers, struct instant now,
                     struct register_output *output);
/* Returns the latest time to call `registers_timer`, or `BOOT_MS_NEVER` before
 * `registers_start`. */
boot_ms_t registers_deadline(const struct registers *registers);
/* Makes this node the only voter, with the data that it has, after an operator declared the others
 * lost (proto/registers.md 4.6). */
void registers_reset(struct registers *registers, struct instant now,
                     struct register_output *output);

/* Makes the next `registers_timer` check whether the voters must change, unless a check is already
 * due within a second. */
void registers_review_roster(struct registers *registers, struct instant now);
/* While this is set, proposers are not asked to wait for this disk, and so retry with other voters.
 */
void registers_set_disk_faulty(struct registers *registers, bool is_faulty);
/* While this is set, the acceptor ignores all requests, even those of this node. */
void registers_set_abstaining(struct registers *registers, bool abstains);
/* Returns true while the acceptor abstains because its disk has lost votes. */
bool registers_has_lost_votes(const struct registers *registers);

const struct register_roster *registers_roster(const struct registers *registers);

struct registers_stats {
    uint64_t records, operations, waiting; /* Current counts. */
    uint64_t done, conflicts, unknown, unavailable, rejections, rosters;
};
void registers_stats(const struct registers *registers, struct registers_stats *ret_stats);
/* Sets `LIMIT_REGISTERS`, `LIMIT_LEASES` and `LIMIT_NAMESPACE_REGISTERS`. Only voters hold
 * registers. O(n). */
void registers_measure_limits(const struct registers *registers, struct limits *limits);
/* Asserts every invariant. O(n). */
void registers_validate(const struct registers *registers);

/* ---- Leases (proto/registers.md 5). */

/* Returns the age at which another node may take over a lease. */
uint64_t lease_expired_ms(uint32_t duration_ms);
/* Returns how long the holder may rely on a lease, counted from the start of its request. */
uint64_t lease_held_ms(uint32_t duration_ms);

#endif
