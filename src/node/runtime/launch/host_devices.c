#include "src/node/runtime/launch/host_devices.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include <linux/openat2.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>

#include "base/text.h"
#include "os/file.h"
#include "pool/child.h"
#include "src/node/runtime/common/arena.h"

#define DEVICE_WAIT_MS   2000
#define DEVICE_DEPTH_MAX 3 /* /dev/bus/usb/001/002 is two levels below /dev/bus/usb. */

struct device_search {
    struct arena *arena;
    struct runtime_device *devices;
    size_t count;
    size_t found_count; /* Includes those whose path was taken. */
};

static int add_host_device(struct device_search *search, const struct runtime_file *file,
                           const struct stat *status, struct error *error)
{
    search->found_count++;
    for (size_t i = 0; i < search->count; i++)
        if (string_equal(search->devices[i].path, file->target))
            return 0;
    if (search->count == RUNTIME_DEVICES_MAX)
        return error_set(error, ERROR_LIMIT, "a container can have at most %d devices",
                         RUNTIME_DEVICES_MAX);
    search->devices[search->count++] =
        (struct runtime_device){.path = arena_text(search->arena, file->target),
                                .block = S_ISBLK(status->st_mode),
                                .major = major(status->st_rdev),
                                .minor = minor(status->st_rdev),
                                .mode = status->st_mode & 0777,
                                .uid = status->st_uid,
                                .gid = status->st_gid,
                                .read_only = !file->writable};
    return 0;
}

/* This thread starts all pods, so a child process tries a path that leaves /dev's file system. */
static int await_device_path(const char *path, struct error *error)
{
    const struct open_how how = {.flags = O_PATH | O_CLOEXEC,
                                 .resolve = RESOLVE_BENEATH | RESOLVE_NO_XDEV};
    fd_auto_t dev_fd = open("/dev", O_PATH | O_CLOEXEC);
    fd_auto_t fd = (int)syscall(SYS_openat2, dev_fd, path + strlen("/dev/"), &how, sizeof(how));
    if (fd >= 0 || errno == ENOENT || pool_await_path(path, DEVICE_WAIT_MS, NULL))
        return 0;
    return error_set(error, ERROR_UNAVAILABLE, "the file system of device %.200s does not respond",
                     path);
}

/* As in Docker, only the path that the container names may be a symbolic link. */
static int find_host_devices(struct device_search *search, const struct runtime_file *file,
                             int depth, struct error *error)
{
    struct stat status;
    if ((depth == 0 ? stat(file->source, &status) : lstat(file->source, &status)) < 0)
        return depth == 0 ? error_set_errno(error, errno, "cannot use device %s", file->source) : 0;
    if (S_ISCHR(status.st_mode) || S_ISBLK(status.st_mode))
        return add_host_device(search, file, &status, error);
    DIR *directory =
        S_ISDIR(status.st_mode) && depth < DEVICE_DEPTH_MAX ? opendir(file->source) : NULL;
    if (directory == NULL)
        return 0;
    int result = 0;
    for (const struct dirent *entry; result == 0 && (entry = readdir(directory)) != NULL;) {
        char source[PATH_MAX], target[PATH_MAX];
        if (entry->d_name[0] == '.')
            continue;
        TEXT_FORMAT(source, "%s/%s", file->source, entry->d_name);
        TEXT_FORMAT(target, "%s/%s", file->target, entry->d_name);
        if (entry->d_type == DT_DIR && (result = await_device_path(source, error)) < 0)
            break;
        result = find_host_devices(
            search,
            &(struct runtime_file){.source = source, .target = target, .writable = file->writable},
            depth + 1, error);
    }
    closedir(directory);
    return result;
}

int host_devices_resolve(struct runtime_container *container, struct arena *arena,
                         struct error *error)
{
    struct device_search search = {
        .arena = arena,
        .devices = ARENA_NEW_ARRAY(arena, struct runtime_device, RUNTIME_DEVICES_MAX)};
    for (size_t i = 0; i < container->devices_count; i++)
        search.devices[search.count++] = container->devices[i];
    for (size_t i = 0; i < container->host_devices_count; i++) {
        search.found_count = 0;
        if (await_device_path(container->host_devices[i].source, error) < 0 ||
            find_host_devices(&search, &container->host_devices[i], 0, error) < 0)
            return -1;
        if (search.found_count == 0)
            return error_set(error, ERROR_INVALID, "%s is not a device, and contains none",
                             container->host_devices[i].source);
    }
    container->devices = search.devices;
    container->devices_count = search.count;
    container->host_devices_count = 0;
    return 0;
}
