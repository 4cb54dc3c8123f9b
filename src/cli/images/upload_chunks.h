/* Finds the parts of an upload that the last one has too. A chunk is a tar header, or up to 64 KiB
 * of one file. A wrong match costs only time, because the node verifies the digest of each layer.
 */
#ifndef SHOAL_CLI_IMAGES_UPLOAD_CHUNKS_H
#define SHOAL_CLI_IMAGES_UPLOAD_CHUNKS_H

#include <jansson.h>

#include "base/bytes.h"

/* A listing is the IDs of the chunks of one or more layers, in order. */
struct chunk_id {
    uint8_t hash[8], size[4]; /* Big-endian. */
};

struct stored_chunk {
    struct chunk_id id;
    const char *digest; /* Of its layer. */
    uint64_t offset_bytes;
};

struct stored_chunks {
    struct stored_chunk *items; /* Sorted by ID. The caller frees them. */
    size_t count;
};

struct chunk_id chunk_id_of(const void *data, size_t size_bytes);
/* Takes the descriptors of an upload's layers, which must outlive the result, and the listing of
 * all but the first. Both are untrusted. */
struct stored_chunks stored_chunks_read(const json_t *layers, struct bytes listing);
const struct stored_chunk *stored_chunks_find(const struct stored_chunks *chunks, const void *id);
/* Returns the new ranges of a delta (docs/adr/0280) for the listing of one layer. Adds the sizes of
 * the chunks that are not stored to `*new_bytes`. */
json_t *stored_chunks_ranges(const struct stored_chunks *chunks, struct bytes listing,
                             uint64_t *new_bytes);

#endif
