/* Writes the pods of a list directly as text. The replicas of a workload differ only in a few
 * values, such as names, addresses and times. So one pod is rendered as a tree into a *pattern*,
 * which is its text with holes for those values, and the other pods fill the holes.
 * Pending Pod objects with the same spec similarly share everything after their metadata. */
#ifndef SHOAL_API_PODS_POD_TEXT_H
#define SHOAL_API_PODS_POD_TEXT_H

#include "kinds/kinds.h"

/* The state of one list. A zeroed struct is ready for use. */
struct pod_texts {
    /* A shape is an encoded assignment without the values that fill the holes. */
    struct buf shape, previous_shape, pattern_shape;
    struct buf pattern; /* Empty if pods of `pattern_shape` differ in more than the holes. */
    struct buf text;
};

/* Returns the text of `pods_present` as a JSON string, or NULL if the pod must be rendered as a
 * tree. */
json_t *pod_texts_render(struct pod_texts *texts, struct api *api, const struct list_cursor *cursor,
                         const struct wire_assignment *assignment, const char *namespace_name);
/* Returns the text of `pods_present_unassigned` as a JSON string, or NULL if the Pod must be
 * rendered as a tree. */
json_t *pod_texts_render_pending(struct pod_texts *texts, struct api *api,
                                 const struct list_cursor *cursor,
                                 const struct core_object *object);
/* Frees the buffers, and leaves `texts` ready for use. */
void pod_texts_fini(struct pod_texts *texts);

#endif
