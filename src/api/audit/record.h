/* Writes the audit records of a client's request. The server calls these functions in this order.
 * None has an effect before `api_start_audit`. */
#ifndef SHOAL_API_AUDIT_RECORD_H
#define SHOAL_API_AUDIT_RECORD_H

#include "src/api/request/request.h"

/* The request's headers have been parsed, and its user and route are known. */
void audit_on_head(struct api_request *request);
/* The request has been authorized or denied. Returns `is_allowed`. */
bool audit_on_decision(struct api_request *request, bool is_allowed);
/* A handler adds what the URL does not tell. The value must be bounded, and not secret. */
void audit_annotate(struct api_request *request, const char *name, const char *value);
/* The server is about to send what the response holds. */
void audit_on_output(struct api_request *request);
/* The request ends, with or without a response. Frees `request->audit`. */
void audit_on_end(struct api_request *request);

#endif
