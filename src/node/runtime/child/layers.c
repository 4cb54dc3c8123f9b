#include "src/node/runtime/child/layers.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#include "base/assert.h"
#include "os/user_namespace.h"
#include "runtime/root.h"
#include "src/node/runtime/child/mount_tree.h"
#include "src/node/runtime/child/user_namespace.h"

/* Returns an ID-mapped mount of the layer. */
static int map_layer(int layer_fd, int users_fd, int place_fd)
{
    int tree_fd = tree_copy(layer_fd, 0);
    int errnum = errno;
    close(layer_fd);
    if (tree_fd >= 0 &&
        (users_map_tree(tree_fd, users_fd, false) < 0 || tree_attach(tree_fd, place_fd, 0) < 0)) {
        errnum = errno;
        close(tree_fd);
        tree_fd = -1;
    }
    errno = errnum;
    return tree_fd;
}

int layers_open(struct layers *ret_layers, const char *const *paths, size_t count, int users_fd,
                int place_fd, struct step_failure *failure)
{
    ASSERT(count > 0 && count <= RUNTIME_LAYERS_MAX);
    ret_layers->count = 0;
    for (size_t i = 0; i < count; i++) {
        int fd = open(paths[i], O_PATH | O_DIRECTORY | O_CLOEXEC);
        if (fd >= 0 && users_fd >= 0)
            fd = map_layer(fd, users_fd, place_fd);
        if (fd < 0) {
            step_fail(failure, STEP_ROOTFS, errno, "cannot open layer %s%s", paths[i],
                      users_fd >= 0 ? " with ID mapping" : "");
            layers_close(ret_layers);
            return -1;
        }
        ret_layers->fds[ret_layers->count++] = fd;
    }
    return 0;
}

void layers_append_option(const struct layers *layers, struct buf *options)
{
    char path[FD_PATH_BYTES_MAX];
    buf_append_text(options, in_user_namespace() ? "userxattr,lowerdir=" : "lowerdir=");
    for (size_t i = 0; i < layers->count; i++)
        buf_printf(options, "%s%s", i > 0 ? ":" : "", fd_path(layers->fds[i], path));
}

void layers_close(struct layers *layers)
{
    while (layers->count > 0)
        close(layers->fds[--layers->count]);
}
