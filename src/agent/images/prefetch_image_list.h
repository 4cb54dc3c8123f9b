/* Lists the images that this node would need if it took over the pods of a failed node. */
#ifndef SHOAL_AGENT_IMAGES_PREFETCH_IMAGE_LIST_H
#define SHOAL_AGENT_IMAGES_PREFETCH_IMAGE_LIST_H

#include "shoal/successors.h"
#include "src/agent/images/fetch.h"
#include "src/agent/images/prefetch_disk_budget.h"

/* A zeroed struct is an empty list. */
struct prefetch_list {
    struct prefetch_image *images;
    size_t count, capacity;
    struct core_slot_cursor cursor;
};

void prefetch_list_fini(struct prefetch_list *list);
/* Examines the next slots of the cluster. Returns true when it has examined the last one, and has
 * updated the ranks and dropped the expired images. Moves the images in memory. */
bool prefetch_list_scan(struct agent *agent, struct prefetch_list *list);

/* Returns true unless the image's workload was deleted since the last scan. */
bool prefetch_image_has_workload(const struct agent *agent, const struct prefetch_image *image);
/* Builds the request that fetches the image. It borrows the image's strings. */
void prefetch_image_request(struct agent *agent, const struct prefetch_image *image,
                            struct fetch_request *ret_request);
/* Updates the image's state from the image store. */
void prefetch_image_refresh(struct agent *agent, struct prefetch_image *image);

#endif
