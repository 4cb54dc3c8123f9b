/* Buffers the audit records, and writes, rotates and compacts their files. When space runs out,
 * audit_shares.c chooses what to discard, so that no client can erase the records of others. */
#include "src/agent/listeners/audit_log.h"

#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdio_ext.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "api/audit.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "base/text.h"
#include "os/file.h"
#include "pool/pool.h"
#include "src/agent/agent_internal.h"
#include "src/agent/listeners/audit_shares.h"
#include "src/agent/listeners/listeners_internal.h"
#include "src/agent/state/problems.h"

#define AUDIT_POLICY_BYTES_MAX  ((size_t)256 << 10)
#define AUDIT_WAITING_BYTES_MAX ((size_t)4 << 20)
/* The budget is divided into files of equal size, and two archives. */
#define AUDIT_FILES_COUNT    4
#define REJECTED_FILES_COUNT 1

/* A file and its rotated predecessors, NAME.1 and so on. After `files_count` files follows the
 * archive, which is as large as they are together. It keeps each client's share of older records.
 */
struct audit_stream {
    struct audit_log *log;
    const char *name;
    unsigned files_count;
    struct buf waiting;
    uint64_t dropped_count; /* Records that did not fit into `waiting`, since the last report. */
    struct error failure;   /* Of the latest write. */
    /* The thread owns the last two while `is_writing`. A failed batch stays for the next try. */
    bool is_writing;
    struct buf batch;
    struct error result;
};

struct audit_log {
    struct agent *agent;
    json_t *policy;
    struct buf directory;
    uint64_t file_bytes_max;
    struct audit_stream streams[2]; /* Indexed by `is_rejected`. */
};

/* ---- On the thread */

/* Removes what a failed write has appended, which the next try would repeat. Returns -1. */
static int undo_append(int fd, off_t size_bytes)
{
    const int errnum = errno;
    errno = ftruncate(fd, size_bytes) == 0 ? errnum : errno;
    return -1;
}

static void close_records(FILE **file)
{
    const int errnum = errno;
    if (*file != NULL)
        (void)fclose(*file);
    errno = errnum;
}
#define RECORDS_AUTO __attribute__((cleanup(close_records)))

static FILE *open_records(int directory_fd, const char *name, int flags)
{
    const int fd = openat(directory_fd, name, flags | O_NOFOLLOW | O_CLOEXEC, 0600);
    FILE *file = fd >= 0 ? fdopen(fd, flags == O_RDONLY ? "r" : "w") : NULL;
    if (fd >= 0 && file == NULL)
        close(fd);
    return file;
}

/* Counts the records of a file. With `kept`, writes those to keep there instead, and truncates it
 * after them. Skips a last line that a failed write has cut off. */
static int scan_records(int directory_fd, const char *name, json_t *shares, FILE *kept)
{
    RECORDS_AUTO FILE *file = open_records(directory_fd, name, O_RDONLY);
    char *text = NULL;
    size_t capacity = 0;
    if (file == NULL)
        return -1;
    for (ssize_t length;
         (length = getline(&text, &capacity, file)) > 0 && text[length - 1] == '\n';) {
        const struct bytes line = {(const uint8_t *)text, (size_t)length};
        if (kept == NULL)
            audit_shares_count(shares, line);
        else if (audit_shares_keep(shares, line) && fwrite(text, line.size_bytes, 1, kept) != 1)
            break;
    }
    free(text);
    if (!feof(file) || (kept != NULL && fflush(kept) != 0))
        return -1;
    return kept != NULL ? ftruncate(fileno(kept), ftello(kept)) : 0;
}

/* Moves the records of a file to the archive, which is compacted in place to stay within the
 * budget. Writing never overtakes reading, so an interruption can only leave duplicates and a torn
 * line. */
static int archive_records(int directory_fd, const char *name, const char *archive,
                           uint64_t space_bytes)
{
    json_auto_t *shares = json_object();
    if (faccessat(directory_fd, name, F_OK, 0) < 0)
        return -1;
    RECORDS_AUTO FILE *kept = open_records(directory_fd, archive, O_WRONLY | O_CREAT);
    if (kept == NULL || scan_records(directory_fd, archive, shares, NULL) < 0 ||
        scan_records(directory_fd, name, shares, NULL) < 0)
        return -1;
    audit_shares_divide(shares, space_bytes);
    if (scan_records(directory_fd, archive, shares, kept) < 0)
        return -1;
    const off_t compacted_bytes = ftello(kept);
    if (scan_records(directory_fd, name, shares, kept) == 0)
        return unlinkat(directory_fd, name, 0);
    __fpurge(kept);
    return undo_append(fileno(kept), compacted_bytes);
}

