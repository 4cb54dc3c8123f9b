/* Converts resource limits to cgroup file values. Performs no I/O. */
#ifndef SHOAL_RUNTIME_CGROUP_LIMITS_H
#define SHOAL_RUNTIME_CGROUP_LIMITS_H

#include <stddef.h>
#include <stdint.h>

#include "runtime/pod.h"

#define LIMIT_VALUES_MAX     8
#define LIMIT_TEXT_BYTES_MAX (512 + RUNTIME_DEVICES_MAX * 32) /* One line per device. */

struct limit_value {
    const char *controller;
    const char *file;
    char text[LIMIT_TEXT_BYTES_MAX]; /* Each line is written to the file separately. */
    uint32_t is_optional : 1;        /* The kernel may lack this file. */
    uint32_t is_limit : 1;           /* The user set this limit, so its controller is required. */
};

/* Convert a container's limits for cgroup v1 or v2. Return the number of values, at most
 * LIMIT_VALUES_MAX, which must be written in order. */
size_t limits_v1(const struct runtime_container *container, struct limit_value *ret_values);
size_t limits_v2(const struct runtime_container *container, struct limit_value *ret_values);
/* Converts only the CPU and memory limits, for a cgroup that already exists. That is either a
 * container's cgroup, whose earlier limits are replaced, or a pod's, whose limits never change.
 * Returns the number of values, which must be written in order. */
size_t limits_of_size(const struct runtime_resources *resources, bool is_v2, bool is_container,
                      struct limit_value *ret_values);

#endif
