/* Converts Compose files (compose-spec.io) and Docker Swarm stack files to Kubernetes manifests.
 * Each service becomes a Deployment, DaemonSet or Job, plus the Services, PVCs and ConfigMaps that
 * it needs. */
#ifndef SHOAL_COMPOSE_COMPOSEFILE_H
#define SHOAL_COMPOSE_COMPOSEFILE_H

#include <jansson.h>
#include <stdbool.h>
#include <stddef.h>

#include "base/buf.h"
#include "base/error.h"
#include "model/encoding/yaml_reader.h"

/* Maximum total size of the files embedded in one ConfigMap or Secret: half of the 1 MiB object
 * limit. */
#define COMPOSEFILE_EMBEDDED_BYTES_MAX ((size_t)512 << 10)

/* Callbacks for the variables and files that a Compose file refers to. Paths are passed as
 * written. */
struct composefile_io {
    void *context;
    /* Returns the variable's value, or NULL if it is not set. */
    const char *(*variable)(void *context, const char *name);
    /* Appends the absolute path. */
    void (*resolve)(void *context, const char *path, struct buf *ret_path);
    /* Reads a file, or the files of a directory, into a new object that maps names to base64
     * contents. Fails with ERROR_LIMIT unless it is a small file or a directory with a few small
     * files. */
    int (*read)(void *context, const char *path, bool *ret_is_directory, json_t **ret_files,
                struct error *error);
    /* Reports a message. `note` marks a warning, which does not stop the conversion. */
    void (*report)(void *context, bool note, struct model_position position, const char *path,
                   const char *message);
};

struct composefile_options {
    const char *project; /* The default project name; must be a valid label. */
    /* Active profiles. Services without a profile are always included. */
    const char *const *profiles;
    size_t profiles_count;
    json_t **ret_model; /* If not NULL, receives the file with its variables expanded. */
};

/* Returns 0 with a new array of manifests, or -1 after reporting all errors. */
int composefile_convert(const void *text, size_t size_bytes,
                        const struct composefile_options *options, const struct composefile_io *io,
                        json_t **ret_objects);

/* Parses the NAME=VALUE lines of a .env file or env_file into a new object. Values may be
 * quoted. */
json_t *composefile_variables(const char *text);

#endif
