/* Streams a layer tar: hashes it, compresses it with zstd, hashes the result and writes it. */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>
#include <zstd.h>

#include "base/assert.h"
#include "base/memory.h"
#include "files.h"
#include "image/digest.h"
#include "compressor.h"

#define PIECE_BYTES ((size_t)256 << 10)
/* zstd's default: over 200 MB/s on one core, and a third smaller than gzip -1. */
#define ZSTD_LEVEL 3

struct tar_writer {
    int fd;
    ZSTD_CStream *zstd;
    uint8_t *output, *piece;
    struct digest *plain, *packed;
    uint64_t size_bytes; /* Compressed bytes written. */
};

/* ---- headers */

/* Writes NUL-terminated octal, or binary with the high bit set if the value does not fit. */
static void put_number(uint8_t *field, size_t field_bytes, uint64_t value)
{
    char digits[32];
    int length =
        snprintf(digits, sizeof(digits), "%0*llo", (int)field_bytes - 1, (unsigned long long)value);
    if ((size_t)length < field_bytes) {
        memcpy(field, digits, (size_t)length + 1);
        return;
    }
    for (size_t i = field_bytes; i-- > 0; value >>= 8)
        field[i] = (uint8_t)value;
    field[0] |= 0x80;
}

void image_tar_header(const struct image_tar_entry *entry,
                      uint8_t header[static IMAGE_TAR_BLOCK_BYTES])
{
    unsigned int sum = 0;
    memset(header, 0, IMAGE_TAR_BLOCK_BYTES);
    memcpy(header, entry->path, strnlen(entry->path, 100));
    put_number(header + 100, 8, entry->mode & 07777);
    put_number(header + 108, 8, entry->uid);
    put_number(header + 116, 8, entry->gid);
    put_number(header + 124, 12, entry->size_bytes);
    put_number(header + 136, 12, entry->time_s > 0 ? (uint64_t)entry->time_s : 0);
    memset(header + 148, ' ', 8); /* The checksum treats its own field as spaces. */
    header[156] = (uint8_t)entry->type;
    if (entry->link != NULL)
        memcpy(header + 157, entry->link, strnlen(entry->link, 100));
    memcpy(header + 257, "ustar\00000", 8);
    for (size_t i = 0; i < IMAGE_TAR_BLOCK_BYTES; i++)
        sum += header[i];
    put_number(header + 148, 7, sum);
}

/* The format is "LENGTH KEYWORD=VALUE" and a newline, where LENGTH includes its own digits. */
void tar_add_record(struct buf *records, const char *keyword, const void *value, size_t value_bytes)
{
    char digits[32];
    size_t rest_bytes = strlen(keyword) + value_bytes + 3;
    size_t length = rest_bytes + 1;
    for (size_t before = 0; before != length;) {
        before = length;
        length = rest_bytes + (size_t)snprintf(digits, sizeof(digits), "%zu", length);
    }
    buf_printf(records, "%s %s=", digits, keyword);
    buf_append(records, value, value_bytes);
    buf_append_byte(records, '\n');
}

/* ---- writing */

static int compress(struct tar_writer *writer, const void *data, size_t size_bytes,
                    ZSTD_EndDirective directive, struct error *error)
{
    ZSTD_inBuffer input = {data, size_bytes, 0};
    size_t left = 1;
    while (directive == ZSTD_e_end ? left > 0 : input.pos < input.size) {
        ZSTD_outBuffer output = {writer->output, PIECE_BYTES, 0};
        left = ZSTD_compressStream2(writer->zstd, &output, &input, directive);
        ASSERT(!ZSTD_isError(left)); /* Fails only if memory is exhausted. */
        digest_add(writer->packed, writer->output, output.pos);
        if (files_write_all(writer->fd, writer->output, output.pos) < 0)
            return error_set_errno(error, errno, "cannot write the layer");
        writer->size_bytes += output.pos;
    }
    return 0;
}

