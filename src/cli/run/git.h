/* Asks git about a repository. This is the only place where the client starts git. */
#ifndef SHOAL_CLI_RUN_GIT_H
#define SHOAL_CLI_RUN_GIT_H

#include "base/buf.h"

/* Returns true if the absolute path `directory`, which ends with "/", has an entry ".git". */
bool git_is_repository(const char *directory);

/* Runs git with the NULL-terminated `words`, and replaces `out` with its output, less a final
 * newline. Returns false if git fails or is missing.
 *
 * Git never searches for a repository, because it would take any directory with "HEAD", "objects"
 * and "refs" for one, and obey the file "config" there. It gets the ".git" in `directory` if that
 * belongs to the user. Otherwise it gets no repository, and reads only the user's configuration. */
bool git_query(const char *directory, const char *const *words, struct buf *out);

#endif
