/* What `apply`, `diff` and `plan` share. */
#ifndef SHOAL_CLI_APPLY_H
#define SHOAL_CLI_APPLY_H

#include "client.h"
#include "manifests.h"

/* Asks the agent to apply the object as its file has it. `query`: what follows the path, "?...". 0:
 * an answer of any status is there. */
int apply_request(struct client *client, const struct manifest_object *item, const char *query,
                  struct client_response *ret_response, struct error *error);
/* The object as the cluster would then have it; as the file has it if its namespace is not there
 * yet, which may be in the same files. A new reference. */
int apply_foresee(struct client *client, const struct manifest_object *item, json_t **ret_object,
                  struct error *error);
/* Leaves out what the cluster keeps of its own, which changes with every write. */
void apply_strip(json_t *object);

#endif
