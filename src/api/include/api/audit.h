/* The audit log: a line of JSON for each stage of a request that a policy selects. Records and
 * policies are the Event and Policy of audit.k8s.io/v1 (docs/adr/0212). */
#ifndef SHOAL_API_AUDIT_H
#define SHOAL_API_AUDIT_H

#include <jansson.h>

#include "base/buf.h"
#include "base/error.h"

struct api;

struct api_audit {
    const json_t *policy; /* From `audit_policy_parse`. Must outlive the API. */
    void *context;
    /* Receives a record with its newline. `is_rejected` is true if the request needed no
     * permission: it is unauthenticated, unauthorized or throttled. Must neither block nor reenter
     * the API. */
    void (*write)(void *context, bool is_rejected, struct bytes line);
};

/* The policy, in YAML, of a node that is given none. */
extern const char audit_policy_default[];

/* Parses a Policy in YAML or JSON. Returns a new reference, or NULL with ERROR_INVALID. */
json_t *audit_policy_parse(struct bytes text, struct error *error);
/* Starts auditing. Call it before the first connection. */
void api_start_audit(struct api *api, const struct api_audit *audit);

#endif
