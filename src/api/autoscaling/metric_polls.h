/* Reads custom and external metrics for autoscalers. */
#ifndef SHOAL_API_AUTOSCALING_METRIC_POLLS_H
#define SHOAL_API_AUTOSCALING_METRIC_POLLS_H

#include "src/api/request/request.h"

struct metric_polls *metric_polls_new(struct api *api);
void metric_polls_free(struct metric_polls *polls);
boot_ms_t metric_polls_deadline(const struct api *api);
void metric_polls_tick(struct api *api);

#endif