static int rotate_audit_files(const struct audit_stream *stream, int directory_fd)
{
    const uint64_t archive_bytes = stream->files_count * stream->log->file_bytes_max;
    for (unsigned number = stream->files_count; number > 0; number--) {
        char numbered[NAME_MAX], to[NAME_MAX];
        const char *from = number > 1 ? numbered : stream->name;
        TEXT_FORMAT(numbered, "%s.%u", stream->name, number - 1);
        TEXT_FORMAT(to, "%s.%u", stream->name, number);
        const int result = number == stream->files_count
                               ? archive_records(directory_fd, from, to, archive_bytes)
                               : renameat(directory_fd, from, directory_fd, to);
        if (result < 0 && errno != ENOENT)
            return -1;
    }
    return 0;
}

/* Opens the file for each batch, so that another program may move or delete it. Sets errno. */
static int append_audit_batch(const struct audit_stream *stream)
{
    const struct audit_log *log = stream->log;
    struct stat status;
    (void)mkdir(log->agent->options->log_dir, 0755);
    (void)mkdir(buf_text(&log->directory), 0700);
    fd_auto_t directory_fd =
        open(buf_text(&log->directory), O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (directory_fd < 0)
        return -1;
    if (fstatat(directory_fd, stream->name, &status, 0) == 0 &&
        (uint64_t)status.st_size + stream->batch.size_bytes > log->file_bytes_max &&
        rotate_audit_files(stream, directory_fd) < 0)
        return -1;
    fd_auto_t fd = openat(directory_fd, stream->name,
                          O_WRONLY | O_APPEND | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
    if (fd < 0 || fstat(fd, &status) < 0)
        return -1;
    if (fd_write_all(fd, stream->batch.data, stream->batch.size_bytes) == 0)
        return 0;
    return undo_append(fd, status.st_size);
}

static void write_audit_batch(void *context)
{
    struct audit_stream *stream = context;
    stream->result = ERROR_INIT;
    if (append_audit_batch(stream) < 0)
        error_set_errno(&stream->result, errno, "%s/%s", buf_text(&stream->log->directory),
                        stream->name);
    else
        buf_fini(&stream->batch);
}

/* ---- On the event loop */

/* Returns false if there is nothing to write. */
static bool take_audit_batch(struct audit_stream *stream)
{
    if (stream->batch.size_bytes == 0) {
        stream->batch = stream->waiting;
        buf_init(&stream->waiting, stream->batch.limit_bytes);
    }
    return stream->batch.size_bytes > 0;
}

static void start_audit_write(struct audit_stream *stream);

static void on_audit_written(void *context)
{
    struct audit_stream *stream = context;
    stream->is_writing = false;
    stream->failure = stream->result;
    if (stream->failure.code == ERROR_NONE)
        start_audit_write(stream);
}

static void start_audit_write(struct audit_stream *stream)
{
    struct agent *agent = stream->log->agent;
    if (stream->is_writing || agent->shut_down || !take_audit_batch(stream))
        return;
    stream->is_writing = true;
    pool_submit(agent->loop, POOL_AUDIT, write_audit_batch, on_audit_written, stream);
}

static struct bytes record_at(const struct buf *records, size_t at)
{
    return (struct bytes){records->data + at, strcspn(buf_text(records) + at, "\n") + 1};
}

/* Frees half of a full buffer, at the expense of the clients that have filled it. */
static void thin_waiting_records(struct audit_stream *stream)
{
    json_auto_t *shares = json_object();
    buf_auto_t all = stream->waiting;
    struct bytes line;
    buf_init(&stream->waiting, all.limit_bytes);
    for (size_t at = 0; at < all.size_bytes; at += line.size_bytes) {
        line = record_at(&all, at);
        audit_shares_count(shares, line);
    }
    audit_shares_divide(shares, all.limit_bytes / 2);
    for (size_t at = 0; at < all.size_bytes; at += line.size_bytes) {
        line = record_at(&all, at);
        if (audit_shares_keep(shares, line))
            buf_append_bytes(&stream->waiting, line);
        else
            stream->dropped_count++;
    }
}

static void add_audit_record(void *context, bool is_rejected, struct bytes line)
{
    struct audit_log *log = context;
    struct audit_stream *stream = &log->streams[is_rejected];
    if (stream->waiting.size_bytes + line.size_bytes >= stream->waiting.limit_bytes)
        thin_waiting_records(stream);
    if (stream->waiting.size_bytes + line.size_bytes < stream->waiting.limit_bytes)
        buf_append_bytes(&stream->waiting, line);
    else
        stream->dropped_count++;
    if (stream->failure.code == ERROR_NONE)
        start_audit_write(stream);
}

void audit_log_attach(struct agent *agent)
{
    struct audit_log *log = agent->listeners->audit_log;
    if (log != NULL)
        api_start_audit(agent->api, &(struct api_audit){log->policy, log, add_audit_record});
}

void audit_log_check(struct agent *agent)
{
    struct audit_log *log = agent->listeners->audit_log;
    if (log == NULL)
        return;
    for (size_t i = 0; i < 2; i++) {
        struct audit_stream *stream = &log->streams[i];
        if (stream->dropped_count > 0)
            agent_warn("%s lacks %" PRIu64 " records, because the disk is too slow or full",
                       stream->name, stream->dropped_count);
        stream->dropped_count = 0;
        start_audit_write(stream);
    }
    const bool is_rejected = log->streams[false].failure.code == ERROR_NONE;
    agent_failure(agent, "AuditLogFailed", "cannot write the audit log",
                  &log->streams[is_rejected].failure);
}

static json_t *read_audit_policy(const char *path, struct error *error)
{
    buf_auto_t text = BUF_INIT;
    if (path == NULL)
        return audit_policy_parse(bytes_of_string(audit_policy_default), error);
    if (file_read(AT_FDCWD, path, 0, AUDIT_POLICY_BYTES_MAX, &text, error) < 0)
        return NULL;
    return audit_policy_parse(bytes_of_buf(&text), error);
}

int audit_log_open(struct agent *agent, struct error *error)
{
    const struct agent_options *options = agent->options;
    if (options->audit_budget_bytes == 0)
        return 0;
    json_t *policy = read_audit_policy(options->audit_policy_file, error);
    if (policy == NULL)
        return error_prefix(error, "--audit-policy");
    struct audit_log *log = agent->listeners->audit_log = MEM_NEW(struct audit_log);
    *log = (struct audit_log){
        .agent = agent,
        .policy = policy,
        .file_bytes_max =
            options->audit_budget_bytes / 2 / (AUDIT_FILES_COUNT + REJECTED_FILES_COUNT),
        .streams = {
            [true] = {.log = log, .name = "rejected.log", .files_count = REJECTED_FILES_COUNT},
            [false] = {.log = log, .name = "audit.log", .files_count = AUDIT_FILES_COUNT}}};
    buf_printf(&log->directory, "%s/shoal-audit", options->log_dir);
    /* A batch must fit into one file. */
    for (size_t i = 0; i < 2; i++)
        buf_init(&log->streams[i].waiting, log->file_bytes_max < AUDIT_WAITING_BYTES_MAX
                                               ? (size_t)log->file_bytes_max
                                               : AUDIT_WAITING_BYTES_MAX);
    return 0;
}

void audit_log_free(struct agent *agent)
{
    struct audit_log *log = agent->listeners->audit_log;
    if (log == NULL)
        return;
    for (size_t i = 0; i < 2; i++) {
        struct audit_stream *stream = &log->streams[i];
        stream->result = ERROR_INIT;
        while (stream->result.code == ERROR_NONE && take_audit_batch(stream))
            write_audit_batch(stream);
        if (stream->result.code != ERROR_NONE)
            agent_warn("cannot write the audit log: %s", stream->result.message);
        buf_fini(&stream->waiting);
        buf_fini(&stream->batch);
    }
    json_decref(log->policy);
    buf_fini(&log->directory);
    mem_free(log);
}
