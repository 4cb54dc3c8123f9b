/* Reads resource amounts from canonical objects. All amounts are in thousandths, so every resource
 * can be compared and summed in the same way. */
#ifndef SHOAL_MODEL_ADMISSION_RESOURCE_AMOUNTS_H
#define SHOAL_MODEL_ADMISSION_RESOURCE_AMOUNTS_H

#include <jansson.h>
#include <stdint.h>

#include "base/container_size.h"
#include "model/admission/quota.h"
#include "model/units/quantity.h"

/* Reads a container's amount from `list` ("requests" or "limits"). A missing request defaults to
 * the limit. Returns false if the amount is unset, as a limit of 0 is. */
bool model_container_amount(const json_t *container, const char *list, const char *resource,
                            uint64_t *ret_milli);
/* Returns the sum over a pod's containers, or the largest init container's amount if that is
 * greater. `ret_unset` receives the name of a container that does not set the amount, or NULL. */
uint64_t model_containers_amount(const json_t *pod_spec, const char *list, const char *resource,
                                 const char **ret_unset);
/* Reads an amount of the pod-level resources. If they have any limit, a missing request defaults to
 * that of the containers, or else to the limit. Returns false if the amount is unset. */
bool model_pod_level_amount(const json_t *pod_spec, const char *list, const char *resource,
                            uint64_t *ret_milli);
/* Returns all four amounts, in their usual units. */
struct container_size model_pod_level_size(const json_t *pod_spec);
/* Returns a pod's effective amount, like PodRequests in Kubernetes: the pod-level amount if there
 * is one, and otherwise the result of `model_containers_amount`. */
uint64_t model_pod_amount(const json_t *pod_spec, const char *list, const char *resource,
                          const char **ret_unset);

#endif
