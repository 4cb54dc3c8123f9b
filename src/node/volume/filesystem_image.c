/* Formats, mounts and extends the image of a dedicated file system. See loop(4) and btrfs(5). */
#include <errno.h>
#include <inttypes.h>
#include <linux/btrfs.h>
#include <linux/fs.h>
#include <linux/loop.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/ioctl.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "base/text.h"
#include "os/file.h"
#include "os/program.h"
#include "src/node/volume/filesystem_internal.h"

#define PATH_BYTES   64
#define LOOP_PREFIX  "/dev/loop"
#define SECTOR_BYTES 4096
/* Another process can take a free loop device before this one does. */
#define ATTACH_ATTEMPTS_MAX 64
/* A discard would give reserved blocks back to the host. Checksums fail for programs that change a
 * buffer during a direct write, which is harmless on other file systems. With nodatacow, a block is
 * copied only at its first write after a snapshot, which bounds the space that overwrites take. */
#define MOUNT_OPTIONS "nodiscard,nodatasum,nodatacow"
/* With separate block groups, data can take all of them, and metadata then has no room even though
 * much is free. */
#define MKFS_OPTIONS "--quiet --nodiscard --mixed --data single --metadata single"

const char *volume_fs_name(uint64_t id, char ret_name[static FS_ID_BYTES])
{
    snprintf(ret_name, FS_ID_BYTES, "%016" PRIx64, id);
    return ret_name;
}

int volume_fs_lock(int volumes_fd, uint64_t id, bool waits, struct error *error)
{
    char name[FS_ID_BYTES], path[PATH_BYTES];
    TEXT_FORMAT(path, FILESYSTEMS "/%s", volume_fs_name(id, name));
    int fd = volume_open_directory(volumes_fd, path, false);
    if (fd >= 0 && TEMP_FAILURE_RETRY(flock(fd, waits ? LOCK_EX : LOCK_EX | LOCK_NB)) == 0)
        return fd;
    fd_close(fd);
    return error_set_errno(error, errno, "cannot open %s", path);
}

void volume_fs_unlock(int fs_fd)
{
    (void)flock(fs_fd, LOCK_UN); /* A child process may briefly share the descriptor. */
    fd_close(fs_fd);
}

int volume_fs_open(const char *data_dir, uint64_t id, const char *path, struct error *error)
{
    char name[FS_ID_BYTES], full[2 * PATH_BYTES];
    TEXT_FORMAT(full, VOLUMES "/" FILESYSTEMS "/%s/" FS_MOUNT "/%s", volume_fs_name(id, name),
                path);
    return volume_open_below(data_dir, full, false, error);
}

bool volume_fs_is_mounted(const char *data_dir, uint64_t id)
{
    fd_auto_t fd = volume_fs_open(data_dir, id, FS_SNAPSHOTS, &ERROR_INIT);
    return fd >= 0;
}

/* ---- Loop devices */

/* Opens a device, and creates its device file first if that is missing. An agent in a container has
 * no devtmpfs, in which the file would appear automatically. */
static int open_device(const char *path, mode_t type, dev_t device)
{
    int fd = open(path, O_RDWR | O_CLOEXEC);
    return fd >= 0 || errno != ENOENT || (mknod(path, type | 0600, device) < 0 && errno != EEXIST)
               ? fd
               : open(path, O_RDWR | O_CLOEXEC);
}

static int open_loop_control(struct error *error)
{
    int fd = open_device("/dev/loop-control", S_IFCHR, makedev(10, 237));
    return fd >= 0 ? fd : error_set_errno(error, errno, "cannot open /dev/loop-control");
}

static int open_loop(int number, char ret_path[static PATH_BYTES])
{
    char text[PATH_BYTES], *end = NULL;
    snprintf(ret_path, PATH_BYTES, "/sys/block/loop%d/dev", number);
    if (file_read_string(AT_FDCWD, ret_path, text, sizeof(text)) < 0)
        return -1;
    unsigned long major = strtoul(text, &end, 10), minor = strtoul(end + (*end == ':'), NULL, 10);
    snprintf(ret_path, PATH_BYTES, LOOP_PREFIX "%d", number);
    return open_device(ret_path, S_IFBLK, makedev((unsigned)major, (unsigned)minor));
}

