/* Finds a pod template in a document that is being validated or edited. */
#ifndef SHOAL_MODEL_DECODE_TEMPLATE_TREE_H
#define SHOAL_MODEL_DECODE_TEMPLATE_TREE_H

#include "model/decode/workload.h"

/* Returns the pod template within `root`, or NULL if the kind has none. */
static inline json_t *model_pod_template(const struct model_kind_info *info, json_t *root)
{
    if (info->pod_keys == NULL)
        return NULL;
    for (const char *const *key = info->pod_keys; *key != NULL; key++)
        root = json_object_get(root, *key);
    return root;
}

#endif
