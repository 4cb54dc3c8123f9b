/* Reads and follows the log of a container, whether it is running or archived. */
#include "runtime/log.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/memory.h"
#include "base/text.h"
#include "os/file.h"
#include "src/node/runtime/logs/cri_format.h"
#include "src/node/runtime/logs/log_files.h"
#include "src/node/runtime/logs/log_history.h"
#include "src/node/runtime/runtime_internal.h"

#define READ_BYTES ((size_t)32 << 10)

struct runtime_log {
    LIST_ENTRY(runtime_log) in_runtime;
    struct runtime *runtime;
    char pod_id[RUNTIME_POD_ID_CHARS + 1];
    size_t container; /* The container's index in the pod spec. */
    char directory[RUNTIME_PATH_BYTES_MAX - 64];
    uint32_t attempt;
    uint32_t newest_attempt; /* When the log was opened. */
    uint32_t last_attempt;   /* When the pod left memory. */
    int fd;                  /* -1 until a file is open. */
    struct log_tail tail;
    struct runtime_log_options options;
    void (*on_more)(void *user);
    void *user;
    uv_fs_event_t *watch; /* NULL if not following, or until the directory exists. */
    struct buf partial;   /* An incomplete record. */
    bool mid_line;        /* The last record was a partial line. */
    bool skips_line;      /* The current line began before `since_wall_ms`. */
    bool pod_gone;
    uint64_t written_bytes;
};

static void log_path(const struct runtime_log *log, uint32_t attempt,
                     char path[static RUNTIME_PATH_BYTES_MAX])
{
    snprintf(path, RUNTIME_PATH_BYTES_MAX, "%s/%u.log", log->directory, attempt);
}

static struct managed_pod *pod_of(const struct runtime_log *log)
{
    return log->pod_gone ? NULL : runtime_find(log->runtime, log->pod_id);
}

/* ---- Opening */

/* Picks the attempt to start reading from. */
static int choose_attempt(struct runtime_log *log, const struct managed_pod *pod,
                          struct error *error)
{
    const struct container_record *record = &pod->record.containers[log->container];
    const char *name = pod->spec.containers[log->container].name;
    char path[RUNTIME_PATH_BYTES_MAX];
    log->attempt = log->newest_attempt = record->attempt;
    if (log->options.previous) {
        if (record->attempt == 0)
            return error_set(error, ERROR_NOT_FOUND, "container %s has not been restarted", name);
        log->attempt = record->attempt - 1;
    } else if (record->attempt > 0 && log->options.all_attempts) {
        log_path(log, record->attempt - 1, path);
        if (access(path, F_OK) == 0)
            log->attempt = record->attempt - 1;
    } else if (record->attempt > 0) {
        /* If the current attempt has no log yet, show the previous attempt's log. */
        log_path(log, record->attempt, path);
        if (access(path, F_OK) < 0)
            log->attempt = record->attempt - 1;
    }
    return 0;
}

static void on_directory_changed(uv_fs_event_t *watch, const char *name, int events, int status)
{
    struct runtime_log *log = watch->data;
    if (log != NULL && log->on_more != NULL)
        log->on_more(log->user);
}

static void on_watch_closed(uv_handle_t *handle)
{
    mem_free(handle);
}

static void stop_watching(struct runtime_log *log)
{
    if (log->watch == NULL)
        return;
    log->watch->data = NULL;
    uv_close((uv_handle_t *)log->watch, on_watch_closed);
    log->watch = NULL;
}

static void watch_directory(struct runtime_log *log)
{
    if (log->watch != NULL || !log->options.follow)
        return;
    log->watch = MEM_NEW(uv_fs_event_t);
    ASSERT(uv_fs_event_init(log->runtime->loop, log->watch) == 0);
    log->watch->data = log;
    if (uv_fs_event_start(log->watch, on_directory_changed, log->directory, 0) < 0)
        stop_watching(log);
}

/* Opens an attempt's log at its tail. A log that appears later is read from its beginning. */
static int open_attempt(struct runtime_log *log, uint32_t attempt)
{
    char path[RUNTIME_PATH_BYTES_MAX];
    log_path(log, attempt, path);
    bool is_first = log->fd < 0 && attempt == log->attempt;
    bool has_tail = is_first || (log->options.all_attempts && attempt <= log->newest_attempt);
    return has_tail && log->options.tail_lines >= 0
               ? log_files_open_tail(path, (uint64_t)log->options.tail_lines, &log->tail)
               : log_files_open_oldest(path);
}

