#include "src/node/runtime/child/propagation.h"

#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <sys/mount.h>

#include "base/text.h"
#include "os/file.h"
#include "runtime/root.h"
#include "src/node/runtime/child/mount_tree.h"

/* Returns the mount ID used in /proc/self/mountinfo, or -1 if it is unknown. */
static int mount_id(int fd)
{
    char path[64], line[128];
    int id = -1;
    TEXT_FORMAT(path, "/proc/self/fdinfo/%d", fd);
    FILE *file = fopen(path, "re");
    while (file != NULL && id < 0 && fgets(line, sizeof(line), file) != NULL)
        (void)sscanf(line, "mnt_id: %d", &id);
    if (file != NULL)
        (void)fclose(file);
    return id;
}

/* Parses lines like "36 35 98:0 /mnt1 /mnt2 rw master:1 shared:2 - ext3 /dev/root rw" (proc(5)). */
bool propagation_is_on(int fd)
{
    char *line = NULL;
    size_t size_bytes = 0;
    bool found = false, is_shared = false;
    const int id = mount_id(fd);
    FILE *file = fopen("/proc/self/mountinfo", "re");
    while (file != NULL && id >= 0 && !found && getline(&line, &size_bytes, file) > 0) {
        char *end = strstr(line, " - ");
        found = atoi(line) == id;
        if (end != NULL)
            *end = '\0';
        is_shared = found && strstr(line, " shared:") != NULL;
    }
    free(line); /* Allocated by getline. */
    if (file != NULL)
        (void)fclose(file);
    return is_shared;
}

/* Opens the root of the mount that contains `fd`. */
static int open_mount_root(int fd)
{
    char link[FD_PATH_BYTES_MAX], path[PATH_MAX];
    const int id = mount_id(fd);
    ssize_t length = readlink(fd_path(fd, link), path, sizeof(path) - 1);
    if (length < 0)
        return -1;
    path[length] = '\0';
    int root_fd = -1;
    for (;;) {
        int next_fd = open(path[0] != '\0' ? path : "/", O_PATH | O_CLOEXEC);
        if (next_fd < 0 || mount_id(next_fd) != id) {
            fd_close(next_fd);
            return root_fd;
        }
        fd_close(root_fd);
        root_fd = next_fd;
        char *slash = strrchr(path, '/');
        if (slash == NULL || path[1] == '\0')
            return root_fd;
        *slash = '\0';
    }
}

int propagation_pause(int target_fd, struct propagation_pause *ret_pause)
{
    const struct mount_attr attributes = {.propagation = MS_PRIVATE};
    if (!propagation_is_on(target_fd))
        return 0;
    ret_pause->mount_fd = open_mount_root(target_fd);
    ret_pause->peer_fd = ret_pause->mount_fd < 0 ? -1 : tree_copy(ret_pause->mount_fd, 0);
    if (ret_pause->peer_fd < 0)
        return -1;
    return mount_setattr(ret_pause->mount_fd, "", AT_EMPTY_PATH,
                         (struct mount_attr *)(uintptr_t)&attributes, sizeof(attributes));
}

int propagation_resume(struct propagation_pause *pause)
{
    if (pause->mount_fd < 0)
        return 0;
    int result =
        move_mount(pause->peer_fd, "", pause->mount_fd, "",
                   MOVE_MOUNT_SET_GROUP | MOVE_MOUNT_F_EMPTY_PATH | MOVE_MOUNT_T_EMPTY_PATH);
    fd_close(pause->peer_fd);
    fd_close(pause->mount_fd);
    return result;
}
