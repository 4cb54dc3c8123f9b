/* Logs of this node's pods. Implements `struct api_host` on top of the runtime. */
#ifndef SHOAL_AGENT_PODS_POD_LOGS_H
#define SHOAL_AGENT_PODS_POD_LOGS_H

#include "api/api.h"

int pod_logs_open(void *context, const uint8_t pod_uid[static 16],
                  const struct api_log_options *options, void (*on_more)(void *user), void *user,
                  void **ret_log, struct error *error);
int pod_logs_open_ended(void *context, const char *namespace_name, const char *name,
                        const struct api_log_options *options, void **ret_log, struct error *error);
wall_ms_t pod_logs_ended_when(void *context, const char *namespace_name, const char *name);
int pod_logs_read(void *context, void *log, struct buf *out, size_t size_bytes_max,
                  enum api_log_state *ret_state, struct error *error);
void pod_logs_close(void *context, void *log);

#endif
