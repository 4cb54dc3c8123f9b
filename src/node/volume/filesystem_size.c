/* Decides how large a dedicated file system is. */
#include <errno.h>

#include "base/minmax.h"
#include "os/file.h"
#include "src/node/volume/filesystem_internal.h"

/* A file system that grows with its data keeps this much free, or an eighth of its size. */
#define SPARE_BYTES_MIN (1024 * MIB)
#define STEP_BYTES_MIN  (64 * MIB)
/* A request can have any value, but no disk is this large. */
#define REQUEST_BYTES_MAX ((uint64_t)1 << 60)

uint64_t volume_fs_base_bytes(uint64_t request_bytes)
{
    request_bytes = min_u64(request_bytes, REQUEST_BYTES_MAX);
    return (request_bytes + request_bytes / 4 + FS_OVERHEAD_BYTES) / MIB * MIB;
}

uint64_t volume_fs_full_bytes(uint64_t request_bytes)
{
    return volume_fs_base_bytes(request_bytes) +
           min_u64(request_bytes, REQUEST_BYTES_MAX) / MIB * MIB;
}

uint64_t volume_fs_capacity(uint64_t request_bytes, uint64_t size_bytes)
{
    if (size_bytes >= volume_fs_base_bytes(request_bytes))
        return request_bytes;
    const uint64_t capacity_mib =
        (size_bytes - min_u64(FS_OVERHEAD_BYTES, size_bytes)) / MIB * 4 / 5;
    return min_u64(request_bytes, capacity_mib > 0 ? capacity_mib * MIB : MIB);
}

uint64_t volume_fs_least_bytes(struct volume_fs_usage usage)
{
    const uint64_t used_bytes = usage.size_bytes - min_u64(usage.free_bytes, usage.size_bytes);
    return max_u64(used_bytes + used_bytes / 16 + FS_SLACK_BYTES, FS_OVERHEAD_BYTES);
}

static uint64_t spare_bytes(enum volume_fs_growth growth, uint64_t size_bytes)
{
    uint64_t min_bytes =
        growth == VOLUME_FS_COPY ? min_u64(SPARE_BYTES_MIN, size_bytes / 4) : SPARE_BYTES_MIN;
    return size_bytes / 8 > min_bytes ? size_bytes / 8 : min_bytes;
}

uint64_t volume_fs_plan(struct volume_fs_request request, struct volume_fs_usage usage,
                        const struct space *host)
{
    const bool is_limited = request.growth == VOLUME_FS_LIMITED;
    uint64_t base_bytes = volume_fs_base_bytes(request.size_bytes);
    uint64_t full_bytes = volume_fs_full_bytes(request.size_bytes);
    uint64_t ample_bytes = usage.size_bytes + space_available_bytes(host, SPACE_AMPLE);
    uint64_t free_bytes = min_u64(usage.free_bytes, usage.size_bytes);
    uint64_t used_bytes = usage.size_bytes - free_bytes;
    uint64_t reserved_bytes = full_bytes <= ample_bytes ? full_bytes : base_bytes;
    if (request.size_bytes > 0 && reserved_bytes > usage.size_bytes &&
        reserved_bytes <= ample_bytes)
        return reserved_bytes;
    if (request.growth == VOLUME_FS_FIXED || free_bytes > used_bytes ||
        free_bytes >= spare_bytes(request.growth, usage.size_bytes))
        return usage.size_bytes;
    uint64_t wanted_bytes = used_bytes + 2 * spare_bytes(request.growth, usage.size_bytes);
    /* More data than that is from a time without the limit, which must not stop its pods now. */
    if (is_limited && used_bytes <= full_bytes)
        wanted_bytes = min_u64(wanted_bytes, full_bytes);
    wanted_bytes =
        min_u64(wanted_bytes, usage.size_bytes + space_available_bytes(host, SPACE_COPIES)) / MIB *
        MIB;
    return wanted_bytes >= usage.size_bytes + STEP_BYTES_MIN && wanted_bytes >= FS_OVERHEAD_BYTES
               ? wanted_bytes
               : usage.size_bytes;
}

