/* Checks host support for user namespaces and allocates their ID ranges. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>

#include <sys/utsname.h>

#include "base/array.h"
#include "base/hash.h"
#include "base/memory.h"
#include "os/file.h"
#include "src/node/runtime/child/mount_tree.h"
#include "src/node/runtime/child/user_namespace.h"
#include "src/node/runtime/policy/id_ranges.h"
#include "src/node/runtime/runtime_internal.h"

/* The first kernel that supports ID-mapped overlayfs layers. */
#define KERNEL_MAJOR_MIN   5
#define KERNEL_MINOR_MIN   19
#define ACCOUNTS_BYTES_MAX ((size_t)1 << 20)

/* Tests an ID-mapped mount of `data_dir`. Closes `users_fd`. */
static int try_files(const char *data_dir, int users_fd, struct error *error)
{
    int dir_fd = open(data_dir, O_PATH | O_DIRECTORY | O_CLOEXEC);
    int tree_fd = dir_fd < 0 ? -1 : tree_copy(dir_fd, 0);
    int result = tree_fd < 0 ? -1 : users_map_tree(tree_fd, users_fd, false);
    if (result < 0)
        error_set_errno(error, errno, "the file system of %s does not support ID-mapped mounts",
                        data_dir);
    const int fds[] = {dir_fd, tree_fd, users_fd};
    for (size_t i = 0; i < ARRAY_LENGTH(fds); i++)
        fd_close(fds[i]);
    return result;
}

int runtime_try_users(const char *data_dir, struct error *error)
{
    struct utsname kernel;
    int major = 0, minor = 0;
    if (uname(&kernel) < 0 || sscanf(kernel.release, "%d.%d", &major, &minor) != 2 ||
        major < KERNEL_MAJOR_MIN || (major == KERNEL_MAJOR_MIN && minor < KERNEL_MINOR_MIN))
        return error_set(error, ERROR_UNSUPPORTED,
                         "Linux %s is too old; version %d.%d or later is required", kernel.release,
                         KERNEL_MAJOR_MIN, KERNEL_MINOR_MIN);
    int users_fd = users_create(ID_RANGES_FIRST, RUNTIME_USERS_COUNT, 0);
    if (users_fd < 0)
        return error_set_errno(error, errno, "cannot create a user namespace");
    return try_files(data_dir, users_fd, error);
}

static void take_accounts(struct id_ranges *ranges)
{
    static const struct {
        const char *path;
        void (*take)(struct id_ranges *ranges, const char *text);
    } files[] = {
        {"/etc/subuid", id_ranges_take_delegated},
        {"/etc/subgid", id_ranges_take_delegated},
        {"/etc/passwd", id_ranges_take_named},
        {"/etc/group", id_ranges_take_named},
    };
    for (size_t i = 0; i < ARRAY_LENGTH(files); i++) {
        buf_auto_t text = BUF_INIT;
        struct error missing;
        if (file_read(AT_FDCWD, files[i].path, O_NONBLOCK, ACCOUNTS_BYTES_MAX, &text, &missing) ==
            0)
            files[i].take(ranges, buf_text(&text));
    }
}

int runtime_choose_users(struct runtime *runtime, const char *pod_id, uint32_t *ret_base,
                         struct error *error)
{
    struct managed_pod *pod = runtime_find(runtime, pod_id);
    if (pod != NULL) {
        *ret_base = pod->spec.users_base;
        return 0;
    }
    MEM_AUTO struct id_ranges *ranges = MEM_NEW(struct id_ranges);
    RB_FOREACH (pod, pod_tree, &runtime->pods)
        if (pod->spec.users_base != 0)
            id_ranges_take(ranges, pod->spec.users_base, RUNTIME_USERS_COUNT);
    take_accounts(ranges);
    uint32_t base = id_ranges_choose(ranges, hash64_string(pod_id, 0));
    if (base == 0)
        return error_set(error, ERROR_LIMIT, "all %u ID ranges for user namespaces are in use",
                         ID_RANGES_MAX);
    *ret_base = base;
    return 0;
}
