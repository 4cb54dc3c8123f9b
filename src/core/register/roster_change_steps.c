/* Creates and changes the roster, the set of voters (proto/registers.md 4; section numbers below
 * refer to that file).
 *
 * The voters cannot simply be swapped, because a majority of the new ones might know nothing of a
 * value that the old ones chose. A change from epoch e therefore has three steps, like the joint
 * consensus of Raft (Ongaro and Ousterhout 2014, section 6):
 *
 * 1. Decide epoch e + 1, a joint roster whose quorums need a majority of both the old and the new
 *    voters. Acceptors vote only in their current epoch, so nothing more can be chosen in e once
 *    most old voters have adopted it.
 * 2. List the keys of the old voters, and copy each value to a joint quorum. This corresponds to
 *    the identity transition that CASPaxos 2.3 runs for each key.
 * 3. Decide epoch e + 2, which has only the new voters. If the copy cannot finish, it has the old
 *    voters instead.
 *
 * The voters of each epoch e decide the next roster in the write-once register "roster#e", so an
 * epoch has only one successor. The node that performs these steps is the driver. It keeps no
 * essential state, and step 2 can be repeated, so another voter can take over at any time. */
#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/assert.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "base/state_table.h"
#include "src/core/register/register_internal.h"

/* Two nodes that are cut off from each other may both reset the voters. In the same epoch, they
 * would issue the same ballot counters and fencing tokens. Each therefore skips a further number of
 * epochs below this limit, derived from its node ID, which usually keeps them apart. */
#define RESET_SPREAD_EPOCHS 1024

bool roster_is_durable(const struct registers *registers)
{
    return registers->roster.epoch != 0 &&
           registers->roster_sequence <= registers->persisted_sequence;
}

void roster_notify(struct registers *registers)
{
    if (registers->roster_notified || !roster_is_durable(registers))
        return;
    registers->roster_notified = true;
    registers->output->roster_changed(registers->output->context, &registers->roster,
                                      registers->roster_foreign);
    registers->roster_foreign = false;
}

void roster_put(const struct register_roster *roster, struct buf *payload)
{
    struct wire_roster wire = register_roster_to_wire(roster);
    wire_put_roster(payload, &wire);
}

void driver_clear(struct driver *driver)
{
    for (size_t i = 0; i < driver->keys_count; i++)
        bytes_free(driver->keys[i]);
    mem_free(driver->keys);
    *driver = (struct driver){.due_boot_ms = driver->due_boot_ms};
}

static void persist_roster(struct registers *registers)
{
    buf_auto_t payload = BUF_INIT;
    struct wire_roster wire = register_roster_to_wire(&registers->roster);
    wire_roster_encode(&wire, &payload);
    registers->roster_sequence =
        registers->output->persist(registers->output->context,
                                   (struct bytes){(const uint8_t *)"r", 1}, bytes_of_buf(&payload));
}

/* Returns true if this node may have missed the freeing of registers, which its records would then
 * revive (proto/registers.md 6.4). Erasing the records is safe, because the other voters have every
 * decided value. */
static bool has_stale_records(const struct registers *registers,
                              const struct register_roster *roster)
{
    const struct register_roster *before = &registers->roster;
    return !register_roster_is_voter(roster, registers->config.node) ||
           roster->copied > before->epoch || roster->resets != before->resets ||
           roster->origin != before->origin || roster->epoch == before->epoch;
}