/* Returns a descriptor of the device, which is detached when it is neither open nor mounted. The
 * device keeps the lock on the image, so that no second one can be attached to it. */
static int attach_loop(int image_fd, char ret_path[static PATH_BYTES], struct error *error)
{
    /* Direct I/O avoids a second page cache. The kernel turns it off if the host lacks it. */
    const struct loop_config config = {.fd = (uint32_t)image_fd,
                                       .block_size = SECTOR_BYTES,
                                       .info.lo_flags = LO_FLAGS_AUTOCLEAR | LO_FLAGS_DIRECT_IO};
    if (flock(image_fd, LOCK_EX | LOCK_NB) < 0)
        return error_set(error, ERROR_UNAVAILABLE, "it is still mounted somewhere else");
    fd_auto_t control_fd = open_loop_control(error);
    if (control_fd < 0)
        return -1;
    errno = EBUSY;
    for (int i = 0; i < ATTACH_ATTEMPTS_MAX && (errno == EBUSY || errno == ENXIO); i++) {
        int number = ioctl(control_fd, LOOP_CTL_GET_FREE);
        int fd = number < 0 ? -1 : open_loop(number, ret_path);
        if (fd >= 0 && ioctl(fd, LOOP_CONFIGURE, &config) == 0)
            return fd;
        fd_close(fd);
    }
    return error_set_errno(error, errno, "cannot set up a loop device");
}

/* ---- Mounting */

static const char *mount_point(int fs_fd, char ret_path[static PATH_BYTES])
{
    snprintf(ret_path, PATH_BYTES, "/proc/self/fd/%d/" FS_MOUNT, fs_fd);
    return ret_path;
}

bool volume_fs_has_mount(int fs_fd)
{
    struct stat outer, inner;
    return fstat(fs_fd, &outer) == 0 && fstatat(fs_fd, FS_MOUNT, &inner, 0) == 0 &&
           inner.st_dev != outer.st_dev;
}

static int mount_device(const char *device, int fs_fd, struct error *error)
{
    char path[PATH_BYTES];
    if ((mkdirat(fs_fd, FS_MOUNT, 0700) == 0 || errno == EEXIST) &&
        mount(device, mount_point(fs_fd, path), "btrfs", 0, MOUNT_OPTIONS) == 0)
        return 0;
    return errno == ENODEV ? error_set(error, ERROR_UNSUPPORTED, "the kernel lacks Btrfs")
                           : error_set_errno(error, errno, "cannot mount it; see `dmesg`");
}

int volume_fs_mount(int fs_fd, struct error *error)
{
    char device[PATH_BYTES];
    struct stat image;
    if (volume_fs_has_mount(fs_fd))
        return 0;
    fd_auto_t image_fd = openat(fs_fd, FS_IMAGE, O_RDWR | O_NOFOLLOW | O_CLOEXEC);
    if (image_fd < 0)
        return error_set_errno(error, errno, "cannot open " FS_IMAGE);
    fd_auto_t device_fd = attach_loop(image_fd, device, error);
    if (device_fd < 0 || mount_device(device, fs_fd, error) < 0)
        return -1;
    if (fstat(image_fd, &image) == 0 && image.st_blocks * 512 < image.st_size)
        volume_fs_record_atimes(fs_fd, false); /* It is trimmed; see filesystem_trim.c. */
    return 0;
}

/* Removing the mount point also unmounts it in the namespaces of pods, which have copies. */
void volume_fs_unmount(int fs_fd)
{
    char path[PATH_BYTES];
    (void)umount2(mount_point(fs_fd, path), MNT_DETACH | UMOUNT_NOFOLLOW);
    (void)unlinkat(fs_fd, FS_MOUNT, AT_REMOVEDIR);
}