static int open_first(struct runtime_log *log)
{
    log->fd = open_attempt(log, log->attempt);
    return log->fd;
}

static int open_log(struct runtime_log *log, const struct managed_pod *pod, struct error *error)
{
    const struct runtime_container *container = &pod->spec.containers[log->container];
    char rest[RUNTIME_NAME_CHARS_MAX + 8];
    char path[RUNTIME_PATH_BYTES_MAX];
    TEXT_FORMAT(rest, "logs/%s", container->name);
    managed_pod_path(pod, path, rest);
    TEXT_COPY(log->directory, path);
    if (choose_attempt(log, pod, error) < 0)
        return -1;
    watch_directory(log);
    if (open_first(log) >= 0 || log->options.follow)
        return 0;
    if (log->options.previous)
        return error_set(error, ERROR_NOT_FOUND,
                         "the previous log of container %s is no longer available",
                         container->name);
    return error_set(error, ERROR_UNAVAILABLE, "container %s has not started yet", container->name);
}

int runtime_log_open(struct runtime *runtime, const char *pod_id,
                     const struct runtime_log_options *options, void (*on_more)(void *user),
                     void *user, struct runtime_log **ret_log, struct error *error)
{
    struct managed_pod *pod = runtime_find(runtime, pod_id);
    const bool is_loaded = pod == NULL && runtime_is_retired(runtime, pod_id);
    if (is_loaded && (pod = adopt_read_pod(runtime, pod_id, error)) == NULL)
        return -1;
    if (pod == NULL || pod->gone)
        return error_set(error, ERROR_NOT_FOUND, "there is no pod %s on this node", pod_id);
    struct runtime_log *log = MEM_NEW(struct runtime_log);
    *log = (struct runtime_log){
        .runtime = runtime, .fd = -1, .options = *options, .on_more = on_more, .user = user};
    TEXT_COPY(log->pod_id, pod_id);
    log->options.container = NULL; /* Do not keep a pointer to the caller's string. */
    LIST_INSERT_HEAD(&runtime->logs, log, in_runtime);
    const bool is_open = choose_container(pod, options->container, &log->container, error) == 0 &&
                         open_log(log, pod, error) == 0;
    if (is_loaded) {
        logs_pod_gone(pod);
        managed_pod_free(pod);
    }
    if (!is_open) {
        runtime_log_close(log);
        return -1;
    }
    *ret_log = log;
    return 0;
}

/* Finds the lowest and highest attempts that have a log. Returns false if there is none. */
static bool find_attempts(const char *directory, uint32_t *ret_oldest, uint32_t *ret_newest)
{
    const struct dirent *found;
    DIR *dir = opendir(directory);
    *ret_oldest = UINT32_MAX;
    *ret_newest = 0;
    while (dir != NULL && (found = readdir(dir)) != NULL) {
        char *end = NULL;
        unsigned long attempt = strtoul(found->d_name, &end, 10);
        if (!string_equal(end, ".log") || attempt > UINT32_MAX)
            continue;
        if (attempt < *ret_oldest)
            *ret_oldest = (uint32_t)attempt;
        if (attempt > *ret_newest)
            *ret_newest = (uint32_t)attempt;
    }
    if (dir != NULL)
        closedir(dir);
    return *ret_oldest <= *ret_newest;
}

static int open_archived(struct runtime_log *log, const struct log_archive *archive,
                         const char *container, struct error *error)
{
    const char *pod = archive->source.pod_name;
    const char *name = container != NULL ? container : archive->source.containers;
    int name_chars = (int)strcspn(name, " /.");
    uint32_t oldest = 0;
    if (container == NULL && !string_equal(name + name_chars, " "))
        return error_set(error, ERROR_INVALID,
                         "deleted pod %s had several containers; specify a container name", pod);
    TEXT_FORMAT(log->directory, "%s/%.*s", archive->path, name_chars, name);
    if ((container != NULL && name[name_chars] != '\0') ||
        !find_attempts(log->directory, &oldest, &log->newest_attempt))
        return error_set(error, ERROR_NOT_FOUND, "no container \"%.*s\" in deleted pod %s",
                         name_chars, name, pod);
    if (log->options.previous && oldest == log->newest_attempt)
        return error_set(error, ERROR_NOT_FOUND, "pod %s has no previous log", pod);
    log->attempt = log->options.previous       ? log->newest_attempt - 1
                   : log->options.all_attempts ? oldest
                                               : log->newest_attempt;
    log->last_attempt = log->newest_attempt;
    (void)open_first(log);
    return 0;
}

