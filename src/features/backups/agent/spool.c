#include "src/features/backups/agent/spool.h"

#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "base/bytes.h"
#include "base/memory.h"
#include "os/file.h"
#include "os/space.h"
#include "seal/at_rest.h"
#include "seal/random.h"

#define SPOOL_CONTEXT "spool"

struct spooled {
    uint8_t *data; /* NULL if it is in the file. */
    size_t size_bytes;
    off_t offset;
};

struct spool {
    int fd; /* May be -1. */
    off_t end;
    uint8_t key[SEAL_TEXT_KEY_BYTES];
    struct spooled *pieces;
    size_t count, capacity, read_count;
    struct buf plain; /* The piece that was last read. */
};

struct spool *spool_new(const char *directory)
{
    struct spool *spool = MEM_NEW(struct spool);
    spool->fd = open(directory, O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
    seal_random_bytes(spool->key, sizeof(spool->key));
    return spool;
}

void spool_add(struct spool *spool, struct bytes piece)
{
    struct space space;
    buf_auto_t sealed = BUF_INIT;
    if (piece.size_bytes == 0)
        return;
    seal_text(spool->key, SPOOL_CONTEXT, piece, &sealed);
    struct spooled spooled = {.size_bytes = sealed.size_bytes, .offset = spool->end};
    if (space_of_fd(spool->fd, &space) == 0 &&
        space_keeps_bytes(&space, SPACE_COPIES, sealed.size_bytes) &&
        pwrite(spool->fd, sealed.data, sealed.size_bytes, spool->end) == (ssize_t)sealed.size_bytes)
        spool->end += (off_t)sealed.size_bytes;
    else
        spooled.data = mem_dup(sealed.data, sealed.size_bytes);
    MEM_GROW(spool->pieces, spool->count, spool->capacity);
    spool->pieces[spool->count++] = spooled;
}

static void forget_plain(struct spool *spool)
{
    if (spool->plain.data != NULL)
        explicit_bzero(spool->plain.data, spool->plain.size_bytes);
    buf_fini(&spool->plain);
}

int spool_read(void *context, struct bytes *ret_piece, struct error *error)
{
    struct spool *spool = context;
    forget_plain(spool);
    if (spool->read_count < spool->count) {
        const struct spooled *piece = &spool->pieces[spool->read_count++];
        MEM_AUTO uint8_t *data =
            piece->data != NULL ? piece->data : mem_alloc(piece->size_bytes, 1);
        if ((piece->data == NULL && pread(spool->fd, data, piece->size_bytes, piece->offset) < 0) ||
            !seal_text_open(spool->key, SPOOL_CONTEXT, (struct bytes){data, piece->size_bytes},
                            &spool->plain))
            return error_set(error, ERROR_IO, "a temporary file is unreadable or damaged");
    }
    *ret_piece = bytes_of_buf(&spool->plain);
    return 0;
}

void spool_free(struct spool *spool)
{
    for (size_t i = spool->read_count; i < spool->count; i++)
        mem_free(spool->pieces[i].data);
    forget_plain(spool);
    explicit_bzero(spool->key, sizeof(spool->key));
    fd_close(spool->fd);
    mem_free(spool->pieces);
    mem_free(spool);
}
