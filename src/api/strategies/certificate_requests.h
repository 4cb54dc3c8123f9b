/* CertificateSigningRequests. Shoal stores them for approvers and signers that run elsewhere. It
 * signs none, because a certificate from the cluster's CA could impersonate the API. */
#ifndef SHOAL_API_STRATEGIES_CERTIFICATE_REQUESTS_H
#define SHOAL_API_STRATEGIES_CERTIFICATE_REQUESTS_H

#include "src/api/request/request.h"

/* A hook for `struct api_kind`. Records who makes a new request, and keeps the spec of an existing
 * one. */
bool certificate_request_choose(struct api_request *request, const struct resource_path *path,
                                json_t *json);
/* A hook for `struct status_rules`, for both /approval and /status. */
bool certificate_request_check_status(struct api_request *request, const struct resource_path *path,
                                      const json_t *object, json_t *status);

#endif
