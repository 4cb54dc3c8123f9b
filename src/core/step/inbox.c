/* Orders and drops the datagrams that wait for a busy core. Probes and the messages of registers
 * have queues of their own, so that a flood of updates neither gets a node declared dead nor lets
 * its leases expire. */
#include "shoal/inbox.h"

#include <sys/queue.h>

#include "base/bytes.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "src/core/step/members/detour.h"
#include "wire/scan.h"

/* The classes take turns, so a flood in one neither delays nor starves the others. */
enum inbox_class { INBOX_PROBES, INBOX_REGISTERS, INBOX_OTHER, INBOX_CLASSES_COUNT };

struct inbox_datagram {
    STAILQ_ENTRY(inbox_datagram) link;
    boot_ms_t read_boot_ms;
    enum event_kind kind;
    uint64_t node;
    struct address address;
    uint8_t key_id;
    size_t size_bytes;
    uint8_t data[];
};

struct inbox_queue {
    STAILQ_HEAD(, inbox_datagram) datagrams;
    size_t count;
};

struct inbox {
    struct inbox_queue queues[INBOX_CLASSES_COUNT];
    size_t turn;
    boot_ms_t slice_end_boot_ms; /* 0 between slices. */
    boot_ms_t left_boot_ms;      /* When the last slice ended, if it left datagrams; otherwise 0. */
    boot_ms_t precedence_end_boot_ms;
    bool has_yielded; /* All workloads have had a turn since the last slice began. */
    struct inbox_datagram *taken;
    uint64_t dropped_count;
};

static enum inbox_class class_of_payload(struct bytes payload)
{
    struct wire_head array, type;
    while (wire_scan_head(&payload, &array) && wire_scan_head(&payload, &type) &&
           wire_scan_value(&payload).size_bytes > 0) {
        switch (type.value) {
        case WIRE_MESSAGE_PING:
        case WIRE_MESSAGE_PING_REQUEST:
        case WIRE_MESSAGE_ACK:
        case WIRE_MESSAGE_NACK:
        case WIRE_MESSAGE_PATH_PROBE:
            return INBOX_PROBES;
        case WIRE_MESSAGE_REGISTER_PREPARE:
        case WIRE_MESSAGE_REGISTER_PROMISE:
        case WIRE_MESSAGE_REGISTER_ACCEPT:
        case WIRE_MESSAGE_REGISTER_ACCEPTED:
        case WIRE_MESSAGE_REGISTER_REJECT:
        case WIRE_MESSAGE_REGISTER_EXTEND:
        case WIRE_MESSAGE_REGISTER_PENDING:
        case WIRE_MESSAGE_ROSTER:
            return INBOX_REGISTERS;
        default:
            break;
        }
    }
    return INBOX_OTHER;
}

static struct inbox_datagram *pop_datagram(struct inbox_queue *queue)
{
    struct inbox_datagram *datagram = STAILQ_FIRST(&queue->datagrams);
    STAILQ_REMOVE_HEAD(&queue->datagrams, link);
    queue->count--;
    return datagram;
}

/* Returns true if the current time slice has time left, and starts a slice if none is running.
 *
 * If the last slice left datagrams waiting, the time since then was spent on other work, such as
 * reconciling a state that those datagrams will change. The datagrams then get precedence for a
 * multiple of that time, during which only urgent workloads are reconciled. A new period of
 * precedence starts only after all workloads have had a turn, so that none starves. */
static bool slice_has_time(struct inbox *inbox, boot_ms_t now_boot_ms)
{
    if (inbox->slice_end_boot_ms != 0)
        return now_boot_ms < inbox->slice_end_boot_ms;
    inbox->slice_end_boot_ms = now_boot_ms + INBOX_SLICE_MS;
    if (inbox->left_boot_ms != 0 && inbox->has_yielded)
        inbox->precedence_end_boot_ms =
            now_boot_ms + min_u64(INBOX_PRECEDENCE_FACTOR * (now_boot_ms - inbox->left_boot_ms),
                                  INBOX_PRECEDENCE_MS_MAX);
    inbox->has_yielded = false;
    return true;
}

struct inbox *inbox_new(void)
{
    struct inbox *inbox = MEM_NEW(struct inbox);
    for (size_t i = 0; i < INBOX_CLASSES_COUNT; i++)
        STAILQ_INIT(&inbox->queues[i].datagrams);
    return inbox;
}

