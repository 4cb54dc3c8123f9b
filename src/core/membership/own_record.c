/* Maintains this node's own record (proto/gossip.md 3.4, 4.7, 4.9, 5.4, 5.7). Only this node can
 * sign it, and every change gets a higher incarnation, so that it replaces the previous record on
 * all peers. That is how the node refutes an accusation (SWIM 4.2), publishes new settings, and
 * announces a restart or its departure.
 *
 * A peer may also present a record of this node with a later generation than this process has.
 * There are two explanations. An earlier run wrote it, and the disk or the clock has since been set
 * back. This process must then move to a higher generation, or peers would keep ignoring it. Or the
 * data directory was copied, and a second process is running with the same key. If both raised
 * their generations in turn, they would never stop, so the older process exits instead. To tell the
 * cases apart, this node pings the address in the record if that is not its own. */
#include "base/array.h"
#include "base/assert.h"
#include "src/core/membership/table.h"

#include <string.h>

/* A leaving node will not be there to retransmit its record, so besides gossiping it, the node
 * sends it to `LEAVE_TARGETS` random peers in each of `LEAVE_ROUNDS` rounds. */
#define LEAVE_ROUNDS   3u
#define LEAVE_TARGETS  4u
#define LEAVE_PAUSE_MS 50u
/* How long to wait for a response from a suspected duplicate of this node. */
#define DUPLICATE_RESPONSE_PERIODS 4u

void self_replace(struct member_table *table, const struct wire_member *value)
{
    /* Peers would ignore an older record. */
    ASSERT(record_compare_age(value, self_value(table)) >= 0);
    roster_replace(&table->roster, table->roster.self,
                   record_new_signed(table->roster.shared, value, &table->signer));
}

/* Persists a new generation, so that the next run starts above it. */
static void persist_self(struct member_table *table, struct member_output *output)
{
    const struct entry *entry = roster_at(&table->roster, table->roster.self);
    output_payload(output, output_add(output, MEMBER_PERSIST, entry_node(entry)),
                   entry->record->encoded);
}

/* Exits because the generation counter is exhausted, which only a forged record can cause. */
static void stop_exhausted(struct member_table *table, struct member_output *output)
{
    output_trace(output, MEMBER_FATAL, member_self(table),
                 "node %016llx has no generations left because its record was forged; remove its "
                 "identity and join as a new node",
                 (unsigned long long)member_self(table));
}

/* Publishes `value` with an incarnation that is greater than both its own and `above`. At
 * `INCARNATION_MAX`, starts a new generation instead. */
static void advance(struct member_table *table, struct wire_member value, uint32_t above,
                    struct member_output *output)
{
    ASSERT(value.node == member_self(table) && record_compare_age(&value, self_value(table)) == 0);
    uint64_t generation = value.generation;
    uint32_t incarnation = value.incarnation > above ? value.incarnation : above;
    value.incarnation = incarnation + 1;
    if (incarnation >= INCARNATION_MAX) {
        if (generation == UINT64_MAX) {
            stop_exhausted(table, output);
            value.incarnation = INCARNATION_MAX;
        } else {
            value.generation++;
            value.incarnation = 0;
        }
    }
    self_replace(table, &value);
    if (value.generation != generation)
        persist_self(table, output);
    spread_record(table, table->roster.self, output);
}

static void send_self(struct member_table *table, uint64_t node, const struct address *address,
                      struct member_output *output)
{
    struct buf *buf = send_begin(table);
    send_put_self(table, buf);
    send_message(table, node, address, MEMBER_VIA_DATAGRAM, buf, false, output);
}

/* ---- Accusations */

/* Handles an accusation that cites a later generation of this node than its own. An accusation is
 * not signed, so it cannot justify a new generation. This function asks the sender for the signed
 * record, which `self_record` then handles. */
static enum member_verdict query_for_self(struct member_table *table, uint64_t from_node,
                                          const struct address *from_address)
{
    unknown_node_note(table, member_self(table), from_node, from_address, NULL, 0);
    return MEMBER_UNKNOWN_NODE;
}

