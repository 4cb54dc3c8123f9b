/* Keeps the mount points of a RUN step out of its layer. */
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "base/array.h"
#include "os/file.h"
#include "src/features/builds/agent/builder/files.h"

/* The runtime mounts these in every container. */
static const char *const standard[] = {"/etc/hostname", "/etc/hosts", "/etc/resolv.conf",
                                       "/dev",          "/proc",      "/sys"};

static void add_missing(int root_fd, const char *target, struct image_strings *stubs)
{
    char path[PATH_MAX];
    struct error ignored = ERROR_INIT; /* The runtime reports a target that it cannot resolve. */
    if (path_resolve(root_fd, target, path, &ignored) < 0)
        return;
    for (; path[0] != '\0' && path_type(root_fd, path) == 0; *strrchr(path, '/') = '\0')
        image_strings_add(stubs, path);
}

int stubs_find(const struct build *build, const struct step *step, const struct tree *tree,
               struct image_strings *stubs, struct error *error)
{
    struct source root;
    if (source_open(build, tree, &root, error) < 0)
        return -1;
    for (size_t i = 0; i < ARRAY_LENGTH(standard); i++)
        add_missing(root.fd, standard[i], stubs);
    for (size_t i = 0; i < step->mounts_count; i++)
        if (step->mounts[i].target != NULL)
            add_missing(root.fd, step->mounts[i].target, stubs);
    source_close(build, &root);
    image_strings_sort(stubs);
    return 0;
}

void stubs_remove(const struct image_strings *stubs, const char *upper)
{
    fd_auto_t upper_fd = open(upper, O_PATH | O_DIRECTORY | O_CLOEXEC);
    for (size_t i = stubs->count; i > 0; i--) { /* Children come before their parents. */
        struct stat status;
        const char *name = path_base(stubs->items[i - 1]);
        fd_auto_t fd = path_open_parent(upper_fd, stubs->items[i - 1], true);
        if (fd >= 0 && fstatat(fd, name, &status, AT_SYMLINK_NOFOLLOW) == 0 &&
            (S_ISDIR(status.st_mode) || (S_ISREG(status.st_mode) && status.st_size == 0)))
            (void)unlinkat(fd, name, S_ISDIR(status.st_mode) ? AT_REMOVEDIR : 0);
    }
}
