/* Line-based diff in unified format, like `diff -u`. */
#ifndef SHOAL_CLI_OUTPUT_LINE_DIFF_H
#define SHOAL_CLI_OUTPUT_LINE_DIFF_H

#include "src/cli/output/output.h"

/* Prints the hunks with three lines of context under `--- BEFORE` and `+++ AFTER` headings. Returns
 * false and prints nothing if the inputs are equal. The cost is quadratic in the size of the
 * changed region; above a limit, the whole region is shown as replaced. */
bool linediff_print(const struct cli *cli, const char *before_title, const char *before,
                    const char *after_title, const char *after);

#endif
