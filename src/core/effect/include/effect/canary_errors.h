/* The content of an EVENT_CANARY. */
#ifndef SHOAL_EFFECT_CANARY_ERRORS_H
#define SHOAL_EFFECT_CANARY_ERRORS_H

#include <stdint.h>

/* A smaller number of requests counts as this many, so that one error cannot stop a canary. */
#define CANARY_REQUESTS_MIN 100

/* This node's recent requests for one path of an Ingress. If that is a canary and exceeds its error
 * limit, the step stops it. */
struct canary_errors {
    const char *ingress_key;
    uint64_t requests_count, failed_count;
};

#endif
