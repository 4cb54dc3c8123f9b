/* Reads the contents of files for `send.c`, or takes their hashes from an earlier index. */
#include "src/node/dirtree/contents.h"

#include <endian.h>

#include "base/hash.h"
#include "os/clock.h"
#include "os/file.h"
#include "src/node/dirtree/ctime_proof.h"
#include "src/node/dirtree/extents.h"
#include "src/node/dirtree/index.h"
#include "src/node/dirtree/open.h"

#define SECOND_NS UINT64_C(1000000000)
/* File times come from a clock that advances only every 10 ms at worst. */
#define TICK_NS (SECOND_NS / 50)
/* Covers file systems that store whole seconds, and writes that are still in progress. */
#define MARGIN_NS (2 * SECOND_NS)
/* Extents are compared in aligned pieces of this size, in files that have at least PIECES_MIN. */
#define PIECE_BYTES ((uint64_t)32 << 10)
#define PIECES_MIN  8

/* ---- Deciding whether a file has changed */

uint64_t reading_settled_ns(const struct dirtree_scan_options *options)
{
    uint64_t now_ns = clock_ns(CLOCK_REALTIME);
    if (now_ns < MARGIN_NS || (options->is_live && !dirtree_has_reliable_ctimes(options->dir_fd)))
        return 0;
    uint64_t settled_ns = now_ns - (options->is_live ? MARGIN_NS : TICK_NS);
    return options->settled_wall_ms != 0 && options->settled_wall_ms < settled_ns / 1000000
               ? options->settled_wall_ms * 1000000
               : settled_ns;
}

static uint64_t ctime_ns(const struct stat *status)
{
    return (uint64_t)status->st_ctim.tv_sec * SECOND_NS + (uint64_t)status->st_ctim.tv_nsec;
}

uint64_t reading_stamp(const struct reading *reading, const struct stat *status)
{
    uint64_t margin_ns = status->st_ctim.tv_nsec == 0 ? MARGIN_NS : 0;
    return ctime_ns(status) + margin_ns < reading->settled_ns ? ctime_ns(status) : 0;
}

bool reading_may_skip(const struct reading *reading, int errnum)
{
    return reading->is_live && (errnum == ENOENT || errnum == ELOOP || errnum == EINVAL ||
                                errnum == ENODATA || errnum == EBUSY);
}

int reading_check_time(const struct reading *reading)
{
    if (reading->end_ms == 0 || monotonic_ms() < reading->end_ms)
        return 0;
    return error_set(reading->out->error, ERROR_TIMEOUT, "reading the files takes too long");
}

/* ---- Reading */

/* Hashes and writes the piece of a file that is in the buffer. */
static int put_piece(const struct reading *reading, size_t size_bytes, uint64_t offset_bytes,
                     uint64_t extents_hash, uint64_t *hash)
{
    uint64_t hashes[RECORD_BYTES_MAX / BLOCK_BYTES];
    size_t count = 0;
    for (size_t at = 0; at < size_bytes; at += BLOCK_BYTES) {
        size_t length = size_bytes - at < BLOCK_BYTES ? size_bytes - at : BLOCK_BYTES;
        uint64_t block = record_hash_block(reading->bytes + at, length, offset_bytes + at);
        *hash += block;
        hashes[count++] = htole64(block);
    }
    const struct record data = {RECORD_DATA, size_bytes, {offset_bytes}};
    const struct record blocks = {
        RECORD_BLOCKS, count * sizeof(hashes[0]), {offset_bytes / BLOCK_BYTES, extents_hash}};
    return reading->kind == READING_INDEX ? record_put(reading->out, blocks, hashes)
                                          : record_put(reading->out, data, reading->bytes);
}

