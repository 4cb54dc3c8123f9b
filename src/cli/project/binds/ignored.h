/* Tells which local files of a project Git ignores. `top` is the project's directory. Git knows
 * nothing about a path outside it, and a rule that cannot be read ignores nothing. */
#ifndef SHOAL_CLI_PROJECT_BINDS_IGNORED_H
#define SHOAL_CLI_PROJECT_BINDS_IGNORED_H

#include <stddef.h>
#include <stdint.h>

#include "src/cli/run/gitignore.h"

/* `path` is absolute and without links. `*rules` starts as NULL, and the caller frees it. */
bool ignored_has_file(const char *top, struct gitignore **rules, const char *path);

/* The files at or below a path, apart from placeholders and bytecode. */
struct ignored_files {
    size_t count;    /* Of those that Git ignores. */
    uint64_t digest; /* Of their names and contents, which may be secret. Do not store it. */
    bool has_others;
};

struct ignored_files ignored_survey(const char *top, const char *source);

#endif
