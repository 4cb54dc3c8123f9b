#include "src/node/image/layer/layer.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/memory.h"
#include "image/digest.h"
#include "src/node/image/files.h"
#include "src/node/image/layer/layer_internal.h"

/* Extra bytes allowed for tar headers, padding and long names. */
#define OVERHEAD_BYTES ((uint64_t)1 << 20)

struct stream_limits layer_stream_limits(const struct image_limits *limits)
{
    uint64_t files_max = limits->unpacked_bytes_max;
    return (struct stream_limits){
        .input_bytes_max = limits->archive_bytes_max,
        .output_bytes_max =
            files_max > UINT64_MAX / 4 ? UINT64_MAX : files_max * 2 + OVERHEAD_BYTES,
        .ratio_max = limits->compression_ratio_max,
    };
}

static int unpack_entries(struct unpack *unpack, struct error *error)
{
    while (true) {
        struct archive_entry *entry = NULL;
        char quoted[QUOTED_BYTES_MAX];
        if (tar_next(unpack->tar, &entry, error) < 0)
            return -1;
        if (entry == NULL)
            return 0;
        if (++unpack->info.entries_count > unpack->limits->layer_entries_max)
            return error_set(error, ERROR_LIMIT, "the layer has more than %u entries",
                             unpack->limits->layer_entries_max);
        if (layer_entry_apply(unpack, entry, error) < 0) {
            const char *name = archive_entry_pathname(entry);
            return error_prefix(error, "entry \"%s\"",
                                text_quote(name == NULL ? "" : name, quoted));
        }
    }
}

/* Applies directory times in tar order, so that the last entry for a directory wins. */
static int set_directory_times(struct unpack *unpack, struct error *error)
{
    for (size_t i = 0; i < unpack->directories_count; i++) {
        const struct layer_directory *directory = &unpack->directories[i];
        const char *path = directory->path[0] == '\0' ? "." : directory->path;
        int fd = files_open_beneath(unpack->root_fd, path, O_RDONLY | O_DIRECTORY, 0);
        if (fd < 0 && (errno == ENOENT || errno == ENOTDIR || errno == ELOOP))
            continue; /* A later entry replaced the directory. */
        if (fd < 0)
            return error_set_errno(error, errno, "cannot open a directory");
        struct timespec times[2] = {directory->modified, directory->modified};
        int result = futimens(fd, times);
        fd_close(fd);
        if (result < 0)
            return error_set_errno(error, errno,
                                   "cannot set the modification time of a directory in the layer");
    }
    return 0;
}

static void unpack_fini(struct unpack *unpack)
{
    layer_parent_forget(unpack);
    for (size_t i = 0; i < unpack->directories_count; i++)
        mem_free(unpack->directories[i].path);
    mem_free(unpack->directories);
    tar_free(unpack->tar);
}

int layer_unpack_stream(struct unpack *unpack, struct stream *stream, struct error *error)
{
    unpack->parent_fd = -1;
    unpack->tar = tar_new(stream, TAR_END_OPTIONAL);
    bool is_unpacked = unpack_entries(unpack, error) == 0 &&
                       set_directory_times(unpack, error) == 0 &&
                       tar_drain(unpack->tar, error) == 0;
    if (!unpack->has_root)
        buf_append(unpack->implied, ".", 2);
    unpack_fini(unpack);
    return is_unpacked ? 0 : -1;
}

int layer_unpack_archive(int fd, int dir_fd, struct buf *implied, const struct image_limits *limits,
                         struct error *error)
{
    struct stream *stream = NULL;
    struct stream_limits stream_limits = layer_stream_limits(limits);
    struct image_strings warnings = {.items = NULL};
    uint64_t bytes_left = limits->unpacked_bytes_max;
    struct unpack unpack = {.root_fd = dir_fd,
                            .implied = implied,
                            .limits = limits,
                            .bytes_left = &bytes_left,
                            .warnings = &warnings};
    if (stream_new_for_archive(fd, &stream_limits, &stream, error) < 0)
        return -1;
    int result = layer_unpack_stream(&unpack, stream, error);
    image_strings_fini(&warnings);
    stream_free(stream);
    return result;
}

int layer_diff_id(int fd, const struct image_limits *limits, const atomic_bool *cancelled,
                  char ret_diff_id[static IMAGE_DIGEST_BYTES_MAX], struct error *error)
{
    struct stream *stream = NULL;
    struct stream_limits stream_limits = layer_stream_limits(limits);
    if (stream_new_sandboxed(fd, &stream_limits, cancelled, &stream, error) < 0)
        return -1;
    struct digest *digest = digest_new();
    const uint8_t *data = NULL;
    size_t size_bytes = 0;
    int result = 0;
    do {
        result = stream_next(stream, &data, &size_bytes, error);
        if (result == 0)
            digest_add(digest, data, size_bytes);
    } while (result == 0 && size_bytes > 0);
    if (result == 0)
        digest_take(digest, ret_diff_id);
    digest_free(digest);
    stream_free(stream);
    return result;
}
