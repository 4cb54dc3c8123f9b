/* The part of a container's resources that an in-place resize can change (docs/adr/0239). */
#ifndef SHOAL_BASE_CONTAINER_SIZE_H
#define SHOAL_BASE_CONTAINER_SIZE_H

#include <stdint.h>

#include "base/minmax.h"

/* An amount is 0 if it is not set. */
struct container_size {
    uint64_t cpu_request_milli, cpu_limit_milli;
    uint64_t memory_request_bytes, memory_limit_bytes;
};

/* Converts between structs that have the four members above, such as a wire message's. */
#define CONTAINER_SIZE_AS(type, from)                                                              \
    ((type){.cpu_request_milli = (from).cpu_request_milli,                                         \
            .cpu_limit_milli = (from).cpu_limit_milli,                                             \
            .memory_request_bytes = (from).memory_request_bytes,                                   \
            .memory_limit_bytes = (from).memory_limit_bytes})
#define CONTAINER_SIZE_OF(from) CONTAINER_SIZE_AS(struct container_size, from)

static inline bool container_size_same_cpu(struct container_size a, struct container_size b)
{
    return a.cpu_request_milli == b.cpu_request_milli && a.cpu_limit_milli == b.cpu_limit_milli;
}

static inline bool container_size_same_memory(struct container_size a, struct container_size b)
{
    return a.memory_request_bytes == b.memory_request_bytes &&
           a.memory_limit_bytes == b.memory_limit_bytes;
}

static inline bool container_size_equal(struct container_size a, struct container_size b)
{
    return container_size_same_cpu(a, b) && container_size_same_memory(a, b);
}

static inline struct container_size container_size_max(struct container_size a,
                                                       struct container_size b)
{
    return (struct container_size){
        .cpu_request_milli = max_u64(a.cpu_request_milli, b.cpu_request_milli),
        .cpu_limit_milli = max_u64(a.cpu_limit_milli, b.cpu_limit_milli),
        .memory_request_bytes = max_u64(a.memory_request_bytes, b.memory_request_bytes),
        .memory_limit_bytes = max_u64(a.memory_limit_bytes, b.memory_limit_bytes)};
}

#endif
