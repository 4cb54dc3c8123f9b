/* A list of problems grouped by cause and hint, so that a workload's pods take one entry. */
#ifndef SHOAL_CLI_STATUS_PROBLEMS_H
#define SHOAL_CLI_STATUS_PROBLEMS_H

#include <jansson.h>
#include <stddef.h>

#include "base/buf.h"
#include "src/cli/cli_internal.h"

#define PROBLEMS_MAX 20 /* Maximum problems listed. Any others are only counted. */

struct problem {
    struct buf cause, hint;
    struct buf subjects; /* Such as "pod/a on m1, pod/b on m2". */
    json_t *objects;     /* The same subjects as {"label", "kind", "namespace", "name"}. */
    size_t subjects_count;
};

struct problems {
    struct problem items[PROBLEMS_MAX];
    size_t count;
    size_t more_count;
};

/* Adds one of the `details` of a problem (docs/reference/problems.md). */
void problems_add(struct problems *problems, const json_t *detail);
void problems_print(const struct problems *problems, const struct cli *cli);
/* Returns a new array of {"subjects", "objects", "count", "cause", "hint"}. */
json_t *problems_json(const struct problems *problems);
void problems_fini(struct problems *problems);

#endif
