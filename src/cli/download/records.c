#include "src/cli/download/records.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/memory.h"
#include "os/file.h"

#define RECORD_KEPT_S (90 * 24 * 3600) /* Longer than a run, or a pause between two runs. */

bool local_records_path(local_records_environment *environment, const char *name, struct buf *path)
{
    const char *state = environment("XDG_STATE_HOME"), *home = environment("HOME");
    const bool has_state = state != NULL && state[0] == '/';
    errno = ENOENT;
    if (!has_state && home == NULL)
        return false;
    buf_printf(path, "%s%s/shoal/runs/%s", has_state ? state : home,
               has_state ? "" : "/.local/state", name);
    return true;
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
