#include "src/node/runtime/storage/copy_overwrite.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <sys/stat.h>

#include "base/memory.h"
#include "base/text.h"
#include "os/file.h"
#include "os/service_files.h"
#include "runtime/root.h"

void copy_name_aside(int state_fd, char ret_name[static COPY_ASIDE_BYTES_MAX])
{
    unsigned number = 0;
    do
        snprintf(ret_name, COPY_ASIDE_BYTES_MAX, "replaced-%u", ++number);
    while (fstatat(state_fd, ret_name, &(struct stat){0}, AT_SYMLINK_NOFOLLOW) == 0);
}

static int is_movable_entry(const struct dirent *entry)
{
    return !STRING_IS_ONE_OF(entry->d_name, ".", "..", SERVICE_FILES_STATE);
}

static int move_entries_aside(int directory_fd, int state_fd, const char *aside)
{
    char path[FD_PATH_BYTES_MAX];
    MEM_AUTO struct dirent **entries = NULL;
    (void)mkdirat(state_fd, aside, 0755);
    fd_auto_t aside_fd = openat(state_fd, aside, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    const int count =
        aside_fd < 0 ? -1 : scandir(fd_path(directory_fd, path), &entries, is_movable_entry, NULL);
    int result = count < 0 ? -1 : 0;
    for (int i = 0; i < count; i++) {
        if (result == 0)
            result = renameat(directory_fd, entries[i]->d_name, aside_fd, entries[i]->d_name);
        free(entries[i]);
    }
    return result < 0 ? -1 : fsync(aside_fd);
}

int copy_move_aside(int volume_fd, int state_fd, const char *path)
{
    char aside[COPY_ASIDE_BYTES_MAX], link[FD_PATH_BYTES_MAX];
    struct stat status;
    const char *slash = strrchr(path, '/'), *name = slash != NULL ? slash + 1 : path;
    MEM_AUTO char *head = mem_strndup(path, (size_t)(name - path));
    if (string_equal(name, "..")) {
        errno = EINVAL;
        return -1;
    }
    fd_auto_t parent_fd = root_open(volume_fd, head[0] != '\0' ? head : ".", false);
    fd_auto_t fd = parent_fd < 0 ? -1
                                 : openat(parent_fd, name[0] != '\0' ? name : ".",
                                          O_PATH | O_NOFOLLOW | O_CLOEXEC);
    if (fd < 0 || fstat(fd, &status) < 0)
        return errno == ENOENT || errno == ENOTDIR ? 0 : -1;
    copy_name_aside(state_fd, aside);
    const bool is_directory = S_ISDIR(status.st_mode);
    if ((is_directory ? move_entries_aside(fd, state_fd, aside)
                      : renameat(parent_fd, name, state_fd, aside)) < 0)
        return -1;
    return directory_sync(fd_path(is_directory ? fd : parent_fd, link));
}
