/* Table columns of a kind, as in Kubernetes, filled from the API object. `shoal get` prints them,
 * and the API serves them as a Table (meta.k8s.io/v1). The leading "Name" column is implicit. */
#ifndef SHOAL_MODEL_TABLE_COLUMN_H
#define SHOAL_MODEL_TABLE_COLUMN_H

#include <jansson.h>

#include "base/buf.h"
#include "base/time.h"
#include "model/table/tone.h"

struct model_cell {
    struct buf text; /* "" is shown as "<none>". */
    enum tone tone;
    wall_ms_t now_wall_ms; /* The time at which ages are shown. `model_column_fill` sets it. */
};

struct model_column {
    const char *name; /* "Up-to-date" */
    /* An OpenAPI type: "string", "date", "integer" or "boolean". Where the cells of a Kubernetes
     * Table do not have the declared type, theirs follows a slash, as in "string/integer". In a
     * "string/blank" column, a Table leaves empty cells empty. */
    const char *type;
    bool wide; /* Shown only with -o wide (priority 1 in Kubernetes). */
    /* Appends to the cell. `object` may lack any field. */
    void (*fill)(const json_t *object, struct model_cell *cell);
    const char *path; /* The field to show if `fill` is NULL, such as "spec.type". */
};

/* Clears and fills the cell. An empty value becomes "<none>". */
void model_column_fill(const struct model_column *column, const json_t *object,
                       wall_ms_t now_wall_ms, struct model_cell *cell);

#endif
