/* Sets the owner, mode, attributes and time of unpacked files. The order matters because chown
 * clears set-ID bits and capabilities. */
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "base/text.h"
#include "src/node/image/layer/layer_internal.h"

/* Highest valid UID or GID. chown(2) treats (uid_t)-1 as "unchanged". */
#define ID_MAX ((la_int64_t)UINT32_MAX - 1)

static int check_owner(struct archive_entry *entry, struct error *error)
{
    la_int64_t uid = archive_entry_uid(entry);
    la_int64_t gid = archive_entry_gid(entry);
    if (uid < 0 || uid > ID_MAX || gid < 0 || gid > ID_MAX)
        return error_set(error, ERROR_CORRUPT, "the layer entry's owner %lld:%lld is out of range",
                         (long long)uid, (long long)gid);
    return 0;
}

struct timespec layer_meta_modified(struct archive_entry *entry)
{
    struct timespec time = {.tv_sec = 0, .tv_nsec = 0};
    if (!archive_entry_mtime_is_set(entry))
        return time;
    time.tv_sec = archive_entry_mtime(entry);
    time.tv_nsec = archive_entry_mtime_nsec(entry);
    if (time.tv_nsec < 0 || time.tv_nsec > 999999999)
        time.tv_nsec = 0;
    return time;
}

bool layer_meta_is_kept(const char *name)
{
    if (string_equal(name, "security.capability"))
        return true;
    return string_has_prefix(name, "user.") && !string_has_prefix(name, "user.overlay.");
}

static int set_attributes(struct unpack *unpack, int fd, struct archive_entry *entry,
                          struct error *error)
{
    const char *name = NULL;
    const void *value = NULL;
    size_t size_bytes = 0;
    char quoted[QUOTED_BYTES_MAX];
    (void)archive_entry_xattr_reset(entry);
    while (archive_entry_xattr_next(entry, &name, &value, &size_bytes) == ARCHIVE_OK) {
        if (name == NULL || !layer_meta_is_kept(name)) {
            warning_add(unpack->warnings, "skipped extended attribute \"%s\"",
                        text_quote(name == NULL ? "" : name, quoted));
            continue;
        }
        if (fsetxattr(fd, name, value, size_bytes, 0) == 0)
            continue;
        if (errno != ENOTSUP)
            return error_set_errno(error, errno, "cannot set extended attribute \"%s\"",
                                   text_quote(name, quoted));
        warning_add(unpack->warnings,
                    "skipped extended attribute \"%s\": the file system does not support it",
                    text_quote(name, quoted));
    }
    return 0;
}

int layer_meta_set_fd(struct unpack *unpack, int fd, struct archive_entry *entry,
                      struct error *error)
{
    if (check_owner(entry, error) < 0)
        return -1;
    if (fchown(fd, (uid_t)archive_entry_uid(entry), (gid_t)archive_entry_gid(entry)) < 0)
        return error_set_errno(error, errno, "cannot set the owner of the extracted file");
    if (fchmod(fd, (mode_t)archive_entry_perm(entry) & 07777) < 0)
        return error_set_errno(error, errno, "cannot set the mode of the extracted file");
    if (set_attributes(unpack, fd, entry, error) < 0)
        return -1;
    struct timespec times[2] = {layer_meta_modified(entry), layer_meta_modified(entry)};
    if (futimens(fd, times) < 0)
        return error_set_errno(error, errno,
                               "cannot set the modification time of the extracted file");
    return 0;
}

int layer_meta_set_at(int dir_fd, const char *name, struct archive_entry *entry,
                      struct error *error)
{
    if (check_owner(entry, error) < 0)
        return -1;
    if (fchownat(dir_fd, name, (uid_t)archive_entry_uid(entry), (gid_t)archive_entry_gid(entry),
                 AT_SYMLINK_NOFOLLOW) < 0)
        return error_set_errno(error, errno, "cannot set the owner of the extracted file");
    /* Skip symbolic links, which have no mode. tmp/ is private, so no other process can replace the
     * file with a link. */
    if (archive_entry_filetype(entry) != AE_IFLNK &&
        fchmodat(dir_fd, name, (mode_t)archive_entry_perm(entry) & 07777, 0) < 0)
        return error_set_errno(error, errno, "cannot set the mode of the extracted file");
    struct timespec times[2] = {layer_meta_modified(entry), layer_meta_modified(entry)};
    if (utimensat(dir_fd, name, times, AT_SYMLINK_NOFOLLOW) < 0)
        return error_set_errno(error, errno,
                               "cannot set the modification time of the extracted file");
    return 0;
}