void volume_fs_record_atimes(int fs_fd, bool records)
{
    char path[PATH_BYTES];
    (void)mount(NULL, mount_point(fs_fd, path), NULL,
                MS_REMOUNT | MS_BIND | (records ? MS_RELATIME : MS_NOATIME), NULL);
}

int volume_fs_stat_image(int volumes_fd, uint64_t id, struct stat *ret_status)
{
    char name[FS_ID_BYTES], path[PATH_BYTES];
    TEXT_FORMAT(path, FILESYSTEMS "/%s/" FS_IMAGE, volume_fs_name(id, name));
    return fstatat(volumes_fd, path, ret_status, 0);
}

/* ---- Creating */

static int run_mkfs(const char *arguments, struct error *error)
{
    char command[3 * PATH_BYTES];
    TEXT_FORMAT(command, "mkfs.btrfs %s", arguments);
    int status = program_run(command, PROGRAM_SHOW_ERRORS, error);
    if (status < 0 && error->code == ERROR_NOT_FOUND)
        return error_set(error, ERROR_UNSUPPORTED, "mkfs.btrfs is missing; install btrfs-progs");
    return status > 0 ? error_set(error, ERROR_IO, "mkfs.btrfs failed; see the agent's log")
                      : status;
}

int volume_fs_check_host(const char *data_dir, struct error *error)
{
    fd_auto_t driver_fd = fsopen("btrfs", FSOPEN_CLOEXEC); /* Loads the module. */
    if (driver_fd < 0 && errno == ENODEV)
        return error_set(error, ERROR_UNSUPPORTED, "the kernel lacks Btrfs");
    fd_auto_t control_fd = open_loop_control(error);
    if (control_fd < 0 || run_mkfs("--version", error) < 0)
        return -1;
    fd_auto_t fd = volume_open_below(data_dir, VOLUMES, true, error);
    if (fd >= 0 && volume_fs_first_size(fd, 1, 0) == 0)
        return error_set(error, ERROR_NO_SPACE, "the disk is almost full");
    return fd < 0 ? -1 : 0;
}

/* Allocates all blocks of the image in advance. The file system in a sparse image would get I/O
 * errors when the host's disk is full. */
static int allocate_image(int image_fd, uint64_t size_bytes, struct error *error)
{
    return fallocate(image_fd, 0, 0, (off_t)size_bytes) == 0 && fsync(image_fd) == 0
               ? 0
               : error_set_errno(error, errno, "cannot reserve %" PRIu64 " MiB", size_bytes >> 20);
}

