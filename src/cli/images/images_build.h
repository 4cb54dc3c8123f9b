/* Builds an image in the cluster, for `shoal build` and `shoal up`.
 *
 * An image that is built in a namespace belongs to it (docs/adr/0095). In that namespace, and in no
 * other, each of its names takes precedence over a cluster-wide or registry image of that name. */
#ifndef SHOAL_CLI_IMAGES_BUILD_H
#define SHOAL_CLI_IMAGES_BUILD_H

#include "base/buf.h"
#include "src/cli/cli_internal.h"

/* All strings are borrowed. */
struct build_request {
    const char *namespace_name; /* NULL builds for the whole cluster, in kube-system. */
    const char *directory;      /* The build context. */
    const char *file;           /* Path of the Dockerfile; NULL for DIRECTORY/Dockerfile. */
    const char *target;         /* The stage to build; NULL for the last one. */
    const char *const *tags;
    size_t tags_count;
    /* "NAME=VALUE", or "NAME" to take the value from the environment. */
    const char *const *arguments;
    size_t arguments_count;
    const char *const *secrets; /* As for --secret: "id=ID,src=FILE" or "id=ID,env=NAME". */
    size_t secrets_count;
    const char *const *labels; /* "NAME=VALUE" */
    size_t labels_count;
    const char *cpus, *memory, *disk; /* The pod's limits, as quantities; each may be NULL. */
    bool host_network;
    bool no_cache;
    bool pulls; /* Ask the registries for newer base images. */
    bool quiet; /* Print only the image ID. */
};

/* Sets what the command line says about every build: the limits, the network, the cache and the
 * progress. Options that the command does not have keep their defaults. */
void build_request_read_options(struct build_request *request,
                                const struct cli_arguments *arguments);
/* Runs the build. See `build_image` in hooks.h. */
int images_build(struct cli *cli, const struct cli_arguments *arguments,
                 const struct build_request *request, struct buf *ret_reference,
                 struct error *error);
/* Implements `shoal build DIRECTORY`, and returns the exit code. */
int images_build_directory(struct cli *cli, const struct cli_arguments *arguments);

#endif
