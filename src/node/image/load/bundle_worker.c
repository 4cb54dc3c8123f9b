/* The worker that decompresses and parses an image archive for bundle_reader.c. */
#include <limits.h>

#include "src/node/image/format/tar_reader.h"
#include "src/node/image/load/bundle_internal.h"

static int send_contents(struct worker_channel *channel, struct tar *tar, struct error *error)
{
    size_t size_bytes = 0;
    uint64_t sent_bytes = 0;
    do {
        const void *data = NULL;
        uint64_t offset_bytes = 0;
        if (tar_read(tar, &data, &size_bytes, &offset_bytes, error) < 0)
            return -1;
        if (size_bytes > 0 && offset_bytes != sent_bytes)
            return error_set(error, ERROR_UNSUPPORTED,
                             "sparse files are not supported in an image archive");
        if (worker_send(channel, BUNDLE_DATA, data, size_bytes, error) < 0)
            return -1;
        sent_bytes += size_bytes;
    } while (size_bytes > 0);
    return 0;
}

static int send_entry(struct worker_channel *channel, struct tar *tar, struct archive_entry *entry,
                      struct error *error)
{
    buf_auto_t body = BUF_INIT;
    const char *name = archive_entry_pathname(entry), *target = archive_entry_hardlink(entry);
    int type = archive_entry_filetype(entry) == AE_IFREG ? BUNDLE_FILE : BUNDLE_OTHER;
    if (name == NULL)
        return error_set(error, ERROR_CORRUPT, "an archive entry has no name");
    if (target != NULL)
        type = BUNDLE_HARD_LINK;
    else if (archive_entry_filetype(entry) == AE_IFLNK &&
             (target = archive_entry_symlink(entry)) != NULL)
        type = BUNDLE_SYMBOLIC_LINK;
    /* Longer strings are just as invalid, but might not fit in a message. */
    buf_printf(&body, "%.*s", PATH_MAX, name);
    if (target != NULL)
        buf_printf(&body, "%c%.*s", '\0', PATH_MAX, target);
    if (worker_send(channel, type, body.data, body.size_bytes, error) < 0)
        return -1;
    return type == BUNDLE_FILE ? send_contents(channel, tar, error) : 0;
}

static int send_entries(struct worker_channel *channel, struct tar *tar, struct error *error)
{
    while (true) {
        struct archive_entry *entry = NULL;
        if (tar_next(tar, &entry, error) < 0)
            return -1;
        if (entry == NULL)
            return tar_drain(tar, error);
        if (send_entry(channel, tar, entry, error) < 0)
            return -1;
    }
}

static int run_bundle_worker(struct worker_task *task, struct error *error)
{
    const struct image_limits *limits = (const void *)task->request.data;
    const struct stream_limits stream_limits = {
        .input_bytes_max = limits->archive_bytes_max,
        .output_bytes_max = limits->archive_bytes_max,
        .ratio_max = limits->compression_ratio_max,
    };
    struct stream *stream = NULL;
    if (stream_new(task->input_fd, &stream_limits, &stream, error) < 0)
        return -1;
    struct tar *tar = tar_new(stream, TAR_END_NEEDED);
    int result = send_entries(&task->channel, tar, error);
    tar_free(tar);
    stream_free(stream);
    return result;
}

const struct worker_kind bundle_worker = {.name = "archive", .run = run_bundle_worker};
WORKER_REGISTER(bundle_worker)
