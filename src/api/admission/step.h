/* What the steps of an admission chain share. chain.c has the table of steps. */
#ifndef SHOAL_API_ADMISSION_STEP_H
#define SHOAL_API_ADMISSION_STEP_H

#include "src/api/admission/chain.h"

struct admission_chain {
    struct api *api;
    struct model_admission_request request; /* Owned. `object` has the mutations so far. */
    struct admission_result result;
    void *state; /* Belongs to the current step, and is NULL when that first runs. */

    /* The rest is private to chain.c. */
    struct work work;
    unsigned phases;
    size_t step;
    json_t *strings, *versions;
    struct conversion *conversion; /* The call of a conversion webhook, or NULL. */
    admission_done done;
    void *user;
};

struct admission_step {
    unsigned phase; /* One or more of `enum admission_phase`. */
    /* See `admission_may_apply`. `request->equivalents` is set. */
    bool (*may_apply)(struct api *api, const struct model_admission_request *request);
    /* Returns true when the step is complete. Otherwise it runs again after `admission_resume`,
     * unless the chain has failed by then. */
    bool (*run)(struct admission_chain *chain);
    void (*free_state)(void *state); /* Also cancels what the step waits for. May be NULL. */
};

/* Returns a hash of the versions of all objects of a kind, or 0 if there are none. */
uint64_t admission_fingerprint(struct api *api, const struct model_kind_info *kind);
/* The callback of a `struct cel_authorizer` whose context is a chain. */
bool admission_authorize(void *context, const json_t *review);

/* Runs the current step again in a later slice of the event loop. */
void admission_resume(struct admission_chain *chain);
/* Fails the chain with a Status, unless it has already failed. Takes ownership of `details`, which
 * may be NULL. */
void admission_fail(struct admission_chain *chain, int code, const char *reason, json_t *details,
                    const char *format, ...) __attribute__((format(printf, 5, 6)));
/* Like `admission_fail`, for an error that is not a decision about the request. */
void admission_fail_internal(struct admission_chain *chain, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* Fails the chain with 403, in Kubernetes' wording: `pods "a" is forbidden: WHY`. */
void admission_forbid(struct admission_chain *chain, const char *why);
/* Fails the chain with 429 because a call was throttled. No failure policy applies, or a user could
 * skip a check that fails open by exceeding the limit. */
void admission_throttle(struct admission_chain *chain, const char *why);
/* Returns true if a failed webhook or a missing parameter must not admit the request, because the
 * cause may be an object that a damaged state file has lost. */
bool admission_fails_closed(const struct admission_chain *chain);
void admission_warn(struct admission_chain *chain, const char *text);
/* Gets the request's objects in the API version in which a rule matched, as borrowed references.
 * Returns false if the step must return false, because the chain has failed or will be resumed. */
bool admission_objects(struct admission_chain *chain, const char *api_version, json_t **ret_object,
                       json_t **ret_old_object);

#endif
