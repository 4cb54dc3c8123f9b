/* Computes what an operation does to a register's value: the "change function" of CASPaxos. The
 * rules of leases are here, such as when one has expired and when its fencing token increases.
 * proposer.c applies the result. */
#include <string.h>

#include "base/assert.h"
#include "base/big_endian.h"
#include "base/bytes.h"
#include "src/core/register/register_internal.h"

/* The holder measures a lease on its own clock, and the acceptors measure it on theirs. Each clock
 * may drift by up to 1% from true time. The holder therefore gives up 1% early, and others wait 1%
 * longer, so that the two never overlap (proto/registers.md 5.2). Another 2 ms cover rounding to
 * milliseconds. */
#define DRIFT_DIVISOR 100
#define ROUNDING_MS   2

uint64_t lease_expired_ms(uint32_t duration_ms)
{
    return (uint64_t)duration_ms + duration_ms / DRIFT_DIVISOR + ROUNDING_MS;
}

uint64_t lease_held_ms(uint32_t duration_ms)
{
    uint64_t margin_ms = duration_ms / DRIFT_DIVISOR + ROUNDING_MS;
    return duration_ms > margin_ms ? duration_ms - margin_ms : 0;
}

bool change_joins_holder(const struct operation *operation, const struct wire_register_value *seen)
{
    return operation->joins && seen != NULL && seen->has_lease && !seen->lease.released &&
           bytes_equal(seen->lease.holder, operation->holder);
}

static enum change acquire(const struct operation *operation,
                           const struct wire_register_value *seen, uint64_t age_ms,
                           wall_ms_t wall_ms, struct wire_lease *lease)
{
    const struct wire_lease *old = seen != NULL && seen->has_lease ? &seen->lease : NULL;
    if (seen != NULL && old == NULL)
        return CHANGE_CONFLICT; /* The register holds a plain value, not a lease. */
    bool free = old == NULL || old->released || operation->overrides ||
                age_ms >= lease_expired_ms(old->duration_ms);
    bool same = old != NULL && bytes_equal(old->holder, operation->holder);
    if (!free && !same)
        return CHANGE_CONFLICT;
    /* The ballot's counter becomes the fencing token. A higher ballot can have the same counter and
     * only a higher node ID, but the token must strictly increase. */
    if (old != NULL && operation->ballot.counter <= old->token)
        return CHANGE_BALLOT;
    *lease =
        (struct wire_lease){.holder = operation->holder,
                            .token = operation->ballot.counter,
                            .duration_ms = operation->duration_ms,
                            .transitions = old == NULL ? 0 : old->transitions + (same ? 0U : 1U),
                            .acquired_wall_ms = wall_ms,
                            .renewed_wall_ms = wall_ms};
    /* The holder may be asking for a shorter lease than it has. If the response is lost, it keeps
     * relying on the old duration, while other nodes would wait only for the new one. The longer
     * duration therefore stays. For a joined lease, that holds even after expiry: a join does not
     * end the extensions of earlier ballots, so a node may still extend the lease by the old
     * duration. */
    if ((!free || change_joins_holder(operation, seen)) && old->duration_ms > lease->duration_ms)
        lease->duration_ms = old->duration_ms;
    return CHANGE_WRITE;
}

/* ---- Joined leases, whose body lists the nodes that rely on them (proto/registers.md 5.7) */

#define NODE_BYTES 8

/* Returns the offset of `node` in the list, or else the size of the list. */
static size_t find_user(struct bytes users, uint64_t node)
{
    for (size_t at = 0; at + NODE_BYTES <= users.size_bytes; at += NODE_BYTES)
        if (load_be(users.data + at, NODE_BYTES) == node)
            return at;
    return users.size_bytes;
}

/* Returns true if the list is full. Nodes that join from then on are not recorded, so it is no
 * longer known when the last one leaves. A full list therefore stands for all nodes and never
 * shrinks, and the lease can only expire. */
static bool lists_everyone(struct bytes users)
{
    return users.size_bytes + NODE_BYTES > REGISTER_BODY_BYTES_MAX;
}

/* Acquires the lease, and adds this node to the list of those that rely on it.
 *
 * If the node is already listed and the lease is long enough, it needs only a ballot with which to
 * extend the lease, and nothing is written. That ballot must be later than the one that the node
 * knows, whose extension may just have been refused. */
