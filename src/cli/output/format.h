/* JSONPath-based output: `-o jsonpath=`, `-o custom-columns=` and `--sort-by`. */
#ifndef SHOAL_CLI_OUTPUT_FORMAT_H
#define SHOAL_CLI_OUTPUT_FORMAT_H

#include "model/encoding/jsonpath.h"
#include "src/cli/output/table.h"

struct format_column {
    char *title;
    struct jsonpath *path;
};

/* A zeroed struct selects the kind's default output. */
struct format {
    struct jsonpath *template; /* From jsonpath=, or NULL. */
    struct format_column columns[TABLE_COLUMNS_MAX];
    size_t columns_count;
    struct jsonpath *sort; /* The --sort-by path; NULL sorts by name. */
};

/* Parses the values of -o and --sort-by, either of which may be NULL. Call format_fini() even after
 * a failure. */
int format_parse(const char *output, const char *sort_by, struct format *ret_format,
                 struct error *error);
void format_fini(struct format *format);

/* Returns true if the objects must be printed with format_print(). */
bool format_is_custom(const struct format *format);
/* Prints `json`, an object or a List, in the custom format. */
void format_print(const struct format *format, const struct cli *cli, json_t *json, bool headers);
/* Sorts by the --sort-by field: numbers numerically, strings in natural order, and objects without
 * the field first. */
void format_sort(const struct format *format, json_t *objects);

#endif
