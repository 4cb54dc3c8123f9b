/* Compresses and encrypts blobs and documents (the JSON of indexes, snapshots and locks). */
#ifndef SHOAL_REPOSITORY_CODEC_H
#define SHOAL_REPOSITORY_CODEC_H

#include <zstd.h>

#include "src/node/repository/format/cipher.h"
#include "src/node/repository/format/id.h"

/* The tree of a directory takes about 300 bytes per entry and 270 bytes per MiB of file data. */
#define TREE_BYTES_MAX      ((size_t)256 << 20)
#define DATA_BLOB_BYTES_MAX ((size_t)16 << 20) /* restic writes up to 8 MiB. */
/* Fits the largest tree, and the 128 MiB that restic can be configured to write. */
#define PACK_BYTES_MAX (TREE_BYTES_MAX + ((size_t)16 << 20))

/* The values are those of a pack's header. */
enum blob_type { BLOB_DATA, BLOB_TREE, BLOB_TYPES_COUNT };

/* One copy of a blob in a pack. */
struct blob {
    struct id id;
    uint32_t offset_bytes, stored_bytes, plain_bytes;
    uint8_t type; /* An `enum blob_type`. */
    bool is_compressed;
    /* The remaining fields belong to the index. */
    bool is_used;  /* A snapshot needs this copy. */
    uint32_t pack; /* A position in the array of packs. */
    uint32_t next; /* The position of the pack's next blob. */
};

struct codec {
    struct cipher_key key;
    ZSTD_CCtx *compressor;
    ZSTD_DCtx *decompressor;
};

/* Leaves the key zeroed. */
void codec_init(struct codec *codec);
void codec_fini(struct codec *codec);

/* Appends a blob to a pack, and fills in its position, sizes and compression. */
void codec_encode_blob(struct codec *codec, struct bytes plain, struct buf *pack,
                       struct blob *blob);
/* Replaces the contents of `out`. Returns false unless they have the blob's hash and size. */
bool codec_decode_blob(struct codec *codec, const struct blob *blob, struct bytes sealed,
                       struct buf *out);
/* Returns true if the sizes of a blob from an index or a pack's header are within the limits. */
bool codec_blob_is_plausible(const struct blob *blob);

void codec_encode_document(struct codec *codec, struct bytes json, struct buf *out);
/* Replaces the contents of `out`. Returns false if the document is damaged or does not fit. */
bool codec_decode_document(struct codec *codec, struct bytes sealed, struct buf *out);

#endif
