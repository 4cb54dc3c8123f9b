/* A record is a log with one line of JSON for each receipt: [NAME, SIZE, CHECKSUM, SOURCE,
 * RUN_CREATED]. The runs of a sweep finish at the same time, and appending needs no lock. */
#include "src/cli/download/receipts.h"

#include <errno.h>
#include <fcntl.h>
#include <jansson.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/json/dump.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "base/text.h"
#include "os/file.h"
#include "src/cli/download/partial.h"

/* Holds about 400,000 receipts. A larger record starts over. */
#define RECORD_BYTES_MAX ((off_t)32 << 20)
/* A record is rewritten once it has this many superseded lines, and more of those than others. */
#define SUPERSEDED_COUNT_MIN 1000

struct receipts {
    local_records_environment *environment;
    char *cluster, *root;
    /* Maps each record's path to what was read of it: {"inode", "offset", "lines": by name}. */
    json_t *loaded;
};

struct receipts *receipts_new(local_records_environment *environment, const char *cluster,
                              const char *root)
{
    struct receipts *receipts = MEM_NEW(struct receipts);
    *receipts =
        (struct receipts){environment, mem_strdup(cluster), mem_strdup(root), json_object()};
    return receipts;
}

void receipts_free(struct receipts *receipts)
{
    if (receipts == NULL)
        return;
    mem_free(receipts->cluster);
    mem_free(receipts->root);
    json_decref(receipts->loaded);
    mem_free(receipts);
}

static bool find_record(const struct receipts *receipts, const char *path, struct buf *record)
{
    buf_auto_t key = BUF_INIT;
    buf_printf(&key, "received %zu:%s %s%.*s", strlen(receipts->cluster), receipts->cluster,
               receipts->root, (int)(path_last_name(path) - path), path);
    return local_records_keyed_path(receipts->environment, buf_text(&key), record);
}

static void append_line(struct buf *text, const json_t *line)
{
    MEM_AUTO char *dumped = json_dump_text(line, JSON_COMPACT);
    buf_printf(text, "%s\n", string_or_empty(dumped));
}

/* ---- Reading */

/* Leaves a line without an end for the next time, because its writer may not have finished.
 * Skips a damaged line, such as the zeros that a power failure can leave. Returns the number of
 * bytes that it has used, and counts the lines that it has superseded. */
static size_t parse_lines(const struct buf *text, json_t *lines, size_t *superseded_count)
{
    const char *start = buf_text(text), *at = start, *limit = start + text->size_bytes;
    for (const char *end; (end = memchr(at, '\n', (size_t)(limit - at))) != NULL; at = end + 1) {
        json_t *line = json_loadb(at, (size_t)(end - at), 0, NULL);
        const char *name = json_text(json_array_get(line, 0));
        *superseded_count += json_object_get(lines, name) != NULL;
        json_object_set_new(lines, name, line);
    }
    return (size_t)(at - start);
}

static void compact_record(const char *record, json_t *lines)
{
    buf_auto_t text = BUF_INIT;
    JSON_OBJECT_FOREACH (name, line, lines)
        append_line(&text, line);
    (void)local_records_write(record, buf_text(&text));
}

/* Returns the current lines of a record by name, or NULL. They are borrowed. */
static const json_t *read_record(struct receipts *receipts, const char *record)
{
    char piece[4096];
    struct stat status;
    buf_auto_t text = BUF_INIT;
    size_t superseded_count = 0;
    fd_auto_t fd = open(record, O_RDONLY | O_CLOEXEC);
    if (fd < 0 || fstat(fd, &status) < 0)
        return NULL;
    json_t *state = json_object_get(receipts->loaded, record);
    if (state == NULL ||
        json_integer_value(json_object_get(state, "inode")) != (json_int_t)status.st_ino) {
        state =
            json_pack("{s:I, s:i, s:{}}", "inode", (json_int_t)status.st_ino, "offset", 0, "lines");
        json_object_set_new_nocheck(receipts->loaded, record, state);
        (void)futimens(fd, NULL); /* The record lasts as long as it is used. */
    }
    json_t *offset = json_object_get(state, "offset"), *lines = json_object_get(state, "lines");
    (void)lseek(fd, (off_t)json_integer_value(offset), SEEK_SET);
    for (ssize_t count; text.size_bytes < (size_t)RECORD_BYTES_MAX &&
                        (count = fd_read_full(fd, piece, sizeof(piece))) > 0;)
        buf_append(&text, piece, (size_t)count);
    json_integer_set(offset, json_integer_value(offset) +
                                 (json_int_t)parse_lines(&text, lines, &superseded_count));
    if (superseded_count >= SUPERSEDED_COUNT_MIN && superseded_count > json_object_size(lines))
        compact_record(record, lines);
    return lines;
}

struct receipt receipts_find(struct receipts *receipts, const char *path)
{
    struct receipt receipt = {};
    buf_auto_t record = BUF_INIT;
    if (!find_record(receipts, path, &record))
        return receipt;
    const json_t *line =
        json_object_get(read_record(receipts, buf_text(&record)), path_last_name(path));
    if (json_string_length(json_array_get(line, 2)) != TAR_CHECKSUM_BYTES - 1)
        return receipt;
    receipt.size_bytes = (uint64_t)json_integer_value(json_array_get(line, 1));
    TEXT_COPY(receipt.checksum, json_text(json_array_get(line, 2)));
    receipt.source = (uint64_t)json_integer_value(json_array_get(line, 3));
    receipt.run_created_s = json_integer_value(json_array_get(line, 4));
    return receipt;
}

/* ---- Writing */

void receipts_add(const struct receipts *receipts, const char *path, const struct receipt *receipt)
{
    const int flags = O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC;
    struct stat status;
    buf_auto_t record = BUF_INIT, text = BUF_INIT;
    json_auto_t *line = json_pack("[s, I, s, I, I]", path_last_name(path),
                                  (json_int_t)receipt->size_bytes, receipt->checksum,
                                  (json_int_t)receipt->source, (json_int_t)receipt->run_created_s);
    if (line == NULL || !find_record(receipts, path, &record))
        return;
    append_line(&text, line);
    fd_auto_t fd = open(buf_text(&record), flags, 0600);
    if (fd >= 0 && fstat(fd, &status) == 0 && status.st_size < RECORD_BYTES_MAX)
        (void)fd_write_all(fd, text.data, text.size_bytes);
    else /* This also creates the directory of the records. */
        (void)local_records_write(buf_text(&record), buf_text(&text));
}
