#include "src/core/step/members/outbox.h"

#include "base/bytes.h"
#include "src/core/step/members/members.h"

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
            outbox->datagrams[i].payload.size_bytes + size_bytes <= DATAGRAM_BYTES_MAX)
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
