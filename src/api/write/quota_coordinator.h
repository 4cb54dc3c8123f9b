/* Serializes the writes that raise the usage of a namespace's ResourceQuotas. */
#ifndef SHOAL_API_WRITE_QUOTA_COORDINATOR_H
#define SHOAL_API_WRITE_QUOTA_COORDINATOR_H

#include "request/request.h"

/* A write that a quota has admitted, but that this node's store may not show yet. */
struct quota_charge {
    LIST_ENTRY(quota_charge) link;
    const char *key; /* NULL if the charge is not in use. */
    uint64_t base_hlc;
};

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
/* Holds back the namespace's other charges until the version of `key` differs from `base_hlc`, or
 * until `quota_charge_end`. `charge` and `key` must stay valid until then. */
void quota_charge_begin(struct api *api, struct quota_charge *charge, const char *key,
                        uint64_t base_hlc);
/* Accepts a zeroed charge. */
void quota_charge_end(struct quota_charge *charge);

#endif
