/* Shared by the parts of /metrics: metrics.c (agent), metrics_pods.c (pods) and metrics_requests.c
 * (Ingresses). */
#ifndef SHOAL_API_METRICS_H
#define SHOAL_API_METRICS_H

#include "api_internal.h"

/* Appends a label value in quotes. */
void metrics_quote(struct buf *out, const char *text);
void metrics_put_pods(const struct api_host *host, struct buf *out);
void metrics_put_requests(const struct api_host *host, struct buf *out);

#endif
