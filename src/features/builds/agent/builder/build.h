/* Builds an image from a Dockerfile, inside the builder process (builder.h). The agent supplies
 * base images and receives the result, and its image store serves as the build cache. */
#ifndef SHOAL_BUILDS_AGENT_BUILDER_BUILD_H
#define SHOAL_BUILDS_AGENT_BUILDER_BUILD_H

#include <jansson.h>
#include <stddef.h>
#include <stdio.h>

#include "base/error.h"
#include "image/reference.h"

/* What the build's pod imposes on RUN steps. See `struct runtime_container`. */
struct build_confinement {
    bool must_not_be_root, no_new_privs;
    const char *const *caps_drop;
    size_t caps_drop_count;
};

struct build_options {
    const char *context_dir;         /* Exists once `receive` has succeeded. */
    const char *dockerfile, *ignore; /* The contents of the Dockerfile and of .dockerignore. */
    const char *directory, *file;    /* The client's paths of the context and the Dockerfile. */
    const char *target;              /* The stage to build; NULL for the last one. */
    const char *const *tags;
    size_t tags_count;
    /* JSON objects of strings, each of which may be NULL. Secrets are encoded in base64. */
    json_t *arguments, *labels, *secrets;
    bool without_cache;
    bool reads_cluster_cache;   /* A cluster administrator builds for a namespace. */
    bool quiet;                 /* Print only the image ID. */
    const char *namespace_name; /* The owner of the image and the cache; "" for the cluster. */
    const char *namespace_uid;  /* Tells it from an earlier namespace of that name. May be "". */
    struct build_confinement confinement;
    /* The build reads DATA_DIR/images, and works in DATA_DIR/build, which must exist. */
    const char *data_dir;
    FILE *out; /* Receives progress and step output. */

    void *context;
    /* Gets the manifest digest of an image that the build may use, and has the agent store it. */
    int (*resolve)(void *context, const char *image, char ret_digest[static IMAGE_DIGEST_BYTES_MAX],
                   struct error *error);
    /* Gets at least the files that `sources` select (model/pod/build_pod.h) from the client. */
    int (*receive)(void *context, const json_t *sources, struct error *error);
    /* Called for each layer directory of the image store before it is mounted. */
    int (*use_layer)(void *context, const char *directory, struct error *error);
    /* Asks the agent to load the finished archive, BUILDER_ARCHIVE. */
    int (*load)(void *context, struct error *error);
};

/* Builds the image, blocking until done. The whole file is planned and all base images are pulled
 * before the first step runs. Steps that succeed are cached even if the build fails. Leaves mounts
 * and files behind, for the sandbox to discard. Errors start with "FILE:LINE: ". SIGINT and SIGTERM
 * stop the running step. */
int build_image(const struct build_options *options, struct error *error);

/* Implements the agent's hook `build`. */
int build_serve(const json_t *setup, const struct error *why_root, struct error *error);

#endif
