/* Exec, attach and port forwarding for pods. Implements `struct api_host` on top of the runtime. */
#ifndef SHOAL_AGENT_PODS_POD_EXEC_H
#define SHOAL_AGENT_PODS_POD_EXEC_H

#include "api/api.h"

int pod_exec_open(void *context, const uint8_t pod_uid[static 16],
                  const struct api_exec_options *options,
                  const struct api_exec_callbacks *callbacks, void **ret_exec, struct error *error);
void pod_exec_write(void *context, void *exec, struct bytes data);
size_t pod_exec_queued_bytes(void *context, void *exec);
void pod_exec_end_input(void *context, void *exec);
void pod_exec_pause(void *context, void *exec, bool paused);
void pod_exec_resize(void *context, void *exec, uint16_t rows, uint16_t columns);
void pod_exec_close(void *context, void *exec);

int pod_dial_open(void *context, const uint8_t pod_uid[static 16], uint16_t port,
                  const struct api_dial_callbacks *callbacks, void **ret_dial, struct error *error);
void pod_dial_write(void *context, void *dial, struct bytes data);
size_t pod_dial_queued_bytes(void *context, void *dial);
void pod_dial_shutdown(void *context, void *dial);
void pod_dial_pause(void *context, void *dial, bool paused);
void pod_dial_close(void *context, void *dial);

#endif
