/* Downloads the files of a source volume (model/pod/source_volume.h). The *downloader* is a process
 * that contacts the server. It passes a listing and the files (image/tree.h) to its client, which
 * does not trust it. All calls block, and both processes must ignore SIGPIPE. */
#ifndef SHOAL_SOURCE_DOWNLOAD_H
#define SHOAL_SOURCE_DOWNLOAD_H

#include <jansson.h>

#include "image/tree.h"

struct source_options {
    const json_t *attributes;
    const json_t *secret; /* The Secret's `data`, in base64. May be NULL. */
    unsigned int scopes;  /* The address scopes to allow (base/address_scope.h). */
    int client_fd;        /* A UNIX socket. */
};

/* Runs the downloader until the client closes. Returns only errors that it cannot send to it. */
int source_serve(const struct source_options *options, struct error *error);

struct source_client {
    int fds[IMAGE_TREE_LANES];
    size_t count;
    atomic_uint_fast64_t resume_ms; /* When the server's rate limit ends, in monotonic time. */
};

/* Connects a zeroed client through the other end of `client_fd`. Close it even after a failure. */
int source_client_open(struct source_client *client, int fd, struct error *error);
void source_client_close(struct source_client *client);
/* Reads the listing. Writes to `sink` at least every IMAGE_TREE_POLL_MS, if only 0 bytes. Fails
 * with `errnum` EPIPE if the downloader has exited. */
int source_client_list(struct source_client *client, const struct image_sink *sink,
                       struct error *error);
/* Implements `image_tree.read`, after the listing. */
int source_client_read(struct source_client *client, struct image_tree_transfer *transfer,
                       struct error *error);
/* Makes a message that can quote the server safe for terminals. */
void source_clean_message(struct error *error);

#endif
