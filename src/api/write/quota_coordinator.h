/* Serializes the writes that raise the usage of a namespace's ResourceQuotas. */
#ifndef SHOAL_API_WRITE_QUOTA_COORDINATOR_H
#define SHOAL_API_WRITE_QUOTA_COORDINATOR_H

#include "request/request.h"

/* Returns true if the write may be submitted now. Otherwise the request has been forwarded to the
 * namespace's coordinator, or will be restarted after an earlier write. */
bool quota_coordinator_admits(struct api_request *request, const struct core_request *core_request);
/* These forward the request before webhooks see it, because the coordinator calls them too. They
 * return false if this node handles it. A mutation can change whether an object raises a usage, so
 * the second one forwards every creation in a namespace with a quota. */
bool quota_coordinator_takes(struct api_request *request, const struct core_request *core_request);
bool quota_coordinator_takes_creation(struct api_request *request,
                                      const struct core_request *core_request,
                                      const char *namespace_name);

#endif
