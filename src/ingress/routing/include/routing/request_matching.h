/* What a request must have to match a route, besides its host and path. */
#ifndef SHOAL_ROUTING_REQUEST_MATCHING_H
#define SHOAL_ROUTING_REQUEST_MATCHING_H

#include "http1/head.h"

/* A zeroed struct matches every request. A string may be NULL or "". */
struct route_conditions {
    bool excludes_http, excludes_https;
    const char *method;
    /* Lines of the form "NAME=VALUE\n". Any header of that name can match, but only the first such
     * parameter of the query. */
    const char *headers, *parameters;
    uint32_t rank; /* Set by `routes_sort`. */
};

struct route_request {
    const struct http1_head *head;
    bool secure;
    size_t work; /* Roughly the bytes compared so far; start with 0. */
};
/* Thousands of conditions and a large head could stall the proxy. Beyond this work, which takes
 * about 2 ms, no condition holds, and the caller must reject the request. */
#define ROUTE_REQUEST_WORK_MAX ((size_t)2 << 20)

/* Returns a higher number for the conditions that take precedence: those with a method, then those
 * with more headers, and then those with more parameters. This is the Gateway API's order. */
uint32_t route_conditions_rank(const struct route_conditions *conditions);
/* A NULL `request` meets only the zeroed conditions. */
bool route_conditions_hold(const struct route_conditions *conditions,
                           struct route_request *request);

#endif
