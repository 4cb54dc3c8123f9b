#include "tar/writer.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#include <archive.h>
#include <archive_entry.h>

#include "base/assert.h"
#include "base/buf.h"
#include "base/memory.h"
#include "os/file.h"
#include "src/format/tar/header.h"

#define COPY_BYTES ((size_t)64 << 10)

struct tar_writer {
    struct archive *archive;
    struct archive_entry *entry; /* The next member. */
    tar_sink_fn *sink;
    void *user;
    int errnum;          /* The first failure. Once set, the sink is not called again. */
    struct buf *held;    /* If not NULL, collects the output in place of the sink. */
    uint64_t left_bytes; /* Bytes of the current member still to be written. */
    char bytes[COPY_BYTES];
};

int tar_sink_fd(void *fd, const void *data, size_t size_bytes)
{
    return fd_write_all(*(int *)fd, data, size_bytes);
}

static la_ssize_t on_output(struct archive *archive, void *user, const void *data,
                            size_t size_bytes)
{
    struct tar_writer *writer = user;
    if (writer->held != NULL)
        buf_append(writer->held, data, size_bytes);
    else if (writer->errnum == 0 && writer->sink(writer->user, data, size_bytes) < 0)
        writer->errnum = errno;
    return writer->errnum == 0 ? (la_ssize_t)size_bytes : -1;
}

static int check(struct tar_writer *writer, bool succeeded, struct error *error)
{
    if (writer->errnum != 0)
        return error_set_errno(error, writer->errnum, "cannot write the archive");
    if (succeeded)
        return 0;
    writer->errnum = EIO;
    const char *why = archive_error_string(writer->archive);
    return error_set(error, ERROR_IO, "cannot write the archive: %s",
                     why != NULL ? why : "unknown reason");
}

struct tar_writer *tar_writer_new(tar_sink_fn *sink, void *user)
{
    struct tar_writer *writer = MEM_NEW(struct tar_writer);
    struct archive *archive = writer->archive = archive_write_new();
    writer->entry = archive_entry_new();
    writer->sink = sink;
    writer->user = user;
    /* These calls fail only if memory is exhausted. A block size of 0 disables buffering. SCHILY is
     * the form of extended attributes that GNU tar and Go read. */
    ASSERT(archive != NULL && writer->entry != NULL);
    ASSERT(archive_write_set_format_pax_restricted(archive) == ARCHIVE_OK);
    ASSERT(archive_write_set_format_option(archive, "pax", "xattrheader", "SCHILY") == ARCHIVE_OK);
    ASSERT(archive_write_set_bytes_per_block(archive, 0) == ARCHIVE_OK);
    ASSERT(archive_write_open(archive, writer, NULL, on_output, NULL) == ARCHIVE_OK);
    return writer;
}

void tar_writer_free(struct tar_writer *writer)
{
    if (writer == NULL)
        return;
    /* Keep libarchive from writing the end marker of an unfinished archive. */
    writer->errnum = ECANCELED;
    (void)archive_write_free(writer->archive);
    archive_entry_free(writer->entry);
    mem_free(writer);
}

int tar_writer_add_xattr(struct tar_writer *writer, const char *name, const void *value,
                         size_t size_bytes, struct error *error)
{
    for (const uint8_t *c = (const uint8_t *)name; *c != '\0'; c++)
        if (*c <= ' ' || *c > '~' || *c == '%' || *c == '=')
            return error_set(
                error, ERROR_UNSUPPORTED,
                "the name of an extended attribute contains the unsupported byte 0x%02x", *c);
    archive_entry_xattr_add_entry(writer->entry, name, value, size_bytes);
    return 0;
}

static void describe(struct archive_entry *entry, const struct tar_member *member)
{
    bool is_file = member->type == TAR_FILE || member->type == TAR_HARD_LINK;
    archive_entry_set_filetype(entry, is_file                    ? AE_IFREG
                                      : member->type == TAR_LINK ? AE_IFLNK
                                                                 : AE_IFIFO);
    archive_entry_copy_pathname(entry, member->path);
    if (member->type == TAR_HARD_LINK)
        archive_entry_copy_hardlink(entry, member->link);
    else if (member->type == TAR_LINK)
        archive_entry_copy_symlink(entry, member->link);
    archive_entry_set_perm(entry, member->mode & 07777);
    archive_entry_set_uid(entry, member->uid);
    archive_entry_set_gid(entry, member->gid);
    archive_entry_set_mtime(entry, member->mtime_s > 0 ? member->mtime_s : 0, 0);
    archive_entry_set_size(entry, (la_int64_t)member->size_bytes);
}

/* Writes a directory's header as a FIFO and then corrects the type, so that libarchive does not
 * append '/' to the name. `tarball_unpack` rejects such names. */
int tar_writer_begin(struct tar_writer *writer, const struct tar_member *member,
                     struct error *error)
{
    buf_auto_t header = BUF_INIT;
    if (writer->errnum != 0)
        return check(writer, false, error);
    ASSERT(writer->left_bytes == 0 && (member->type == TAR_FILE || member->size_bytes == 0));
    describe(writer->entry, member);
    writer->held = &header;
    /* ARCHIVE_WARN means a non-ASCII name, which is written as is. */
    bool succeeded =
        archive_write_header(writer->archive, writer->entry) >= ARCHIVE_WARN && !header.overflowed;
    writer->held = NULL;
    if (succeeded && member->type == TAR_DIRECTORY)
        tar_set_type(header.data + header.size_bytes - TAR_BLOCK_BYTES, TAR_DIRECTORY);
    if (succeeded)
        (void)on_output(writer->archive, writer, header.data, header.size_bytes);
    archive_entry_clear(writer->entry);
    writer->left_bytes = member->size_bytes;
    return check(writer, succeeded, error);
}

int tar_writer_write(struct tar_writer *writer, const void *data, size_t size_bytes,
                     struct error *error)
{
    ASSERT(size_bytes <= writer->left_bytes);
    writer->left_bytes -= size_bytes;
    return check(writer,
                 archive_write_data(writer->archive, data, size_bytes) == (la_ssize_t)size_bytes,
                 error);
}

int tar_writer_copy(struct tar_writer *writer, int fd, struct error *error)
{
    while (writer->left_bytes > 0) {
        size_t wanted = writer->left_bytes < COPY_BYTES ? (size_t)writer->left_bytes : COPY_BYTES;
        ssize_t count = read(fd, writer->bytes, wanted);
        if (count < 0 && errno == EINTR)
            continue;
        if (count <= 0) {
            writer->errnum = count < 0 ? errno : EIO;
            return error_set_errno(error, writer->errnum, "read");
        }
        if (tar_writer_write(writer, writer->bytes, (size_t)count, error) < 0)
            return -1;
    }
    return 0;
}

int tar_writer_add_text(struct tar_writer *writer, const char *path, const char *text,
                        struct error *error)
{
    const struct tar_member member = {
        .type = TAR_FILE, .path = path, .mode = 0644, .size_bytes = strlen(text)};
    if (tar_writer_begin(writer, &member, error) < 0)
        return -1;
    return tar_writer_write(writer, text, strlen(text), error);
}

int tar_writer_finish(struct tar_writer *writer, struct error *error)
{
    ASSERT(writer->left_bytes == 0 || writer->errnum != 0);
    return check(writer, archive_write_close(writer->archive) == ARCHIVE_OK, error);
}
