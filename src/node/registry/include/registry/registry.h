/* Pulls images from registries (OCI distribution spec 1.1, Docker token authentication). Tries the
 * mirrors first and then the registry in the image name, each with all matching credentials. Calls
 * block, so use a worker thread. */
#ifndef SHOAL_REGISTRY_H
#define SHOAL_REGISTRY_H

#include <jansson.h>

#include "image/source.h"

#define REGISTRY_CONFIG_FILE "/etc/shoal/registries.yaml"
/* Where `docker login` and `podman login --authfile` store credentials. The kubelet reads the same
 * file. */
#define REGISTRY_DOCKER_CONFIG_FILE "/root/.docker/config.json"

struct registry_options {
    const char *config_file;        /* Path of registries.yaml, which need not exist. */
    const char *docker_config_file; /* Path of a credentials file, which need not exist. */
    /* An array of Docker config.json objects from Secrets, tried before the files. May be NULL. */
    json_t *logins;
    struct image_store *store;    /* Supplies the manifests of unchanged tags. May be NULL. */
    const atomic_bool *cancelled; /* Cancels requests in progress. */
};

/* Returns a new array of the addresses that a registries.yaml names: URLs of mirrors, and hosts
 * such as "localhost:5000". It is empty if the file is missing or invalid. */
json_t *registry_list_addresses(const char *config_file);

struct registry;

/* Creates a client for the repository in `reference`. Reads the configuration files and runs
 * their credential helpers, but does not connect. Fails with ERROR_INVALID if the configuration is
 * invalid. Free it before the calling thread exits, because its worker dies then. */
int registry_new(const struct registry_options *options, const char *reference,
                 struct registry **ret_registry, struct error *error);
/* Accepts NULL. The registry's image source must no longer be in use. */
void registry_free(struct registry *registry);

/* Returns an image source that is valid as long as the registry. */
const struct image_source *registry_source(struct registry *registry);

struct registry_push {
    const char *reference; /* The destination, NAME[:TAG]. */
    struct bytes manifest; /* The manifest of one platform's image. It is sent unchanged. */
    json_t *login;         /* {"username", "password"}, used instead of the files. May be NULL. */
    const char *temporary_dir; /* Holds one blob at a time. */
    void *context;
    /* Writes a blob that the registry lacks to the empty file `fd`. */
    int (*write_blob)(void *context, const char *digest, uint64_t size_bytes, int fd,
                      struct error *error);
};

/* Pushes an image to its registry, never to a mirror, and returns the manifest's digest. Fails with
 * ERROR_INVALID for the reference or configuration, ERROR_DENIED, ERROR_UNAVAILABLE, ERROR_CORRUPT
 * for an unexpected response, or the error of `write_blob`. A failure leaves the tag unchanged. */
int registry_push(const struct registry_options *options, const struct registry_push *push,
                  char ret_digest[static IMAGE_DIGEST_BYTES_MAX], struct error *error);

#endif
