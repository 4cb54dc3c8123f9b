/* Downloads one blob from several peers at once. The blob is divided into stripes, and each peer
 * sends every Nth stripe in one response. The stripes are read in order, while the buffers of the
 * other connections fill, so the transfer is N times as fast as the slowest peer. */
#ifndef SHOAL_AGENT_IMAGES_STRIPED_DOWNLOAD_H
#define SHOAL_AGENT_IMAGES_STRIPED_DOWNLOAD_H

#include "http/client.h"
#include "image/source.h"
#include "src/agent/jobs.h"

/* Four peers are faster than the receiver can unpack, unless their links are very slow. */
#define STRIPES_PEERS_MAX 4

struct stripes {
    /* Set by the caller. */
    struct jobs *jobs;
    const atomic_bool *cancelled;
    const char *digest;
    uint64_t size_bytes, offset_bytes;
    /* The peers in use, and the part of each response that was read ahead. */
    struct stripes_lane {
        uint64_t node;
        struct http_exchange *exchange;
        struct bytes unread;
    } lanes[STRIPES_PEERS_MAX];
    size_t lanes_count;
};

/* Requests the rest of the blob from those of the first `nodes` that have all of it. Returns false
 * if the rest is small, or fewer than two peers can send it. Call it from a job's thread. */
bool stripes_open(struct stripes *stripes, const uint64_t *nodes, size_t nodes_count);
/* Passes the rest of the blob to `sink`, and closes the connections. After a failure, `ret_node` is
 * the peer that failed, or 0 if the sink rejected the data. */
int stripes_copy(struct stripes *stripes, const struct image_sink *sink, uint64_t *ret_node,
                 struct error *error);

#endif
