/* Writes the pending Pods of a list directly as text. A queue of Pods usually has one spec, so they
 * share everything after their metadata. The view builds that part once, as the *pattern*. */
#ifndef SHOAL_API_PODS_POD_TEXT_H
#define SHOAL_API_PODS_POD_TEXT_H

#include "kinds/kinds.h"

/* Returns the text of `pods_present_unassigned` as a JSON string, or NULL if the Pod must be
 * rendered as a tree. */
json_t *pod_text_of_pending(struct api *api, const struct list_cursor *cursor,
                            const struct store_object *object);

#endif
