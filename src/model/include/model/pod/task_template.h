/* The templates that Swarm expands in the variables and the host name of a service, such as
 * "db-{{.Task.Slot}}". Any other text in braces is left for the program, as in Docker Compose. */
#ifndef SHOAL_MODEL_POD_TASK_TEMPLATE_H
#define SHOAL_MODEL_POD_TASK_TEMPLATE_H

#include "base/buf.h"

enum model_task_field {
    MODEL_TASK_SERVICE_ID,
    MODEL_TASK_SERVICE_NAME,
    MODEL_TASK_NODE_NAME, /* Also stands for the node's ID. */
    MODEL_TASK_ID,
    MODEL_TASK_NAME,
    MODEL_TASK_SLOT,
    MODEL_TASK_FIELDS_COUNT,
};

struct model_task {
    const char *values[MODEL_TASK_FIELDS_COUNT];
};

enum model_template_use {
    MODEL_TEMPLATE_NONE,
    MODEL_TEMPLATE_SUPPORTED,
    MODEL_TEMPLATE_UNSUPPORTED, /* It uses a field of Swarm's in another way, as in a pipeline. */
};

enum model_template_use model_template_classify(const char *text);
/* Appends `text` with the supported placeholders replaced. */
void model_template_expand(const char *text, const struct model_task *task, struct buf *out);

#endif
