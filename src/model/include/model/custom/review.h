/* The messages that are exchanged with a conversion webhook (docs/adr/0116). */
#ifndef SHOAL_MODEL_CUSTOM_REVIEW_H
#define SHOAL_MODEL_CUSTOM_REVIEW_H

#include "base/error.h"
#include "model/custom/definition.h"

/* Returns a new ConversionReview that requests `objects`, an array, in `api_version`. It has the
 * first review version that the webhook lists and Shoal knows. */
json_t *model_review_request(const struct model_definition *definition, const char *api_version,
                             const char *uid, const json_t *objects);
/* Returns the converted objects in `response`, as a new reference. Their metadata is that of
 * `objects`, apart from labels and annotations. Returns NULL with ERROR_INVALID if the webhook
 * failed, or if kube-apiserver would reject its response. */
json_t *model_review_result(const json_t *request, const json_t *objects, const json_t *response,
                            struct error *error);

#endif
