#include "src/cli/download/records.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/memory.h"
#include "os/file.h"

#define RECORD_KEPT_S (90 * 24 * 3600) /* Longer than a run, or a pause between two runs. */

static bool topic_path(local_records_environment *environment, const char *topic, const char *name,
                       struct buf *path)
{
    const char *state = environment("XDG_STATE_HOME"), *home = environment("HOME");
    const bool has_state = state != NULL && state[0] == '/';
    errno = ENOENT;
    if (!has_state && home == NULL)
        return false;
    buf_printf(path, "%s%s/shoal/%s/%s", has_state ? state : home, has_state ? "" : "/.local/state",
               topic, name);
    return true;
}

/* A pod may choose the key, so the hash must resist collisions. */
static bool hashed_path(local_records_environment *environment, const char *topic, const char *key,
                        struct buf *path)
{
    uint8_t hash[crypto_generichash_BYTES_MIN];
    char name[2 * sizeof(hash) + 1];
    ASSERT(sodium_init() >= 0);
    ASSERT(crypto_generichash(hash, sizeof(hash), (const uint8_t *)key, strlen(key), NULL, 0) == 0);
    return topic_path(environment, topic, sodium_bin2hex(name, sizeof(name), hash, sizeof(hash)),
                      path);
}

bool local_records_path(local_records_environment *environment, const char *name, struct buf *path)
{
    return topic_path(environment, "runs", name, path);
}

bool local_records_keyed_path(local_records_environment *environment, const char *key,
                              struct buf *path)
{
    return hashed_path(environment, "runs", key, path);
}

bool local_records_directory_path(local_records_environment *environment, const char *topic,
                                  const char *directory, struct buf *path)
{
    char resolved[PATH_MAX];
    return realpath(directory, resolved) != NULL && hashed_path(environment, topic, resolved, path);
}

int local_records_write(const char *path, const char *text)
{
    buf_auto_t staged = BUF_INIT;
    for (const char *slash = path; (slash = strchr(slash + 1, '/')) != NULL;) {
        MEM_AUTO char *parent = mem_strndup(path, (size_t)(slash - path));
        (void)mkdir(parent, 0700);
    }
    buf_printf(&staged, "%s.%ld", path, (long)getpid());
    fd_auto_t fd = open(buf_text(&staged), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    return fd < 0 || fd_write_all(fd, text, strlen(text)) < 0 ? -1
                                                              : rename(buf_text(&staged), path);
}

void local_records_prune(local_records_environment *environment, int64_t now_s)
{
    buf_auto_t path = BUF_INIT;
    DIR *directory = local_records_path(environment, "", &path) ? opendir(buf_text(&path)) : NULL;
    struct stat status;
    if (directory == NULL)
        return;
    for (const struct dirent *entry; (entry = readdir(directory)) != NULL;)
        if (fstatat(dirfd(directory), entry->d_name, &status, 0) == 0 &&
            status.st_mtime < now_s - RECORD_KEPT_S)
            (void)unlinkat(dirfd(directory), entry->d_name, 0);
    closedir(directory);
}

/* ---- Directories that came from a pod */

/* The record is empty. The inode number tells it from a directory that the user has created in its
 * place, if the file system does not reuse it. */
static bool origin_record(const struct local_origin *origin, struct buf *record)
{
    struct stat status;
    buf_auto_t key = BUF_INIT;
    buf_printf(&key, "%s%s%s", origin->root, origin->path, origin->path[0] != '\0' ? "/" : "");
    if (stat(buf_text(&key), &status) < 0)
        return false;
    buf_printf(&key, " %ju %s", (uintmax_t)status.st_ino, origin->is_copy ? "copy" : "run");
    return local_records_keyed_path(origin->environment, buf_text(&key), record);
}

void local_records_note_origin(const struct local_origin *origin)
{
    buf_auto_t record = BUF_INIT;
    if (origin_record(origin, &record))
        (void)local_records_write(buf_text(&record), "");
}

bool local_records_has_origin(const struct local_origin *origin)
{
    buf_auto_t record = BUF_INIT;
    return origin_record(origin, &record) && utimensat(AT_FDCWD, buf_text(&record), NULL, 0) == 0;
}
