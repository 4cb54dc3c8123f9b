/* Chooses the next image to prefetch or to remove, within the disk budget. Performs no I/O.
 *
 * Each namespace that has images to prefetch is entitled to an equal share of the space. It may use
 * more while that space is free. Within a namespace, images with a lower rank come first. */
#ifndef SHOAL_AGENT_IMAGES_PREFETCH_DISK_BUDGET_H
#define SHOAL_AGENT_IMAGES_PREFETCH_DISK_BUDGET_H

#include <stddef.h>
#include <stdint.h>

#include "base/time.h"
#include "image/reference.h"

/* The rank of an image that this node no longer expects to need. */
#define PREFETCH_RANK_NONE UINT32_MAX

enum prefetch_state {
    PREFETCH_MISSING,
    PREFETCH_STORED,
    PREFETCH_IN_USE, /* The node has the image for another reason, so it is outside the budget. */
};

/* An image that one namespace would need on this node after a failover. */
struct prefetch_image {
    char *name;                          /* As in the pod spec. */
    char digest[IMAGE_DIGEST_BYTES_MAX]; /* The image that the pod runs; "" for an image volume. */
    char *secrets;                       /* See pull_secrets.h. */
    char *workload_key;                  /* One of the workloads that use the image. */
    uint64_t tenant;                     /* The `share_tenant` of the namespace. */
    uint32_t rank;                       /* This node's best position among the successors. */
    uint32_t next_rank;                  /* The same, in the scan that is in progress. */
    boot_ms_t wanted_boot_ms;            /* When a scan last found the image. */
    enum prefetch_state state;
    char manifest_digest[IMAGE_DIGEST_BYTES_MAX]; /* Set unless the image is missing. */
    uint64_t size_bytes; /* Disk space. For a missing image it is an estimate, or 0 at first. */
    unsigned attempts_count;
    boot_ms_t retry_boot_ms;
};

struct prefetch_space {
    uint64_t used_bytes;
    uint64_t room_bytes; /* The space left for further images. */
    bool is_exceeded;    /* The images must give back space. */
};

/* At most one field is not NULL. */
struct prefetch_step {
    struct prefetch_image *fetch, *remove;
};

/* O(count^2). */
struct prefetch_step prefetch_plan(struct prefetch_image *images, size_t count,
                                   struct prefetch_space space, boot_ms_t now_boot_ms);

#endif