static enum change join_lease(struct operation *operation, const struct wire_register_value *seen,
                              uint64_t age_ms, wall_ms_t wall_ms, struct wire_register_value *value)
{
    const struct ballot known = ballot_of_known(&operation->known);
    const struct bytes users =
        change_joins_holder(operation, seen) ? seen->body : (struct bytes){operation->users, 0};
    value->body = users;
    if (!lists_everyone(users) && find_user(users, value->writer) == users.size_bytes) {
        if (users.size_bytes > 0)
            memcpy(operation->users, users.data, users.size_bytes);
        store_be(operation->users + users.size_bytes, value->writer, NODE_BYTES);
        value->body = (struct bytes){operation->users, users.size_bytes + NODE_BYTES};
    } else if (seen->lease.duration_ms >= operation->duration_ms && !operation->uncertain &&
               ballot_compare(&operation->best, &known) > 0) {
        return CHANGE_NOTHING;
    }
    return acquire(operation, seen, age_ms, wall_ms, &value->lease);
}

/* Removes this node from the list. The lease is released only when the list is empty, because other
 * nodes may still run pods under it. */
static enum change leave_lease(struct operation *operation, const struct wire_register_value *seen,
                               struct wire_register_value *value)
{
    if (!change_joins_holder(operation, seen))
        return CHANGE_CONFLICT;
    const struct bytes users = seen->body;
    const size_t at = find_user(users, value->writer);
    if (at == users.size_bytes || lists_everyone(users))
        return CHANGE_NOTHING;
    value->body = (struct bytes){operation->users, users.size_bytes - NODE_BYTES};
    memcpy(operation->users, users.data, at);
    memcpy(operation->users + at, users.data + at + NODE_BYTES, value->body.size_bytes - at);
    value->lease = seen->lease;
    value->lease.released = value->body.size_bytes == 0;
    return CHANGE_WRITE;
}

/* ---- Other changes */

/* Renews or releases the lease if the operation has its current token. */
static enum change with_token(const struct operation *operation,
                              const struct wire_register_value *seen, uint64_t age_ms,
                              wall_ms_t wall_ms, struct wire_lease *lease)
{
    if (seen == NULL || !seen->has_lease || seen->lease.token != operation->token)
        return CHANGE_CONFLICT;
    if (seen->lease.released)
        return operation->verb == REGISTER_RELEASE ? CHANGE_NOTHING : CHANGE_CONFLICT;
    if (age_ms < operation->age_ms_min)
        return CHANGE_CONFLICT;
    *lease = seen->lease;
    if (operation->verb == REGISTER_RELEASE)
        lease->released = true;
    else
        lease->renewed_wall_ms = wall_ms;
    return CHANGE_WRITE;
}

/* Creates a lease that nobody holds. The format requires a holder and a duration even then. */
static struct wire_lease vacant(const struct operation *operation, wall_ms_t wall_ms)
{
    return (struct wire_lease){.holder = bytes_of_string("-"),
                               .token = operation->ballot.counter,
                               .duration_ms = REGISTER_LEASE_MS_MIN,
                               .released = true,
                               .renewed_wall_ms = wall_ms};
}

/* Applies a write of a Lease object, which renews, releases or acquires the lease
 * (proto/registers.md 5.4). */
static enum change replace(const struct operation *operation,
                           const struct wire_register_value *seen, uint64_t age_ms,
                           wall_ms_t wall_ms, struct wire_lease *lease)
{
    if (seen == NULL ? !operation->check_sequence : !seen->has_lease)
        return CHANGE_CONFLICT;
    const struct wire_lease old = seen != NULL ? seen->lease : vacant(operation, wall_ms);
    bool releases = operation->holder.size_bytes == 0;
    bool has_object = operation->object.size_bytes > 0;
    bool renews = !old.released && bytes_equal(old.holder, operation->holder) &&
                  old.duration_ms == operation->duration_ms;
    enum change change = CHANGE_WRITE;
    if (releases && old.released && seen != NULL && !has_object)
        return CHANGE_NOTHING;
    if (releases || renews) {
        *lease = old;
        lease->released = releases;
        lease->renewed_wall_ms = renews || has_object ? wall_ms : old.renewed_wall_ms;
    } else {
        change = acquire(operation, seen, age_ms, wall_ms, lease);
    }
    lease->object = operation->object;
    lease->object_operation = has_object ? operation->id : 0;
    return change;
}

