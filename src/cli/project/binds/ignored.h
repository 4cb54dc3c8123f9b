/* Tells which local files of a project Git ignores. `top` is the project's directory. Git knows
 * nothing about a path outside it, and a rule that cannot be read ignores nothing. */
#ifndef SHOAL_CLI_PROJECT_BINDS_IGNORED_H
#define SHOAL_CLI_PROJECT_BINDS_IGNORED_H

#include "src/cli/run/gitignore.h"

/* `path` is absolute and without links. `*rules` starts as NULL, and the caller frees it. */
bool ignored_has_file(const char *top, struct gitignore **rules, const char *path);
/* Returns true if Git ignores the file `source`, or all files below that directory apart from
 * placeholders and bytecode. There must be at least one. */
bool ignored_has_all(const char *top, const char *source);

#endif
