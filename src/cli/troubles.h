/* A list of problems grouped by cause, so that ten pods that fail the same way take one line. */
#ifndef SHOAL_CLI_TROUBLES_H
#define SHOAL_CLI_TROUBLES_H

#include <jansson.h>
#include <stddef.h>

#include "base/buf.h"
#include "cli_internal.h"

#define TROUBLES_MAX 20 /* Further problems are only counted. */

struct trouble {
    struct buf cause;
    struct buf subjects; /* Such as "pod/a on m1, pod/b on m2". */
    size_t subjects_count;
};

struct troubles {
    struct trouble items[TROUBLES_MAX];
    size_t count; /* Items are in insertion order. */
    size_t more_count;
};

/* Records that `subject` is affected by `cause`. */
void troubles_add(struct troubles *troubles, const char *subject, const char *cause);
void troubles_print(const struct troubles *troubles, const struct cli *cli);
/* Returns a new array of {"subjects", "count", "cause"}. */
json_t *troubles_json(const struct troubles *troubles);
void troubles_fini(struct troubles *troubles);

#endif
