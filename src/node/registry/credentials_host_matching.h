/* Selects registry credentials from Docker's config.json and from registries.yaml. */
#ifndef SHOAL_REGISTRY_CREDENTIALS_HOST_MATCHING_H
#define SHOAL_REGISTRY_CREDENTIALS_HOST_MATCHING_H

#include <jansson.h>
#include <stddef.h>

/* Returns true for any of Docker Hub's names, which differ between images, config.json and DNS. */
bool registry_is_hub(const char *host);

/* Returns the entry of a host map that matches `authority`, or NULL. */
const json_t *registry_find_host(const json_t *hosts, const char *authority);

/* Each string is owned or NULL. */
struct credentials {
    char *user, *password;
    char *identity_token; /* Sent to the token service instead of a password. */
};

void credentials_fini(struct credentials *credentials);

/* The credentials that match one repository, in the order in which they are tried. */
#define CREDENTIALS_MAX 8
struct credentials_list {
    struct credentials items[CREDENTIALS_MAX];
    size_t count;
};

/* Adds the entries of `hosts` that match `repository` ("team/web") at `authority`
 * ("registry.lan:5000"), up to CREDENTIALS_MAX. As in the kubelet, keys look like
 * "registry.lan:5000", "https://registry.lan/v1/", "registry.lan/team" or "*.registry.lan". The key
 * with the longest path comes first. */
void credentials_add(struct credentials_list *list, const json_t *hosts, const char *authority,
                     const char *repository);

#endif
