/* Defers writes whose client has seen a newer version on another node. The version is requested
 * from peers, and the write waits briefly before it is treated as a conflict. Writes also wait here
 * while the clock is being verified. */
#include <string.h>

#include "base/memory.h"
#include "brain_internal.h"
#include "store/revision.h"

/* Gossip reaches all members within 150 ms (proto/gossip.md). */
#define HELD_MS  200
#define HELD_MAX 64
/* The number of peers to query. Any of them may have the version. */
#define ASKED_MAX 8

struct held {
    struct brain_request request; /* Points into the fields below. */
    char *key;
    uint8_t *body;
    uint8_t uid[16];
    boot_ms_t until_boot_ms;
};

static bool knows(const struct brain_request *request, const struct store_object *current)
{
    return current == NULL || request->precondition_hlc <= current->version.hlc ||
           revision_names(request->precondition_hlc, current->version.hlc);
}

void held_fetch(struct brain *brain, uint64_t key_hash, uint64_t first)
{
    struct wire_want want = {.key_hashes = &key_hash, .key_hashes_count = 1, .hinted = true};
    struct buf packet = BUF_INIT;
    size_t asked_count = 0;
    wire_put_want(&packet, &want);
    tell(brain, first, (struct bytes){packet.data, packet.size_bytes});
    for (size_t i = 0; i < member_count(brain->members) && asked_count < ASKED_MAX; i++) {
        struct member_view view;
        struct address address;
        member_at(brain->members, i, &view);
        if (view.self || view.node == first || view.status != MEMBER_ALIVE ||
            !swim_address(brain, view.node, &address))
            continue;
        effects_datagram(brain->effects, view.node, &address,
                         (struct bytes){packet.data, packet.size_bytes});
        asked_count++;
    }
    buf_fini(&packet);
}

bool held_take(struct brain *brain, const struct brain_request *request,
               const struct store_object *current)
{
    bool is_behind = member_live_count(brain->members) > 1 && !knows(request, current);
    if (brain->releasing || brain->held_count >= HELD_MAX ||
        (!is_behind && !brain->clock.unverified))
        return false;
    MEM_GROW(brain->held, brain->held_count, brain->held_capacity);
    struct held *held = &brain->held[brain->held_count++];
    *held = (struct held){.request = *request,
                          .key = mem_strdup(request->key),
                          .body = mem_dup(request->body.data, request->body.size_bytes),
                          .until_boot_ms = brain->now.boot_ms + HELD_MS};
    if (request->precondition_uid != NULL)
        memcpy(held->uid, request->precondition_uid, sizeof(held->uid));
    if (is_behind)
        held_fetch(brain, store_key_hash(current), 0);
    return true;
}

static void release(struct brain *brain, struct held *held)
{
    struct brain_request request = held->request;
    request.key = held->key;
    request.body = (struct bytes){held->body, held->request.body.size_bytes};
    if (request.precondition_uid != NULL)
        request.precondition_uid = held->uid;
    brain->releasing = true;
    request_take(brain, &request);
    brain->releasing = false;
    mem_free(held->key);
    mem_free(held->body);
}

void held_settle(struct brain *brain)
{
    size_t kept_count = 0;
    if (brain->clock.unverified)
        return;
    for (size_t i = 0; i < brain->held_count; i++) {
        struct held held = brain->held[i];
        if (held.until_boot_ms > brain->now.boot_ms &&
            !knows(&held.request, store_raw_object(brain->store, held.key)))
            brain->held[kept_count++] = held;
        else
            release(brain, &held);
    }
    brain->held_count = kept_count;
}

boot_ms_t held_deadline(const struct brain *brain)
{
    /* The oldest write is first. */
    return brain->held_count > 0 && !brain->clock.unverified ? brain->held[0].until_boot_ms
                                                             : BOOT_MS_NEVER;
}

void held_fini(struct brain *brain)
{
    for (size_t i = 0; i < brain->held_count; i++) {
        mem_free(brain->held[i].key);
        mem_free(brain->held[i].body);
    }
    mem_free(brain->held);
}
