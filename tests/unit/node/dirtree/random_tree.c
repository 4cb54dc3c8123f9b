/* Many changes fail, for example because a path does not exist. That is part of the randomness. */
#include "tests/unit/node/dirtree/random_tree.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "dirtree/dirtree.h"

#define PATH_BYTES 256

static const char *pick_path(const char *top, struct prng *prng, char path[static PATH_BYTES])
{
    int length = snprintf(path, PATH_BYTES, "%s", top);
    struct stat status;
    do
        length += snprintf(path + length, 3, "/%c", (int)('a' + prng_below(prng, 5)));
    while (length < PATH_BYTES - 8 && lstat(path, &status) == 0 && S_ISDIR(status.st_mode) &&
           prng_below(prng, 4) > 0);
    return path;
}

static off_t pick_size(struct prng *prng)
{
    static const uint64_t limits[] = {10, 5000, 20000, 200000};
    uint64_t size_bytes = prng_below(prng, limits[prng_below(prng, 4)]);
    return (off_t)(prng_below(prng, 2) == 0 ? size_bytes : size_bytes / 4096 * 4096);
}

static void change_contents(const char *path, struct prng *prng)
{
    static char data[200000];
    struct stat status;
    bool existed = lstat(path, &status) == 0;
    int fd = existed && !S_ISREG(status.st_mode) ? -1 : open(path, O_WRONLY | O_CREAT, 0644);
    if (fd < 0)
        return;
    off_t at = pick_size(prng), size_bytes = pick_size(prng);
    uint64_t kind = prng_below(prng, 6);
    memset(data, kind == 0 ? 0 : (int)prng_below(prng, 3) + 1, (size_t)size_bytes);
    if (kind == 1)
        (void)!ftruncate(fd, at);
    else if (kind == 2)
        (void)!fallocate(fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, at, size_bytes);
    else
        (void)!pwrite(fd, data, (size_t)size_bytes, at);
    if (existed && prng_below(prng, 2) == 0)
        (void)futimens(fd, (struct timespec[]){status.st_atim, status.st_mtim});
    close(fd);
}

static void change_metadata(const char *path, struct prng *prng)
{
    /* user::rwx, user:77:r--, group::r-x, mask::rwx, other::r-x */
    static const char acl[] = "\2\0\0\0\1\0\7\0\377\377\377\377\2\0\4\0M\0\0\0\4\0\5\0\377\377\377"
                              "\377\20\0\7\0\377\377\377\377\40\0\5\0\377\377\377\377";
    static const char *const keys[] = {"system.posix_acl_access", "system.posix_acl_default",
                                       "user.note", "trusted.note"};
    const struct timespec time = {(time_t)prng_below(prng, 3) - 1, (long)prng_below(prng, 3)};
    uint64_t kind = prng_below(prng, 5), key = prng_below(prng, 4), value = prng_below(prng, 07000);
    if (kind == 0)
        (void)fchmodat(AT_FDCWD, path, (mode_t)value | 0700, 0);
    else if (kind == 1)
        (void)!lchown(path, (uid_t)value % 3, (gid_t)value % 2);
    else if (kind == 2)
        (void)utimensat(AT_FDCWD, path, (struct timespec[]){time, time}, AT_SYMLINK_NOFOLLOW);
    else if (kind == 3)
        (void)lsetxattr(path, keys[key], acl, key < 2 ? sizeof(acl) - 1 : value % 9, 0);
    else
        (void)lremovexattr(path, keys[key]);
}

static void change_name(const char *path, const char *other, struct prng *prng)
{
    switch (prng_below(prng, 12)) {
    case 0:
        (void)dirtree_remove(AT_FDCWD, path);
        break;
    case 1:
        (void)!symlink(prng_below(prng, 2) == 0 ? "nowhere" : "../nowhere", path);
        break;
    case 2:
        (void)mknod(path, (prng_below(prng, 2) == 0 ? S_IFIFO : S_IFCHR) | 0600, 0x103);
        break;
    case 3:
    case 4:
        (void)!link(path, other);
        break;
    case 5:
    case 6:
        (void)rename(path, other);
        break;
    case 7:
        (void)renameat2(AT_FDCWD, path, AT_FDCWD, other, RENAME_EXCHANGE);
        break;
    default:
        (void)unlink(path);
        (void)mkdir(path, 0755);
    }
}

void random_tree_change(const char *top, struct prng *prng, int count)
{
    char path[PATH_BYTES], other[PATH_BYTES];
    for (int i = 0; i < count; i++) {
        uint64_t kind = prng_below(prng, 10);
        pick_path(top, prng, path);
        if (kind < 4)
            change_contents(path, prng);
        else if (kind < 6)
            change_metadata(prng_below(prng, 10) == 0 ? top : path, prng);
        else
            change_name(path, pick_path(top, prng, other), prng);
    }
}
