/* Reads a file, pipe or socket in chunks, decompressing gzip or zstd. The output is limited to
 * `output_bytes_max`. Above STREAM_RATIO_FLOOR_BYTES, it is also limited to `ratio_max` times the
 * input. A thread decompresses large streams ahead of the caller. */
#ifndef SHOAL_IMAGE_FORMAT_DECOMPRESS_H
#define SHOAL_IMAGE_FORMAT_DECOMPRESS_H

#include <stdatomic.h>
#include <stddef.h>
#include <stdint.h>

#include "base/error.h"

/* `ratio_max` applies only after this much output, because small files, such as an empty layer, can
 * compress extremely well. */
#define STREAM_RATIO_FLOOR_BYTES ((uint64_t)64 << 20)

enum stream_format {
    STREAM_PLAIN,
    STREAM_GZIP,
    STREAM_ZSTD,
    STREAM_XZ,
    STREAM_BZIP2,
};

struct stream_limits {
    uint64_t input_bytes_max;
    uint64_t output_bytes_max;
    uint32_t ratio_max;
};

struct stream;

/* Detects the format from the first bytes at the current offset. The caller keeps `fd`. Fails with
 * ERROR_UNSUPPORTED for other compression formats. */
int stream_new(int fd, const struct stream_limits *limits, struct stream **ret_stream,
               struct error *error);
/* Like stream_new(), but also accepts xz and bzip2, which image layers cannot use. */
int stream_new_for_archive(int fd, const struct stream_limits *limits, struct stream **ret_stream,
                           struct error *error);
/* Like stream_new(), but a worker decompresses. Use the other two only inside a sandbox. Use and
 * free the stream on the calling thread. `cancelled`, which may be NULL, stops waiting for it. */
int stream_new_sandboxed(int fd, const struct stream_limits *limits, const atomic_bool *cancelled,
                         struct stream **ret_stream, struct error *error);
/* Returns a stream that neither decompresses nor has limits. */
struct stream *stream_new_plain(int fd);
/* Accepts NULL. Before EOF, it may wait for one more read from the descriptor. */
void stream_free(struct stream *stream);
enum stream_format stream_format_of(const struct stream *stream);

/* Gets the next chunk, which is valid until the next call and empty at EOF. Fails with
 * ERROR_CORRUPT for damaged or truncated data, ERROR_LIMIT or ERROR_IO. Errors are sticky. */
int stream_next(struct stream *stream, const uint8_t **ret_data, size_t *ret_size_bytes,
                struct error *error);

#endif
