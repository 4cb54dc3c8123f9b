/* Runs admission webhooks and policies on a request (docs/adr/0113). It needs no client connection;
 * admit.h is the interface for request handlers. */
#ifndef SHOAL_API_ADMISSION_CHAIN_H
#define SHOAL_API_ADMISSION_CHAIN_H

#include "model/admission/request.h"
#include "src/api/request/request.h"

enum admission_phase { ADMISSION_MUTATE = 1, ADMISSION_VALIDATE = 2 };

struct admission_result {
    json_t *failure;          /* A Status with a code, or NULL if the request is admitted. */
    bool is_denial;           /* `failure` is a decision, and not a failure to get one. */
    bool has_ignored_failure; /* A webhook failed, and was skipped. */
    json_t *object;           /* The mutated object, or NULL if no webhook changed it. */
    json_t *warnings;         /* An array of strings. */
};

/* The members of `result` are borrowed for the duration of the call. */
typedef void (*admission_done)(void *user, const struct admission_result *result);

/* Returns false if the rules alone show that nothing in `phases`, a set of `enum admission_phase`,
 * applies to the request. Reads neither its objects nor its user. */
bool admission_may_apply(struct api *api, unsigned phases,
                         const struct model_admission_request *request);
/* Runs the phases in order. Copies `request`, whose JSON values it shares and never modifies, and
 * fills in `equivalents` and `namespace_object`. Calls `done` once, from a later `api_tick` or
 * callback, unless the chain is canceled. The chain is freed after that call. */
struct admission_chain *admission_start(struct api *api, unsigned phases,
                                        const struct model_admission_request *request,
                                        admission_done done, void *user);
void admission_cancel(struct admission_chain *chain);

#endif
