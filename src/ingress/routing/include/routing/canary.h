/* Decides which requests go to a canary instead of the main version. The rules, their order
 * (header, cookie, weight) and the values "always" and "never" follow ingress-nginx. */
#ifndef SHOAL_ROUTING_CANARY_H
#define SHOAL_ROUTING_CANARY_H

#include "http1/head.h"

/* An empty string disables a rule. */
struct canary {
    const char *header;
    /* Selects requests whose header has this value; others fall through to the next rules. */
    const char *header_value;
    const char *cookie;
    /* The canary gets `weight` out of every `weight_total` requests. `weight_total` is positive. */
    uint32_t weight, weight_total;
    bool mirrors; /* The canary gets only copies, and the main version responds. */
};

/* Returns true if the request goes to the canary. `draw` is a random number for this request. If
 * the cookie is present, its value replaces `draw`, so that a user stays with one version at every
 * proxy and a larger weight only adds users to the canary. */
bool canary_selects(const struct canary *canary, const struct http1_head *head, uint64_t draw);

#endif
