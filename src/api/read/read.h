/* The handlers of gets, lists and discovery. */
#ifndef SHOAL_API_READ_READ_H
#define SHOAL_API_READ_READ_H

#include "src/api/resource/resource.h"

void get_handle(struct api_request *request, const struct resource_path *path);
void read_warn_if_behind(struct api_request *request);
/* Responds with the list, or starts a watch. */
void list_handle(struct api_request *request, const struct resource_path *path);
/* Forwards a watch or a later page of a list to the node that issued its revision. Returns false if
 * this node must serve the request. */
bool forward_to_issuer(struct api_request *request);
/* Suspends a list of revisions, and returns true, if it would lack the latest ones of a workload
 * that its label selector matches. The request is then restarted. */
bool revision_wait(struct api_request *request, const struct resource_path *path,
                   const struct view *view);
void history_handle(struct api_request *request, const struct resource_path *path);
void why_handle(struct api_request *request, const struct resource_path *path);
void queue_handle(struct api_request *request);
void health_handle(struct api_request *request);
void version_handle(struct api_request *request);
void core_versions_handle(struct api_request *request);
/* Responds with 404. As in Kubernetes, the response for an unknown API group is plain text. */
void respond_unserved(struct api_request *request);
void groups_handle(struct api_request *request);
void group_handle(struct api_request *request);
void resources_handle(struct api_request *request);

#endif
