/* Reads a tar from a stream with libarchive. Only the tar format is enabled,
 * because the others would pull more libraries into the static binary. */
#ifndef SHOAL_IMAGE_FORMAT_TAR_READER_H
#define SHOAL_IMAGE_FORMAT_TAR_READER_H

#include <stddef.h>
#include <stdint.h>

#include <archive.h>
#include <archive_entry.h>

#include "base/error.h"
#include "src/node/image/format/decompress.h"

struct tar;

enum tar_end {
    TAR_END_NEEDED,
    /* The last entry's padding and the end marker may be missing, as in layers from `umoci insert`
     * (0.4.7), which Go programs accept. Use this only where a digest verifies the contents. */
    TAR_END_OPTIONAL,
};

/* Creates a reader on the borrowed `stream`. The
 * calling thread uses the "C" locale until tar_free(), so that libarchive preserves names exactly.
 * Use and free the reader on that thread. */
struct tar *tar_new(struct stream *stream, enum tar_end end);
void tar_free(struct tar *tar); /* Accepts NULL. */

/* Gets the next entry, which is valid until the next call and NULL at the end. Fails with
 * ERROR_INVALID if the input is not a tar, ERROR_CORRUPT if it is damaged or truncated, or a stream
 * error. */
int tar_next(struct tar *tar, struct archive_entry **ret_entry, struct error *error);

/* Gets the next chunk of the current entry and its file offset (sparse files have holes). The size
 * is 0 at the end. */
int tar_read(struct tar *tar, const void **ret_data, size_t *ret_size_bytes,
             uint64_t *ret_offset_bytes, struct error *error);

/* Reads the rest of the stream, so that its checksum is verified and a pipe's writer can
 * finish. */
int tar_drain(struct tar *tar, struct error *error);

#endif
