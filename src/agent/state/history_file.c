#include "src/agent/state/history_file.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "api/history.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "os/file.h"
#include "pool/pool.h"
#include "src/agent/agent_internal.h"

/* How long new usage may stay unsaved. A new warning is saved at once. */
#define HISTORY_USAGE_DELAY_MS 300000
/* The whole file is rewritten, so a large one is saved less often: a flood of warnings causes no
 * more writes than this. */
#define HISTORY_BYTES_PER_MS 8

struct history_file {
    struct buf path, new_path;
    boot_ms_t saved_boot_ms, paused_until_boot_ms;
    int reported_errnum;
    /* The thread owns the last two while `is_writing`. */
    bool is_writing;
    struct buf contents;
    int errnum;
};

static void write_history_file(void *context)
{
    struct history_file *file = context;
    const char *new_path = buf_text(&file->new_path);
    fd_auto_t fd = open(new_path, O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW | O_CLOEXEC, 0600);
    const bool is_saved = fd >= 0 &&
                          fd_write_all(fd, file->contents.data, file->contents.size_bytes) == 0 &&
                          fsync(fd) == 0 && rename(new_path, buf_text(&file->path)) == 0;
    file->errnum = is_saved ? 0 : errno;
    if (!is_saved)
        (void)unlink(new_path);
}

static void on_history_written(void *context)
{
    struct history_file *file = context;
    if (file->errnum != 0 && file->errnum != file->reported_errnum)
        agent_warn("cannot save %s: %s", buf_text(&file->path), strerror(file->errnum));
    file->reported_errnum = file->errnum;
    file->is_writing = false;
    buf_fini(&file->contents);
}

void history_file_open(struct agent *agent)
{
    struct history_file *file = agent->history_file = MEM_NEW(struct history_file);
    struct error error = ERROR_INIT;
    buf_auto_t contents = BUF_INIT;
    file->saved_boot_ms = agent_now().boot_ms;
    buf_printf(&file->path, "%s/history", agent->options->data_dir);
    buf_printf(&file->new_path, "%s.new", buf_text(&file->path));
    if (file_read_optional(buf_text(&file->path), API_HISTORY_BYTES_MAX, &contents, &error) < 0)
        agent_warn("cannot load the history of usage and warnings: %s", error.message);
    else if (contents.size_bytes > 0 && !api_history_import(agent->api, bytes_of_buf(&contents)))
        agent_warn("%s is damaged; some earlier usage and warnings are lost",
                   buf_text(&file->path));
}

void history_file_update(struct agent *agent)
{
    struct history_file *file = agent->history_file;
    const boot_ms_t now_boot_ms = agent_now().boot_ms;
    const enum history_change change = api_history_change(agent->api);
    if (file->is_writing || now_boot_ms < file->paused_until_boot_ms ||
        (change != HISTORY_NEW_WARNING &&
         now_boot_ms < file->saved_boot_ms + HISTORY_USAGE_DELAY_MS))
        return;
    api_history_export(agent->api, &file->contents);
    file->saved_boot_ms = now_boot_ms;
    file->paused_until_boot_ms = now_boot_ms + file->contents.size_bytes / HISTORY_BYTES_PER_MS;
    file->is_writing = true;
    pool_submit(agent->loop, POOL_DISK, write_history_file, on_history_written, file);
}

void history_file_free(struct agent *agent)
{
    struct history_file *file = agent->history_file;
    if (file == NULL)
        return;
    if (api_history_change(agent->api) != HISTORY_UNCHANGED || file->reported_errnum != 0) {
        api_history_export(agent->api, &file->contents);
        write_history_file(file);
        on_history_written(file);
    }
    buf_fini(&file->path);
    buf_fini(&file->new_path);
    mem_free(file);
}
