#include "disk/salvage.h"

#include <errno.h>
#include <stdio.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/bytes.h"
#include "base/memory.h"
#include "base/text.h"
#include "os/file.h"
#include "src/node/disk/disk_internal.h"

#define LOSSES_BYTES_MAX ((size_t)64 << 10) /* For each table. */

static struct bytes losses_key(int table, char key[static 32])
{
    snprintf(key, 32, "lost/%s", disk_table_name((enum disk_table)table));
    return bytes_of_string(key);
}

uint32_t disk_losses(struct disk *disk, struct buf *ret_lines)
{
    uint32_t tables = 0;
    for (int table = 0; table < DISK_TABLES_COUNT; table++) {
        char key[32];
        buf_auto_t lines = BUF_INIT;
        if (disk_get(disk, DISK_META, losses_key(table, key), &lines, &ERROR_INIT) == 0)
            tables |= 1U << table;
        buf_append_text(ret_lines, buf_text(&lines));
    }
    return tables;
}

static bool has_any_prefix(const char *text, const char *const *prefixes)
{
    while (*prefixes != NULL && !string_has_prefix(text, *prefixes))
        prefixes++;
    return *prefixes != NULL;
}

bool disk_lost_only(struct disk *disk, enum disk_table table, const char *const *prefixes)
{
    char key[32];
    buf_auto_t lines = BUF_INIT;
    (void)disk_get(disk, DISK_META, losses_key((int)table, key), &lines, &ERROR_INIT);
    for (const char *at = buf_text(&lines); (at = strchr(at, '\n')) != NULL; at++) {
        const char *name = strstr(at, ": ");
        if (name == NULL || !has_any_prefix(name + strlen(": "), prefixes))
            return false;
    }
    return lines.size_bytes <= LOSSES_BYTES_MAX;
}

bool disk_needs_repair(struct disk *disk)
{
    buf_auto_t lines = BUF_INIT;
    return disk->is_in_memory || disk_losses(disk, &lines) != 0;
}

static void note_loss(void *context, enum disk_table table, const char *what, struct bytes key)
{
    struct buf *lines = (struct buf *)context + table;
    if (lines->size_bytes > LOSSES_BYTES_MAX)
        return;
    buf_printf(lines, "\n  %s: %s", disk_table_name(table), what);
    for (size_t i = 0; i < key.size_bytes; i++)
        buf_append_byte(lines, key.data[i] >= ' ' && key.data[i] <= '~' ? key.data[i] : '?');
    if (lines->size_bytes > LOSSES_BYTES_MAX)
        buf_append_text(lines, ", and more");
}

static int create_in_memory(struct disk *disk, struct error *error)
{
    char path[32];
    fd_auto_t fd = memfd_create("state", MFD_CLOEXEC);
    if (fd < 0)
        return error_set_errno(error, errno, "cannot read %s", disk->path);
    TEXT_FORMAT(path, "/proc/self/fd/%d", fd);
    disk->is_in_memory = true;
    if (open_env(path, disk->file_bytes_max, MDB_NOLOCK, &disk->env, error) != 0)
        return -1;
    return open_tables(disk->env, disk->path, true, disk->tables, error);
}

static int copy_intact(struct disk *disk, struct error *error)
{
    struct buf losses[DISK_TABLES_COUNT] = {{0}};
    struct state_scan scan = {.intact = disk_batch_new(), .lose = note_loss, .context = losses};
    int result = state_scan(disk->path, &scan, error);
    if (result == 0 && disk_batch_count(scan.intact) == 0)
        result = error_set(error, ERROR_CORRUPT,
                           "%s is damaged or is not a state file: it has no readable record",
                           disk->path);
    if (result == 0 && (result = create_in_memory(disk, error)) == 0)
        result = disk_commit(disk, scan.intact, error);
    disk_batch_clear(scan.intact);
    for (int table = 0; table < DISK_TABLES_COUNT; table++) {
        char key[32];
        buf_auto_t lines = BUF_INIT; /* A salvaged file may have been damaged again. */
        if (result == 0 && losses[table].size_bytes > 0) {
            (void)disk_get(disk, DISK_META, losses_key(table, key), &lines, &ERROR_INIT);
            buf_append_text(&lines, buf_text(&losses[table]));
            disk_batch_put(scan.intact, DISK_META, losses_key(table, key), bytes_of_buf(&lines));
        }
        buf_fini(&losses[table]);
    }
    if (result == 0)
        result = disk_commit(disk, scan.intact, error);
    disk_batch_free(scan.intact);
    return result;
}

int disk_salvage(const char *path, const char *directory, struct disk **ret_disk,
                 struct error *error)
{
    const int lock_fd = directory != NULL ? directory_lock(directory, error) : -1;
    if (directory != NULL && lock_fd < 0)
        return -1;
    struct disk *disk = MEM_NEW(struct disk);
    disk->lock_fd = lock_fd;
    disk->file_bytes_max = DISK_FILE_BYTES_DEFAULT;
    TEXT_COPY(disk->path, path);
    int result = state_verify(path, error);
    if (result == 0)
        result = open_read_only(disk, error);
    else if (error->code == ERROR_CORRUPT || error->code == ERROR_UNSUPPORTED)
        result = copy_intact(disk, error);
    if (result == 0)
        *ret_disk = disk;
    else
        disk_close(disk);
    return result;
}

int disk_repair(struct disk *disk, const char *directory, uint32_t tables_emptied,
                struct disk_batch *changes, struct error *error)
{
    char key[32];
    const struct disk_restore restore = {.force = true, .edit = {tables_emptied, changes}};
    for (int table = 0; table < DISK_TABLES_COUNT; table++)
        disk_batch_delete(changes, DISK_META, losses_key(table, key));
    return state_replace(directory, disk, &restore, true, error);
}
