/* Formats every incoming and outgoing message for `gossip trace`. It only observes events and
 * effects, and costs nothing unless tracing is on. */
#include <string.h>

#include "src/core/step/trace.h"

/* The number of gossip records of each kind in a packet. */
struct updates {
    uint32_t members, objects, assignments, others;
};

static bool count_update(enum wire_message_type type, struct updates *updates)
{
    switch (type) {
    case WIRE_MESSAGE_MEMBER:
        updates->members++;
        return true;
    case WIRE_MESSAGE_OBJECT:
        updates->objects++;
        return true;
    case WIRE_MESSAGE_ASSIGNMENT:
        updates->assignments++;
        return true;
    case WIRE_MESSAGE_DECLINE:
    case WIRE_MESSAGE_NODE_STATUS:
        updates->others++;
        return true;
    default:
        return false;
    }
}

/* Appends a message's fields without its name: "seq=1" for "ping{seq=1}". */
static void put_fields(const struct wire_message *message, struct buf *text)
{
    size_t name_bytes = strlen(wire_message_type_name(message->type));
    buf_auto_t dump = BUF_INIT;
    wire_message_dump(message, &dump);
    if (dump.size_bytes > name_bytes + 2)
        buf_append(text, dump.data + name_bytes + 1, dump.size_bytes - name_bytes - 2);
}

/* Appends the fields of a commit or its result, without the body of the object. */
static void put_without_body(const struct wire_message *message, struct buf *text)
{
    struct wire_message brief = *message;
    if (brief.type == WIRE_MESSAGE_COMMIT)
        brief.as.commit.record.body = (struct bytes){.data = NULL};
    else
        brief.as.commit_result.record.body = (struct bytes){.data = NULL};
    put_fields(&brief, text);
}

/* Long anti-entropy lists are shown as counts. */
static void put_message(const struct wire_message *message, struct buf *text)
{
    if (message->type == WIRE_MESSAGE_SUMMARIES)
        buf_printf(text, "items=%zu", message->as.summaries.items_count);
    else if (message->type == WIRE_MESSAGE_DELETED_SERIALS)
        buf_printf(text, "ranges=%zu", message->as.deleted_serials.ranges_count);
    else if (message->type == WIRE_MESSAGE_BATCH_HINT)
        buf_printf(text, "ids=%zu", message->as.batch_hint.ids_count);
    else if (message->type == WIRE_MESSAGE_WANT)
        buf_printf(text, "key_hashes=%zu", message->as.want.key_hashes_count);
    else if (message->type == WIRE_MESSAGE_DIGEST)
        buf_printf(text, "root=%016llx buckets=%zu%s%s",
                   (unsigned long long)message->as.digest.root, message->as.digest.buckets_count,
                   message->as.digest.reply ? " reply" : "",
                   message->as.digest.more ? " more" : "");
    else if (message->type == WIRE_MESSAGE_COMMIT || message->type == WIRE_MESSAGE_COMMIT_RESULT)
        put_without_body(message, text);
    else
        put_fields(message, text);
}

static void trace_message(struct core *core, enum effect_direction direction, uint64_t node,
                          const struct wire_message *message)
{
    buf_auto_t text = BUF_INIT;
    put_message(message, &text);
    effects_trace_message(core->effects, direction, node, wire_message_type_name(message->type),
                          buf_text(&text));
}

static void trace_records(struct core *core, enum effect_direction direction, uint64_t node,
                          const struct updates *updates)
{
    buf_auto_t text = BUF_INIT;
    if (updates->members + updates->objects + updates->assignments + updates->others == 0)
        return;
    buf_printf(&text, "members=%u objects=%u assignments=%u others=%u", updates->members,
               updates->objects, updates->assignments, updates->others);
    effects_trace_message(core->effects, direction, node, "records", buf_text(&text));
}

static void trace_payload(struct core *core, enum effect_direction direction, uint64_t node,
                          struct bytes payload)
{
    struct updates updates = {.members = 0};
    wire_arena_reset(&core->arena);
    while (payload.size_bytes > 0) {
        struct wire_message message;
        size_t consumed_bytes = 0;
        enum wire_verdict verdict =
            wire_message_decode(payload, &core->arena, &message, &consumed_bytes);
        if (verdict != WIRE_OK)
            effects_trace_message(core->effects, direction, node, "undecoded",
                                  wire_verdict_name(verdict));
        if (verdict != WIRE_OK && verdict != WIRE_UNKNOWN_TYPE)
            break;
        if (verdict == WIRE_OK && !count_update(message.type, &updates))
            trace_message(core, direction, node, &message);
        payload.data += consumed_bytes;
        payload.size_bytes -= consumed_bytes;
    }
    trace_records(core, direction, node, &updates);
    wire_arena_reset(&core->arena);
}

void protocol_trace_event(struct core *core, const struct event *event)
{
    if (event->kind == EVENT_DATAGRAM || event->kind == EVENT_STREAM)
        trace_payload(core, EFFECT_IN, event->node, event->payload);
    else if (event->kind == EVENT_UNREACHABLE)
        effects_trace_message(core->effects, EFFECT_HERE, 0,
                              event->refused ? "refused" : "unsendable", "");
    else if (event->kind == EVENT_STREAM_FAILED)
        effects_trace_message(core->effects, EFFECT_HERE, event->node, "stream failed", "");
    else if (event->kind == EVENT_WATCH_LOST)
        effects_trace_message(core->effects, EFFECT_HERE, event->node, "watch lost", "");
}

void protocol_trace_effects(struct core *core, size_t first)
{
    /* Read the count first, because tracing appends more effects. */
    size_t end = core->effects->count;
    for (size_t i = first; i < end; i++) {
        const struct effect effect = core->effects->items[i];
        if (effect.kind == EFFECT_DATAGRAM || effect.kind == EFFECT_STREAM)
            trace_payload(core, EFFECT_OUT, effect.node, effect.payload);
    }
}
