/* Requests the records of nodes that are unknown, or older than an accusation cites
 * (proto/gossip.md 4.5). The accusation is kept until the record arrives, whereas memberlist drops
 * it. */
#include "table.h"

#define ASK_AGAIN_MS 500u
#define ASK_MAX      5u

static void reckon_due(struct member_table *table)
{
    table->stranger_due_ms = PROTOCOL_MS_NEVER;
    for (int i = 0; i < STRANGERS_MAX; i++)
        if (table->strangers[i].node != 0)
            table->stranger_due_ms =
                clock_earlier(table->stranger_due_ms, table->strangers[i].due_ms);
}

/* Returns the node's slot, a free slot, or the one with the most queries. */
static struct stranger *place(struct member_table *table, uint64_t node)
{
    struct stranger *best = &table->strangers[0];
    for (int i = 0; i < STRANGERS_MAX; i++) {
        struct stranger *stranger = &table->strangers[i];
        if (stranger->node == node)
            return stranger;
        if (best->node != 0 && (stranger->node == 0 || stranger->asked_count > best->asked_count))
            best = stranger;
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

void stranger_note(struct member_table *table, uint64_t node, uint64_t ask_node,
                   const struct address *ask_address, const struct wire_accuse *accuse,
                   uint32_t delay_ms)
{
    struct stranger *stranger = place(table, node);
    if (stranger->node != node) {
        *stranger = (struct stranger){.node = node, .due_ms = table->now_ms + delay_ms};
        table->stranger_due_ms = clock_earlier(table->stranger_due_ms, stranger->due_ms);
    }
    stranger->ask_node = ask_node;
    stranger->ask_address = *ask_address;
    if (accuse != NULL && (!stranger->accused || is_newer(accuse, &stranger->accuse))) {
        stranger->accused = true;
        stranger->accuse = *accuse;
        stranger->accuse.accusers = NULL; /* The list is in the message's arena. */
        stranger->accuse.accusers_count = 0;
        stranger->accuse.unknown = (struct bytes){.data = NULL};
    }
}

/* An accusation that cites a nonexistent record stays pending. Otherwise each response would
 * trigger a new query at once, in a tight loop. */
bool stranger_met(struct member_table *table, const struct wire_member *known,
                  struct wire_accuse *ret_accuse)
{
    if (table->stranger_due_ms == PROTOCOL_MS_NEVER)
        return false; /* Nothing is pending. */
    for (int i = 0; i < STRANGERS_MAX; i++) {
        struct stranger *stranger = &table->strangers[i];
        if (stranger->node != known->node)
            continue;
        bool accused = stranger->accused;
        struct wire_member cited = {.generation = stranger->accuse.generation,
                                    .incarnation = stranger->accuse.incarnation};
        if (accused && record_compare_age(&cited, known) > 0)
            return false;
        *ret_accuse = stranger->accuse;
        *stranger = (struct stranger){.node = 0};
        reckon_due(table);
        return accused;
    }
    return false;
}

void stranger_run(struct member_table *table, struct member_output *output)
{
    for (int i = 0; i < STRANGERS_MAX; i++) {
        struct stranger *stranger = &table->strangers[i];
        if (stranger->node == 0 || stranger->due_ms > table->now_ms)
            continue;
        if (stranger->asked_count++ >= ASK_MAX) {
            stranger->node = 0;
            continue;
        }
        stranger->due_ms = table->now_ms + ASK_AGAIN_MS;
        struct buf *buf = send_begin(table);
        send_put_self(table, buf); /* The peer may not know this node either. */
        wire_put_member_query(buf, &(struct wire_member_query){.node = stranger->node});
        send_message(table, stranger->ask_node, &stranger->ask_address, MEMBER_VIA_DATAGRAM, buf,
                     false, output);
    }
    reckon_due(table);
}
