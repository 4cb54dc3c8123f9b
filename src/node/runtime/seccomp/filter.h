/* Selects the capabilities and seccomp filter for a container's processes. */
#ifndef SHOAL_RUNTIME_SECCOMP_FILTER_H
#define SHOAL_RUNTIME_SECCOMP_FILTER_H

#include "src/node/runtime/runtime_internal.h"

enum filter_use {
    FILTER_START, /* For a container start: reload any Localhost profile. */
    FILTER_ENTER, /* For an exec: reuse the running container's filter. */
    FILTER_COPY,  /* For a file copy: ignore any Localhost profile, which could block it. */
};

struct filter {
    uint64_t caps_mask;
    const uint8_t *bpf; /* NULL if unconfined. */
    size_t bpf_bytes;
    bool bpf_last; /* See `struct launch_container`. */
    struct buf own;
};

/* Selects the container's seccomp filter. Its BPF program is valid until the next call or
 * filter_fini(). Call it from a job of `runtime.worker` for FILTER_START, and otherwise from one
 * of `runtime.execs`. */
int filter_choose(const struct managed_pod *pod, const struct runtime_container *container,
                  enum filter_use use, struct filter *ret_filter, struct error *error);
void filter_fini(struct filter *filter); /* Call even after a failure. */

#endif