int runtime_log_open_archive(struct runtime *runtime, const char *namespace_name,
                             const char *archive, const struct runtime_log_options *options,
                             struct runtime_log **ret_log, struct error *error)
{
    const struct log_archive *found = log_history_find(runtime, namespace_name, archive);
    if (found == NULL)
        return error_set(error, ERROR_NOT_FOUND, "the log is no longer retained");
    struct runtime_log *log = MEM_NEW(struct runtime_log);
    *log =
        (struct runtime_log){.runtime = runtime, .fd = -1, .options = *options, .pod_gone = true};
    log->options.container = NULL;
    log->options.follow = false;
    LIST_INSERT_HEAD(&runtime->logs, log, in_runtime);
    if (open_archived(log, found, options->container, error) < 0) {
        runtime_log_close(log);
        return -1;
    }
    *ret_log = log;
    return 0;
}

void runtime_log_close(struct runtime_log *log)
{
    if (log == NULL)
        return;
    stop_watching(log);
    fd_close(log->fd);
    buf_fini(&log->partial);
    LIST_REMOVE(log, in_runtime);
    mem_free(log);
}

/* ---- Reading */

static bool limit_reached(const struct runtime_log *log)
{
    return log->options.limit_bytes > 0 && log->written_bytes >= log->options.limit_bytes;
}

static void put(struct runtime_log *log, struct buf *out, const char *data, size_t size_bytes)
{
    uint64_t limit_bytes = log->options.limit_bytes;
    if (limit_bytes > 0 && size_bytes > limit_bytes - log->written_bytes)
        size_bytes = (size_t)(limit_bytes - log->written_bytes);
    buf_append(out, data, size_bytes);
    log->written_bytes += size_bytes;
}

static void put_record(struct runtime_log *log, struct buf *out, const char *line,
                       size_t line_bytes)
{
    struct log_record record;
    if (!log_record_parse(line, line_bytes, &record))
        return; /* Skip lines that are not CRI records. */
    bool starts_line = !log->mid_line;
    log->mid_line = !record.full;
    if (starts_line)
        log->skips_line = record.wall_ns / 1000000 < log->options.since_wall_ms;
    if (log->skips_line)
        return;
    if (log->options.timestamps && starts_line) {
        put(log, out, record.stamp, LOG_STAMP_CHARS);
        put(log, out, " ", 1);
    }
    put(log, out, record.text, record.text_bytes);
    if (record.full)
        put(log, out, "\n", 1);
}

static void take(struct runtime_log *log, struct buf *out, const char *data, size_t size_bytes)
{
    while (size_bytes > 0 && !limit_reached(log)) {
        const char *newline = memchr(data, '\n', size_bytes);
        size_t line_bytes = newline ? (size_t)(newline - data) : size_bytes;
        if (newline == NULL || log->partial.size_bytes > 0)
            buf_append(&log->partial, data, line_bytes);
        if (newline == NULL)
            return;
        if (log->partial.size_bytes > 0) {
            put_record(log, out, (const char *)log->partial.data, log->partial.size_bytes);
            buf_clear(&log->partial);
        } else {
            put_record(log, out, data, line_bytes);
        }
        data += line_bytes + 1;
        size_bytes -= line_bytes + 1;
    }
}

/* Skips a file that was last written before `since_wall_ms`. Parsing it would produce no output. */
static void skip_if_old(const struct runtime_log *log)
{
    struct stat status;
    /* Allow an extra second, because file times are coarse. */
    if (log->options.since_wall_ms > 0 && fstat(log->fd, &status) == 0 &&
        (wall_ms_t)status.st_mtime + 2 <= log->options.since_wall_ms / 1000 &&
        lseek(log->fd, 0, SEEK_CUR) == 0)
        (void)lseek(log->fd, status.st_size, SEEK_SET);
}

