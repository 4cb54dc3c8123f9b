#include "src/cli/images/upload_chunks.h"

#include <stdlib.h>

#include "base/array.h"
#include "base/big_endian.h"
#include "base/hash.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_field.h"

struct chunk_id chunk_id_of(const void *data, size_t size_bytes)
{
    struct chunk_id id;
    store_be(id.hash, hash64(data, size_bytes, 0), sizeof(id.hash));
    store_be(id.size, size_bytes, sizeof(id.size));
    return id;
}

static uint64_t chunk_size(const struct chunk_id *id)
{
    return load_be(id->size, sizeof(id->size));
}

static int compare_chunk_ids(const void *a, const void *b)
{
    return memcmp(a, b, sizeof(struct chunk_id));
}

struct stored_chunks stored_chunks_read(const json_t *layers, struct bytes listing)
{
    const struct chunk_id *ids = (const void *)listing.data;
    const size_t count = listing.size_bytes / sizeof(*ids);
    struct stored_chunks chunks = {MEM_NEW_ARRAY(struct stored_chunk, count + 1), 0};
    for (size_t i = 1; i < json_array_size(layers); i++) {
        const char *digest = field_text(json_array_get(layers, i), "digest");
        const uint64_t end = (uint64_t)field_number(json_array_get(layers, i), "size", 0);
        for (uint64_t offset = 0; offset < end && chunks.count < count; chunks.count++) {
            chunks.items[chunks.count] = (struct stored_chunk){ids[chunks.count], digest, offset};
            offset += chunk_size(&ids[chunks.count]);
        }
    }
    ARRAY_SORT(chunks.items, chunks.count, compare_chunk_ids);
    return chunks;
}

const struct stored_chunk *stored_chunks_find(const struct stored_chunks *chunks, const void *id)
{
    return chunks->count == 0 ? NULL
                              : bsearch(id, chunks->items, chunks->count, sizeof(*chunks->items),
                                        compare_chunk_ids);
}

json_t *stored_chunks_ranges(const struct stored_chunks *chunks, struct bytes listing,
                             uint64_t *new_bytes)
{
    const struct chunk_id *ids = (const void *)listing.data;
    struct stored_chunk range = {.digest = NULL};
    json_t *ranges = json_array(), *size = NULL;
    for (size_t i = 0; i < listing.size_bytes / sizeof(*ids); i++) {
        const struct stored_chunk *found = stored_chunks_find(chunks, &ids[i]);
        const struct stored_chunk next =
            found != NULL ? *found : (struct stored_chunk){ids[i], "", *new_bytes};
        if (size == NULL || !string_equal(next.digest, range.digest) ||
            next.offset_bytes != range.offset_bytes + (uint64_t)json_integer_value(size)) {
            range = next;
            size = json_integer(0);
            json_array_append_new(
                ranges, json_pack("[s, I, o]", range.digest, (json_int_t)range.offset_bytes, size));
        }
        json_integer_set(size, json_integer_value(size) + (json_int_t)chunk_size(&ids[i]));
        *new_bytes += found != NULL ? 0 : chunk_size(&ids[i]);
    }
    return ranges;
}
