/* A pod that a command creates for its own use, and deletes afterward. */
#ifndef SHOAL_CLI_PODS_OWN_POD_H
#define SHOAL_CLI_PODS_OWN_POD_H

#include "src/cli/cli_internal.h"
#include "src/cli/client/client.h"

struct own_pod {
    struct cli *cli;
    struct client *client;
    const char *namespace_name;
    struct buf name; /* Set by own_pod_create(). The caller frees it. */
};

/* Takes ownership of `manifest`. */
int own_pod_create(struct own_pod *pod, json_t *manifest, struct error *error);
int own_pod_get(const struct own_pod *pod, json_t **ret_object, struct error *error);
/* Returns true for pod statuses that are unlikely to clear up soon. */
bool own_pod_is_fatal(const char *status);
/* Waits until the pod is running or has finished, and shows why it is not. Fails if the reason is
 * unlikely to clear up, or after `timeout_ms` unless that is 0. */
int own_pod_await_start(struct own_pod *pod, uint32_t timeout_ms, struct error *error);
/* Succeeds if the pod is already gone. */
int own_pod_delete(const struct own_pod *pod, struct error *error);

#endif
