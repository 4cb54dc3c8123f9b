/* Sends messages by node ID, and packs those for one peer into shared datagrams. */
#include "src/core/step/members/outbox.h"

#include "base/bytes.h"
#include "src/core/step/members/members.h"
#include "src/core/step/members/relay_and_tcp_fallback.h"

/* Number of peers that are queried for a missing version. */
#define QUERIED_MAX 8

void send_to_node(struct core *core, uint64_t node, struct bytes payload)
{
    struct address address;
    if (node != core->node && swim_address(core, node, &address))
        path_send(core, node, &address, MEMBER_VIA_DATAGRAM, payload);
}

void fetch_from_peers(struct core *core, uint64_t key_hash, uint64_t first)
{
    struct wire_want want = {.key_hashes = &key_hash, .key_hashes_count = 1, .hinted = true};
    buf_auto_t packet = BUF_INIT;
    size_t queried_count = 0;
    wire_put_want(&packet, &want);
    send_to_node(core, first, bytes_of_buf(&packet));
    for (size_t i = 0; i < member_count(core->members) && queried_count < QUERIED_MAX; i++) {
        struct member_view view;
        member_at(core->members, i, &view);
        if (view.self || view.node == first || view.status != MEMBER_ALIVE)
            continue;
        send_to_node(core, view.node, bytes_of_buf(&packet));
        queried_count++;
    }
}

void datagram_outbox_fini(struct datagram_outbox *outbox)
{
    while (outbox->count > 0)
        buf_fini(&outbox->datagrams[--outbox->count].payload);
}

/* Returns a datagram for `node` that has space for `size_bytes`. */
static struct buf *datagram_for(struct core *core, uint64_t node, size_t size_bytes)
{
    struct datagram_outbox *outbox = &core->outbox;
    for (size_t i = 0; i < outbox->count; i++)
        if (outbox->datagrams[i].node == node &&
            outbox->datagrams[i].payload.size_bytes + size_bytes <= path_datagram_bytes(core, node))
            return &outbox->datagrams[i].payload;
    if (outbox->count == OUTBOX_DATAGRAMS_MAX)
        datagram_outbox_flush(core);
    outbox->datagrams[outbox->count].node = node;
    return &outbox->datagrams[outbox->count++].payload;
}

void datagram_outbox_add(struct core *core, uint64_t node, struct bytes message)
{
    if (message.size_bytes > DATAGRAM_BYTES_MAX)
        send_to_node(core, node, message);
    else
        buf_append_bytes(datagram_for(core, node, message.size_bytes), message);
}

void datagram_outbox_flush(struct core *core)
{
    struct datagram_outbox *outbox = &core->outbox;
    for (size_t i = 0; i < outbox->count; i++)
        send_to_node(core, outbox->datagrams[i].node, bytes_of_buf(&outbox->datagrams[i].payload));
    datagram_outbox_fini(outbox);
    outbox->is_urgent = false;
}
