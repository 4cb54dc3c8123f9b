#ifndef SHOAL_CLI_CLUSTER_ACCESS_H
#define SHOAL_CLI_CLUSTER_ACCESS_H

#include "client/client.h"

#define ACCESS_PATH "/shoal/v1/access"

/* Sends a JSON request. Takes ownership of `body`, which may be NULL. `ret_response` receives a new
 * reference. */
int access_request(struct client *client, const char *method, const char *path, json_t *body,
                   json_t **ret_response, struct error *error);

#endif
