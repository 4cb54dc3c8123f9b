/*
 * Which requests a canary takes from the version that has their route. The rules, their order and
 * the words "always" and "never" are those of ingress-nginx: header, then cookie, then weight.
 */
#ifndef SHOAL_PROXY_CANARY_H
#define SHOAL_PROXY_CANARY_H

#include "proxy/head.h"

/* An empty text: there is no such rule. */
struct canary {
    const char *header;
    const char *header_value; /* takes requests with this value; others go by the next rules */
    const char *cookie;
    uint32_t weight, weight_total; /* takes `weight` of `weight_total` requests; total > 0 */
    bool mirrors; /* it gets copies of these requests, which the other version answers */
};

/* Returns true if the canary takes the request. `draw`: a number drawn for this request alone. The
 * weight goes by the value of the cookie if there is one, so that a user stays with one version, at
 * every proxy; a larger weight only adds users to the canary. */
bool canary_takes(const struct canary *canary, const struct http_head *head, uint64_t draw);

#endif
