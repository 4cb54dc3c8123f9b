/* Prints a Queue (docs/reference/problems.md#the-queue). Prints nothing if it is empty or NULL. */
#ifndef SHOAL_CLI_STATUS_QUEUE_H
#define SHOAL_CLI_STATUS_QUEUE_H

#include <jansson.h>

#include "src/cli/output/output.h"

/* Prints the first entries and the reservations. */
void queue_show(struct cli *cli, const json_t *queue);
/* Prints the position of the first entry, and the reservations. */
void queue_show_position(struct cli *cli, const json_t *queue);

#endif
