/* Quarantined objects, as `shoal status` shows them. */
#ifndef SHOAL_CLI_STATUS_QUARANTINE_H
#define SHOAL_CLI_STATUS_QUARANTINE_H

#include "src/cli/client/client.h"

/* Gets a new reference to the array of quarantine records. Fails like client_get(). */
int quarantine_read(struct client *client, json_t **ret_items, struct error *error);

#endif
