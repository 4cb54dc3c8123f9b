/* Formats and parses CRI log records: `<rfc3339nano> stdout|stderr F|P <text>`. F marks the end of
 * an output line. P marks a partial line, which exceeds LOG_PIECE_BYTES_MAX, or whose end had not
 * been written yet. */
#ifndef SHOAL_RUNTIME_LOGS_CRI_FORMAT_H
#define SHOAL_RUNTIME_LOGS_CRI_FORMAT_H

#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"

/* Maximum text per record, as in containerd. Keeps a record under 17 KiB. */
#define LOG_PIECE_BYTES_MAX  16384
#define LOG_STAMP_CHARS      30 /* Length of "2026-07-25T10:11:12.123456789Z". */
#define LOG_RECORD_EXTRA_MAX (LOG_STAMP_CHARS + sizeof(" stdout F \n"))

enum log_stream { LOG_STDOUT = 0, LOG_STDERR = 1 };

/* Buffers a stream's unfinished line, which has at most LOG_PIECE_BYTES_MAX bytes and no
 * newline. */
struct log_splitter {
    enum log_stream stream;
    struct buf partial;
};

/* Receives one record, without a timestamp. `text` contains no newline. */
typedef void log_record_fn(void *user, enum log_stream stream, bool full, const char *text,
                           size_t text_bytes);

void log_splitter_init(struct log_splitter *splitter, enum log_stream stream);
void log_splitter_fini(struct log_splitter *splitter);
/* Calls `record` for each complete line or full-size piece. */
void log_splitter_feed(struct log_splitter *splitter, const char *data, size_t size_bytes,
                       log_record_fn *record, void *user);
/* Emits the remaining output as a P record. */
void log_splitter_flush(struct log_splitter *splitter, log_record_fn *record, void *user);

/* Formats a UTC time with nanoseconds as exactly LOG_STAMP_CHARS characters. Supports years 1970 to
 * 9999. */
void log_stamp_format(uint64_t wall_ns, char text[static LOG_STAMP_CHARS + 1]);
/* Parses the output of log_stamp_format(). Returns false for any other format. */
bool log_stamp_parse(const char *text, size_t text_bytes, uint64_t *ret_wall_ns);

/* Appends one whole record. */
void log_record_append(struct buf *out, uint64_t wall_ns, enum log_stream stream, bool full,
                       const char *text, size_t text_bytes);

struct log_record {
    uint64_t wall_ns;
    enum log_stream stream;
    bool full;
    const char *stamp; /* LOG_STAMP_CHARS long, without a NUL. */
    const char *text;  /* Points into the line. */
    size_t text_bytes;
};

/* Returns true if `data` starts with a P record. Checks only the tag. */
bool log_record_is_partial(const char *data, size_t size_bytes);
/* Parses a line without its newline. Returns false if it is not a valid record. */
bool log_record_parse(const char *line, size_t line_bytes, struct log_record *ret_record);

#endif
