/* Prints aligned columns like kubectl. Cells are copied and sanitized for terminals. Column widths
 * never shrink between calls to table_print(), so later rows (get -w) stay aligned. */
#ifndef SHOAL_CLI_OUTPUT_TABLE_H
#define SHOAL_CLI_OUTPUT_TABLE_H

#include "src/cli/output/output.h"

#define TABLE_COLUMNS_MAX 32

struct table_cell {
    char *text;
    enum tone tone;
};

struct table {
    char *headers[TABLE_COLUMNS_MAX];
    size_t widths[TABLE_COLUMNS_MAX];
    size_t columns_count;
    bool headers_plain;       /* Do not convert headers to uppercase. */
    bool has_whole_digests;   /* Otherwise, those of images are shortened. */
    struct table_cell *cells; /* Row-major. Printing asserts that the last row is complete. */
    size_t count, capacity;
    const char *indent; /* Prefix for each line, or NULL. */
};

#define TABLE_INIT ((struct table){.count = 0})

void table_fini(struct table *table);
/* Adds a column, which must happen before the first cell. The header is copied and printed in
 * uppercase. */
void table_column(struct table *table, const char *header);
/* Adds one column for each header in a NULL-terminated list. */
void table_columns(struct table *table, const char *const *headers);
#define TABLE_COLUMNS(table, ...) table_columns(table, (const char *const[]){__VA_ARGS__, NULL})
void table_cell(struct table *table, enum tone tone, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
bool table_is_empty(const struct table *table);
void table_print(struct table *table, const struct cli *cli, bool headers);
/* Prints the table with its headers, or `instead` as a line on `out` if it has no rows. */
void table_print_or(struct table *table, const struct cli *cli, FILE *out, const char *instead);
/* Removes all rows. */
void table_clear(struct table *table);

/* The type of a local table that is freed when it goes out of scope. */
#define table_auto_t __attribute__((cleanup(table_fini))) struct table

#endif