uint64_t volume_fs_first_size(int volumes_fd, uint64_t request_bytes, uint64_t data_bytes)
{
    struct space host;
    const struct volume_fs_request request = {VOLUME_FS_LIMITED, request_bytes};
    const struct volume_fs_usage needed = {.size_bytes = data_bytes / MIB * MIB};
    if (space_of_fd(volumes_fd, &host) < 0 || host.free_bytes < data_bytes)
        return 0;
    host.free_bytes -= data_bytes;
    uint64_t size_bytes = volume_fs_plan(request, needed, &host);
    if (size_bytes < needed.size_bytes + FS_OVERHEAD_BYTES) /* The data nearly fills the limit. */
        size_bytes = volume_fs_plan((struct volume_fs_request){.growth = VOLUME_FS_UNLIMITED},
                                    needed, &host);
    if (data_bytes == 0)
        size_bytes = min_u64(size_bytes, space_available_bytes(&host, SPACE_AMPLE) / MIB * MIB);
    return size_bytes >= needed.size_bytes + FS_OVERHEAD_BYTES ? size_bytes : 0;
}

static int maintain(int fs_fd, struct volume_fs_request request, struct volume_fs_usage *ret_usage,
                    struct error *error)
{
    struct space host;
    if (volume_fs_mount(fs_fd, error) < 0 || volume_fs_measure(fs_fd, ret_usage, error) < 0)
        return -1;
    if (request.growth == VOLUME_FS_UNUSED)
        return 0;
    if (space_of_fd(fs_fd, &host) < 0)
        return error_set_errno(error, errno, "cannot measure the disk");
    return volume_fs_reserve(fs_fd, volume_fs_plan(request, *ret_usage, &host), error) < 0
               ? -1
               : volume_fs_measure(fs_fd, ret_usage, error);
}

int volume_fs_maintain(const char *data_dir, uint64_t id, struct volume_fs_request request,
                       struct volume_fs_usage *ret_usage, struct error *error)
{
    fd_auto_t volumes_fd = volume_open_below(data_dir, VOLUMES, false, error);
    int fs_fd = volumes_fd < 0 ? -1 : volume_fs_lock(volumes_fd, id, false, error);
    if (fs_fd < 0)
        return -1;
    if (request.growth != VOLUME_FS_UNUSED)
        volume_fs_recall_loan(volumes_fd, fs_fd);
    int result = maintain(fs_fd, request, ret_usage, error);
    volume_fs_unlock(fs_fd);
    return result;
}

void volume_fs_enlarge(const char *data_dir, uint64_t id, uint64_t size_bytes,
                       enum space_level free_level)
{
    struct volume_fs_usage usage;
    struct space host;
    fd_auto_t volumes_fd = volume_open_below(data_dir, VOLUMES, false, &ERROR_INIT);
    int fs_fd = volumes_fd < 0 ? -1 : volume_fs_lock(volumes_fd, id, true, &ERROR_INIT);
    if (fs_fd < 0)
        return;
    size_bytes = size_bytes / MIB * MIB;
    if (volume_fs_measure(fs_fd, &usage, &ERROR_INIT) == 0 && space_of_fd(fs_fd, &host) == 0 &&
        size_bytes >= usage.size_bytes + STEP_BYTES_MIN &&
        size_bytes - usage.size_bytes <= space_available_bytes(&host, free_level))
        (void)volume_fs_reserve(fs_fd, size_bytes, &ERROR_INIT);
    volume_fs_unlock(fs_fd);
}

uint64_t volume_fs_compact(const char *data_dir, uint64_t id, const atomic_bool *cancelled)
{
    struct space space;
    fd_auto_t fd = volume_fs_open(data_dir, id, DATA, &ERROR_INIT);
    return fd < 0 || space_of_fd(fd, &space) < 0
               ? 0
               : dirtree_compact(fd, space.free_bytes / 2, cancelled);
}
