/* The state of writes/, which `struct core` embeds. */
#ifndef SHOAL_STEP_WRITES_STATE_H
#define SHOAL_STEP_WRITES_STATE_H

#include "controllers/control.h"
#include "shoal/core.h"

struct pending_reply {
    uint64_t request;
    uint64_t sequence;    /* The last write that the reply depends on. */
    struct bytes payload; /* Owned. */
};

/* A controller's request (writes/controller_requests.c). */
struct submission {
    uint64_t id;                    /* 0 until it is sent. */
    struct control_request request; /* Its key and body point into `data`. */
    struct buf data;
};
struct submissions {
    struct submission *items; /* At most one for each task of a controller. */
    size_t count, capacity;
    uint64_t sent_count;
};

#endif
