/* From a pod's description to what the keeper is told. Reads only what never changes: fine on
 * either thread. */
#ifndef SHOAL_RUNTIME_LAUNCH_BUILD_H
#define SHOAL_RUNTIME_LAUNCH_BUILD_H

#include "../keeper/proto.h"
#include "../launch/launch.h"
#include "filter.h"
#include "runtime_internal.h"

void launch_build_pod(const struct pod_life *pod, struct arena *arena,
                      struct launch_pod *ret_launch);

/* On the worker thread. */
void launch_build_container(const struct pod_life *pod, size_t index, uint32_t attempt,
                            const struct filter *filter, struct arena *arena,
                            struct launch_container *ret_launch);

/* Replaces RUNTIME_ENV_POD_IP in the container's environment and argv. On the worker thread. */
void launch_build_texts(const struct pod_life *pod, struct arena *arena,
                        struct runtime_container *container);

/* Leaves the profile out, which the filter has been made of: a keeper of an earlier version knows
 * no such ones. */
void launch_build_seccomp(struct runtime_container *container);

/* What one start may take up in a message to the keeper; texts grow when the address gets in. */
#define LAUNCH_BYTES_MAX (KEEPER_FRAME_BYTES_MAX - 4096)
/* ERROR_LIMIT when the encoded launch did not fit. */
int launch_check_size(const struct buf *launch, struct error *error);

/* The hostname that the pod has. */
const char *launch_hostname(const struct pod_life *pod, struct arena *arena);

#endif
