/* The CPU and memory of a pod's containers, which clients can resize in place (docs/adr/0239). A
 * list of sizes has the init containers first. All bodies are canonical. */
#ifndef SHOAL_MODEL_POD_SIZES_H
#define SHOAL_MODEL_POD_SIZES_H

#include <jansson.h>

#include "base/buf.h"
#include "base/container_size.h"
#include "base/pod_rules.h"

struct model_issues;

struct model_sizes {
    struct container_size items[POD_CONTAINERS_MAX];
    size_t count;
};

/* A missing request defaults to the limit. */
struct container_size model_container_size(const json_t *container);
/* Rewrites the amounts that differ. Values that the container shares with others are not changed.
 */
void model_container_set_size(json_t *container, struct container_size size);
/* Returns a container of a Pod or a pod template, or NULL. Init containers come first. */
json_t *model_sized_container(const json_t *pod, size_t index);

/* `object` is a Pod or a workload. There are no sizes if it is empty. */
void model_sizes_read(struct bytes object, struct model_sizes *ret_sizes);
bool model_sizes_equal(const struct model_sizes *a, const struct model_sizes *b);
/* Appends `object` with these sizes. */
void model_sizes_write(struct bytes object, const struct model_sizes *sizes, struct buf *ret_body);
/* Removes everything that a resize may change from a pod spec. */
void model_pod_remove_sizes(json_t *spec);

/* Like `model_check_update`, but for the subresource pods/resize. */
int model_check_resize(struct bytes before, struct bytes after, struct model_issues *issues);

#endif
