#include "src/ingress/spool/spool.h"

#include <fcntl.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "os/file.h"
#include "os/space.h"

/* A body is written in pieces of at least this size, so a smaller one never reaches the disk. */
#define WRITE_BYTES_MIN ((size_t)16 << 10)
/* A body that cannot be written may still grow to this size, which suffices for any text prompt. */
#define MEMORY_BYTES_MAX ((size_t)7 << 20)
#define DISK_BYTES_MAX   ((uint64_t)4 << 30)
#define READ_BYTES       ((size_t)64 << 10)

struct body_spool {
    int fd; /* -1 until the agent has sent it. */
    uint64_t reserve_bytes;
    uint64_t used_bytes, limit_bytes;
    uint32_t regions_count; /* The number of regions that have ever been used. */
    uint32_t *free_regions;
    size_t free_count, free_capacity;
};

/* The first `disk_bytes` are in the file, and `tail` has the rest. */
struct spooled_body {
    struct body_spool *spool;
    bool has_region;
    uint32_t region;
    uint64_t disk_bytes, read_bytes;
    struct buf tail;
};

struct body_spool *body_spool_new(void)
{
    struct body_spool *spool = MEM_NEW(struct body_spool);
    spool->fd = -1;
    return spool;
}

void body_spool_set_file(struct body_spool *spool, int fd)
{
    if (spool->fd < 0)
        spool->fd = fd;
    else
        fd_close(fd);
}

void body_spool_set_reserve(struct body_spool *spool, uint64_t reserve_bytes)
{
    spool->reserve_bytes = reserve_bytes;
}

/* The bodies take at most half of the room. The rest covers what is written between two
 * measurements, by this process, by one that it has replaced, or by pods. */
uint64_t body_spool_measure(struct body_spool *spool)
{
    struct space space = {.free_bytes = 0};
    if (spool->fd < 0 || space_of_fd(spool->fd, &space) < 0)
        return spool->limit_bytes = 0;
    const uint64_t free_bytes = space.free_bytes + spool->used_bytes;
    const uint64_t room_bytes = free_bytes - min_u64(spool->reserve_bytes, free_bytes);
    return spool->limit_bytes = min_u64(room_bytes / 2, DISK_BYTES_MAX);
}

struct spooled_body *spooled_body_new(struct body_spool *spool)
{
    struct spooled_body *body = MEM_NEW(struct spooled_body);
    body->spool = spool;
    return body;
}

static off_t offset_of(const struct spooled_body *body, uint64_t at)
{
    return (off_t)(body->region * SPOOL_BODY_BYTES_MAX + at);
}

void spooled_body_free(struct spooled_body *body)
{
    if (body == NULL)
        return;
    struct body_spool *spool = body->spool;
    if (body->has_region) {
        (void)fallocate(spool->fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, offset_of(body, 0),
                        (off_t)SPOOL_BODY_BYTES_MAX);
        spool->used_bytes -= body->disk_bytes;
        MEM_GROW(spool->free_regions, spool->free_count, spool->free_capacity);
        spool->free_regions[spool->free_count++] = body->region;
    }
    buf_fini(&body->tail);
    mem_free(body);
}

/* Moves the tail to the file. It stays in memory if that fails. */
static void write_tail(struct spooled_body *body)
{
    struct body_spool *spool = body->spool;
    if (!body->has_region)
        body->region = spool->free_count > 0 ? spool->free_regions[--spool->free_count]
                                             : spool->regions_count++;
    body->has_region = true;
    if (pwrite(spool->fd, body->tail.data, body->tail.size_bytes,
               offset_of(body, body->disk_bytes)) != (ssize_t)body->tail.size_bytes) {
        spool->limit_bytes = 0; /* Do not try again before the next measurement. */
        return;
    }
    body->disk_bytes += body->tail.size_bytes;
    spool->used_bytes += body->tail.size_bytes;
    buf_fini(&body->tail);
}

bool spooled_body_append(struct spooled_body *body, struct bytes data)
{
    ASSERT(body->read_bytes == 0);
    buf_append_bytes(&body->tail, data);
    ASSERT(spooled_body_unread_bytes(body) <= SPOOL_BODY_BYTES_MAX);
    if (body->tail.size_bytes >= WRITE_BYTES_MIN && body->spool->limit_bytes > MEMORY_BYTES_MAX)
        write_tail(body);
    return body->tail.size_bytes <= MEMORY_BYTES_MAX;
}

bool spooled_body_read(struct spooled_body *body, struct bytes *ret_data)
{
    static uint8_t piece[READ_BYTES];
    const uint64_t at = body->read_bytes;
    const bool is_on_disk = at < body->disk_bytes;
    const size_t size_bytes =
        min_u64(READ_BYTES, is_on_disk ? body->disk_bytes - at : spooled_body_unread_bytes(body));
    ASSERT(size_bytes > 0);
    body->read_bytes += size_bytes;
    *ret_data =
        (struct bytes){is_on_disk ? piece : body->tail.data + (at - body->disk_bytes), size_bytes};
    return !is_on_disk ||
           pread(body->spool->fd, piece, size_bytes, offset_of(body, at)) == (ssize_t)size_bytes;
}

uint64_t spooled_body_unread_bytes(const struct spooled_body *body)
{
    return body->disk_bytes + body->tail.size_bytes - body->read_bytes;
}

size_t spooled_body_memory_bytes(const struct spooled_body *body)
{
    return sizeof(*body) + body->tail.capacity_bytes;
}

uint64_t spooled_body_disk_bytes(const struct spooled_body *body)
{
    return body->disk_bytes;
}