static void enter_roster(struct registers *registers, const struct register_roster *roster)
{
    uint64_t node = registers->config.node;
    bool concerned =
        register_roster_has(&registers->roster, node) || register_roster_has(roster, node);
    bool first = registers->roster.origin != roster->origin;
    register_roster_validate(roster);
    registers->roster_foreign =
        registers->roster_foreign || (registers->roster.origin != 0 && first);
    /* Under the previous voters, a quorum without this node may have confirmed extensions that no
     * quorum of the new voters knows of. Assume that one has just happened. Entering or reverting a
     * joint roster keeps the old voters in every quorum, and so restarts no age (5.6). */
    if (has_stale_records(registers, roster) || roster->copied != registers->roster.copied)
        registers->roster_boot_ms = registers->now.boot_ms;
    registers->roster = *roster;
    registers->roster_notified = false;
    registers->stats.rosters++;
    /* Non-voters skip the disk write, because they can query the roster after a restart. They do
     * persist their first roster, so that they never create a second one. */
    if (concerned || first)
        persist_roster(registers);
    else
        roster_notify(registers);
    if (concerned)
        records_erase(registers, true);
    proposer_restart(registers);
    driver_clear(&registers->driver);
    if (registers->started)
        registers->driver.due_boot_ms = registers->now.boot_ms + DRIVER_PERIOD_MS;
}

/* Ends the abstention of a node whose disk had lost votes (4.8). Its responses wait until the mark
 * of the loss is off the disk. */
static void resume_voting(struct registers *registers)
{
    ASSERT(registers->has_lost_votes);
    registers->has_lost_votes = false;
    registers->roster_boot_ms = registers->now.boot_ms;
    registers->roster_sequence = registers->output->persist(
        registers->output->context, bytes_of_string(REGISTER_LOSS_KEY), (struct bytes){NULL, 0});
}

void roster_adopt(struct registers *registers, const struct register_roster *roster)
{
    ASSERT(register_roster_supersedes(roster, &registers->roster));
    const bool replaces_lost_votes = registers->has_lost_votes && registers->fresh_epoch != 0 &&
                                     roster->copied >= registers->fresh_epoch;
    if (roster->origin != registers->roster.origin)
        /* The roster is from another cluster, whose epoch may be lower. */
        registers->counter_seen = 0;
    /* Erase stale records before persisting the roster, so that they cannot become valid after a
     * crash. */
    if (has_stale_records(registers, roster) || replaces_lost_votes) {
        records_erase(registers, false);
        if (register_roster_has(roster, registers->config.node))
            records_set_floor(registers, roster->epoch << EPOCH_SHIFT);
    }
    enter_roster(registers, roster);
    if (replaces_lost_votes)
        resume_voting(registers);
}

void roster_bootstrap(struct registers *registers)
{
    ASSERT(registers->roster.epoch == 0); /* A node with a roster never creates a second one. */
    struct register_roster roster = {
        .epoch = 1, .voters = {registers->config.node}, .voters_count = 1};
    while (roster.origin == 0)
        roster.origin = prng_next(&registers->prng);
    /* The disk is not necessarily empty: it may have lost only its roster. Its records and its
     * floor then come from a later epoch, and would reject every ballot of epoch 1. */
    records_erase(registers, false);
    if (registers->floor != 0)
        records_set_floor(registers, roster.epoch << EPOCH_SHIFT);
    enter_roster(registers, &roster);
}

void roster_reset(struct registers *registers)
{
    struct register_roster roster = registers->roster;
    if (roster.epoch == 0) {
        roster_bootstrap(registers);
        if (registers->has_lost_votes)
            resume_voting(registers);
        return;
    }
    roster.epoch += ROSTER_RESET_EPOCHS + registers->config.node % RESET_SPREAD_EPOCHS;
    if (roster.epoch > ROSTER_EPOCH_MAX)
        return;
    roster.resets++;
    roster.voters[0] = registers->config.node;
    roster.voters_count = 1;
    roster.next_count = 0;
    /* The lost voters may have extended any lease without this node, so discard the ages that
     * copies have passed on. All leases then start again. */
    for (struct record *record = acceptor_after(registers, (struct bytes){.data = NULL});
         record != NULL; record = acceptor_next(record))
        record->copied_epoch = 0;
    /* Raise the ballot floor, because the lost voters may have used higher ballots. */
    records_set_floor(registers, roster.epoch << EPOCH_SHIFT);
    enter_roster(registers, &roster);
    if (registers->has_lost_votes)
        resume_voting(registers);
}

/* ---- Roster queries */

