#include "src/node/image/pack/compressor.h"

#include <errno.h>
#include <zstd.h>

#include "base/assert.h"
#include "base/memory.h"
#include "image/digest.h"
#include "os/file.h"

#define PIECE_BYTES ((size_t)256 << 10)
/* zstd's default level: over 200 MB/s on one core, with output a third smaller than gzip -1. */
#define ZSTD_LEVEL 3

struct compressor {
    int fd;
    ZSTD_CStream *zstd;
    uint8_t *output;
    struct digest *plain, *packed;
    uint64_t size_bytes; /* Compressed bytes written. */
};

static int compress(struct compressor *compressor, const void *data, size_t size_bytes,
                    ZSTD_EndDirective directive)
{
    ZSTD_inBuffer input = {data, size_bytes, 0};
    size_t left = 1;
    while (directive == ZSTD_e_end ? left > 0 : input.pos < input.size) {
        ZSTD_outBuffer output = {compressor->output, PIECE_BYTES, 0};
        left = ZSTD_compressStream2(compressor->zstd, &output, &input, directive);
        ASSERT(!ZSTD_isError(left)); /* Compression fails only if memory is exhausted. */
        digest_add(compressor->packed, compressor->output, output.pos);
        if (fd_write_all(compressor->fd, compressor->output, output.pos) < 0)
            return -1;
        compressor->size_bytes += output.pos;
    }
    return 0;
}

int compressor_sink(void *user, const void *data, size_t size_bytes)
{
    struct compressor *compressor = user;
    digest_add(compressor->plain, data, size_bytes);
    return compress(compressor, data, size_bytes, ZSTD_e_continue);
}

struct compressor *compressor_new(int fd)
{
    struct compressor *compressor = MEM_NEW(struct compressor);
    compressor->fd = fd;
    compressor->output = mem_alloc(1, PIECE_BYTES);
    compressor->plain = digest_new();
    compressor->packed = digest_new();
    compressor->zstd = ZSTD_createCStream();
    ASSERT(compressor->zstd != NULL);
    (void)ZSTD_CCtx_setParameter(compressor->zstd, ZSTD_c_compressionLevel, ZSTD_LEVEL);
    return compressor;
}

void compressor_free(struct compressor *compressor)
{
    (void)ZSTD_freeCStream(compressor->zstd);
    digest_free(compressor->plain);
    digest_free(compressor->packed);
    mem_free(compressor->output);
    mem_free(compressor);
}

int compressor_finish(struct compressor *compressor, struct image_created_layer *ret_layer,
                      struct error *error)
{
    struct image_created_layer layer;
    if (compress(compressor, "", 0, ZSTD_e_end) < 0)
        return error_set_errno(error, errno, "cannot write the layer");
    digest_take(compressor->plain, layer.diff_id);
    digest_take(compressor->packed, layer.digest);
    layer.size_bytes = compressor->size_bytes;
    *ret_layer = layer;
    return 0;
}
