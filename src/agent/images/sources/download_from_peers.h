/* Reads the listing and the files of a source from peers, also while they are receiving them. */
#ifndef SHOAL_AGENT_IMAGES_SOURCES_DOWNLOAD_FROM_PEERS_H
#define SHOAL_AGENT_IMAGES_SOURCES_DOWNLOAD_FROM_PEERS_H

#include "image/tree.h"
#include "src/agent/images/peer_source.h"

#define FOLLOW_HOLDERS_MAX 16
/* A transfer fails if a peer cannot be reached, or sends none of its copy, for this long. */
#define FOLLOW_STALL_MS_MAX 30000

struct follower {
    const char *image;
    /* The node that is ahead in the queue, or 0. It may change during a transfer. */
    atomic_uint_fast64_t upstream;
    atomic_bool is_upstream_receiving;
    /* Without an upstream node, these are asked for each file. */
    uint64_t holders[FOLLOW_HOLDERS_MAX];
    atomic_uint misses[FOLLOW_HOLDERS_MAX];
    size_t holders_count;
    struct peer_transfer lanes[IMAGE_TREE_LANES];
};

void follower_init(struct follower *follower, const char *image, struct jobs *jobs,
                   struct peers_progress *progress);
void follower_fini(struct follower *follower);
/* Makes one attempt. ERROR_CORRUPT means that the listing does not have this ID. */
int follower_list(struct follower *follower, const char *id, const atomic_bool *cancelled,
                  struct buf *listing, struct error *error);
/* These implement the callbacks of `struct image_tree`. */
uint64_t follower_locate(struct follower *follower, const struct image_tree_transfer *file);
int follower_read(struct follower *follower, struct image_tree_transfer *file, struct error *error);

#endif