/* Reports `MEMBER_WAS_ABSENT` if an accusation says that this node has been dead for some time.
 * Many peers send such an accusation, but each absence must be reported only once. One that cites
 * the current record (`is_current`) is the first, because this node refutes it at once and later
 * copies are then outdated. For the death of an earlier run, `knows_downtime` records the first
 * report. */
static void note_own_absence(struct member_table *table, const struct wire_accuse *accuse,
                             bool is_current, struct member_output *output)
{
    const bool is_downtime =
        accuse->generation < self_value(table)->generation && !table->knows_downtime;
    if (accuse->status != WIRE_MEMBER_STATUS_DEAD || accuse->age_s == 0 ||
        (!is_current && !is_downtime))
        return;
    table->knows_downtime |= is_downtime;
    struct member_output_item *item = output_add(output, MEMBER_WAS_ABSENT, member_self(table));
    item->change = is_downtime ? MEMBER_CHANGE_RESTARTED : MEMBER_CHANGE_REFUTED;
    item->absent_ms = (uint64_t)accuse->age_s * 1000;
}

/* Refutes an accusation of the current record by raising the incarnation (SWIM 4.2). Any other
 * accusation in this generation or an earlier one only gets the current record in response. */
enum member_verdict self_accused(struct member_table *table, uint64_t from_node,
                                 const struct address *from_address,
                                 const struct wire_accuse *accuse, struct member_output *output)
{
    const struct wire_member *value = self_value(table);
    if (table->left)
        return MEMBER_DUPLICATE;
    if (accuse->generation > value->generation)
        return query_for_self(table, from_node, from_address);
    bool current =
        accuse->generation == value->generation && accuse->incarnation == value->incarnation;
    bool never_published =
        accuse->generation == value->generation && accuse->incarnation > value->incarnation;
    note_own_absence(table, accuse, current, output);
    if (current) {
        table->stats.refutations++;
        clock_health(table, 1); /* This node may be the slow one (Lifeguard 4.1). */
        advance(table, *value, 0, output);
    }
    send_self(table, from_node, from_address, output);
    if (never_published)
        /* The cited incarnation never existed. Moving above it would let a peer exhaust the
         * counter. */
        return MEMBER_REJECTED;
    return current ? MEMBER_OK : MEMBER_STALE;
}

/* ---- Records of this node */

/* Raises this node's generation above that of a previous run. */
static void adopt_generation(struct member_table *table, uint64_t generation,
                             struct member_output *output)
{
    ASSERT(generation >= self_value(table)->generation);
    struct wire_member value = *self_value(table);
    if (generation == UINT64_MAX) {
        stop_exhausted(table, output);
        return;
    }
    value.generation = generation + 1;
    value.incarnation = 0;
    /* Pings omit the generation for peers that know it. None of them knows the new one. */
    for (size_t slot = 0; slot < table->roster.slots_count; slot++)
        if (table->roster.entries[slot].peer != NULL)
            table->roster.entries[slot].peer->knows_us = false;
    self_replace(table, &value);
    persist_self(table, output);
    spread_record(table, table->roster.self, output);
}

static void stop_for_duplicate(struct member_table *table, const struct address *address,
                               struct member_output *output)
{
    char text[ADDRESS_TEXT_BYTES_MAX];
    table->stats.conflicts++;
    table->displaced = true;
    table->duplicate_due_ms = PROTOCOL_MS_NEVER;
    output_trace(output, MEMBER_FATAL, member_self(table),
                 "stopping: a newer process is using the key of node %016llx at %s; give each node "
                 "its own data directory",
                 (unsigned long long)member_self(table), address_format(address, text));
}

/* Handles a record of this node with a later generation and a different address, by pinging that
 * address. A response means that a newer process uses this identity, so this one must stop
 * (`self_duplicate`). Without a response, the record dates from an earlier run at that address, and
 * `self_run` moves to a higher generation. */
