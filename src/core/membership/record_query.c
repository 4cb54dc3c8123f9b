/* Requests the records that this node lacks (proto/gossip.md 4.5). A packet may come from an
 * unknown node, and a ping, an ack or an accusation may show that the known record is outdated.
 *
 * Gossip does not preserve order, so an accusation can arrive before the record that it cites.
 * memberlist ignores an accusation of a node that it does not know, which can leave a dead member
 * alive until the next probe. Here the accusation is kept, and applied when the record arrives. */
#include "src/core/membership/table.h"

/* A record is requested at this interval, at most `QUERY_MAX` times. The limit is needed because an
 * accusation may cite a record that does not exist. */
#define QUERY_AGAIN_MS 500u
#define QUERY_MAX      5u

static void update_due(struct member_table *table)
{
    table->unknown_node_due_ms = PROTOCOL_MS_NEVER;
    for (int i = 0; i < UNKNOWN_NODES_MAX; i++)
        if (table->unknown_nodes[i].node != 0)
            table->unknown_node_due_ms =
                clock_earlier(table->unknown_node_due_ms, table->unknown_nodes[i].due_ms);
}

/* Returns the entry for `node`. If there is none, returns a free entry, or else the one that has
 * been requested most often, for the caller to overwrite. */
static struct unknown_node *find_slot(struct member_table *table, uint64_t node)
{
    struct unknown_node *best = &table->unknown_nodes[0];
    for (int i = 0; i < UNKNOWN_NODES_MAX; i++) {
        struct unknown_node *unknown_node = &table->unknown_nodes[i];
        if (unknown_node->node == node)
            return unknown_node;
        if (best->node != 0 &&
            (unknown_node->node == 0 || unknown_node->query_count > best->query_count))
            best = unknown_node;
    }
    return best;
}

static bool is_newer(const struct wire_accuse *a, const struct wire_accuse *b)
{
    if (a->generation != b->generation)
        return a->generation > b->generation;
    if (a->incarnation != b->incarnation)
        return a->incarnation > b->incarnation;
    return a->status > b->status;
}

void unknown_node_note(struct member_table *table, uint64_t node, uint64_t query_node,
                       const struct address *query_address, const struct wire_accuse *accuse,
                       uint32_t delay_ms)
{
    struct unknown_node *unknown_node = find_slot(table, node);
    if (unknown_node->node != node) {
        *unknown_node = (struct unknown_node){.node = node, .due_ms = table->now_ms + delay_ms};
        table->unknown_node_due_ms =
            clock_earlier(table->unknown_node_due_ms, unknown_node->due_ms);
    }
    unknown_node->query_node = query_node;
    unknown_node->query_address = *query_address;
    if (accuse != NULL && (!unknown_node->accused || is_newer(accuse, &unknown_node->accuse))) {
        unknown_node->accused = true;
        unknown_node->accuse = *accuse;
        unknown_node->accuse.accusers = NULL; /* Do not keep pointers into the message's arena. */
        unknown_node->accuse.accusers_count = 0;
        unknown_node->accuse.unknown = (struct bytes){.data = NULL};
    }
}

/* The response to a query may still be older than the record that the waiting accusation cites. The
 * entry then stays, with its count of queries. If the accusation were returned, handling it would
 * start a new query at once, and the two nodes would loop. */
bool unknown_node_resolve(struct member_table *table, const struct wire_member *known,
                          struct wire_accuse *ret_accuse)
{
    if (table->unknown_node_due_ms == PROTOCOL_MS_NEVER)
        return false; /* Nothing is pending. */
    for (int i = 0; i < UNKNOWN_NODES_MAX; i++) {
        struct unknown_node *unknown_node = &table->unknown_nodes[i];
        if (unknown_node->node != known->node)
            continue;
        bool accused = unknown_node->accused;
        struct wire_member cited = {.generation = unknown_node->accuse.generation,
                                    .incarnation = unknown_node->accuse.incarnation};
        if (accused && record_compare_age(&cited, known) > 0)
            return false;
        *ret_accuse = unknown_node->accuse;
        *unknown_node = (struct unknown_node){.node = 0};
        update_due(table);
        return accused;
    }
    return false;
}

void unknown_node_run(struct member_table *table, struct member_output *output)
{
    for (int i = 0; i < UNKNOWN_NODES_MAX; i++) {
        struct unknown_node *unknown_node = &table->unknown_nodes[i];
        if (unknown_node->node == 0 || unknown_node->due_ms > table->now_ms)
            continue;
        if (unknown_node->query_count++ >= QUERY_MAX) {
            unknown_node->node = 0;
            continue;
        }
        unknown_node->due_ms = table->now_ms + QUERY_AGAIN_MS;
        struct buf *buf = send_begin(table);
        send_put_self(table, buf); /* Introduce this node, which the peer may not know. */
        wire_put_member_query(buf, &(struct wire_member_query){.node = unknown_node->node});
        send_message(table, unknown_node->query_node, &unknown_node->query_address,
                     MEMBER_VIA_DATAGRAM, buf, false, output);
    }
    update_due(table);
}
