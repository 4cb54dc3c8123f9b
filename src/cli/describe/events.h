/* The Events section of `describe`, which includes the events of a workload's pods. */
#ifndef SHOAL_CLI_DESCRIBE_EVENTS_H
#define SHOAL_CLI_DESCRIBE_EVENTS_H

#include "model/kind.h"
#include "src/cli/describe/describe.h"

/* Prints a table of the object's newest events, or "<none>". */
int events_describe(const struct describe *describe, const struct model_kind_info *kind,
                    const json_t *object, struct error *error);

#endif
