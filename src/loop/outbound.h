/* Checks connections that the agent opens on behalf of a namespace (service/request.h). */
#ifndef SHOAL_LOOP_OUTBOUND_H
#define SHOAL_LOOP_OUTBOUND_H

#include "base/address.h"
#include "base/error.h"

struct agent;

/* Checks that a pod with the namespace and labels of the object `key` could connect to `to`, and
 * replaces `to` by the address to use. Do not look up the host's name again afterwards. Call it on
 * the event loop. ERROR_DENIED gives the reason; ERROR_NOT_FOUND: the object is gone. */
int outbound_route(struct agent *agent, const char *key, struct address *to, struct error *error);

#endif