void roster_take_query(struct registers *registers, uint64_t from,
                       const struct wire_roster_query *query)
{
    struct register_roster theirs = {.origin = query->origin,
                                     .resets = query->resets,
                                     .epoch = query->origin == 0 ? 0 : query->epoch,
                                     .voters_count =
                                         min_u64(query->voters_count, ROSTER_VOTERS_MAX)};
    buf_auto_t payload = BUF_INIT;
    /* Send the roster only if it is newer and on disk. Otherwise a crash could lose it, and a
     * different one could be created. */
    if (!register_roster_supersedes(&registers->roster, &theirs) || !roster_is_durable(registers))
        return;
    roster_put(&registers->roster, &payload);
    send_now(registers, from, &payload);
}

/* Returns false if there is no peer to query. */
static bool query(struct registers *registers)
{
    const struct register_roster *roster = &registers->roster;
    struct wire_roster_query query = {.origin = roster->origin,
                                      .resets = roster->resets,
                                      .epoch = roster->epoch,
                                      .voters_count = (uint8_t)roster->voters_count};
    uint64_t peer = registers->output->peer(registers->output->context);
    buf_auto_t payload = BUF_INIT;
    if (peer == 0)
        return false;
    wire_put_roster_query(&payload, &query);
    send_now(registers, peer, &payload);
    return true;
}

/* ---- Roster changes */

/* The driver performs one step of a change at a time (proto/registers.md 4.2). */
static const struct state_row driver_phases[] = {
    [DRIVER_IDLE] = {"idle", STATE_BIT(DRIVER_LISTING) | STATE_BIT(DRIVER_COPYING) |
                                 STATE_BIT(DRIVER_DECIDING)},
    [DRIVER_LISTING] = {"listing", STATE_BIT(DRIVER_IDLE)},
    [DRIVER_COPYING] = {"copying", STATE_BIT(DRIVER_IDLE)},
    [DRIVER_DECIDING] = {"deciding", STATE_BIT(DRIVER_IDLE)},
};

static void propose(struct registers *registers, const struct register_roster *roster)
{
    ASSERT(roster->epoch == registers->roster.epoch + 1);
    char key[40];
    buf_auto_t body = BUF_INIT;
    struct wire_roster wire = register_roster_to_wire(roster);
    int size =
        snprintf(key, sizeof(key), "roster#%llu", (unsigned long long)registers->roster.epoch);
    wire_roster_encode(&wire, &body);
    ASSERT(body.size_bytes <= REGISTER_BODY_BYTES_MAX);
    struct operation *operation =
        operation_new(registers, VERB_DECIDE, (struct bytes){(const uint8_t *)key, (size_t)size},
                      bytes_of_buf(&body), 0);
    if (operation == NULL)
        return;
    STATE_SET(driver_phases, registers->driver.phase, DRIVER_DECIDING);
    operation_begin(registers, operation);
}

/* Ends a roster transition. Proposes the new voters if all registers were copied, or else the old
 * voters. */
static void propose_voters(struct registers *registers, bool copied)
{
    ASSERT(registers->roster.next_count > 0);
    struct register_roster roster = registers->roster;
    if (roster.epoch >= ROSTER_EPOCH_MAX)
        return;
    if (copied) {
        roster.copied = roster.epoch;
        roster.voters_count = roster.next_count;
        ARRAY_COPY(roster.voters, roster.next);
    }
    roster.epoch++;
    roster.next_count = 0;
    propose(registers, &roster);
}

static void propose_joint(struct registers *registers, const uint64_t *next, size_t next_count)
{
    ASSERT(registers->roster.next_count == 0); /* Changes do not overlap (4.2). */
    struct register_roster roster = registers->roster;
    if (roster.epoch >= ROSTER_EPOCH_MAX)
        return;
    roster.epoch++;
    roster.next_count = next_count;
    memcpy(roster.next, next, next_count * sizeof(next[0]));
    propose(registers, &roster);
}