static int put(struct tar_writer *writer, const void *data, size_t size_bytes, struct error *error)
{
    digest_add(writer->plain, data, size_bytes);
    return compress(writer, data, size_bytes, ZSTD_e_continue, error);
}

/* Pads with zeros to a block boundary. */
static int pad(struct tar_writer *writer, uint64_t size_bytes, struct error *error)
{
    static const uint8_t zeros[IMAGE_TAR_BLOCK_BYTES];
    size_t over_bytes = (size_t)(size_bytes % IMAGE_TAR_BLOCK_BYTES);
    return over_bytes == 0 ? 0 : put(writer, zeros, IMAGE_TAR_BLOCK_BYTES - over_bytes, error);
}

struct tar_writer *tar_writer_new(int fd)
{
    struct tar_writer *writer = MEM_NEW(struct tar_writer);
    writer->fd = fd;
    writer->output = mem_alloc(1, PIECE_BYTES);
    writer->piece = mem_alloc(1, PIECE_BYTES);
    writer->plain = digest_new();
    writer->packed = digest_new();
    writer->zstd = ZSTD_createCStream();
    ASSERT(writer->zstd != NULL);
    (void)ZSTD_CCtx_setParameter(writer->zstd, ZSTD_c_compressionLevel, ZSTD_LEVEL);
    return writer;
}

void tar_writer_free(struct tar_writer *writer)
{
    if (writer == NULL)
        return;
    (void)ZSTD_freeCStream(writer->zstd);
    digest_free(writer->plain);
    digest_free(writer->packed);
    mem_free(writer->piece);
    mem_free(writer->output);
    mem_free(writer);
}

static int write_records(struct tar_writer *writer, const struct buf *records, struct error *error)
{
    uint8_t header[IMAGE_TAR_BLOCK_BYTES];
    const struct image_tar_entry entry = {
        .type = 'x', .path = "PaxHeader", .mode = 0644, .size_bytes = records->size_bytes};
    image_tar_header(&entry, header);
    return put(writer, header, sizeof(header), error) < 0 ||
                   put(writer, records->data, records->size_bytes, error) < 0
               ? -1
               : pad(writer, records->size_bytes, error);
}

int tar_writer_add(struct tar_writer *writer, const struct image_tar_entry *entry,
                   const struct buf *records, int contents_fd, struct error *error)
{
    uint8_t header[IMAGE_TAR_BLOCK_BYTES];
    uint64_t left_bytes = entry->size_bytes;
    ASSERT(contents_fd >= 0 || left_bytes == 0);
    image_tar_header(entry, header);
    if ((records->size_bytes > 0 && write_records(writer, records, error) < 0) ||
        put(writer, header, sizeof(header), error) < 0)
        return -1;
    while (left_bytes > 0) {
        size_t wanted_bytes = left_bytes < PIECE_BYTES ? (size_t)left_bytes : PIECE_BYTES;
        ssize_t size_bytes = read(contents_fd, writer->piece, wanted_bytes);
        if (size_bytes < 0 && errno == EINTR)
            continue;
        if (size_bytes <= 0)
            return error_set_errno(error, size_bytes < 0 ? errno : EIO, "read");
        if (put(writer, writer->piece, (size_t)size_bytes, error) < 0)
            return -1;
        left_bytes -= (uint64_t)size_bytes;
    }
    return pad(writer, entry->size_bytes, error);
}

int tar_writer_finish(struct tar_writer *writer, struct image_created_layer *ret_layer,
                      struct error *error)
{
    struct image_created_layer layer;
    static const uint8_t end[2 * IMAGE_TAR_BLOCK_BYTES];
    if (put(writer, end, sizeof(end), error) < 0 || compress(writer, "", 0, ZSTD_e_end, error) < 0)
        return -1;
    digest_take(writer->plain, layer.diff_id);
    digest_take(writer->packed, layer.digest);
    layer.size_bytes = writer->size_bytes;
    *ret_layer = layer;
    return 0;
}
