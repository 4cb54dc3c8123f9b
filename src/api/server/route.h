/* Routes requests to their handlers. */
#ifndef SHOAL_API_SERVER_ROUTE_H
#define SHOAL_API_SERVER_ROUTE_H

#include "src/api/request/routes.h"

extern const struct route_tables route_tables;

/* Decides from the headers alone, and responds if it returns false. */
bool route_authorize(struct api_request *request);
/* Calls the `begin` of an authorized request's route, if it has one. */
void route_headers(struct api_request *request);
/* Calls the handler of a complete request, if it is still authorized. */
void route(struct api_request *request);

#endif
