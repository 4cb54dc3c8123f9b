/* Routes requests to their handlers. */
#ifndef SHOAL_API_SERVER_ROUTE_H
#define SHOAL_API_SERVER_ROUTE_H

#include "request/routes.h"

extern const struct route_tables route_tables;

/* Resolves the route once the headers are complete, and calls its `begin` if it has one. */
void route_headers(struct api_request *request);
/* Authorizes a complete request, and calls its handler. */
void route(struct api_request *request);

#endif
