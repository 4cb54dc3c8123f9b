/* Builds the status that the Gateway API specifies for an object. */
#ifndef SHOAL_GATEWAY_STATUS_H
#define SHOAL_GATEWAY_STATUS_H

#include <jansson.h>

#include "base/time.h"
#include "service/gateway.h"

struct gateway_status_input {
    const struct gateway_report *report;
    json_t *old; /* The current status, which anyone may have written; or NULL. */
    uint64_t generation;
    wall_ms_t now_wall_ms;
    json_t *addresses; /* The addresses to report for a Gateway that has none of its own. */
    /* Returns true if the Secret, which exists and may be used, holds a certificate and a key. */
    bool (*has_certificate)(void *context, const struct model_gateway_ref *secret);
    void *context;
};

/* Returns the new status, or NULL if the current one is right or is none of Shoal's business. */
json_t *gateway_status_next(const struct gateway_status_input *input);

#endif
