#include "shoal/refetch.h"

#include <string.h>

#include "base/bytes.h"
#include "store/objects.h"

static bool read_stored_object(struct bytes record, struct wire_object *ret_object)
{
    struct wire_arena arena;
    wire_arena_init(&arena, 1); /* Objects have no lists. */
    const bool is_valid = wire_object_decode(record, &arena, ret_object) == WIRE_OK;
    wire_arena_fini(&arena);
    return is_valid;
}

/* The query is a page of one key hash. Listing a very old version also brings an old tombstone. */
bool refetch_put_query(struct bytes key, struct bytes damaged, struct buf *query)
{
    struct wire_object lost;
    buf_auto_t name = BUF_INIT;
    if (!read_stored_object(damaged, &lost) || !bytes_equal(lost.key, key))
        return false;
    buf_append_bytes(&name, key);
    struct store_object object = {.key = buf_text(&name)};
    memcpy(object.uid, lost.uid, sizeof(object.uid));
    struct wire_summary item = {.key_hash = store_key_hash(&object), .high = 1, .low = 1};
    wire_put_summaries(query, &(struct wire_summaries){.buckets = UINT64_MAX,
                                                       .items = &item,
                                                       .items_count = 1,
                                                       .first = item.key_hash,
                                                       .end = item.key_hash + 1,
                                                       .page = 1});
    return true;
}

static bool covers_lost(const struct wire_object *object, const struct wire_object *lost)
{
    return bytes_equal(object->key, lost->key) &&
           memcmp(object->uid, lost->uid, sizeof(lost->uid)) == 0 &&
           (object->version.hlc != lost->version.hlc ? object->version.hlc > lost->version.hlc
                                                     : object->version.node >= lost->version.node);
}

bool refetch_take_response(struct bytes damaged, struct bytes response, struct buf *replacement)
{
    struct wire_object lost;
    struct wire_message message;
    struct wire_arena arena;
    size_t consumed_bytes = 0;
    wire_arena_init(&arena, 1);
    const bool covers =
        read_stored_object(damaged, &lost) &&
        wire_message_decode(response, &arena, &message, &consumed_bytes) == WIRE_OK &&
        message.type == WIRE_MESSAGE_OBJECT && covers_lost(&message.as.object, &lost);
    if (covers)
        wire_object_encode(&message.as.object, replacement);
    wire_arena_fini(&arena);
    return covers;
}

/* The versions of a deleted UID would otherwise outlive its tombstone. Another UID could become the
 * key's first record, which takes a real merge. */
enum refetch_history refetch_judge_history(struct bytes replacement, struct bytes earlier)
{
    struct wire_object head, other;
    if (!read_stored_object(replacement, &head) || !head.deleted ||
        !read_stored_object(earlier, &other) || !bytes_equal(head.key, other.key))
        return REFETCH_KEEP;
    if (memcmp(head.uid, other.uid, sizeof(head.uid)) == 0)
        return REFETCH_DROP;
    return other.deleted && other.version.hlc < head.version.hlc ? REFETCH_KEEP : REFETCH_REFUSE;
}