/* Reads one chunk and returns its size. */
static ssize_t read_some(struct runtime_log *log, struct buf *out, struct error *error)
{
    char bytes[READ_BYTES];
    skip_if_old(log);
    ssize_t count = read(log->fd, bytes, sizeof(bytes));
    if (count < 0)
        return error_set_errno(error, errno, "cannot read the log of pod %s", log->pod_id);
    if (count > 0)
        take(log, out, bytes, (size_t)count);
    return count;
}

/* Switches to the next attempt's log, if it exists. */
static bool next_attempt(struct runtime_log *log, struct buf *out)
{
    const struct managed_pod *pod = pod_of(log);
    uint32_t newest =
        pod != NULL ? pod->record.containers[log->container].attempt : log->last_attempt;
    if (log->options.previous || newest <= log->attempt)
        return false;
    int fd = open_attempt(log, log->attempt + 1);
    if (fd < 0)
        return false;
    if (log->mid_line && !log->skips_line)
        put(log, out, "\n", 1);
    log->mid_line = false;
    fd_close(log->fd);
    log->fd = fd;
    log->attempt++;
    buf_clear(&log->partial);
    return true;
}

/* Opens the next file after EOF. Returns false if there is none. */
static bool open_next_file(struct runtime_log *log, struct buf *out)
{
    char path[RUNTIME_PATH_BYTES_MAX];
    log_path(log, log->attempt, path);
    if (log->fd < 0)
        return open_first(log) >= 0 || next_attempt(log, out);
    int next = log_files_open_next(path, log->fd);
    if (next < 0)
        return next_attempt(log, out);
    close(log->fd);
    log->fd = next;
    return true;
}

/* Returns true if no more output can arrive. */
static bool is_finished(const struct runtime_log *log)
{
    const struct managed_pod *pod = pod_of(log);
    if (!log->options.follow || pod == NULL || log->options.previous)
        return true;
    const struct managed_container *container = pod->containers[log->container];
    return container->stage == CONTAINER_DONE || pod->stage == POD_REST;
}

int runtime_log_read(struct runtime_log *log, struct buf *out, size_t size_bytes_max,
                     enum runtime_log_state *ret_state, struct error *error)
{
    size_t read_bytes = 0;
    watch_directory(log);
    while (!limit_reached(log)) {
        if (read_bytes >= size_bytes_max) {
            *ret_state = RUNTIME_LOG_MORE;
            return 0;
        }
        if (log->tail.lines > 0) {
            char path[RUNTIME_PATH_BYTES_MAX];
            log_path(log, log->attempt, path);
            log_files_seek_tail(path, &log->fd, &log->tail);
            read_bytes += READ_BYTES;
            continue;
        }
        /* Check before reading, so that output written before the exit is not missed. */
        bool finished = is_finished(log);
        ssize_t count = log->fd < 0 ? 0 : read_some(log, out, error);
        if (count < 0)
            return -1;
        read_bytes += (size_t)count;
        if (count > 0 || open_next_file(log, out))
            continue;
        *ret_state = finished ? RUNTIME_LOG_END : RUNTIME_LOG_WAIT;
        return 0;
    }
    *ret_state = RUNTIME_LOG_END;
    return 0;
}

/* ---- Pod change notifications */

static void notify_readers(struct managed_pod *pod, bool gone)
{
    struct runtime_log *log;
    struct runtime_log *next;
    LIST_FOREACH_SAFE(log, &pod->runtime->logs, in_runtime, next)
    {
        if (!string_equal(log->pod_id, pod->spec.id))
            continue;
        log->pod_gone = log->pod_gone || gone;
        if (log->options.follow && log->on_more != NULL)
            log->on_more(log->user);
    }
}

void logs_pod_changed(struct managed_pod *pod)
{
    notify_readers(pod, pod->gone);
}

void logs_pod_gone(struct managed_pod *pod)
{
    struct runtime_log *log;
    LIST_FOREACH (log, &pod->runtime->logs, in_runtime) {
        if (log->pod_gone || !string_equal(log->pod_id, pod->spec.id))
            continue;
        log->pod_gone = true;
        log->last_attempt = pod->record.containers[log->container].attempt;
    }
}
