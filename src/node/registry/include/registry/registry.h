/* Pulls images from registries (OCI distribution spec 1.1, Docker token authentication). Tries the
 * mirrors first and then the registry in the image name, each with all matching credentials. Calls
 * block, so use a worker thread. */
#ifndef SHOAL_REGISTRY_H
#define SHOAL_REGISTRY_H

#include <jansson.h>

#include "image/source.h"

/* Where `docker login` and `podman login --authfile` store credentials. The kubelet reads the same
 * file. */
#define REGISTRY_DOCKER_CONFIG_FILE "/root/.docker/config.json"

struct registry_options {
    const char *config_file;        /* Path of registries.yaml, which need not exist. */
    const char *docker_config_file; /* Path of a credentials file, which need not exist. */
    /* An array of Docker config.json objects from Secrets, tried before the files. May be NULL. */
    json_t *logins;
    const atomic_bool *cancelled; /* Cancels requests in progress. */
};

struct registry;

/* Creates a client for the repository in `reference`. Reads the configuration files but does not
 * connect. Fails with ERROR_INVALID if the configuration is invalid. */
int registry_new(const struct registry_options *options, const char *reference,
                 struct registry **ret_registry, struct error *error);
/* Accepts NULL. The registry's image source must no longer be in use. */
void registry_free(struct registry *registry);

/* Returns an image source that is valid as long as the registry. */
const struct image_source *registry_source(struct registry *registry);

#endif
