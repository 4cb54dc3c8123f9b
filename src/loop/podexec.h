/* Exec, attach and port forwarding for pods. Implements `struct api_host` on top of the runtime. */
#ifndef SHOAL_LOOP_PODEXEC_H
#define SHOAL_LOOP_PODEXEC_H

#include "api/api.h"

int podexec_open(void *context, const uint8_t pod_uid[static 16],
                 const struct api_exec_options *options, const struct api_exec_callbacks *callbacks,
                 void **ret_exec, struct error *error);
void podexec_write(void *context, void *exec, struct bytes data);
size_t podexec_queued_bytes(void *context, void *exec);
void podexec_end_input(void *context, void *exec);
void podexec_pause(void *context, void *exec, bool paused);
void podexec_resize(void *context, void *exec, uint16_t rows, uint16_t columns);
void podexec_close(void *context, void *exec);

int poddial_open(void *context, const uint8_t pod_uid[static 16], uint16_t port,
                 const struct api_dial_callbacks *callbacks, void **ret_dial, struct error *error);
void poddial_write(void *context, void *dial, struct bytes data);
size_t poddial_queued_bytes(void *context, void *dial);
void poddial_shutdown(void *context, void *dial);
void poddial_pause(void *context, void *dial, bool paused);
void poddial_close(void *context, void *dial);

#endif
