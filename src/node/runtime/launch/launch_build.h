/* Builds the shim's launch specs from a pod spec. Functions read only immutable data and may run on
 * either thread, unless noted. */
#ifndef SHOAL_RUNTIME_LAUNCH_BUILD_H
#define SHOAL_RUNTIME_LAUNCH_BUILD_H

#include "src/node/runtime/launch/launch.h"
#include "src/node/runtime/runtime_internal.h"
#include "src/node/runtime/seccomp/filter.h"
#include "src/node/runtime/shim/protocol.h"

void launch_build_pod(const struct managed_pod *pod, struct arena *arena,
                      struct launch_pod *ret_launch);

/* Worker thread only. */
void launch_build_container(const struct managed_pod *pod,
                            const struct runtime_container *container, uint32_t attempt,
                            const struct filter *filter, struct arena *arena,
                            struct launch_container *ret_launch);

/* Substitutes the pod IP for RUNTIME_ENV_POD_IP in the environment and argv. Worker thread only. */
void launch_substitute_pod_ip(const struct managed_pod *pod, struct arena *arena,
                              struct runtime_container *container);

/* Sets TERM=xterm unless the container defines TERM. */
void launch_add_term(struct arena *arena, struct runtime_container *container);

/* Removes the Localhost profile from the spec, because it is already compiled. */
void launch_clear_seccomp(struct runtime_container *container);

/* Maximum size of an encoded launch spec, after the pod IP is substituted. */
#define LAUNCH_BYTES_MAX (SHIM_FRAME_BYTES_MAX - 4096)
/* Fails with ERROR_LIMIT if the encoded launch spec overflowed. */
int launch_check_size(const struct buf *launch, struct error *error);

const char *launch_hostname(const struct managed_pod *pod, struct arena *arena);

#endif