static enum change delete_value(const struct operation *operation,
                                const struct wire_register_value *seen, uint64_t age_ms,
                                struct wire_register_value *value)
{
    /* The collector chose this value from its own record, which may hold a proposal that was never
     * chosen. The chosen value can have the same sequence number and still be in use. The collector
     * therefore also passes the ID of the operation that wrote its value, in `token`. */
    if (seen == NULL || (operation->verb == VERB_EXPIRE && seen->operation != operation->token))
        return CHANGE_CONFLICT;
    /* The collector judged the lease by its own record, and may have missed the extensions. Check
     * the expiry again with the age that a quorum has proven. */
    if (operation->verb == VERB_EXPIRE && seen->has_lease && !seen->lease.released &&
        age_ms < lease_expired_ms(seen->lease.duration_ms))
        return CHANGE_CONFLICT;
    /* A deletion discards the lease's token, but the next token of this key must still be higher.
     * The tombstone's sequence number carries that bound: it is at least this ballot's counter, and
     * so at least every earlier token (proto/registers.md 6.3). */
    if (value->sequence < operation->ballot.counter)
        value->sequence = operation->ballot.counter;
    value->unknown = (struct bytes){.data = NULL};
    return CHANGE_WRITE;
}

/* `seen` must not be a tombstone. */
static enum change change_value(struct operation *operation, const struct wire_register_value *seen,
                                uint64_t age_ms, uint64_t writer, wall_ms_t wall_ms,
                                struct wire_register_value *ret_value)
{
    ASSERT(seen == NULL || !is_tombstone(seen));
    struct wire_register_value value = {.sequence = seen == NULL ? 1 : seen->sequence + 1,
                                        .writer = writer,
                                        .operation = operation->id,
                                        .unknown = seen == NULL ? (struct bytes){.data = NULL}
                                                                : seen->unknown};
    enum change change = CHANGE_WRITE;
    if (operation->check_sequence && operation->sequence != (seen == NULL ? 0 : seen->sequence))
        return CHANGE_CONFLICT;
    switch (operation->verb) {
    case REGISTER_WRITE:
        if (seen != NULL && (seen->has_lease || age_ms < operation->age_ms_min))
            return CHANGE_CONFLICT;
        value.body = operation->body;
        break;
    case VERB_DECIDE:
        change = seen == NULL ? CHANGE_WRITE : CHANGE_NOTHING;
        value.body = operation->body;
        break;
    case REGISTER_ACQUIRE:
        value.has_lease = true;
        change = operation->joins ? join_lease(operation, seen, age_ms, wall_ms, &value)
                                  : acquire(operation, seen, age_ms, wall_ms, &value.lease);
        break;
    case REGISTER_REPLACE:
        value.has_lease = true;
        value.body = seen == NULL ? value.body : seen->body;
        change = replace(operation, seen, age_ms, wall_ms, &value.lease);
        break;
    case REGISTER_RENEW:
    case REGISTER_RELEASE:
        value.has_lease = true;
        value.body = seen == NULL ? value.body : seen->body;
        change = operation->joins ? leave_lease(operation, seen, &value)
                                  : with_token(operation, seen, age_ms, wall_ms, &value.lease);
        break;
    case REGISTER_DELETE:
    case VERB_EXPIRE:
        change = delete_value(operation, seen, age_ms, &value);
        break;
    default:
        return CHANGE_NOTHING; /* Read and copy operations change nothing. */
    }
    if (change != CHANGE_WRITE)
        return change;
    /* Fencing tokens never decrease, and a new holder gets a greater one. */
    if (seen != NULL && seen->has_lease && value.has_lease)
        ASSERT(value.lease.token > seen->lease.token ||
               (value.lease.token == seen->lease.token &&
                bytes_equal(value.lease.holder, seen->lease.holder)));
    *ret_value = value;
    return change;
}

enum change change_decide(struct operation *operation, const struct wire_register_value *seen,
                          uint64_t age_ms, uint64_t writer, wall_ms_t wall_ms,
                          struct wire_register_value *ret_value)
{
    bool deleted = seen != NULL && is_tombstone(seen);
    enum change change =
        change_value(operation, deleted ? NULL : seen, age_ms, writer, wall_ms, ret_value);
    /* The key's next sequence number and token come from a ballot's counter, and must exceed those
     * from before the deletion. A ballot that replaces the tombstone must therefore be above its
     * sequence number. So must one that frees it, because that ballot becomes the floor, which is
     * all that remains of the key (proto/registers.md 6.3). */
    if (deleted && (change == CHANGE_WRITE || operation->verb == VERB_COLLECT) &&
        operation->ballot.counter <= seen->sequence)
        return CHANGE_BALLOT;
    /* The key had, or may have had, earlier values. If its sequence started at 1 again, a
     * compare-and-set from before the deletion could match the new value. */
    if (change == CHANGE_WRITE && (deleted || (seen == NULL && operation->has_floor)))
        ret_value->sequence = operation->ballot.counter;
    return change;
}
