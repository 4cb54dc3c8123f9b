/* What both commands know of claims and pods. */
#ifndef SHOAL_CLI_VOLUME_H
#define SHOAL_CLI_VOLUME_H

#include <jansson.h>
#include <stdbool.h>

/* The pod has not ended, and mounts the claim. */
bool volume_is_used(const json_t *claim, const json_t *pod);

#endif
