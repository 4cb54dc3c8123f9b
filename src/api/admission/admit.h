/* Runs the admission chain for a client's request. The attributes come from its URL.
 *
 * A function that takes a write returns as its stages do (write/stages.h). */
#ifndef SHOAL_API_ADMISSION_ADMIT_H
#define SHOAL_API_ADMISSION_ADMIT_H

#include "src/api/admission/chain.h"
#include "src/api/write/stages.h"

/* ---- admit.c. Objects are in the version of the URL. */
/* Returns false if nothing in `phases` can apply, so that the objects need not be built. */
bool admit_is_needed(struct api_request *request, unsigned phases, const char *operation);
/* Runs the phases, and replaces `*object` if both pass and it is mutated. The operation is CREATE
 * if there is no `old_object`, and DELETE if there is no `*object`. */
bool admit_objects(struct write *write, unsigned phases, json_t **object, json_t *old_object);
/* Gives the body of a subresource the type and the namespace that the URL implies. */
void admit_complete(const struct api_request *request, json_t *body);
/* Completes such a body, for example an Eviction or a Binding, and runs both phases on it. The
 * object that the write then stores is not reviewed. */
bool admit_subresource(struct write *write, json_t **body, json_t *old_object);
/* Runs both phases on a request that opens a stream or a proxy. */
bool admit_connection(struct write *write);
/* Like `admission_start`, with the attributes and the options of the request. */
struct admission_chain *admit_start(struct api_request *request, unsigned phases,
                                    const char *operation, json_t *object, json_t *old_object,
                                    admission_done done, void *user);
/* Passes on the warnings, and responds if there is a failure. */
bool admit_accepts(struct api_request *request, json_t *failure, const json_t *warnings);

/* ---- request_options.c. The results are new references. */
/* Returns the CreateOptions, UpdateOptions or DeleteOptions of the request. */
json_t *admit_write_options(struct api_request *request, const char *operation);
/* Returns the object of a CONNECT request, such as PodExecOptions. */
json_t *admit_connect_options(const struct api_request *request, const char *kind);

/* ---- writes.c: stages */
/* Returns the grace period of a pod's deletion. `given_s` is the client's, or -1. A pod gets none
 * unless it may have running containers. */
int64_t delete_grace_s(const json_t *pod, int64_t given_s);

#endif
