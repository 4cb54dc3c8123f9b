/* What a container's processes may do: their capabilities, and the filter of their system calls. */
#ifndef SHOAL_RUNTIME_FILTER_H
#define SHOAL_RUNTIME_FILTER_H

#include "runtime_internal.h"

enum filter_use {
    FILTER_START, /* of the container: a profile of the machine's own is read anew */
    FILTER_ENTER, /* of a program in it, which gets what the container has */
    FILTER_COPY,  /* of a process of ours in it, which such a profile need not let do its work */
};

struct filter {
    uint64_t caps_mask;
    const uint8_t *bpf; /* NULL: unconfined */
    size_t bpf_bytes;
    bool bpf_last; /* as in a launch */
    struct buf own;
};

/* On the worker thread. The program lives until the next call, or until filter_fini. */
int filter_choose(const struct pod_life *pod, const struct runtime_container *container,
                  enum filter_use use, struct filter *ret_filter, struct error *error);
void filter_fini(struct filter *filter); /* also after a failure */

#endif
