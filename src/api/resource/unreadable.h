/* A Secret that this node cannot decrypt fails every get, list and watch that would return its
 * values, as in Kubernetes. Clients would take a Secret that is left out for a deleted one, and
 * could write back one that lacks values. Metadata, and Tables without objects, still show it, so
 * that it can be found and deleted. */
#ifndef SHOAL_API_RESOURCE_UNREADABLE_H
#define SHOAL_API_RESOURCE_UNREADABLE_H

#include "src/api/resource/resource.h"

/* Returns true if the view returns the values of Secrets. */
bool unreadable_matters(const struct view *view);
/* Returns a new Status if `object` cannot be shown in the view, and otherwise NULL. */
json_t *unreadable_status(struct api *api, const struct view *view, json_t *object);
/* Responds with that Status, and returns true, if there is one. A response that has begun can only
 * be cut off. */
bool unreadable_reject(struct api_request *request, const struct view *view, json_t *object);

#endif
