/* Chooses the node's name. Manifests refer to it, so only --name changes it (docs/adr/0270). */
#ifndef SHOAL_AGENT_NODE_NAME_H
#define SHOAL_AGENT_NODE_NAME_H

#include "base/error.h"

struct agent;

/* Sets the name from --name or the host name. */
int node_name_choose(struct agent *agent, struct error *error);
/* Without --name, replaces it with the name of the node's last run. Also restores the first name.
 * Call once the identity is final, so that a clone inherits neither. */
int node_name_restore(struct agent *agent, struct error *error);
/* Takes the node's ID as its first name if a renamed node has had this node's name before. */
void node_name_check(struct agent *agent);

#endif
