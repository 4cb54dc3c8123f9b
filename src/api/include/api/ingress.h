/* Which Ingresses the machines of the cluster serve. */
#ifndef SHOAL_API_INGRESS_H
#define SHOAL_API_INGRESS_H

#include <stdbool.h>

#include "shoal/brain.h"
#include "spec/ingress.h"

/* All but those whose IngressClass names another controller: manifests name "nginx" or nothing, and
 * mean whoever is there. */
bool ingress_is_served(const struct brain *brain, const char *class_name);

/* Gives a canary with steps the weight that it has reached. Returns the number of that step, from
 * 1; 0: it has no steps, is stopped, or has not begun. `uid` is that of the Ingress. */
size_t ingress_join_progress(const struct brain *brain, const uint8_t uid[static 16],
                             struct spec_ingress *ingress);

#endif
