/* Helpers shared by `apply` and `diff`. */
#ifndef SHOAL_CLI_OBJECTS_APPLY_H
#define SHOAL_CLI_OBJECTS_APPLY_H

#include "src/cli/client/client.h"
#include "src/cli/client/manifests.h"

/* Sends a server-side apply request for the object as written in its file. `query` is appended to
 * the path and starts with "?". Returns 0 if a response arrived, whatever its status. */
int apply_request(struct client *client, const struct manifest_object *item, const char *query,
                  struct client_response *ret_response, struct error *error);
/* Gets a new reference to the object as it would be after `apply`. If its namespace does not exist
 * yet, gets the object as written in the file. */
int apply_dry_run(struct client *client, const struct manifest_object *item, json_t **ret_object,
                  struct error *error);
/* Removes the status and the server-managed metadata, which change with every write. */
void apply_strip(json_t *object);

/* Prints which pods would start, be replaced and stop if the workload `key` became `wanted`. */
int plan_print(const struct cli *cli, struct client *client, const struct model_key *key,
               const json_t *wanted, struct error *error);

#endif
