/* A direct-mapped table of the hashes of recent messages. Gossip delivers each update many times,
 * and comparing a hash is cheaper than decoding it again. */
#include "gossip/duplicate_cache.h"

#include "base/hash.h"
#include "base/memory.h"

/* Cache size: enough for 200 updates per second over `GOSSIP_HEARD_MS`. A hash collision overwrites
 * the entry. */
#define SLOTS_COUNT 1024u

struct slot {
    uint64_t hash; /* Hash of the whole message; 0 if the slot is empty. */
    uint64_t key;
    uint32_t size_bytes;
    uint32_t begin_check; /* Detects most collisions without hashing the whole message. */
    boot_ms_t at_boot_ms;
};

struct gossip_heard {
    uint64_t seed;
    struct slot *slots; /* Allocated on first use. */
};

struct gossip_heard *gossip_heard_new(uint64_t seed)
{
    struct gossip_heard *heard = MEM_NEW(struct gossip_heard);
    heard->seed = seed;
    return heard;
}

void gossip_heard_free(struct gossip_heard *heard)
{
    if (heard != NULL)
        mem_free(heard->slots);
    mem_free(heard);
}

static uint64_t hash_begin(const struct gossip_heard *heard, struct bytes in)
{
    return hash64(in.data, GOSSIP_HEARD_BEGIN_BYTES, heard->seed);
}

size_t gossip_heard_size(const struct gossip_heard *heard, struct instant now, struct bytes in,
                         uint64_t *ret_key)
{
    if (heard->slots == NULL || in.size_bytes < GOSSIP_HEARD_BEGIN_BYTES)
        return 0;
    uint64_t begin = hash_begin(heard, in);
    const struct slot *slot = &heard->slots[begin % SLOTS_COUNT];
    if (slot->hash == 0 || slot->begin_check != (uint32_t)(begin >> 32) ||
        slot->size_bytes > in.size_bytes || now.boot_ms > slot->at_boot_ms + GOSSIP_HEARD_MS)
        return 0;
    *ret_key = slot->key;
    return hash64(in.data, slot->size_bytes, heard->seed) == slot->hash ? slot->size_bytes : 0;
}

void gossip_heard_note(struct gossip_heard *heard, struct instant now, struct bytes message,
                       uint64_t key)
{
    if (message.size_bytes < GOSSIP_HEARD_BEGIN_BYTES || message.size_bytes > UINT32_MAX)
        return;
    if (heard->slots == NULL)
        heard->slots = MEM_NEW_ARRAY(struct slot, SLOTS_COUNT);
    uint64_t begin = hash_begin(heard, message);
    heard->slots[begin % SLOTS_COUNT] =
        (struct slot){.hash = hash64(message.data, message.size_bytes, heard->seed),
                      .key = key,
                      .size_bytes = (uint32_t)message.size_bytes,
                      .begin_check = (uint32_t)(begin >> 32),
                      .at_boot_ms = now.boot_ms};
}
