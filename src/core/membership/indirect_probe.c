/* Relays indirect probes for other members (SWIM 3.1; proto/gossip.md 4.3). If the target does not
 * respond in time, the relay sends a nack, which shows the requester that its own connection works
 * (Lifeguard 4.1). */
#include <string.h>

#include "src/core/membership/table.h"

/* After its nack, a relay waits this many more ping timeouts, and still forwards a late ack. */
#define KEPT_TIMEOUTS 3u

void ack_statement(uint64_t subject, uint64_t challenge,
                   uint8_t ret_statement[static ACK_STATEMENT_BYTES])
{
    memcpy(ret_statement, "answer", 6);
    for (int i = 0; i < 8; i++) {
        ret_statement[6 + i] = (uint8_t)(subject >> (56 - 8 * i));
        ret_statement[14 + i] = (uint8_t)(challenge >> (56 - 8 * i));
    }
}

static void nack(struct member_table *table, uint64_t node, const struct address *address,
                 uint32_t seq, struct member_output *output)
{
    struct buf *buf = send_begin(table);
    wire_put_nack(buf, &(struct wire_nack){.seq = seq});
    send_message(table, node, address, MEMBER_VIA_DATAGRAM, buf, true, output);
}

static void update_due(struct member_table *table)
{
    table->relay_due_ms = PROTOCOL_MS_NEVER;
    for (int i = 0; i < RELAYS_MAX; i++)
        table->relay_due_ms = clock_earlier(table->relay_due_ms, table->relays[i].due_ms);
}

static struct relay *free_relay(struct member_table *table)
{
    for (int i = 0; i < RELAYS_MAX; i++)
        if (table->relays[i].due_ms == PROTOCOL_MS_NEVER)
            return &table->relays[i];
    return NULL;
}

enum member_verdict relay_request(struct member_table *table, uint64_t from_node,
                                  const struct address *from_address,
                                  const struct wire_ping_request *request,
                                  struct member_output *output)
{
    if (request->target == member_self(table) || request->target == from_node)
        return MEMBER_REJECTED;
    struct relay *relay = free_relay(table);
    if (relay == NULL) {
        nack(table, from_node, from_address, request->seq, output);
        return MEMBER_OK;
    }
    struct address address = {.port = request->address.port};
    for (size_t i = 0; i < sizeof(address.ip); i++)
        address.ip[i] = request->address.ip[i];
    uint32_t slot = roster_find(&table->roster, request->target);
    struct entry unknown = {.peer = NULL};
    const struct entry *entry = slot == SLOT_NONE ? &unknown : roster_at(&table->roster, slot);
    /* Prefer the address that the target has signed to the one that the requester supplies. */
    if (slot != SLOT_NONE)
        address = record_address(entry->record);
    *relay = (struct relay){
        .requester = from_node,
        .requester_address = *from_address,
        .target = request->target,
        .seq_theirs = request->seq,
        .seq_ours = ++table->seq,
        .timeout_ms = clock_timeout_ms(table, entry),
    };
    relay->due_ms = table->now_ms + relay->timeout_ms;
    table->relay_due_ms = clock_earlier(table->relay_due_ms, relay->due_ms);
    struct buf *buf = send_begin(table);
    struct wire_ping ping = {.seq = relay->seq_ours,
                             .target = request->target,
                             .generation = self_value(table)->generation,
                             .view = table->roster.view_hash,
                             .challenge = request->challenge};
    wire_put_ping(buf, &ping);
    send_message(table, request->target, &address, MEMBER_VIA_DATAGRAM, buf, true, output);
    return MEMBER_OK;
}

bool relay_ack(struct member_table *table, uint64_t node, const struct wire_ack *ack,
               struct member_output *output)
{
    for (int i = 0; i < RELAYS_MAX; i++) {
        struct relay *relay = &table->relays[i];
        if (relay->due_ms == PROTOCOL_MS_NEVER || relay->target != node ||
            relay->seq_ours != ack->seq)
            continue;
        struct wire_ack forwarded = {.seq = relay->seq_theirs,
                                     .subject = node,
                                     .generation = ack->generation,
                                     .incarnation = ack->incarnation,
                                     .proof = ack->proof};
        struct buf *buf = send_begin(table);
        wire_put_ack(buf, &forwarded);
        send_message(table, relay->requester, &relay->requester_address, MEMBER_VIA_DATAGRAM, buf,
                     true, output);
        relay->due_ms = PROTOCOL_MS_NEVER;
        update_due(table);
        return true;
    }
    return false;
}

void relay_run(struct member_table *table, struct member_output *output)
{
    for (int i = 0; i < RELAYS_MAX; i++) {
        struct relay *relay = &table->relays[i];
        if (relay->due_ms > table->now_ms)
            continue;
        if (relay->nacked) {
            relay->due_ms = PROTOCOL_MS_NEVER;
            continue;
        }
        nack(table, relay->requester, &relay->requester_address, relay->seq_theirs, output);
        relay->nacked = true;
        relay->due_ms = table->now_ms + (uint64_t)KEPT_TIMEOUTS * relay->timeout_ms;
    }
    update_due(table);
}