/* Reads a file's data, skipping holes. Returns -1 with either errno or the writer's error set. */
static int read_extents(const struct reading *reading, int fd, off_t size_bytes, uint64_t *hash)
{
    for (off_t at = 0, end = 0; at < size_bytes;) {
        if (at >= end) {
            at = lseek(fd, at, SEEK_DATA);
            end = at < 0 ? -1 : lseek(fd, at, SEEK_HOLE);
            if (end < 0 || at >= size_bytes)
                return end >= 0 || errno == ENXIO ? 0 : -1; /* Only a hole is left. */
            at -= at % BLOCK_BYTES;
        }
        size_t wanted = end - at < (off_t)RECORD_BYTES_MAX ? (size_t)(end - at) : RECORD_BYTES_MAX;
        wanted += (BLOCK_BYTES - wanted % BLOCK_BYTES) % BLOCK_BYTES;
        wanted = size_bytes - at < (off_t)wanted ? (size_t)(size_bytes - at) : wanted;
        errno = EBUSY; /* Reported for a short read, which means that the file has changed. */
        if (wanted == 0 || pread(fd, reading->bytes, wanted, at) != (ssize_t)wanted ||
            put_piece(reading, wanted, (uint64_t)at, 0, hash) < 0 ||
            reading_check_time(reading) < 0)
            return -1;
        at += (off_t)wanted;
    }
    return 0;
}

/* ---- Reading only the changed extents of a file (docs/adr/0191) */

struct comparison {
    const struct reading *reading;
    int fd;
    uint64_t size_bytes;
    uint64_t cache_at, cache_end; /* The file's remaining block records in the cache. */
    /* The piece whose extents are being collected: */
    uint64_t start_bytes, extents_hash;
    bool has_data, is_unknown;
};

/* Returns the cached hashes of the piece, or NULL. */
static const char *find_piece(struct comparison *file, struct record *ret_record)
{
    const uint64_t block = file->start_bytes / BLOCK_BYTES;
    while (file->cache_at < file->cache_end) {
        uint64_t at = file->cache_at;
        const char *hashes = index_record(file->reading->cache, &at, ret_record);
        if (ret_record->numbers[BLOCKS_FIRST] >= block)
            return ret_record->numbers[BLOCKS_FIRST] == block &&
                           ret_record->numbers[BLOCKS_EXTENTS_HASH] == file->extents_hash &&
                           file->extents_hash != 0
                       ? hashes
                       : NULL;
        file->cache_at = at;
    }
    return NULL;
}

static int finish_piece(struct comparison *file, uint64_t *hash)
{
    const struct reading *reading = file->reading;
    struct record record;
    if (!file->has_data)
        return 0;
    uint64_t left_bytes = file->size_bytes - file->start_bytes;
    size_t size_bytes = left_bytes < PIECE_BYTES ? left_bytes : PIECE_BYTES;
    /* Setting the lowest bit keeps the hash from being 0, which means unknown. */
    file->extents_hash = file->is_unknown ? 0 : hash64_pair(file->extents_hash, size_bytes) | 1;
    const char *hashes = find_piece(file, &record);
    for (size_t at = 0; hashes != NULL && at + sizeof(*hash) <= record.size_bytes;
         at += sizeof(*hash))
        *hash += index_decode_hash(hashes + at);
    if (hashes != NULL)
        return record_put(reading->out, record, hashes);
    errno = EBUSY;
    return pread(file->fd, reading->bytes, size_bytes, (off_t)file->start_bytes) ==
                   (ssize_t)size_bytes
               ? put_piece(reading, size_bytes, file->start_bytes, file->extents_hash, hash)
               : -1;
}

static int add_extent(struct comparison *file, const struct extent *extent, uint64_t *hash)
{
    uint64_t end = extent->end_bytes < file->size_bytes ? extent->end_bytes : file->size_bytes;
    for (uint64_t at = extent->start_bytes, next = 0; at < end; at = next) {
        if (!file->has_data || at >= file->start_bytes + PIECE_BYTES) {
            if (finish_piece(file, hash) < 0)
                return -1;
            file->start_bytes = at - at % PIECE_BYTES;
            file->extents_hash = file->reading->btrfs_id;
            file->has_data = true;
            file->is_unknown = false;
        }
        next = end < file->start_bytes + PIECE_BYTES ? end : file->start_bytes + PIECE_BYTES;
        file->extents_hash =
            hash64_pair(hash64_pair(file->extents_hash, extent->identity), hash64_pair(at, next));
        file->is_unknown = file->is_unknown || extent->identity == 0;
    }
    return 0;
}