/* Starts copies, up to `COPIES_MAX` at a time. */
static void copy_some(struct registers *registers)
{
    struct driver *driver = &registers->driver;
    while (driver->phase == DRIVER_COPYING && driver->copies < COPIES_MAX &&
           driver->keys_next < driver->keys_count) {
        struct operation *operation = operation_new(
            registers, VERB_COPY, driver->keys[driver->keys_next], (struct bytes){.data = NULL}, 0);
        if (operation == NULL) {
            driver->failed = true;
            return;
        }
        driver->keys_next++;
        driver->copies++;
        operation_begin(registers, operation);
    }
}

static void copies_over(struct registers *registers)
{
    struct driver *driver = &registers->driver;
    boot_ms_t joint_since_boot_ms = driver->joint_since_boot_ms;
    bool failed = driver->failed;
    if (driver->copies > 0)
        return;
    /* The new voters take over only after every key has been copied to them (4.2). */
    ASSERT(failed || driver->keys_next == driver->keys_count);
    driver_clear(driver);
    driver->joint_since_boot_ms = joint_since_boot_ms;
    if (!failed)
        propose_voters(registers, true);
}

static void take_keys(struct registers *registers, const struct operation *operation)
{
    struct driver *driver = &registers->driver;
    ASSERT(driver->keys_count == 0 && driver->copies == 0);
    size_t count = listing_count(operation->listing);
    struct wire_register_record *records = MEM_NEW_ARRAY(struct wire_register_record, count + 1);
    listing_records(registers, operation->listing, records);
    for (size_t i = 0; i < count; i++) {
        MEM_GROW(driver->keys, driver->keys_count, driver->keys_capacity);
        driver->keys[driver->keys_count++] = bytes_copy(records[i].key);
    }
    mem_free(records);
    /* With no registers to copy, copy a probe key instead. The new voters must respond at least
     * once, or votes could go to nodes that are down (4.2). */
    if (count == 0) {
        MEM_GROW(driver->keys, driver->keys_count, driver->keys_capacity);
        driver->keys[driver->keys_count++] = bytes_copy(
            (struct bytes){(const uint8_t *)REGISTER_PROBE_KEY, sizeof(REGISTER_PROBE_KEY) - 1});
    }
    STATE_SET(driver_phases, driver->phase, DRIVER_COPYING);
    copy_some(registers);
    copies_over(registers);
}

/* Sends the roster directly to the old and new voters. Other nodes get it by gossip. */
static void announce(struct registers *registers, const struct register_roster *before)
{
    buf_auto_t payload = BUF_INIT;
    const struct register_roster *rosters[] = {before, &registers->roster};
    uint64_t reported[2 * ROSTER_TARGETS_MAX];
    size_t reported_count = 0;
    roster_put(&registers->roster, &payload);
    for (size_t i = 0; i < 2; i++) {
        struct register_quorum quorum;
        register_quorum_of(rosters[i], false, &quorum);
        for (size_t j = 0; j < quorum.targets_count; j++) {
            bool again = quorum.targets[j] == registers->config.node;
            for (size_t k = 0; k < reported_count; k++)
                again = again || reported[k] == quorum.targets[j];
            if (again)
                continue;
            reported[reported_count++] = quorum.targets[j];
            send_now(registers, quorum.targets[j], &payload);
        }
    }
}

static void take_decision(struct registers *registers, const struct operation *operation)
{
    struct wire_register_value value;
    struct wire_roster wire;
    struct register_roster roster;
    struct bytes encoded = {.data = operation->value, .size_bytes = operation->value_bytes};
    ASSERT(wire_register_value_decode(encoded, &registers->arena, &value) == WIRE_OK);
    /* Another driver may have written the value, so validate it. */
    if (wire_roster_decode(value.body, &registers->arena, &wire) == WIRE_OK &&
        register_roster_of_wire(&wire, &roster) &&
        register_roster_supersedes(&roster, &registers->roster)) {
        struct register_roster before = registers->roster;
        /* This process proposed the joint epoch itself, so the epoch began after any loss on this
         * node's disk, and none of the lost votes was cast in it (4.8). */
        if (roster.next_count > 0 && attempt_finds_own(registers, operation, &value))
            registers->fresh_epoch = roster.epoch;
        roster_adopt(registers, &roster);
        announce(registers, &before);
    }
}

