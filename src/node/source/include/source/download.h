/* Downloads the files of a source volume (model/pod/source_volume.h) and verifies them. It blocks,
 * and trusts neither the description nor the server. The process must ignore SIGPIPE. */
#ifndef SHOAL_SOURCE_DOWNLOAD_H
#define SHOAL_SOURCE_DOWNLOAD_H

#include <jansson.h>
#include <stdint.h>

#include "base/error.h"

#define SOURCE_FILES_MAX 100000
#define SOURCE_BYTES_MAX ((uint64_t)2 << 40)

struct source_options {
    const json_t *attributes;
    const json_t *secret;  /* The Secret's `data`, in base64. May be NULL. */
    unsigned int scopes;   /* The address scopes to allow (base/address_scope.h). */
    const char *directory; /* The first member of the archive, which holds all files. */
    int out_fd;
    /* Reports the total size of the files, once, before their contents are written. */
    void (*on_size)(uint64_t size_bytes);
};

/* Writes the files to `out_fd` as a tar stream, which depends only on their names, order and
 * contents. A file is verified after it is written, so discard the stream after a failure.
 * ERROR_CORRUPT means that the server has sent wrong data or an unusable name. */
int source_download(const struct source_options *options, struct error *error);

#endif
