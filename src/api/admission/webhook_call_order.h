/* Admission webhooks: their configurations, the calls to them, and their two steps in the chain. */
#ifndef SHOAL_API_ADMISSION_WEBHOOK_CALL_ORDER_H
#define SHOAL_API_ADMISSION_WEBHOOK_CALL_ORDER_H

#include "src/api/admission/step.h"

/* ---- webhook_cache_and_stats.c */
struct webhooks *webhooks_new(void);
void webhooks_free(struct webhooks *webhooks);
/* Returns the webhooks of a phase in the order of their configurations' names, as a borrowed array
 * that never changes. Each has the additional member `configuration`. O(configurations). */
json_t *webhooks_list(struct api *api, enum admission_phase phase);

enum webhook_outcome { WEBHOOK_ALLOWED, WEBHOOK_DENIED, WEBHOOK_FAILED, WEBHOOK_OUTCOMES_COUNT };
/* Counts a call. `problem` says why it failed. */
void webhooks_record(struct api *api, enum admission_phase phase, const json_t *webhook,
                     enum webhook_outcome outcome, uint64_t duration_ms, const char *problem);
/* Keeps this node's problem "WebhookFailing" up to date. */
void webhooks_tick(struct api *api);
boot_ms_t webhooks_deadline(const struct api *api);
void webhooks_put_metrics(struct api *api, struct buf *out);

/* ---- webhook_review_request.c: one AdmissionReview */
struct review {
    struct admission_chain *chain;
    enum admission_phase phase;
    const json_t *webhook;
    const char *api_version; /* In which the webhook matched. */
    struct call *call;       /* NULL once the call has ended. */
    char uid[MODEL_UID_TEXT_BYTES];
    boot_ms_t began_boot_ms;
    json_t *patch; /* The JSON patch in the response, if it has any operations. */
};
/* Returns false if the webhook's conditions do not match, or the chain has failed. `review` must
 * have its first four members set, and the objects are in its API version. */
bool review_is_wanted(const struct review *review, json_t *object, json_t *old_object);
/* Calls the webhook, and resumes the chain when the call ends. A denial fails the chain, and so
 * does an error unless the webhook's policy ignores it. */
void review_start(struct review *review, json_t *object, json_t *old_object);
void review_fini(struct review *review);

/* ---- webhook_call_order.c */
extern const struct admission_step mutating_webhooks_step, validating_webhooks_step;

#endif
