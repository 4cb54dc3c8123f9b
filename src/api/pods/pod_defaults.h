/* The fields that the admission plugins of Kubernetes add to a pod: its priority, and the volume
 * with its ServiceAccount token. Nodes derive both themselves, so they are shown but not stored. */
#ifndef SHOAL_API_PODS_POD_DEFAULTS_H
#define SHOAL_API_PODS_POD_DEFAULTS_H

#include "src/api/kinds/kinds.h"

/* Adds the fields that `spec` lacks. */
void pod_defaults_add(struct api *api, const char *namespace_name, json_t *spec);
/* Undoes `pod_defaults_add`. `stored` is the spec that `spec` replaces, or NULL for a new pod.
 * `spec` may be invalid. */
void pod_defaults_remove(struct api *api, const char *namespace_name, const json_t *stored,
                         json_t *spec);
/* Moves the token volume behind the volumes that were added after it. */
void pod_defaults_reorder(json_t *spec);

/* Hooks for `struct api_kind`. */
void pod_enrich(struct api *api, const struct store_object *object, json_t *json);

#endif