static int read_changes(const struct reading *reading, int fd, const struct stat *status,
                        uint64_t *hash)
{
    struct comparison file = {reading, fd, .size_bytes = (uint64_t)status->st_size};
    const struct dirtree_index *cache = reading->cache;
    uint32_t node = cache != NULL ? scratch_table_get(&cache->inodes, status->st_ino) : 0;
    if (node != 0 && S_ISREG(cache->nodes[node].type)) {
        file.cache_at = cache->nodes[node].blocks_at;
        file.cache_end = cache->nodes[node].metadata_at;
    }
    struct extents *extents = extents_new(fd, status->st_ino);
    struct extent extent;
    int result = 0;
    while (result == 0 && (result = extents_next(extents, &extent)) > 0)
        result = extent.is_unwritten ? 0 : add_extent(&file, &extent, hash);
    int errnum = errno;
    extents_free(extents);
    errno = errnum;
    return result < 0 ? -1 : finish_piece(&file, hash);
}

/* Even with nodatacow, Btrfs never overwrites an extent that is older than the last snapshot. */
static bool compares_extents(const struct reading *reading, const struct stat *status)
{
    return reading->btrfs_id != 0 && (uint64_t)status->st_size >= PIECES_MIN * PIECE_BYTES;
}

/* ---- One file */

static int read_file(const struct reading *reading, int fd, const struct stat *status,
                     uint64_t *hash)
{
    (void)fcntl(fd, F_SETFL, O_NOATIME);
    if (reading->from_disk)
        posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED);
    if (reading->is_live && reading_stamp(reading, status) != 0 && settle_contents(fd) < 0)
        return -1;
    return compares_extents(reading, status) ? read_changes(reading, fd, status, hash)
                                             : read_extents(reading, fd, status->st_size, hash);
}

static int copy_blocks(const struct reading *reading, uint32_t node, uint64_t *hash)
{
    const struct dirtree_index *cache = reading->cache;
    for (struct index_blocks blocks = index_blocks_of(cache, node); index_blocks_next(&blocks);)
        *hash += blocks.hash;
    for (uint64_t at = cache->nodes[node].blocks_at; at < cache->nodes[node].metadata_at;) {
        struct record record;
        const char *payload = index_record(cache, &at, &record);
        if (record_put(reading->out, record, payload) < 0)
            return -1;
    }
    return 0;
}

/* A later scan trusts what the index has for an unchanged file, so that must be all of it. A read
 * is also short if it reaches a bad sector. */
static bool may_skip_file(const struct reading *reading, int errnum, int dir_fd, const char *name,
                          const struct stat *status)
{
    struct stat now;
    return reading_may_skip(reading, errnum) &&
           (reading_stamp(reading, status) == 0 ||
            fstatat(dir_fd, name, &now, AT_SYMLINK_NOFOLLOW) < 0 || now.st_ino != status->st_ino ||
            now.st_size != status->st_size || ctime_ns(&now) != ctime_ns(status));
}

int reading_contents(const struct reading *reading, int dir_fd, const char *name,
                     const struct stat *status, uint64_t *hash)
{
    struct error *error = reading->out->error;
    struct stat opened;
    if (reading->kind == READING_METADATA)
        return 0;
    uint32_t node =
        reading->cache != NULL ? index_find_file(reading->cache, status, ctime_ns(status)) : 0;
    if (node != 0)
        return copy_blocks(reading, node, hash);
    int fd = open_file_or_directory(dir_fd, name, &opened);
    if (fd >= 0 && (opened.st_ino != status->st_ino || !S_ISREG(opened.st_mode)))
        errno = EBUSY;
    else if (fd >= 0 && read_file(reading, fd, status, hash) == 0)
        errno = 0;
    fd_close(fd);
    if (error->code != ERROR_NONE)
        return -1;
    const int errnum = errno;
    return errnum == 0 || may_skip_file(reading, errnum, dir_fd, name, status)
               ? 0
               : record_fail(error, errnum, "read", name);
}