void driver_done(struct registers *registers, const struct operation *operation,
                 enum register_outcome outcome)
{
    struct driver *driver = &registers->driver;
    bool done = outcome == REGISTER_DONE;
    if (operation->verb == VERB_DECIDE) {
        STATE_SET(driver_phases, driver->phase, DRIVER_IDLE);
        if (done)
            take_decision(registers, operation);
    } else if (operation->verb == VERB_KEYS && driver->phase == DRIVER_LISTING) {
        STATE_SET(driver_phases, driver->phase, DRIVER_IDLE);
        if (done)
            take_keys(registers, operation);
    } else if (operation->verb == VERB_COPY && driver->phase == DRIVER_COPYING) {
        ASSERT(driver->copies > 0);
        driver->copies--;
        driver->failed = driver->failed || !done;
        if (!driver->failed)
            copy_some(registers);
        if (driver->failed || driver->keys_next == driver->keys_count)
            copies_over(registers);
    }
}

static void list_keys(struct registers *registers)
{
    ASSERT(registers->roster.next_count > 0);
    struct operation *operation = operation_new(registers, VERB_KEYS, (struct bytes){.data = NULL},
                                                (struct bytes){.data = NULL}, 0);
    if (operation == NULL)
        return;
    STATE_SET(driver_phases, registers->driver.phase, DRIVER_LISTING);
    operation_begin(registers, operation);
}

/* Returns true if this node drives roster changes (proto/registers.md 4.3). The first live voter
 * with a working disk does. So does a voter that leaves or stops, because the others may not know
 * that. Two concurrent drivers are safe. */
static bool drives(const struct registers *registers, const struct register_member *members,
                   size_t members_count)
{
    const struct register_roster *roster = &registers->roster;
    for (size_t i = 0; i < members_count; i++)
        if (members[i].node == registers->config.node &&
            (members[i].gone || members[i].handicap == REGISTER_STOPPING))
            return true;
    for (size_t i = 0; i < roster->voters_count; i++)
        for (size_t j = 0; j < members_count; j++)
            if (members[j].node == roster->voters[i] && members[j].live &&
                members[j].handicap != REGISTER_STOPPING)
                return members[j].node == registers->config.node;
    return false;
}

static bool has_live_majority(const uint64_t *voters, size_t voters_count,
                              const struct register_member *members, size_t members_count)
{
    size_t live_count = 0;
    for (size_t i = 0; i < voters_count; i++)
        for (size_t j = 0; j < members_count; j++)
            live_count += members[j].node == voters[i] && members[j].live;
    return live_count > voters_count / 2;
}

/* Continues a roster transition. Abandons it after a timeout, or if a majority of the new voters is
 * down, because then nothing can be decided. */
static void drive_joint(struct registers *registers, bool next_is_up)
{
    struct driver *driver = &registers->driver;
    if (driver->joint_since_boot_ms == 0)
        driver->joint_since_boot_ms = registers->now.boot_ms;
    if (!next_is_up || registers->now.boot_ms - driver->joint_since_boot_ms > JOINT_MS_MAX)
        propose_voters(registers, false);
    else
        list_keys(registers);
}

/* Advances a roster change. Returns true if one is in progress, or will start if the next check
 * still finds it necessary. */
