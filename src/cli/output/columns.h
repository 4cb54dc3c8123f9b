/* The table columns that `get` prints for each kind, matching kubectl's. */
#ifndef SHOAL_CLI_OUTPUT_COLUMNS_H
#define SHOAL_CLI_OUTPUT_COLUMNS_H

#include <jansson.h>

#include "base/time.h"
#include "model/kind.h"
#include "src/cli/output/table.h"

#define COLUMNS_CELLS "shoal"

struct columns {
    const struct model_kind_info *kind;
    bool namespaces; /* Add a NAMESPACE column (-A). */
    bool wide;
    bool labels;               /* Add a LABELS column at the end. */
    const char *label_columns; /* Label keys to show as columns ("app,tier"), or NULL. */
    bool kinds;                /* Print names as "pod/x", for output with several kinds. */
    wall_ms_t now_wall_ms;
    /* The columnDefinitions of the agent's Table, or NULL for the kind's own columns. Each object
     * then has its row's cells in COLUMNS_CELLS. */
    const json_t *definitions;
};

void columns_begin(const struct columns *columns, struct table *table);
void columns_row(const struct columns *columns, const json_t *object, struct table *table);

#endif
