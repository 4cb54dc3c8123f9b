/* Amounts of resources in canonical objects, all in thousandths, so that they can be compared and
 * added whatever the resource is. */
#ifndef SHOAL_SPEC_AMOUNTS_H
#define SHOAL_SPEC_AMOUNTS_H

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

#include "spec/quantity.h"

/* 0 for what is no quantity. */
uint64_t spec_amount_milli(const json_t *quantity);
/* As people write it for the resource: "500m" of cpu, "1Gi" of memory. Returns `text`. */
const char *spec_amount_format(const char *resource, uint64_t milli,
                               char text[static SPEC_QUANTITY_TEXT_BYTES_MAX]);

/* What a container has in `list`, "requests" or "limits". A limit counts as the request where there
 * is none. False: it says nothing. */
bool spec_container_amount(const json_t *container, const char *list, const char *resource,
                           uint64_t *ret_milli);
/* What a whole pod asks for: the larger of its containers together and of any init container, as
 * Kubernetes' PodRequests. `ret_silent` is the name of a container that says nothing; NULL: all say
 * something. */
uint64_t spec_pod_amount(const json_t *pod_spec, const char *list, const char *resource,
                         const char **ret_silent);

#endif
