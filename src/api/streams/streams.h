/* The handlers for logs, exec and port forwarding. */
#ifndef SHOAL_API_STREAMS_STREAMS_H
#define SHOAL_API_STREAMS_STREAMS_H

#include "server/server.h"

/* ---- logs.c */
void logs_handle(struct api_connection *connection, const struct resource_path *path);
/* Serves the logs of a deleted pod that ran on this node. */
void logs_serve_terminated(struct api_connection *connection, const struct resource_path *path);
/* Sends the error response for a pod that does not exist or is not assigned to a node. */
void pods_reject_unscheduled(struct api_connection *connection, const struct resource_path *path,
                             const char *consequence);

/* ---- logs_terminated.c */
/* Finds a node that kept the logs of a deleted pod with this name, and
 * serves them. */
void logs_find_terminated(struct api_connection *connection, const struct resource_path *path);
void logs_terminated_handle(struct api_connection *connection);

/* ---- exec.c */
void exec_handle(struct api_connection *connection, const struct resource_path *path);
void attach_handle(struct api_connection *connection, const struct resource_path *path);

/* ---- ephemeral_containers.c */
/* Adds a running pod's ephemeral containers to its spec. */
void ephemeral_show(const struct wire_assignment *assignment, json_t *spec);
void ephemeral_handle(struct api_connection *connection, const struct resource_path *path);

/* ---- port_forward.c */
void portforward_handle(struct api_connection *connection, const struct resource_path *path);

#endif
