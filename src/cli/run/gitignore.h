/* Decides which files of a directory Git ignores (gitignore(5)). It needs neither a repository nor
 * the program git. If there are both, git supplies the tracked files and its configuration. */
#ifndef SHOAL_CLI_RUN_GITIGNORE_H
#define SHOAL_CLI_RUN_GITIGNORE_H

#include "base/error.h"

struct gitignore;

/* `root` is an absolute path without links. It is not ignored itself, but the rules of its parent
 * directories in the repository apply below it. Returns NULL if one of them cannot be read. */
struct gitignore *gitignore_new(const char *root, struct error *error);
void gitignore_free(struct gitignore *ignore); /* Accepts NULL. */

/* Exempts a normalized path, relative to the root, and everything below it. */
void gitignore_include(struct gitignore *ignore, const char *path);
/* Returns 1 if the relative `path` is ignored with all that is below it, 0 if not, or -1. Call it
 * in the order of a depth-first walk, which does not enter ignored directories. */
int gitignore_check(struct gitignore *ignore, const char *path, bool is_directory,
                    struct error *error);
/* Returns the same for a file, in any order. */
int gitignore_check_file(struct gitignore *ignore, const char *path, struct error *error);

#endif
