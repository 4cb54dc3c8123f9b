/* Gives the ingress proxy the responses to open HTTP-01 challenges (RFC 8555 8.3). */
#ifndef SHOAL_CERTIFICATES_AGENT_CHALLENGES_H
#define SHOAL_CERTIFICATES_AGENT_CHALLENGES_H

#include "src/agent/hooks.h"

void challenges_put(struct agent *agent, const struct model_ingress *ingress, struct buf *frames);
/* If `key` is that of an ACMEOrder, has the entries of its Ingress built again. */
void challenges_update(struct agent *agent, const char *key);

#endif
