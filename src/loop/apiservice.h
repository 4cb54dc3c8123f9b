/*
 * The Service "kubernetes" in the namespace default, which nobody makes: its address and name lead
 * pods to the API of any living member, so they reach it while the agent of their own machine
 * restarts. spec/service.h has its name and address.
 */
#ifndef SHOAL_LOOP_APISERVICE_H
#define SHOAL_LOOP_APISERVICE_H

#include "agent_internal.h"
#include "base/arena.h"
#include "service/service.h"

#define APISERVICE_PORT 443

/* Its `revision` is a hash of the endpoints. Lives in `arena`. */
const struct service *apiservice_make(const struct agent *agent, struct arena *arena);

#endif
