#include "os/service_files.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/hash.h"
#include "base/text.h"
#include "os/file.h"

#define SERVICE_FILES_NAME "written"
#define ENTRY_NAME_BYTES   17

static int open_record_part(int parent_fd, const char *name)
{
    return openat(parent_fd, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
}

static int create_record_part(int parent_fd, const char *name, uid_t uid, gid_t gid)
{
    const bool is_new = mkdirat(parent_fd, name, 0755) == 0;
    const int fd = open_record_part(parent_fd, name);
    if (is_new && fchown(fd, uid, gid) == 0)
        (void)fchmod(fd, 0755); /* Whatever the umask is. */
    return fd;
}

int service_files_open(int volume_fd)
{
    fd_auto_t state_fd = open_record_part(volume_fd, SERVICE_FILES_STATE);
    return state_fd < 0 ? -1 : open_record_part(state_fd, SERVICE_FILES_NAME);
}

int service_files_create(int volume_fd, uid_t uid, gid_t gid)
{
    fd_auto_t state_fd = create_record_part(volume_fd, SERVICE_FILES_STATE, uid, gid);
    return state_fd < 0 ? -1 : create_record_part(state_fd, SERVICE_FILES_NAME, uid, gid);
}

static const char *name_entry(const char *path, char ret_name[static ENTRY_NAME_BYTES])
{
    snprintf(ret_name, ENTRY_NAME_BYTES, "%016" PRIx64, hash64_string(path, 0));
    return ret_name;
}

void service_files_add(int record_fd, const char *path)
{
    char name[ENTRY_NAME_BYTES];
    fd_close(
        openat(record_fd, name_entry(path, name), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0644));
}

void service_files_remove(int record_fd, const char *path)
{
    char name[ENTRY_NAME_BYTES];
    (void)unlinkat(record_fd, name_entry(path, name), 0);
}

bool service_files_has(int record_fd, const char *path)
{
    char name[ENTRY_NAME_BYTES];
    struct stat status;
    return fstatat(record_fd, name_entry(path, name), &status, AT_SYMLINK_NOFOLLOW) == 0;
}

bool service_files_is_placeholder(const char *path)
{
    const char *slash = strrchr(path, '/');
    return STRING_IS_ONE_OF(slash != NULL ? slash + 1 : path, ".gitkeep", ".keep", ".gitignore");
}

/* ---- Databases */

static bool has_marker(int directory_fd, const char *name)
{
    return fstatat(directory_fd, name, &(struct stat){0}, AT_SYMLINK_NOFOLLOW) == 0;
}

/* Looks for the files by which those programs know their own. */
bool service_files_is_database(int directory_fd)
{
    return has_marker(directory_fd, "PG_VERSION") || has_marker(directory_fd, "ibdata1") ||
           has_marker(directory_fd, "WiredTiger") ||
           (has_marker(directory_fd, "CURRENT") && has_marker(directory_fd, "LOCK"));
}

const char *const service_files_journal_suffixes[] = {"-wal", "-journal", ".wal", NULL};

/* Looks at the first `length` bytes of `path`, followed by `suffix`. */
static bool has_contents(int directory_fd, const char *path, size_t length, const char *suffix)
{
    buf_auto_t name = BUF_INIT;
    struct stat status;
    buf_append(&name, path, length);
    buf_append_text(&name, suffix);
    return fstatat(directory_fd, buf_text(&name), &status, AT_SYMLINK_NOFOLLOW) == 0 &&
           S_ISREG(status.st_mode) && status.st_size > 0;
}

bool service_files_is_journaled(int directory_fd, const char *path)
{
    const size_t length = strlen(path);
    for (const char *const *suffix = service_files_journal_suffixes; *suffix != NULL; suffix++) {
        const size_t stem_length = length > strlen(*suffix) ? length - strlen(*suffix) : 0;
        if (has_contents(directory_fd, path, length, *suffix) ||
            (string_equal(path + stem_length, *suffix) &&
             has_contents(directory_fd, path, stem_length, "")))
            return true;
    }
    return false;
}