static bool drive(struct registers *registers, const struct register_member *members,
                  size_t members_count)
{
    struct driver *driver = &registers->driver;
    const struct register_roster *roster = &registers->roster;
    uint64_t plan[ROSTER_VOTERS_MAX];
    if (driver->phase != DRIVER_IDLE)
        return true;
    if (!drives(registers, members, members_count))
        return false;
    if (roster->next_count > 0) {
        drive_joint(registers,
                    has_live_majority(roster->next, roster->next_count, members, members_count));
        return true;
    }
    size_t count = register_roster_plan(&registers->roster, members, members_count, plan);
    bool same = count == driver->planned_count &&
                memcmp(plan, driver->planned, count * sizeof(plan[0])) == 0;
    bool changes =
        count != roster->voters_count || memcmp(plan, roster->voters, count * sizeof(plan[0])) != 0;
    driver->planned_count = count;
    memcpy(driver->planned, plan, count * sizeof(plan[0]));
    if (same && changes && has_live_majority(plan, count, members, members_count))
        propose_joint(registers, plan, count);
    return changes;
}

/* Works toward voting again after this node's disk has lost votes (4.8). A chosen value may now be
 * on less than a majority. The node proposes a change to the same voters and abstains from it, so
 * that the copy puts every value on a majority of the others. If there are no others, only a reset
 * helps. */
static void replace_lost_votes(struct registers *registers)
{
    const struct register_roster *roster = &registers->roster;
    if (roster->epoch == 0 || registers->driver.phase != DRIVER_IDLE)
        return;
    if (roster->voters_count == 1 && roster->voters[0] == registers->config.node) {
        if (registers->is_loss_accepted && !registers->abstains)
            roster_reset(registers);
    } else if (roster->next_count == 0) {
        propose_joint(registers, roster->voters, roster->voters_count);
    } else if (roster->next_count == 1 && roster->next[0] == registers->config.node) {
        /* This node was to become the only voter, but it abstains. The joint roster has no quorum,
         * so revert it now instead of waiting for the timeout. */
        propose_voters(registers, false);
    }
}

/* Returns true if the roster still needs to be changed. */
static bool check_roster(struct registers *registers)
{
    size_t members_count = 0;
    const struct register_member *members =
        registers->output->members(registers->output->context, &members_count);
    return drive(registers, members, members_count);
}

void roster_timer(struct registers *registers)
{
    struct registers *r = registers;
    boot_ms_t now_ms = r->now.boot_ms;
    if (now_ms >= r->query_due_boot_ms) {
        /* A node that has lost its votes is waiting for a roster change, but the driver notifies
         * only the voters, and this node may not be one. It queries as often as a node without a
         * roster (4.8). */
        uint64_t period_ms =
            r->roster.epoch == 0 || r->has_lost_votes ? QUERY_FAST_MS : QUERY_SLOW_MS;
        r->query_due_boot_ms =
            now_ms + prng_between(&r->prng, period_ms, period_ms + period_ms / 4);
        /* The voters may have changed while this node was down, so query the first peer that
         * appears. */
        if (!query(r) && r->roster.epoch != 0 && now_ms < r->start_boot_ms + QUERY_EAGER_MS)
            r->query_due_boot_ms = now_ms + 1;
    }
    if (now_ms < r->driver.due_boot_ms)
        return;
    if (r->has_lost_votes)
        replace_lost_votes(r);
    bool idle = !register_roster_is_voter(&r->roster, r->config.node);
    bool soon = (!idle && check_roster(r)) || r->has_lost_votes;
    r->driver.idle = !soon;
    r->driver.due_boot_ms = now_ms + (soon   ? DRIVER_PERIOD_MS
                                      : idle ? DRIVER_IDLE_MS
                                             : DRIVER_CHECK_MS);
}

void registers_review_roster(struct registers *registers, struct instant now)
{
    if (registers->driver.due_boot_ms <= now.boot_ms + DRIVER_PERIOD_MS)
        return;
    registers->driver.due_boot_ms = now.boot_ms;
    registers->driver.idle = false;
}

boot_ms_t roster_deadline(const struct registers *registers)
{
    boot_ms_t driver_ms =
        registers->driver.due_boot_ms + (registers->driver.idle ? TIMER_SLACK_MS : 0);
    boot_ms_t query_ms =
        registers->query_due_boot_ms + (registers->roster.epoch != 0 ? TIMER_SLACK_MS : 0);
    return driver_ms < query_ms ? driver_ms : query_ms;
}