static void probe_duplicate(struct member_table *table, const struct wire_member *theirs,
                            struct member_output *output)
{
    struct address address = {.port = theirs->address.port};
    ARRAY_COPY(address.ip, theirs->address.ip);
    table->duplicate_signed = true;
    if (theirs->generation <= table->duplicate_generation &&
        table->duplicate_due_ms != PROTOCOL_MS_NEVER)
        return;
    table->duplicate_generation = theirs->generation;
    table->duplicate_due_ms =
        table->now_ms + (uint64_t)DUPLICATE_RESPONSE_PERIODS * table->timing.period_ms;
    struct wire_ping ping = {
        .seq = ++table->seq, .target = theirs->node, .generation = self_value(table)->generation};
    struct buf *buf = send_begin(table);
    wire_put_ping(buf, &ping);
    send_message(table, theirs->node, &address, MEMBER_VIA_DATAGRAM, buf, false, output);
}

enum member_verdict self_record(struct member_table *table, uint64_t from_node,
                                const struct address *from_address, const struct wire_member *value,
                                struct member_output *output)
{
    const struct wire_member *own = self_value(table);
    struct wire_accuse ignored;
    (void)unknown_node_resolve(table, own, &ignored);
    int age = record_compare_age(value, own);
    if (from_node == own->node)
        return MEMBER_REJECTED;
    if (age >= 0 && !wire_member_equal(value, own) && !record_is_authentic(value, &table->signer)) {
        table->stats.forgeries++;
        return MEMBER_FORGED;
    }
    if (value->generation > own->generation) {
        if (wire_address_equal(&value->address, &own->address))
            adopt_generation(table, value->generation, output);
        else
            probe_duplicate(table, value, output);
        return MEMBER_OK;
    }
    bool marked_left = age == 0 && value->status != own->status && !table->left;
    if (age > 0 || marked_left) {
        /* Supersede a record from an earlier run: it has a higher incarnation, or says that this
         * node left. */
        advance(table, *own, value->incarnation, output);
        return MEMBER_OK;
    }
    if (age < 0)
        send_self(table, from_node, from_address, output);
    return age < 0 ? MEMBER_STALE : MEMBER_DUPLICATE;
}

/* The sender has proved that it holds this node's key. The process with the later generation keeps
 * running, and the higher address breaks a tie, so that both processes reach the same decision. If
 * this process wins, it sends its record, which makes the other one stop. */
enum member_verdict self_duplicate(struct member_table *table, const struct address *from_address,
                                   const struct wire_message *message, struct member_output *output)
{
    const struct wire_member *own = self_value(table);
    struct address own_address =
        record_address(roster_at(&table->roster, table->roster.self)->record);
    uint64_t generation = 0;
    /* This node sends its record to its seeds and former addresses, any of which may lead back to
     * this host. Do not mistake its own message for that of a duplicate. */
    if (address_equal(from_address, &own_address) ||
        (message->type == WIRE_MESSAGE_MEMBER && message->as.member.generation == own->generation &&
         wire_address_equal(&message->as.member.address, &own->address)))
        return MEMBER_REJECTED;
    if (message->type == WIRE_MESSAGE_PING)
        generation = message->as.ping.generation;
    else if (message->type == WIRE_MESSAGE_ACK)
        generation = message->as.ack.generation;
    else if (message->type == WIRE_MESSAGE_MEMBER && message->as.member.node == own->node)
        generation = message->as.member.generation;
    if (generation == 0)
        return MEMBER_REJECTED;
    int by_address = memcmp(from_address->ip, own_address.ip, sizeof(own_address.ip));
    if (by_address == 0)
        by_address = from_address->port > own_address.port ? 1 : -1;
    if (generation > own->generation || (generation == own->generation && by_address > 0))
        stop_for_duplicate(table, from_address, output);
    else if (message->type != WIRE_MESSAGE_ACK)
        send_self(table, own->node, from_address, output);
    return MEMBER_REJECTED;
}

