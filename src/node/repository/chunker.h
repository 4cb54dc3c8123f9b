/* Splits files into blobs at fixed offsets. Rewriting a page or appending to a file then changes
 * only the blobs that it touches, and holes are skipped without being read. Inserting bytes changes
 * every later blob (docs/adr/0085). */
#ifndef SHOAL_REPOSITORY_CHUNKER_H
#define SHOAL_REPOSITORY_CHUNKER_H

#include "src/node/repository/blobs/store.h"

/* A zeroed struct with `store` set is ready. */
struct chunker {
    struct blob_store *store;
    struct buf content; /* The JSON array of the last file's blob IDs. */
    uint64_t read_bytes;
    uint8_t *chunk;
    size_t chunk_capacity_bytes;
    /* The blob of the last chunk that was a hole. */
    struct id zeros;
    size_t zeros_bytes;
};

/* These three replace `content`. `name` is for messages. */
int chunker_store_file(struct chunker *chunker, int fd, uint64_t size_bytes, const char *name,
                       struct error *error);
int chunker_store_bytes(struct chunker *chunker, const struct repository_source *source,
                        uint64_t *ret_size_bytes, struct error *error);
/* Returns false unless the blobs in the JSON array `content` are intact and have this size. */
bool chunker_reuse(struct chunker *chunker, struct bytes content, uint64_t size_bytes);
void chunker_fini(struct chunker *chunker);

#endif