void inbox_free(struct inbox *inbox)
{
    if (inbox == NULL)
        return;
    for (size_t i = 0; i < INBOX_CLASSES_COUNT; i++)
        while (inbox->queues[i].count > 0)
            mem_free(pop_datagram(&inbox->queues[i]));
    mem_free(inbox->taken);
    mem_free(inbox);
}

bool inbox_is_empty(const struct inbox *inbox)
{
    for (size_t i = 0; i < INBOX_CLASSES_COUNT; i++)
        if (inbox->queues[i].count > 0)
            return false;
    return true;
}

bool inbox_takes_precedence(struct inbox *inbox, boot_ms_t now_boot_ms)
{
    const bool takes = now_boot_ms < inbox->precedence_end_boot_ms && !inbox_is_empty(inbox);
    inbox->has_yielded |= !takes;
    return takes;
}

uint64_t inbox_dropped_count(const struct inbox *inbox)
{
    return inbox->dropped_count;
}

bool inbox_takes_stream(const struct event *event)
{
    struct wire_head array, type;
    if (event->by_token || event->payload.size_bytes > DATAGRAM_BYTES_MAX + DETOUR_BYTES_MAX)
        return false;
    struct wire_detour inner = detour_peek(event->payload);
    return (inner.origin != 0 && !inner.is_stream) ||
           (wire_scan_head(&inner.payload, &array) && wire_scan_head(&inner.payload, &type) &&
            type.value == WIRE_MESSAGE_PATH_PROBE);
}

bool inbox_defer(struct inbox *inbox, boot_ms_t now_boot_ms, const struct event *event)
{
    if (inbox_is_empty(inbox) && slice_has_time(inbox, now_boot_ms))
        return false;
    struct inbox_queue *queue =
        &inbox->queues[class_of_payload(detour_peek(event->payload).payload)];
    struct inbox_datagram *datagram = mem_alloc(1, sizeof(*datagram) + event->payload.size_bytes);
    *datagram = (struct inbox_datagram){.read_boot_ms = now_boot_ms,
                                        .kind = event->kind,
                                        .node = event->node,
                                        .address = event->address,
                                        .key_id = event->key_id,
                                        .size_bytes = event->payload.size_bytes};
    if (datagram->size_bytes > 0)
        memcpy(datagram->data, event->payload.data, datagram->size_bytes);
    STAILQ_INSERT_TAIL(&queue->datagrams, datagram, link);
    if (++queue->count > INBOX_DATAGRAMS_MAX) {
        mem_free(pop_datagram(queue));
        inbox->dropped_count++;
    }
    return true;
}

static struct inbox_datagram *next_datagram(struct inbox *inbox, boot_ms_t now_boot_ms)
{
    for (size_t i = 0; i < INBOX_CLASSES_COUNT; i++) {
        struct inbox_queue *queue = &inbox->queues[inbox->turn++ % INBOX_CLASSES_COUNT];
        while (queue->count > 0) {
            struct inbox_datagram *datagram = pop_datagram(queue);
            if (now_boot_ms <= datagram->read_boot_ms + INBOX_WAIT_MS_MAX)
                return datagram;
            mem_free(datagram);
            inbox->dropped_count++;
        }
    }
    return NULL;
}

bool inbox_take(struct inbox *inbox, boot_ms_t now_boot_ms, struct event *ret_event)
{
    mem_free(inbox->taken);
    const struct inbox_datagram *datagram = inbox->taken =
        slice_has_time(inbox, now_boot_ms) ? next_datagram(inbox, now_boot_ms) : NULL;
    if (datagram == NULL) {
        inbox->slice_end_boot_ms = 0;
        inbox->left_boot_ms = inbox_is_empty(inbox) ? 0 : now_boot_ms;
        return false;
    }
    /* Do not run the controllers for each waiting datagram. The timer event after the slice runs
     * them once for all. */
    *ret_event = (struct event){.kind = datagram->kind,
                                .pauses_control = true,
                                .node = datagram->node,
                                .address = datagram->address,
                                .key_id = datagram->key_id,
                                .payload = {datagram->data, datagram->size_bytes}};
    return true;
}
