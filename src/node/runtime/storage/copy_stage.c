/* Opens paths inside the volume, and prepares a new file beside it, so that no container sees half
 * of one. These functions return -1 and set errno. */
#include <errno.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include <sys/sendfile.h>
#include <sys/stat.h>

#include "base/memory.h"
#include "os/file.h"
#include "os/space.h"
#include "runtime/root.h"
#include "src/node/runtime/child/sent_mark.h"
#include "src/node/runtime/storage/copying.h"

int copying_open_own_directory(const struct copying *copying, int parent_fd, const char *name,
                               mode_t mode)
{
    const bool is_new = mkdirat(parent_fd, name, 0700) == 0;
    int fd = openat(parent_fd, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (fd < 0 || !is_new || (fchown(fd, copying->uid, copying->gid) == 0 && fchmod(fd, mode) == 0))
        return fd;
    fd_close(fd);
    return -1;
}

int copying_open_containing(const struct copying *copying, const char *path, bool creates,
                            const char **ret_name)
{
    const char *slash = strrchr(path, '/'), *name = NULL;
    MEM_AUTO char *head = slash != NULL ? mem_strndup(path, (size_t)(slash - path)) : NULL;
    *ret_name = slash != NULL ? slash + 1 : path;
    int fd = root_open(copying->volume_fd, head != NULL ? head : ".", false);
    if (fd >= 0 || errno != ENOENT || !creates || head == NULL)
        return fd;
    fd_auto_t parent_fd = copying_open_containing(copying, head, true, &name);
    const json_t *mode = json_object_getn(copying->wanted_modes, path, strlen(head) + 1);
    fd = parent_fd < 0
             ? -1
             : copying_open_own_directory(copying, parent_fd, name,
                                          mode != NULL ? (mode_t)json_integer_value(mode) : 0777);
    if (fd >= 0 && mode != NULL) {
        const struct copy_owner owner = copying_owner_of(copying, head);
        (void)!fchown(fd, owner.uid, owner.gid);
    }
    return fd;
}

int copying_open_staged(const struct copying *copying)
{
    (void)unlinkat(copying->state_fd, COPY_STAGED_NAME, 0);
    return openat(copying->state_fd, COPY_STAGED_NAME, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC,
                  0600);
}

int copying_finish_staged(int fd, uint32_t uid, uint32_t gid, mode_t mode)
{
    return fchown(fd, uid, gid) < 0 || fchmod(fd, mode & 0777) < 0 ? -1 : fsync(fd);
}

int copying_stage_copy(const struct copying *copying, const char *path, uint32_t uid, uint32_t gid)
{
    char target[PATH_MAX + 1] = "";
    buf_auto_t from = BUF_INIT;
    struct stat status;
    copying_append_source(copying, path, &from);
    if (readlink(buf_text(&from), target, PATH_MAX) > 0) {
        (void)unlinkat(copying->state_fd, COPY_STAGED_NAME, 0);
        return symlinkat(target, copying->state_fd, COPY_STAGED_NAME);
    }
    fd_auto_t from_fd = open(buf_text(&from), O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
    fd_auto_t fd = from_fd < 0 || fstat(from_fd, &status) < 0 ? -1 : copying_open_staged(copying);
    if (fd < 0)
        return -1;
    struct space disk;
    if ((size_t)status.st_size > COPY_CHUNK_BYTES && space_of_fd(fd, &disk) == 0 &&
        !space_keeps_bytes(&disk, SPACE_PODS, (uint64_t)status.st_size)) {
        errno = ENOSPC;
        return -1;
    }
    ssize_t size = 1;
    while (size > 0)
        size = sendfile(fd, from_fd, NULL, COPY_CHUNK_BYTES);
    sent_mark_set(fd, SENT_BY_NODE);
    return size != 0 ? -1 : copying_finish_staged(fd, uid, gid, status.st_mode);
}

int copying_sync_parent(int fd)
{
    char path[FD_PATH_BYTES_MAX];
    return directory_sync(fd_path(fd, path));
}

int copying_place_staged(const struct copying *copying, const char *path, unsigned flags)
{
    const char *name = NULL;
    fd_auto_t fd = copying_open_containing(copying, path, true, &name);
    return fd < 0 || renameat2(copying->state_fd, COPY_STAGED_NAME, fd, name, flags) < 0
               ? -1
               : copying_sync_parent(fd);
}

int copying_open_entry(const struct copying *copying, const char *path)
{
    const char *name = NULL;
    fd_auto_t parent_fd = copying_open_containing(copying, path, false, &name);
    return openat(parent_fd, name, O_PATH | O_NOFOLLOW | O_CLOEXEC);
}

bool copying_is_unwritten_since(const struct stat *now, const struct stat *old)
{
    return now->st_size == old->st_size && now->st_mtime == old->st_mtime &&
           now->st_mtim.tv_nsec == old->st_mtim.tv_nsec;
}

bool copying_is_at_rest(int path_fd, const struct stat *old)
{
    char path[FD_PATH_BYTES_MAX];
    struct stat now;
    if (fstat(path_fd, &now) < 0 || now.st_ino != old->st_ino)
        return false;
    if (!S_ISREG(now.st_mode))
        return S_ISLNK(now.st_mode);
    fd_auto_t fd = open(fd_path(path_fd, path), O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    return fcntl(fd, F_SETSIG, SIGURG) == 0 && fcntl(fd, F_SETLEASE, F_RDLCK) == 0 &&
           fcntl(fd, F_SETLEASE, F_UNLCK) == 0 && fstat(fd, &now) == 0 &&
           copying_is_unwritten_since(&now, old);
}