/* `duplicate_signed` stays set after this node has moved to a higher generation. The newer process
 * drops the older one's ping, whose boot nonce is lower, so the older one takes the silence for an
 * earlier run. It is stopped only here, when the newer process sees its new record and pings it. */
void member_duplicate_seen(struct member_table *table, struct instant now,
                           const struct address *address, struct member_output *output)
{
    clock_enter(table, now);
    if (table->duplicate_signed)
        stop_for_duplicate(table, address, output);
    else
        table->stats.conflicts++;
}

bool member_is_displaced(const struct member_table *table)
{
    return table->displaced;
}

bool member_record_is_authentic(const struct wire_member *record, const struct signer *signer)
{
    return record_is_authentic(record, signer);
}

/* ---- Leaving and updating */

static void send_self_to_peers(struct member_table *table, struct member_output *output)
{
    struct member_view targets[MEMBER_PICK_MAX];
    size_t count = member_pick(table, LEAVE_TARGETS, 0, NULL, NULL, targets);
    for (size_t i = 0; i < count; i++) {
        struct address address = {.port = targets[i].record->address.port};
        ARRAY_COPY(address.ip, targets[i].record->address.ip);
        send_self(table, targets[i].node, &address, output);
    }
}

static void send_leave(struct member_table *table, struct member_output *output)
{
    ASSERT(table->left);
    send_self_to_peers(table, output);
    table->leave_rounds_count++;
    table->leave_due_ms = table->now_ms + LEAVE_PAUSE_MS;
    if (table->leave_rounds_count >= LEAVE_ROUNDS) {
        table->leave_due_ms = PROTOCOL_MS_NEVER;
        (void)output_add(output, MEMBER_LEAVE_DONE, member_self(table));
    }
}

void member_leave(struct member_table *table, struct instant now, struct member_output *output)
{
    clock_enter(table, now);
    if (table->left || !table->started)
        return;
    struct wire_member value = *self_value(table);
    value.status = WIRE_MEMBER_STATUS_LEFT;
    table->left = true;
    roster_set_status(&table->roster, table->roster.self, MEMBER_LEFT);
    advance(table, value, 0, output);
    table->leave_rounds_count = 0;
    send_leave(table, output);
}

void member_announce_restart(struct member_table *table, struct instant now,
                             struct member_output *output)
{
    clock_enter(table, now);
    if (table->left || !table->started)
        return;
    struct wire_member value = *self_value(table);
    value.restarting = true;
    advance(table, value, 0, output);
    send_self_to_peers(table, output);
}

void self_note_move(struct member_table *table, const struct wire_address *from,
                    const struct wire_address *to)
{
    if (wire_address_equal(from, to))
        return;
    table->former_addresses[1] = table->former_addresses[0];
    table->former_addresses[0].port = from->port;
    memcpy(table->former_addresses[0].ip, from->ip, sizeof(from->ip));
}

void member_update_self(struct member_table *table, struct instant now,
                        const struct wire_member *record, struct member_output *output)
{
    clock_enter(table, now);
    struct wire_member value = *record;
    const struct wire_member *own = self_value(table);
    ASSERT(value.node == own->node);
    value.generation = own->generation;
    value.incarnation = own->incarnation;
    value.status = own->status;
    ASSERT(record_is_valid(&value));
    self_note_move(table, &own->address, &value.address);
    if (!table->started) {
        self_replace(table, &value);
        return;
    }
    const bool is_setting_changed = value.temporary != own->temporary;
    advance(table, value, 0, output);
    /* The next run takes `temporary` from the stored record (`member_restore`). */
    if (is_setting_changed)
        persist_self(table, output);
}

void self_run(struct member_table *table, struct member_output *output)
{
    if (table->leave_due_ms <= table->now_ms)
        send_leave(table, output);
    if (table->duplicate_due_ms <= table->now_ms) {
        table->duplicate_due_ms = PROTOCOL_MS_NEVER;
        if (table->duplicate_generation >= self_value(table)->generation)
            adopt_generation(table, table->duplicate_generation, output);
    }
}
