/* Wraps and unwraps *detours* (proto/gossip.md 2.2): payloads that travel through a relay, or over
 * another transport than their usual one. The target handles the payload as if it had come directly
 * from its origin. The transport authenticates only the relay, so the origin signs a relayed
 * detour. */
#include "src/core/step/members/detour.h"

#include "base/bytes.h"
#include "src/core/step/members/members.h"
#include "wire/scan.h"

/* Only unknown fields need the arena. */
#define PEEK_ARENA_BYTES ((size_t)1 << 20)

void direct_send(struct core *core, uint64_t node, struct address address, bool is_stream,
                 struct bytes payload)
{
    member_translate(core->members, node, &address);
    if (is_stream || payload.size_bytes > DATAGRAM_BYTES_MAX)
        effects_stream(core->effects, node, &address, payload);
    else
        effects_datagram(core->effects, node, &address, payload);
}

static void send_hop(struct core *core, uint64_t node, bool is_stream, struct bytes payload)
{
    struct member_view view;
    if (member_find(core->members, node, &view) && !view.self && view.status != MEMBER_LEFT)
        direct_send(core, node, swim_address_of(&view.record->address), is_stream, payload);
}

/* Builds the bytes that the origin of a relayed detour signs: the detour without its signature, and
 * the target's generation. A restarted target reuses the sequence numbers of its pings, so without
 * the generation a relay could replay old acks to it. The encoding starts with an array, unlike
 * anything else that a node signs, so the signature is valid for no other purpose. */
static void put_detour_statement(const struct core *core, struct wire_detour detour,
                                 struct buf *statement)
{
    struct member_view target;
    detour.signature = (struct bytes){.data = NULL};
    wire_put_detour(statement, &detour);
    if (member_find(core->members, detour.target, &target))
        buf_printf(statement, "%llu", (unsigned long long)target.record->generation);
}

void detour_send(struct core *core, uint64_t target, struct peer_path path, bool is_stream,
                 struct bytes payload)
{
    const struct signer *signer = &core->config.signer;
    uint8_t signature[SIGNER_SIGNATURE_BYTES];
    buf_auto_t packet = BUF_INIT;
    struct wire_detour detour = {
        .origin = core->node, .target = target, .payload = payload, .is_stream = is_stream};
    if ((path.relay == 0 && path.is_stream == detour.is_stream) ||
        payload.size_bytes > WIRE_DETOUR_PAYLOAD_BYTES_MAX) {
        send_hop(core, target, path.is_stream, payload);
        return;
    }
    if (path.relay != 0 && signer->sign != NULL) {
        put_detour_statement(core, detour, &packet);
        signer->sign(signer->context, bytes_of_buf(&packet), signature);
        detour.signature = (struct bytes){signature, sizeof(signature)};
        buf_clear(&packet);
    }
    wire_put_detour(&packet, &detour);
    send_hop(core, path.relay != 0 ? path.relay : target, path.is_stream, bytes_of_buf(&packet));
}

struct wire_detour detour_peek(struct bytes payload)
{
    struct wire_detour detour = {.payload = payload};
    struct bytes rest = payload;
    struct wire_head array, type;
    struct wire_message message;
    struct wire_arena arena;
    size_t size_bytes = 0;
    if (!wire_scan_head(&rest, &array) || !wire_scan_head(&rest, &type) ||
        type.value != WIRE_MESSAGE_DETOUR)
        return detour;
    wire_arena_init(&arena, PEEK_ARENA_BYTES);
    if (wire_message_decode(payload, &arena, &message, &size_bytes) == WIRE_OK)
        detour = message.as.detour;
    detour.unknown = (struct bytes){.data = NULL}; /* The other fields point into `payload`. */
    wire_arena_fini(&arena);
    return detour;
}

static bool is_signed_by(const struct core *core, const struct wire_detour *detour,
                         const struct member_view *origin)
{
    const struct signer *signer = &core->config.signer;
    buf_auto_t statement = BUF_INIT;
    if (signer->verify == NULL)
        return true;
    put_detour_statement(core, *detour, &statement);
    return signer->verify(signer->context, origin->node, origin->record->public_key,
                          bytes_of_buf(&statement), detour->signature);
}

bool detour_unwrap(struct core *core, struct event *event)
{
    const struct wire_detour detour = detour_peek(event->payload);
    struct member_view origin;
    if (detour.origin == 0)
        return true;
    const bool is_first_hop = detour.origin == event->node;
    if (detour.target != core->node && is_first_hop) {
        send_hop(core, detour.target, event->kind == EVENT_STREAM, event->payload);
        return false;
    }
    if (detour.target != core->node || !member_find(core->members, detour.origin, &origin) ||
        origin.self || (!detour.is_stream && detour.payload.size_bytes > DATAGRAM_BYTES_MAX) ||
        (!is_first_hop && !is_signed_by(core, &detour, &origin))) {
        core->stats.messages_rejected++;
        return false;
    }
    event->kind = detour.is_stream ? EVENT_STREAM : EVENT_DATAGRAM;
    event->node = origin.node;
    event->address = swim_address_of(&origin.record->address);
    event->payload = detour.payload;
    return true;
}
