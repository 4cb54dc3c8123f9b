/* Extracts the bearer token from an API request. */
#ifndef SHOAL_API_AUTH_BEARER_H
#define SHOAL_API_AUTH_BEARER_H

#include "src/api/request/request.h"

/* Appends the request's bearer token, if it has one. */
void access_read_token(const struct api_request *request, struct buf *token);

#endif
