/* Shared by the parts of /metrics: metrics.c (agent), metrics_pods.c (pods) and metrics_requests.c
 * (Ingresses). */
#ifndef SHOAL_API_METRICS_H
#define SHOAL_API_METRICS_H

#include "src/api/request/request.h"

void metrics_put_pods(const struct api_host *host, struct buf *out);
void metrics_put_requests(const struct api_host *host, struct buf *out);

/* ---- metrics.c */
/* Takes the contents of `text`. */
void metrics_respond(struct api_request *request, struct buf *text);
/* Serve all metrics, those of the agent, or those that cAdvisor would report. */
void metrics_handle(struct api_request *request);
void metrics_agent_handle(struct api_request *request);
void metrics_pods_handle(struct api_request *request);

/* ---- object_metrics.c */
/* Responds with `text`, which it empties, followed by the metrics of objects. */
void metrics_respond_with_state(struct api_request *request, struct buf *text);

/* ---- ingress_requests.c: Ingress request statistics for all nodes, or for this node */
void requests_list(struct api_request *request);
void requests_local(struct api_request *request);

/* ---- metrics_api.c: resource usage of this node's pods, or of all pods */
void usage_handle(struct api_request *request);
void usage_all_handle(struct api_request *request);

#endif
