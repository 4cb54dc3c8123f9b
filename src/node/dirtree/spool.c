/* Receives a delta into a spool directory. */
#include "src/node/dirtree/spool.h"

#include <errno.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/memory.h"
#include "os/file.h"
#include "src/node/dirtree/receive.h"

static int create_file(int spool_fd, const char *name, struct error *error)
{
    int fd = openat(spool_fd, name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    return fd >= 0 ? fd : record_fail(error, errno, "create", name);
}

static int sync_disk(int fd, struct error *error)
{
    return syncfs(fd) == 0 ? 0 : error_set_errno(error, errno, "cannot sync the received data");
}

static int receive_journal(const struct dirtree_spool_options *options, struct record_reader *in)
{
    struct space_check space = {options->spool_fd, options->free_level, 0};
    struct record_writer out = {.fd = create_file(options->spool_fd, SPOOL_JOURNAL, in->error),
                                .error = in->error};
    if (out.fd < 0)
        return -1;
    bool more = true;
    while (more)
        more =
            record_get(in) == 0 && record_put(&out, in->record, in->bytes) == 0 &&
            space_check_add(&space, sizeof(in->record) + in->record.size_bytes, in->error) == 0 &&
            in->record.type != RECORD_CHECKSUM;
    int result = record_finish(&out);
    close(out.fd);
    return result;
}

/* The sender can withdraw a delta until the stream has ended. */
static int expect_end(struct record_reader *in)
{
    if (in->piece.size_bytes == 0 && in->source.read(in->source.context, &in->piece, in->error) < 0)
        return -1;
    return in->piece.size_bytes == 0 ? 0 : record_malformed(in->error);
}

static int receive(const struct dirtree_spool_options *options, int stage_fd,
                   uint64_t *ret_stage_digest, struct error *error)
{
    const struct dirtree_receive_options receiving = {
        .to_fd = stage_fd, .links_fd = -1, .free_level = options->free_level};
    MEM_AUTO struct record_reader *in = MEM_NEW(struct record_reader);
    in->source = options->source;
    in->error = error;
    bool received = receive_records(in, &receiving, ret_stage_digest) == 0 &&
                    record_expect(in, RECORD_CHECKSUM) == 0 && receive_journal(options, in) == 0 &&
                    expect_end(in) == 0;
    return received ? sync_disk(stage_fd, error) : -1;
}

static int verify_stage(const struct dirtree_spool_options *options, int stage_fd,
                        uint64_t sent_digest, struct error *error)
{
    uint64_t digest = sent_digest;
    if (!options->is_live && dirtree_digest(stage_fd, options->cancelled, &digest, error) < 0)
        return error_prefix(error, "cannot verify the received files");
    return digest == sent_digest ? 0 : error_set(error, ERROR_CORRUPT, DIRTREE_COPY_DIFFERS);
}

/* Checks first, because an allocation that fails takes all free space, which pods need. */
static int reserve(const struct dirtree_spool_options *options, uint64_t size_bytes,
                   struct error *error)
{
    const struct space_check space = {options->spool_fd, options->free_level, 0};
    if (space_check_ahead(&space, size_bytes, error) < 0)
        return -1;
    int fd = create_file(options->spool_fd, SPOOL_RESERVE, error);
    if (fd < 0)
        return -1;
    int errnum = posix_fallocate(fd, 0, (off_t)size_bytes);
    close(fd);
    return errnum == 0
               ? 0
               : error_set_errno(error, errnum, "cannot reserve space for the received data");
}

int dirtree_delta_spool(const struct dirtree_spool_options *options, struct error *error)
{
    uint64_t digest = 0, needed_bytes = 0;
    int fd = mkdirat(options->spool_fd, SPOOL_STAGE, 0700) < 0
                 ? -1
                 : openat(options->spool_fd, SPOOL_STAGE, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0)
        return record_fail(error, errno, "create", SPOOL_STAGE);
    bool spooled = receive(options, fd, &digest, error) == 0 &&
                   verify_stage(options, fd, digest, error) == 0 &&
                   journal_prepare(options, &needed_bytes, error) == 0 &&
                   reserve(options, needed_bytes, error) == 0 && sync_disk(fd, error) == 0;
    close(fd);
    return spooled ? 0 : -1;
}
