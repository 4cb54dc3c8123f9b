/*
 * Compose files (compose-spec.io, and the stack files of Docker Swarm) as Kubernetes manifests.
 * Each service becomes a Deployment, DaemonSet or Job, with the Services, claims and ConfigMaps
 * that it needs.
 */
#ifndef SHOAL_COMPOSEFILE_COMPOSEFILE_H
#define SHOAL_COMPOSEFILE_COMPOSEFILE_H

#include <jansson.h>
#include <stdbool.h>
#include <stddef.h>

#include "base/buf.h"
#include "base/error.h"
#include "spec/document.h"

/* Of files that become a ConfigMap or Secret, all together: an object has at most 1 MiB. */
#define COMPOSEFILE_CARRIED_BYTES_MAX ((size_t)512 << 10)

/* What the file refers to. Paths are as the file has them. */
struct composefile_world {
    void *context;
    /* NULL: it is not set. */
    const char *(*variable)(void *context, const char *name);
    /* Appends the absolute path. */
    void (*resolve)(void *context, const char *path, struct buf *ret_path);
    /* A file, or the files of a folder, as an object of names and contents in base64 (new
     * reference). ERROR_LIMIT: it is no small file, and no folder of few small files. */
    int (*read)(void *context, const char *path, bool *ret_folder, json_t **ret_files,
                struct error *error);
    /* A line for people. `note`: the rest is converted all the same. */
    void (*say)(void *context, bool note, struct spec_position position, const char *path,
                const char *message);
};

struct composefile_options {
    const char *project;         /* when the file has no name; valid as a label */
    const char *const *profiles; /* besides services without a profile */
    size_t profiles_count;
};

/* An array of manifests (new reference), or -1 after everything that is wrong was said. */
int composefile_convert(const void *text, size_t size_bytes,
                        const struct composefile_options *options,
                        const struct composefile_world *world, json_t **ret_objects);

/* The variables of a file .env or env_file: lines NAME=VALUE, perhaps with quotes around the value.
 * A new reference. */
json_t *composefile_variables(const char *text);

#endif
