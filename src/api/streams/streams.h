/* The handlers for logs, exec and port forwarding. */
#ifndef SHOAL_API_STREAMS_STREAMS_H
#define SHOAL_API_STREAMS_STREAMS_H

#include "src/api/request/request.h"

/* ---- target.c */
typedef void (*target_handler)(struct api_request *request,
                               const struct wire_assignment *assignment);
/* Calls `serve` if the pod is local, and otherwise forwards the request to the pod's node. */
void target_serve(struct api_request *request, const struct wire_assignment *assignment,
                  target_handler serve);
/* Responds and returns false unless the pod has a node and the user may enter it. `verb` is for the
 * audit log. `consequence` completes the error message for an unscheduled pod. */
bool target_find(struct api_request *request, const struct resource_path *path, const char *verb,
                 const char *consequence, struct wire_assignment *ret_assignment);
/* Calls `target_find`, and then `target_serve`. */
void target_route(struct api_request *request, const struct resource_path *path, const char *verb,
                  const char *consequence, target_handler serve);
/* Returns the container that the request names, or NULL. */
const char *target_container(const struct api_request *request);
/* Returns false after an error response if the pod lacks that container, or if the request names
 * none and the pod has several. */
bool target_check_container(struct api_request *request);
/* Sends the error response for a pod that does not exist or is not assigned to a node. */
void pods_reject_unscheduled(struct api_request *request, const struct resource_path *path,
                             const char *consequence);

/* ---- logs.c */
void logs_handle(struct api_request *request, const struct resource_path *path);
/* Serves a log from one of this node's archives. */
void logs_serve_archive(struct api_request *request, const char *namespace_name,
                        const char *archive);
/* Parses sinceSeconds and sinceTime; 0 means neither. Sends an error response and returns false if
 * they are invalid. */
bool logs_read_since(struct api_request *request, wall_ms_t *ret_wall_ms);

/* ---- logs_of_deleted_pods.c */
/* Finds a node that kept the logs of a deleted pod with this name, and
 * serves them. */
void logs_find_terminated(struct api_request *request, const struct resource_path *path);
void logs_terminated_handle(struct api_request *request);
/* Serves the log that the parameters `archive`, `node` and `scope` name. */
void logs_find_archive(struct api_request *request, const struct resource_path *path);
/* Handles the request and returns true if its parameter `node` names another node. */
bool logs_relay_to_node(struct api_request *request, const char *namespace_name);

/* ---- log_history_listing.c */
void logs_history_handle(struct api_request *request);
void logs_history_local(struct api_request *request);

/* ---- exec.c */
void exec_handle(struct api_request *request, const struct resource_path *path);
void attach_handle(struct api_request *request, const struct resource_path *path);

/* ---- ephemeral_containers.c */
void ephemeral_handle(struct api_request *request, const struct resource_path *path);

/* ---- port_forward.c */
void portforward_handle(struct api_request *request, const struct resource_path *path);

#endif
