/* Builds an image from a Dockerfile. The steps run as root in the calling process and its own
 * containers, not in the agent. The local agent supplies base images and receives the result, and
 * its image store serves as the build cache. */
#ifndef SHOAL_BUILD_H
#define SHOAL_BUILD_H

#include <jansson.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdio.h>

#include "base/error.h"

struct build_options {
    const char *directory; /* The build context. */
    const char *file;      /* NULL means the Dockerfile in `directory`. */
    const char *target;    /* The stage to build; NULL for the last one. */
    const char *const *tags;
    size_t tags_count;
    /* JSON objects of strings, each of which may be NULL. Secrets are encoded in base64. */
    json_t *arguments, *labels, *secrets;
    bool without_cache;
    bool quiet; /* Print only the image ID. */
    /* The agent's data directory. The builder reads DATA_DIR/images and works in DATA_DIR/build. */
    const char *data_dir;
    FILE *out; /* Receives progress and step output. */

    void *context;
    /* Asks the local agent to pull an image. */
    int (*pull)(void *context, const char *image, struct error *error);
    /* Sends the whole archive in `fd` to the agent. */
    int (*load)(void *context, int fd, struct error *error);
};

/* Builds the image, blocking until done. The whole file is planned and all base images are pulled
 * before the first step runs. Steps that succeed are cached even if the build fails. Moves the
 * process to a new mount namespace, so call it once, before starting any thread. Errors start with
 * "FILE:LINE: ". SIGINT and SIGTERM stop the running step. */
int build_image(const struct build_options *options, struct error *error);

#endif
