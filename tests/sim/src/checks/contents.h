/* Invariant 180: one resourceVersion of an object has one content on all nodes, and
 * ConflictLost is reported only for the writes of users. Also the part of invariant 179 that holds
 * in every run: a reissue never undoes a write. */
#ifndef SHOAL_SIM_CONTENTS_H
#define SHOAL_SIM_CONTENTS_H

#include <jansson.h>

#include "tests/sim/src/sim_internal.h"

/* Compares the items of a list with those in `contents`, which starts as an empty JSON object, and
 * adds the new ones. `list` may be NULL. */
void contents_check_list(struct sim *sim, const json_t *list, json_t *contents);
/* Compares the objects of every kind on several nodes. The nodes must agree, because a computed
 * status can differ until then. */
void contents_check_all(struct sim *sim);
/* Compares the encoded record of an object on a node's disk with the one that replaces it. */
void contents_check_replacement(struct sim *sim, const struct sim_node *node, struct bytes before,
                                struct bytes after);
/* Examines a line of a node's log. */
void contents_check_log(struct sim *sim, const char *line);

#endif
