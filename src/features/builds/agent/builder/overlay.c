/* Mounts layers with overlayfs, such that everything a step changes can be packed into a layer. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/mount.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/text.h"
#include "os/user_namespace.h"
#include "runtime/root.h"
#include "src/features/builds/agent/builder/build_internal.h"

#define MOUNTED_MAX 132 /* RUNTIME_LAYERS_MAX plus the directories added here. */

/* overlayfs mount options. Directories are passed by descriptor, which needs no escaping and keeps
 * the options within one page. */
struct options {
    struct buf text;
    int fds[MOUNTED_MAX];
    size_t fds_count;
};

static int add(struct options *options, const char *before, const char *directory,
               struct error *error)
{
    char path[FD_PATH_BYTES_MAX];
    if (options->fds_count == MOUNTED_MAX)
        return error_set(error, ERROR_LIMIT, "the image has more than %d layers", MOUNTED_MAX);
    int fd = open(directory, O_PATH | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0)
        return error_set_errno(error, errno, "%s", directory);
    options->fds[options->fds_count++] = fd;
    buf_printf(&options->text, "%s%s", before, fd_path(fd, path));
    return 0;
}

int mount_tree(const struct build *build, const struct image_strings *directories,
               const char *upper, const char *work, const char *target, struct error *error)
{
    char empty[PATH_MAX];
    struct options options = {.fds_count = 0};
    int result = 0;
    TEXT_FORMAT(empty, "%s/empty", build->work_dir);
    for (size_t i = directories->count; result == 0 && i > 0; i--)
        result = add(&options, i == directories->count ? "lowerdir=" : ":",
                     directories->items[i - 1], error);
    /* Add an empty lowerdir. overlayfs needs at least one lowerdir, or two if there is no
     * upperdir. */
    if (result == 0)
        result = add(&options, directories->count == 0 ? "lowerdir=" : ":", empty, error);
    if (result == 0 && upper != NULL)
        result = add(&options, ",upperdir=", upper, error) < 0
                     ? -1
                     : add(&options, ",workdir=", work, error);
    else if (result == 0 && directories->count == 0)
        result = error_set(error, ERROR_NOT_FOUND, "the build stage has no layers");
    /* Disable the overlayfs features that store data in extended attributes, because packing the
     * layer would lose that data. "userxattr" implies that. */
    buf_append_text(&options.text,
                    in_user_namespace() ? ",userxattr" : ",redirect_dir=off,metacopy=off");
    if (result == 0 &&
        mount("overlay", target, "overlay", MS_NODEV | MS_NOSUID, buf_text(&options.text)) < 0)
        result = error_set_errno(error, errno, "cannot mount the image's layers");
    for (size_t i = 0; i < options.fds_count; i++)
        close(options.fds[i]);
    buf_fini(&options.text);
    return result;
}

void unmount_tree(const char *target)
{
    (void)umount2(target, MNT_DETACH);
}
