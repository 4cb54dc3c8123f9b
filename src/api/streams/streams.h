/* The handlers for logs, exec and port forwarding. */
#ifndef SHOAL_API_STREAMS_STREAMS_H
#define SHOAL_API_STREAMS_STREAMS_H

#include "request/request.h"

/* ---- logs.c */
void logs_handle(struct api_request *request, const struct resource_path *path);
/* Serves a log from one of this node's archives. */
void logs_serve_archive(struct api_request *request, const char *namespace_name,
                        const char *archive);
/* Parses sinceSeconds and sinceTime; 0 means neither. Sends an error response and returns false if
 * they are invalid. */
bool logs_read_since(struct api_request *request, wall_ms_t *ret_wall_ms);
/* Sends the error response for a pod that does not exist or is not assigned to a node. */
void pods_reject_unscheduled(struct api_request *request, const struct resource_path *path,
                             const char *consequence);

/* ---- logs_terminated.c */
/* Finds a node that kept the logs of a deleted pod with this name, and
 * serves them. */
void logs_find_terminated(struct api_request *request, const struct resource_path *path);
void logs_terminated_handle(struct api_request *request);
/* Serves the log that the parameters `archive`, `node` and `scope` name. */
void logs_find_archive(struct api_request *request, const struct resource_path *path);
/* Handles the request and returns true if its parameter `node` names another node. */
bool logs_relay_to_node(struct api_request *request, const char *namespace_name);

/* ---- log_history.c */
void logs_history_handle(struct api_request *request);
void logs_history_local(struct api_request *request);

/* ---- exec.c */
void exec_handle(struct api_request *request, const struct resource_path *path);
void attach_handle(struct api_request *request, const struct resource_path *path);
void build_handle(struct api_request *request, const struct resource_path *path);

/* ---- ephemeral_containers.c */
void ephemeral_handle(struct api_request *request, const struct resource_path *path);

/* ---- port_forward.c */
void portforward_handle(struct api_request *request, const struct resource_path *path);

#endif
