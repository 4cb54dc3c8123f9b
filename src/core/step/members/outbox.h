/* Collects the messages of commits and acknowledgments until the next EVENT_TIMER, which is due at
 * once. The agent first delivers all input that is ready, so concurrent writes share datagrams and
 * wake each peer once (docs/adr/0127). The messages of registers wait only until the step ends. */
#ifndef SHOAL_STEP_MEMBERS_OUTBOX_H
#define SHOAL_STEP_MEMBERS_OUTBOX_H

#include "base/buf.h"

/* A full outbox is flushed, so that the first message does not wait for a long burst. */
#define OUTBOX_DATAGRAMS_MAX 16

struct core;

/* A zeroed struct is empty. */
struct datagram_outbox {
    struct {
        uint64_t node;
        struct buf payload;
    } datagrams[OUTBOX_DATAGRAMS_MAX];
    size_t count;
    bool is_urgent; /* Flush at the end of this step. */
};

void datagram_outbox_fini(struct datagram_outbox *outbox);
/* Copies an encoded message for `node`. Messages may overtake each other, as in the network. One
 * that needs a stream is sent at once. */
void datagram_outbox_add(struct core *core, uint64_t node, struct bytes message);
void datagram_outbox_flush(struct core *core);

#endif
