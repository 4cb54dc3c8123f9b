#include "volume/conversion.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#include "base/memory.h"
#include "base/text.h"
#include "dirtree/mirror.h"
#include "dirtree/stream.h"
#include "os/file.h"
#include "src/node/volume/filesystem_internal.h"
#include "volume/captures.h"

#define PASSES_MAX 3
/* A pass that writes less than this leaves little for the last one. */
#define QUIET_BYTES ((uint64_t)32 << 20)

struct volume_conversion {
    struct volume_conversion_options options;
    int volumes_fd, volume_fd, data_fd;
    int staging_fd; /* Its DATA is the new link, and after the commit the old directory. */
    struct dirtree_mirror *mirror;
};

static int open_original(struct volume_conversion *conversion, struct error *error)
{
    const struct volume_conversion_options *options = &conversion->options;
    conversion->volumes_fd = volume_open_below(options->data_dir, VOLUMES, false, error);
    if (conversion->volumes_fd < 0)
        return -1;
    conversion->volume_fd = volume_open_directory(conversion->volumes_fd, options->name, false);
    if (conversion->volume_fd >= 0)
        conversion->data_fd = volume_open_directory(conversion->volume_fd, DATA, false);
    return conversion->data_fd >= 0 ? 0
                                    : error_set_errno(error, errno, "cannot open its directory");
}

static int open_copy(struct volume_conversion *conversion, struct error *error)
{
    const struct volume_conversion_options *options = &conversion->options;
    struct dirtree_size size = {.bytes = 0};
    dirtree_measure(conversion->data_fd, ".", UINT32_MAX, &size);
    uint64_t size_bytes =
        volume_fs_first_size(conversion->volumes_fd, options->size_bytes, size.bytes);
    if (size_bytes == 0)
        return error_set(
            error, ERROR_NO_SPACE,
            "the disk has too little free space for a file system with a copy (%" PRIu64 " MiB)",
            size.bytes >> 20);
    conversion->staging_fd =
        volume_capture_open(conversion->volumes_fd, options->staging_id, error);
    if (conversion->staging_fd < 0 ||
        volume_fs_create(conversion->volumes_fd, conversion->staging_fd, size_bytes, error) < 0)
        return -1;
    fd_auto_t root_fd = volume_open_directory(conversion->staging_fd, DATA "/..", false);
    conversion->mirror = dirtree_mirror_new(root_fd, error);
    return conversion->mirror == NULL ? -1 : 0;
}

static int copy_changes(struct volume_conversion *conversion, bool is_final,
                        struct dirtree_pass_cost *ret_cost, struct error *error)
{
    const struct dirtree_pass pass = {.from_fd = conversion->data_fd,
                                      .is_final = is_final,
                                      .cancelled = conversion->options.cancelled};
    if (dirtree_mirror_update(conversion->mirror, &pass, ret_cost, error) < 0 ||
        dirtree_mirror_tidy(conversion->mirror, error) < 0)
        return -1;
    int result = is_final ? volume_finish_data(conversion->staging_fd, DATA)
                          : syncfs(dirtree_mirror_fd(conversion->mirror));
    return result == 0 ? 0 : error_set_errno(error, errno, "cannot write the copy to disk");
}

int volume_conversion_open(const struct volume_conversion_options *options,
                           struct volume_conversion **ret_conversion, struct error *error)
{
    struct volume_conversion *conversion = *ret_conversion = MEM_NEW(struct volume_conversion);
    struct dirtree_pass_cost cost = {.written_bytes = UINT64_MAX};
    *conversion = (struct volume_conversion){*options, -1, -1, -1, -1, NULL};
    if (open_original(conversion, error) < 0 || open_copy(conversion, error) < 0)
        return -1;
    for (int i = 0; i < PASSES_MAX && cost.written_bytes > QUIET_BYTES; i++)
        if (copy_changes(conversion, false, &cost, error) < 0)
            return -1;
    return 0;
}

int volume_conversion_complete(struct volume_conversion *conversion, struct error *error)
{
    const atomic_bool *cancelled = conversion->options.cancelled;
    const int copy_fd = dirtree_mirror_fd(conversion->mirror);
    struct dirtree_pass_cost cost;
    uint64_t original = 0, copy = 0;
    if (copy_changes(conversion, true, &cost, error) < 0 ||
        dirtree_metadata_digest(conversion->data_fd, cancelled, &original, error) < 0 ||
        dirtree_metadata_digest(copy_fd, cancelled, &copy, error) < 0)
        return -1;
    if (copy != original)
        return error_set(error, ERROR_CORRUPT, DIRTREE_COPY_DIFFERS);
    fd_auto_t root_fd = volume_open_directory(copy_fd, "..", false);
    return volume_set_origin(root_fd, volume_origin(conversion->data_fd, ".")) == 0
               ? 0
               : error_set_errno(error, errno, "cannot write the copy to disk");
}

/* A crash after the exchange leaves the old directory among the captures, which are removed. */
int volume_conversion_commit(struct volume_conversion *conversion, uint64_t now_seconds,
                             struct error *error)
{
    const struct volume_conversion_options *options = &conversion->options;
    char path[VOLUME_NAME_BYTES_MAX + sizeof(DATA) + 1], name[FS_ID_BYTES];
    uint8_t about[VOLUME_ABOUT_BYTES_MAX];
    TEXT_FORMAT(path, "%s/" DATA, options->name);
    if (volume_identify_directory(conversion->volumes_fd, path) !=
        volume_identify_directory(conversion->data_fd, "."))
        return error_set(error, ERROR_CONFLICT, "its data was replaced meanwhile");
    if (volume_write_file(conversion->staging_fd, ABOUT,
                          volume_about(options->data_dir, options->name, about)) < 0 ||
        renameat2(conversion->staging_fd, DATA, conversion->volumes_fd, path, RENAME_EXCHANGE) <
            0 ||
        fsync(conversion->volume_fd) < 0 || fsync(conversion->staging_fd) < 0)
        return error_set_errno(error, errno, "cannot replace its directory");
    TEXT_FORMAT(path, CAPTURES "/%s", volume_fs_name(options->staging_id, name));
    (void)volume_trash_converted(conversion->volumes_fd, path, options->name, now_seconds);
    return 0;
}

void volume_conversion_close(struct volume_conversion *conversion)
{
    dirtree_mirror_free(conversion->mirror);
    fd_close(conversion->staging_fd);
    fd_close(conversion->data_fd);
    fd_close(conversion->volume_fd);
    fd_close(conversion->volumes_fd);
    (void)volume_capture_remove(conversion->options.data_dir, conversion->options.staging_id,
                                &ERROR_INIT);
    mem_free(conversion);
}
