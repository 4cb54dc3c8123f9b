/* Reads resource amounts from canonical objects. All amounts are in thousandths, so every resource
 * can be compared and summed in the same way. */
#ifndef SHOAL_MODEL_ADMISSION_RESOURCE_AMOUNTS_H
#define SHOAL_MODEL_ADMISSION_RESOURCE_AMOUNTS_H

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

#include "model/units/quantity.h"

/* Returns 0 if `quantity` is invalid. */
uint64_t model_amount_milli(const json_t *quantity);
/* Formats an amount of `resource`, such as "500m" of CPU or "1Gi" of memory. Returns `text`. */
const char *model_amount_format(const char *resource, uint64_t milli,
                                char text[static MODEL_QUANTITY_TEXT_BYTES_MAX]);

/* Reads a container's amount from `list` ("requests" or "limits"). A missing request defaults to
 * the limit. Returns false if the amount is unset. */
bool model_container_amount(const json_t *container, const char *list, const char *resource,
                            uint64_t *ret_milli);
/* Returns a pod's effective amount, like PodRequests in Kubernetes: the larger of the sum over its
 * containers and any init container. `ret_unset` receives the name of a container that does not set
 * the amount, or NULL. */
uint64_t model_pod_amount(const json_t *pod_spec, const char *list, const char *resource,
                          const char **ret_unset);

#endif
