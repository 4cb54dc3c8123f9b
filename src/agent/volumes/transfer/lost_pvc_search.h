/* An empty volume must not take the place of data that nobody has deleted (docs/adr/0267). */
#ifndef SHOAL_AGENT_VOLUMES_TRANSFER_LOST_PVC_SEARCH_H
#define SHOAL_AGENT_VOLUMES_TRANSFER_LOST_PVC_SEARCH_H

#include <jansson.h>

#include "base/error.h"

struct agent;

/* Publishes the lost PVCs whose data this node has, which are the keys of `claims`. Peers query
 * this node only about those. Call it on the event loop. */
void predecessor_publish(struct agent *agent, json_t *claims);
/* Fails if any node may have the data of a lost PVC with this key. Call it in a job. */
int predecessor_check(struct agent *agent, const char *claim_key, struct error *error);

#endif
