#include "src/node/repository/chunker.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "base/memory.h"
#include "base/minmax.h"
#include "src/node/dirtree/record.h"
#include "src/node/repository/format/json_scan.h"

/* Its list of blobs takes a quarter of the largest tree. */
#define FILE_BYTES_MAX ((uint64_t)4 << 40)

/* Small chunks make a changed page cheap. Larger ones further into a file keep its tree and the
 * index small. The size depends only on the offset, so a growing file keeps its boundaries. */
static size_t chunk_bytes_at(uint64_t offset_bytes, uint64_t size_bytes)
{
    uint64_t gibibytes = offset_bytes >> 30, left_bytes = size_bytes - offset_bytes;
    size_t chunk_bytes = (size_t)(gibibytes < 1 ? 256 : gibibytes < 64 ? 1024 : 4096) << 10;
    return left_bytes < chunk_bytes ? left_bytes : chunk_bytes;
}

static void begin_content(struct chunker *chunker)
{
    chunker->content.limit_bytes = TREE_BYTES_MAX;
    buf_clear(&chunker->content);
    buf_append_byte(&chunker->content, '[');
}

static void add_id(struct chunker *chunker, const struct id *id)
{
    struct buf *content = &chunker->content;
    buf_append_text(content, content->size_bytes > 1 ? ",\"" : "\"");
    buf_append_text(content, id_text(id).text);
    buf_append_byte(content, '"');
}

static int add_chunk(struct chunker *chunker, struct bytes chunk, struct id *ret_id,
                     struct error *error)
{
    if (repository_keep_alive(chunker->store->repository, error) < 0 ||
        blob_store_add(chunker->store, BLOB_DATA, chunk, ret_id, error) < 0)
        return -1;
    add_id(chunker, ret_id);
    return 0;
}

static uint8_t *reserve_chunk(struct chunker *chunker, size_t size_bytes)
{
    if (size_bytes > chunker->chunk_capacity_bytes) {
        chunker->chunk = mem_realloc(chunker->chunk, size_bytes, 1);
        chunker->chunk_capacity_bytes = size_bytes;
    }
    return chunker->chunk;
}

static int add_hole(struct chunker *chunker, size_t size_bytes, struct error *error)
{
    if (size_bytes == chunker->zeros_bytes) {
        add_id(chunker, &chunker->zeros);
        return 0;
    }
    chunker->zeros_bytes = size_bytes;
    const struct bytes zeros = {memset(reserve_chunk(chunker, size_bytes), 0, size_bytes),
                                size_bytes};
    return add_chunk(chunker, zeros, &chunker->zeros, error);
}

static int add_data(struct chunker *chunker, int fd, struct storage_range range, const char *name,
                    struct error *error)
{
    struct id id;
    uint8_t *chunk = reserve_chunk(chunker, range.size_bytes);
    errno = EBUSY; /* Reported for a short read, which means that the file has changed. */
    if (pread(fd, chunk, range.size_bytes, (off_t)range.offset_bytes) != (ssize_t)range.size_bytes)
        return record_fail(error, errno, "read", name);
    chunker->read_bytes += range.size_bytes;
    return add_chunk(chunker, (struct bytes){chunk, range.size_bytes}, &id, error);
}

/* Returns the offset of the first data at or after `offset_bytes`. */
static uint64_t find_data(int fd, uint64_t offset_bytes)
{
    off_t found = lseek(fd, (off_t)offset_bytes, SEEK_DATA);
    return found >= 0 ? (uint64_t)found : errno == ENXIO ? UINT64_MAX : offset_bytes;
}

int chunker_store_file(struct chunker *chunker, int fd, uint64_t size_bytes, const char *name,
                       struct error *error)
{
    struct storage_range range = {0, 0};
    uint64_t data_at = 0;
    if (size_bytes > FILE_BYTES_MAX) {
        record_fail(error, EFBIG, "back up", name);
        error->code = ERROR_LIMIT;
        return -1;
    }
    begin_content(chunker);
    for (; range.offset_bytes < size_bytes; range.offset_bytes += range.size_bytes) {
        range.size_bytes = chunk_bytes_at(range.offset_bytes, size_bytes);
        if (data_at <= range.offset_bytes)
            data_at = find_data(fd, range.offset_bytes);
        bool is_hole = data_at >= range.offset_bytes + range.size_bytes;
        if ((is_hole ? add_hole(chunker, range.size_bytes, error)
                     : add_data(chunker, fd, range, name, error)) < 0)
            return -1;
    }
    buf_append_byte(&chunker->content, ']');
    return 0;
}

/* Takes bytes from `piece`, and then from `source`. Only the end of the file leaves the chunk
 * shorter than `wanted_bytes`. */
static int fill_chunk(const struct repository_source *source, struct bytes *piece, uint8_t *chunk,
                      size_t wanted_bytes, size_t *ret_size_bytes, struct error *error)
{
    for (*ret_size_bytes = 0; *ret_size_bytes < wanted_bytes;) {
        if (piece->size_bytes == 0 && source->read != NULL &&
            source->read(source->context, piece, error) < 0)
            return -1;
        const size_t taken_bytes = min_u64(piece->size_bytes, wanted_bytes - *ret_size_bytes);
        if (taken_bytes == 0)
            break;
        memcpy(chunk + *ret_size_bytes, piece->data, taken_bytes);
        *piece = (struct bytes){piece->data + taken_bytes, piece->size_bytes - taken_bytes};
        *ret_size_bytes += taken_bytes;
    }
    return 0;
}

int chunker_store_bytes(struct chunker *chunker, const struct repository_source *source,
                        uint64_t *ret_size_bytes, struct error *error)
{
    struct id id;
    struct bytes piece = source->contents;
    begin_content(chunker);
    *ret_size_bytes = 0;
    for (size_t wanted_bytes = 0, size_bytes = 0; size_bytes == wanted_bytes;) {
        wanted_bytes = chunk_bytes_at(*ret_size_bytes, UINT64_MAX);
        uint8_t *chunk = reserve_chunk(chunker, wanted_bytes);
        if (fill_chunk(source, &piece, chunk, wanted_bytes, &size_bytes, error) < 0 ||
            (size_bytes > 0 &&
             add_chunk(chunker, (struct bytes){chunk, size_bytes}, &id, error) < 0))
            return -1;
        *ret_size_bytes += size_bytes;
    }
    chunker->read_bytes += *ret_size_bytes;
    buf_append_byte(&chunker->content, ']');
    return 0;
}

bool chunker_reuse(struct chunker *chunker, struct bytes content, uint64_t size_bytes)
{
    struct json_cursor cursor = json_scan_array(content);
    struct bytes item;
    struct id id;
    uint64_t total_bytes = 0;
    begin_content(chunker);
    while (json_scan_next(&cursor, &item)) {
        const struct blob *blob =
            json_scan_id(item, &id) ? blob_store_find_intact(chunker->store, BLOB_DATA, &id) : NULL;
        if (blob == NULL)
            return false;
        total_bytes += blob->plain_bytes;
        add_id(chunker, &id);
    }
    buf_append_byte(&chunker->content, ']');
    return !cursor.is_malformed && total_bytes == size_bytes && !chunker->content.overflowed;
}

void chunker_fini(struct chunker *chunker)
{
    buf_fini(&chunker->content);
    if (chunker->chunk != NULL) /* The chunk may hold Secrets. */
        explicit_bzero(chunker->chunk, chunker->chunk_capacity_bytes);
    mem_free(chunker->chunk);
}
