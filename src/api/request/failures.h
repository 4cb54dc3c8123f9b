/* Less common parts of Status objects. request.h declares the functions that most handlers use. */
#ifndef SHOAL_API_REQUEST_FAILURES_H
#define SHOAL_API_REQUEST_FAILURES_H

#include "src/api/request/request.h"

/* Returns a new Status.details. `name` may be NULL. */
json_t *status_details(const char *group, const char *kind, const char *name);
/* Takes ownership of `details`, which may be NULL. */
void respond_status(struct api_request *request, int status, const char *reason, json_t *details,
                    const char *message);
/* Responds with 422 for an invalid query parameter or field of DeleteOptions. `reason` is that of
 * the cause, and `problem` continues a sentence that starts with the option's name. */
void respond_bad_option(struct api_request *request, const char *name, const char *reason,
                        const char *problem);

/* Responds with 422 for one field, where Kubernetes does not name the request's kind but `kind`. */
void respond_invalid_field(struct api_request *request, const char *kind, const char *name,
                           const char *field, const char *problem);
/* Responds with the failure of a write of `key`, in Kubernetes' wording. */
void respond_write_failure(struct api_request *request, const char *key, enum error_code code,
                           const char *message);
/* Returns the response to a Binding or an Eviction: a Status with the code 201. Releases `pod`. */
json_t *created_status(json_t *pod);
/* Returns the response to a deletion: a Status that identifies the object, or the object itself if
 * it waits for finalizers. Takes ownership of `object`. */
json_t *delete_status(json_t *object);
/* Like `delete_status`, for a kind that the object's fields do not identify. */
json_t *delete_status_of(const struct model_kind_info *kind, json_t *object);

#endif
