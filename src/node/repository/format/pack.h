/* A pack is a sequence of encrypted blobs, then an encrypted header that lists them, then the
 * header's size. An index file repeats the headers of many packs as JSON. */
#ifndef SHOAL_REPOSITORY_PACK_H
#define SHOAL_REPOSITORY_PACK_H

#include "src/node/repository/format/codec.h"

#define PACK_FOOTER_BYTES 4
/* The size of a pack without blobs. */
#define PACK_OVERHEAD_BYTES   (CIPHER_OVERHEAD_BYTES + PACK_FOOTER_BYTES)
#define PACK_HEADER_BYTES_MAX ((size_t)17 << 20) /* Above restic's limit. */

/* The blobs of one pack. */
struct pack_blobs {
    struct blob *items;
    size_t count, capacity;
};

void pack_blobs_add(struct pack_blobs *blobs, const struct blob *blob);
void pack_blobs_fini(struct pack_blobs *blobs);
/* Returns the size that a pack with these blobs has. */
uint64_t pack_size_bytes(const struct pack_blobs *blobs);

/* Completes a pack that contains `blobs` in this order. */
void pack_append_header(const struct cipher_key *key, const struct pack_blobs *blobs,
                        struct buf *pack);
/* Returns the size of the header and the footer, given the last bytes of a pack. Returns 0 if it is
 * impossible. */
size_t pack_trailer_bytes(struct bytes end, uint64_t pack_bytes);
/* Replaces `blobs` with those in the header, given enough of the end of a pack. */
bool pack_parse_header(const struct cipher_key *key, struct bytes end, uint64_t pack_bytes,
                       struct pack_blobs *blobs);

/* Writes and reads one element of "packs" in an index file. Reading replaces `blobs`. */
void pack_append_json(const struct id *id, const struct pack_blobs *blobs, struct buf *out);
bool pack_parse_json(struct bytes json, struct id *ret_id, struct pack_blobs *blobs);

#endif
