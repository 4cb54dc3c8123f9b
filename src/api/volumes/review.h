/* Internal interface of the background work described in api/volumes.h. */
#ifndef SHOAL_API_VOLUMES_REVIEW_H
#define SHOAL_API_VOLUMES_REVIEW_H

#include "api/volumes.h"

struct volumes_review;

struct volumes_review *volumes_review_new(struct api *api);
void volumes_review_free(struct volumes_review *review);
/* Records that a client is still working on a move to this node. */
void volumes_review_renew(struct volumes_review *review);
/* Schedules a check if the changed object is a VolumeBinding. */
void volumes_review_changed(struct volumes_review *review, struct bytes key);
boot_ms_t volumes_review_deadline(const struct volumes_review *review);
void volumes_review_tick(struct volumes_review *review);

#endif