int volume_fs_format(int fs_fd, uint64_t size_bytes, struct error *error)
{
    char device[PATH_BYTES], arguments[PATH_BYTES + sizeof(MKFS_OPTIONS)];
    fd_auto_t image_fd = openat(fs_fd, FS_IMAGE, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (image_fd < 0)
        return error_set_errno(error, errno, "cannot create " FS_IMAGE);
    /* On a host with Btrfs, allocated blocks are reused only if the image is not copied on write.
     */
    (void)ioctl(image_fd, FS_IOC_SETFLAGS, &(int){FS_NOCOW_FL});
    fd_auto_t device_fd =
        allocate_image(image_fd, size_bytes, error) < 0 ? -1 : attach_loop(image_fd, device, error);
    if (device_fd < 0)
        return -1;
    TEXT_FORMAT(arguments, MKFS_OPTIONS " %s", device);
    return run_mkfs(arguments, error) < 0 ? -1 : mount_device(device, fs_fd, error);
}

/* ---- Sizes */

static int read_device(int root_fd, struct btrfs_ioctl_dev_info_args *ret_device)
{
    *ret_device = (struct btrfs_ioctl_dev_info_args){.devid = 1};
    return root_fd < 0 ? -1 : ioctl(root_fd, BTRFS_IOC_DEV_INFO, ret_device);
}

int volume_fs_measure(int fs_fd, struct volume_fs_usage *ret_usage, struct error *error)
{
    struct btrfs_ioctl_dev_info_args device;
    struct space space;
    fd_auto_t root_fd = volume_open_directory(fs_fd, FS_MOUNT, false);
    if (read_device(root_fd, &device) < 0 || space_of_fd(root_fd, &space) < 0)
        return error_set_errno(error, errno, "cannot measure it");
    if (faccessat(root_fd, ".", W_OK, 0) < 0 && errno == EROFS)
        return error_set(error, ERROR_IO, "an error has made it read-only; see `dmesg`");
    *ret_usage = (struct volume_fs_usage){device.total_bytes, space.free_bytes};
    return 0;
}

/* Makes the loop device as large as its image. */
static int resize_loop(const struct btrfs_ioctl_dev_info_args *device)
{
    char path[PATH_BYTES];
    const char *name = (const char *)device->path;
    fd_auto_t fd = open_loop((int)strtol(name + strcspn(name, "0123456789"), NULL, 10), path);
    return fd < 0 ? -1 : ioctl(fd, LOOP_SET_CAPACITY);
}

/* The image is cut only once the smaller size is on disk. */
int volume_fs_shrink(int fs_fd, uint64_t size_bytes)
{
    struct btrfs_ioctl_dev_info_args device;
    struct btrfs_ioctl_vol_args size = {.fd = 0};
    TEXT_FORMAT(size.name, "%" PRIu64, size_bytes);
    fd_auto_t root_fd = volume_open_directory(fs_fd, FS_MOUNT, false);
    fd_auto_t image_fd = openat(fs_fd, FS_IMAGE, O_RDWR | O_NOFOLLOW | O_CLOEXEC);
    if (image_fd < 0 || ioctl(root_fd, BTRFS_IOC_RESIZE, &size) < 0 ||
        ioctl(root_fd, BTRFS_IOC_SYNC) < 0 || read_device(root_fd, &device) < 0 ||
        device.total_bytes != size_bytes || ftruncate(image_fd, (off_t)size_bytes) < 0 ||
        fsync(image_fd) < 0)
        return -1;
    return resize_loop(&device);
}

/* `volume_fs_trim` punches holes into the image, and so does fstrim(8), whatever the mount options
 * are. */
int volume_fs_reserve(int fs_fd, uint64_t size_bytes, struct error *error)
{
    struct btrfs_ioctl_dev_info_args device;
    struct stat image;
    struct space host;
    fd_auto_t root_fd = volume_open_directory(fs_fd, FS_MOUNT, false);
    if (read_device(root_fd, &device) < 0 || fstatat(fs_fd, FS_IMAGE, &image, 0) < 0)
        return error_set_errno(error, errno, "cannot measure it");
    if (size_bytes < (uint64_t)image.st_size) /* As after a resize that was interrupted. */
        size_bytes = (uint64_t)image.st_size;
    if (size_bytes <= device.total_bytes && image.st_blocks * 512 >= image.st_size)
        return 0;
    /* Checks first, because an allocation that fails keeps all that it could take. */
    uint64_t allocated_bytes = (uint64_t)image.st_blocks * 512;
    if (size_bytes > allocated_bytes &&
        (space_of_fd(fs_fd, &host) < 0 ||
         !space_keeps_bytes(&host, SPACE_CRITICAL, size_bytes - allocated_bytes)))
        return error_set(
            error, ERROR_NO_SPACE,
            "%" PRIu64
            " MiB of it cannot be reserved, so a full disk would cause I/O errors; free some space",
            (size_bytes - allocated_bytes) >> 20);
    fd_auto_t image_fd = openat(fs_fd, FS_IMAGE, O_RDWR | O_NOFOLLOW | O_CLOEXEC);
    if (allocate_image(image_fd, size_bytes, error) < 0)
        return -1;
    volume_fs_record_atimes(fs_fd, true);
    return size_bytes <= device.total_bytes ||
                   (resize_loop(&device) == 0 &&
                    ioctl(root_fd, BTRFS_IOC_RESIZE,
                          &(struct btrfs_ioctl_vol_args){.name = "max"}) == 0)
               ? 0
               : error_set_errno(error, errno, "cannot extend it");
}
