/* Runs the admission chain for a client's request. The attributes come from its URL.
 *
 * A function that returns false has responded, or waits for the chain (server/answers.h). The
 * handler must then return without side effects. */
#ifndef SHOAL_API_ADMISSION_ADMIT_H
#define SHOAL_API_ADMISSION_ADMIT_H

#include "chain.h"

/* ---- admit.c. Objects are in the version of the URL. */
/* Returns false if nothing in `phases` can apply, so that the objects need not be built. */
bool admit_is_needed(struct api_request *request, unsigned phases, const char *operation);
/* Runs the phases, and replaces `*object` if it is mutated. The operation is CREATE if there is no
 * `old_object`, and DELETE if there is no `*object`. ADMISSION_VALIDATE admits the request: no
 * later write of the same attempt is reviewed again. */
bool admit_objects(struct api_request *request, unsigned phases, json_t **object,
                   json_t *old_object);
/* Gives the body of a subresource the type and the namespace that the URL implies. */
void admit_complete(const struct api_request *request, json_t *body);
/* Completes such a body, for example an Eviction or a Binding, and runs both phases on it. */
bool admit_subresource(struct api_request *request, json_t **body, json_t *old_object);
/* Runs both phases on a request that opens a stream or a proxy. */
bool admit_connection(struct api_request *request);
/* Starts both phases for the deletion of one item of a collection. */
struct admission_chain *admit_item_deletion(struct api_request *request, json_t *item,
                                            admission_done done, void *user);
/* Passes on the warnings, and responds if there is a failure. */
bool admit_accepts(struct api_request *request, json_t *failure, const json_t *warnings);

/* ---- options.c. The results are new references. */
/* Returns the CreateOptions, UpdateOptions or DeleteOptions of the request. */
json_t *admit_write_options(struct api_request *request, const char *operation);
/* Returns the object of a CONNECT request, such as PodExecOptions. */
json_t *admit_connect_options(const struct api_request *request, const char *kind);

/* ---- writes.c */
struct write;
/* Runs the mutating phase on the document of a write, which it may replace. */
bool admit_document(struct write *write);
/* Admits a write that is ready for the core, unless the request is admitted already. Runs the
 * validating phase on the object that would result, or both phases on a deletion. */
bool admit_submission(struct api_request *request, const struct core_request *core_request);

#endif
