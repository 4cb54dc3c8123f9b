#include "src/agent/state_copies/online_backup.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#include "base/memory.h"
#include "base/text.h"
#include "pool/pool.h"
#include "src/agent/agent_internal.h"
#include "src/agent/state_copies/offline_backup.h"

struct backup {
    struct agent *agent;
    char path[4096];
    bool with_keys;
    int fd; /* -1 if the copy failed. */
    struct error error;
    void (*done)(void *user, void *backup, const struct error *error);
    void *user;
};

static void copy_in_worker(void *context)
{
    struct backup *backup = context;
    if (backup_copy(backup->agent->disk, backup->agent->options->data_dir, backup->path,
                    backup->with_keys, &backup->error) < 0)
        return;
    backup->fd = open(backup->path, O_RDONLY | O_CLOEXEC);
    if (backup->fd < 0)
        error_set_errno(&backup->error, errno, "cannot read %s", backup->path);
    (void)unlink(backup->path);
}

static void copy_done(void *context)
{
    struct backup *backup = context;
    if (backup->fd >= 0) {
        backup->done(backup->user, backup, NULL);
        return;
    }
    backup->done(backup->user, NULL, &backup->error);
    mem_free(backup);
}

static void backup_begin(void *context, bool with_keys,
                         void (*done)(void *user, void *backup, const struct error *error),
                         void *user)
{
    struct agent *agent = context;
    struct backup *backup = MEM_NEW(struct backup);
    backup->agent = agent;
    backup->fd = -1;
    backup->with_keys = with_keys;
    backup->done = done;
    backup->user = user;
    TEXT_FORMAT(backup->path, "%s/backup.%llu", agent->options->data_dir,
                (unsigned long long)++agent->state_copies_count);
    (void)unlink(backup->path); /* May be left over from a killed agent. */
    pool_submit(agent->loop, POOL_BACKUPS, copy_in_worker, copy_done, backup);
}

static int backup_read(void *context, void *handle, struct buf *out, size_t size_bytes_max,
                       enum api_log_state *ret_state, struct error *error)
{
    struct backup *backup = handle;
    char data[65536];
    ssize_t size_bytes =
        read(backup->fd, data, size_bytes_max < sizeof(data) ? size_bytes_max : sizeof(data));
    if (size_bytes < 0)
        return error_set_errno(error, errno, "cannot read the backup");
    buf_append(out, data, (size_t)size_bytes);
    *ret_state = size_bytes > 0 ? API_LOG_MORE : API_LOG_END;
    return 0;
}

static void backup_close(void *context, void *handle)
{
    struct backup *backup = handle;
    close(backup->fd);
    mem_free(backup);
}

const struct api_host_backup host_backup = {
    .begin = backup_begin,
    .read = backup_read,
    .close = backup_close,
};
