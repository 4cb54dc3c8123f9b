/* The ID of one run of a container, as it appears in a pod's status and in the names of log files.
 */
#ifndef SHOAL_BASE_STATUS_CONTAINER_ID_H
#define SHOAL_BASE_STATUS_CONTAINER_ID_H

#include <inttypes.h>
#include <stdio.h>

#include "base/buf.h"
#include "base/hash.h"

#define CONTAINER_ID_CHARS 64

/* `pod_id` is the pod's ID as two big-endian halves. `run` counts from 0. */
static inline void container_id_format(const uint64_t pod_id[static 2], struct bytes name,
                                       uint32_t run, char text[static CONTAINER_ID_CHARS + 1])
{
    /* The hash comes first, because tools abbreviate IDs. */
    snprintf(text, CONTAINER_ID_CHARS + 1, "%016" PRIx64 "%016" PRIx64 "%016" PRIx64 "%016" PRIx32,
             hash64(name.data, name.size_bytes, (pod_id[0] ^ pod_id[1]) + run), pod_id[0],
             pod_id[1], run);
}

#endif
