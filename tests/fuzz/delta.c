/* Fuzzes the receiver of deltas and the loader of indexes. Checksums would stop nearly every raw
 * input, so the input describes records: a type, five numbers and a payload size, one byte each,
 * followed by the payload. */
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/assert.h"
#include "dirtree/delta.h"
#include "dirtree/dirtree.h"
#include "src/node/dirtree/record.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

#define HEADER_BYTES (2 + RECORD_NUMBERS_MAX)

static uint64_t decode_number(uint8_t byte)
{
    static const uint64_t special[] = {S_IFREG | 0644, S_IFDIR | 0755, S_IFLNK | 0777,
                                       S_IFIFO | 0600, 4096,           (uint64_t)1 << 40,
                                       INT64_MAX,      UINT64_MAX};
    return byte < 0xf8 ? byte : special[byte - 0xf8];
}

static int encode(const uint8_t *data, size_t size)
{
    struct error error = ERROR_INIT;
    struct record_writer out = {.fd = memfd_create("delta", MFD_CLOEXEC), .error = &error};
    while (size >= HEADER_BYTES && size - HEADER_BYTES >= data[HEADER_BYTES - 1]) {
        struct record record = {data[0], data[HEADER_BYTES - 1], {0}};
        for (size_t i = 0; i < RECORD_NUMBERS_MAX; i++)
            record.numbers[i] = decode_number(data[1 + i]);
        (void)(record.type == RECORD_CHECKSUM ? record_put_checksum(&out)
                                              : record_put(&out, record, data + HEADER_BYTES));
        data += HEADER_BYTES + record.size_bytes;
        size -= HEADER_BYTES + record.size_bytes;
    }
    ASSERT(record_finish(&out) == 0 && lseek(out.fd, 0, SEEK_SET) == 0);
    return out.fd;
}

static int read_piece(void *context, struct bytes *ret_piece, struct error *error)
{
    static uint8_t data[4096];
    *ret_piece = (struct bytes){data, (size_t)read(*(int *)context, data, sizeof(data))};
    return 0;
}

static int create_directory(int dir_fd, const char *name)
{
    ASSERT(mkdirat(dir_fd, name, 0700) == 0);
    return openat(dir_fd, name, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
}

static void fill(int dir_fd)
{
    int fd = openat(dir_fd, "file", O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    ASSERT(write(fd, "text", 4) == 4 && close(fd) == 0 && mkdirat(dir_fd, "dir", 0700) == 0);
    ASSERT(symlinkat("..", dir_fd, "up") == 0 && symlinkat("../file", dir_fd, "out") == 0);
}

/* Returns the digest of everything except the tree and the spool. */
static uint64_t digest_outside(int top_fd)
{
    struct error error = ERROR_INIT;
    uint64_t digest = 0;
    (void)dirtree_remove(top_fd, "tree");
    (void)dirtree_remove(top_fd, "spool");
    ASSERT(futimens(top_fd, (struct timespec[]){{0, 0}, {0, 0}}) == 0);
    return dirtree_digest(top_fd, NULL, &digest, &error) == 0 ? digest : 0;
}

static void use_as_index(int fd, int tree_fd)
{
    struct error error = ERROR_INIT;
    struct dirtree_index *index = NULL, *own = NULL;
    struct dirtree_summary summary;
    if (dirtree_index_open(fd, -1, &index, &error) < 0)
        return;
    const struct dirtree_scan_options scanning = {
        .dir_fd = tree_fd, .out_fd = memfd_create("index", MFD_CLOEXEC), .cache = index};
    if (dirtree_scan(&scanning, &summary, &error) == 0 &&
        dirtree_index_open(scanning.out_fd, -1, &own, &error) == 0)
        (void)dirtree_delta_send(
            &(struct dirtree_delta_options){tree_fd, own, index, -1, -1, false, NULL}, &error);
    close(scanning.out_fd);
    dirtree_index_close(own);
    dirtree_index_close(index);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char place[] = "/dev/shm/shoal-fuzz-delta-XXXXXX";
    struct error error = ERROR_INIT;
    ASSERT(mkdtemp(place) != NULL);
    int fd = encode(data, size), top_fd = open(place, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    fill(top_fd);
    uint64_t before = digest_outside(top_fd);
    const struct dirtree_spool_options spooling = {.source = {read_piece, &fd},
                                                   .tree_fd = create_directory(top_fd, "tree"),
                                                   .spool_fd = create_directory(top_fd, "spool"),
                                                   .is_live = true};
    fill(spooling.tree_fd);
    use_as_index(fd, spooling.tree_fd);
    if (dirtree_delta_spool(&spooling, &error) == 0)
        (void)dirtree_delta_apply(spooling.tree_fd, spooling.spool_fd, &error);
    /* Without root, a delta can make its own files impossible to remove. */
    ASSERT(digest_outside(top_fd) == before || geteuid() != 0);
    (void)dirtree_remove_contents(top_fd, 0);
    (void)rmdir(place);
    close(spooling.tree_fd);
    close(spooling.spool_fd);
    close(top_fd);
    close(fd);
    return 0;
}
