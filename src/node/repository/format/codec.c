#include "src/node/repository/format/codec.h"

#include <sodium.h>

#include "base/bytes.h"

#define COMPRESSION_LEVEL   3 /* The default of zstd and of restic. */
#define DOCUMENT_COMPRESSED 2 /* The first byte of a compressed document. */
#define PIECE_BYTES         ((size_t)64 << 10)

void codec_init(struct codec *codec)
{
    cipher_init();
    *codec = (struct codec){.compressor = ZSTD_createCCtx(), .decompressor = ZSTD_createDCtx()};
    ASSERT(codec->compressor != NULL && codec->decompressor != NULL);
    (void)ZSTD_CCtx_setParameter(codec->compressor, ZSTD_c_compressionLevel, COMPRESSION_LEVEL);
}

void codec_fini(struct codec *codec)
{
    (void)ZSTD_freeCCtx(codec->compressor);
    (void)ZSTD_freeDCtx(codec->decompressor);
    sodium_memzero(codec, sizeof(*codec));
}

static void compress(struct codec *codec, struct bytes plain, struct buf *out)
{
    uint8_t piece[PIECE_BYTES];
    ZSTD_inBuffer input = {plain.data, plain.size_bytes, 0};
    size_t left_bytes = 0;
    do {
        ZSTD_outBuffer output = {piece, sizeof(piece), 0};
        left_bytes = ZSTD_compressStream2(codec->compressor, &output, &input, ZSTD_e_end);
        ASSERT(!ZSTD_isError(left_bytes));
        buf_append(out, piece, output.pos);
    } while (left_bytes > 0);
}

/* Returns false if the input is malformed, or if the output exceeds `size_bytes_max`. */
static bool decompress(struct codec *codec, struct bytes packed, size_t size_bytes_max,
                       struct buf *out)
{
    uint8_t piece[PIECE_BYTES];
    ZSTD_inBuffer input = {packed.data, packed.size_bytes, 0};
    (void)ZSTD_DCtx_reset(codec->decompressor, ZSTD_reset_session_only);
    buf_clear(out);
    for (;;) {
        ZSTD_outBuffer output = {piece, sizeof(piece), 0};
        size_t hint = ZSTD_decompressStream(codec->decompressor, &output, &input);
        if (ZSTD_isError(hint))
            return false;
        buf_append(out, piece, output.pos);
        if (out->overflowed || out->size_bytes > size_bytes_max)
            return false;
        if (input.pos == input.size && (hint == 0 || output.pos < output.size))
            return hint == 0;
    }
}

void codec_encode_blob(struct codec *codec, struct bytes plain, struct buf *pack, struct blob *blob)
{
    buf_auto_t packed = {.limit_bytes = PACK_BYTES_MAX};
    compress(codec, plain, &packed);
    blob->is_compressed = packed.size_bytes < plain.size_bytes;
    blob->plain_bytes = (uint32_t)plain.size_bytes;
    blob->offset_bytes = (uint32_t)pack->size_bytes;
    cipher_encrypt(&codec->key, blob->is_compressed ? bytes_of_buf(&packed) : plain, pack);
    blob->stored_bytes = (uint32_t)pack->size_bytes - blob->offset_bytes;
}

bool codec_decode_blob(struct codec *codec, const struct blob *blob, struct bytes sealed,
                       struct buf *out)
{
    buf_auto_t packed = {.limit_bytes = PACK_BYTES_MAX};
    bool is_decoded = blob->is_compressed
                          ? cipher_decrypt(&codec->key, sealed, &packed) &&
                                decompress(codec, bytes_of_buf(&packed), blob->plain_bytes, out)
                          : cipher_decrypt(&codec->key, sealed, out);
    if (!is_decoded || out->size_bytes != blob->plain_bytes)
        return false;
    const struct id id = id_of(bytes_of_buf(out));
    return id_equal(&id, &blob->id);
}

bool codec_blob_is_plausible(const struct blob *blob)
{
    size_t plain_bytes_max = blob->type == BLOB_TREE ? TREE_BYTES_MAX : DATA_BLOB_BYTES_MAX;
    return blob->stored_bytes >= CIPHER_OVERHEAD_BYTES && blob->plain_bytes <= plain_bytes_max &&
           blob->stored_bytes <= ZSTD_compressBound(plain_bytes_max) &&
           (uint64_t)blob->offset_bytes + blob->stored_bytes <= PACK_BYTES_MAX;
}

void codec_encode_document(struct codec *codec, struct bytes json, struct buf *out)
{
    buf_auto_t packed = BUF_INIT;
    buf_append_byte(&packed, DOCUMENT_COMPRESSED);
    compress(codec, json, &packed);
    cipher_encrypt(&codec->key, bytes_of_buf(&packed), out);
    out->overflowed |= packed.overflowed;
}

bool codec_decode_document(struct codec *codec, struct bytes sealed, struct buf *out)
{
    if (!cipher_decrypt(&codec->key, sealed, out) || out->size_bytes == 0)
        return false;
    if (out->data[0] != DOCUMENT_COMPRESSED)
        return out->data[0] == '{';
    buf_auto_t packed = *out;
    buf_init(out, packed.limit_bytes);
    const struct bytes frame = {packed.data + 1, packed.size_bytes - 1};
    return decompress(codec, frame, SIZE_MAX, out);
}
