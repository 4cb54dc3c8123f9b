/* Glob matching for COPY sources and .dockerignore. */
#ifndef SHOAL_DOCKERFILE_IGNORE_H
#define SHOAL_DOCKERFILE_IGNORE_H

#include <stddef.h>

#include "base/arena.h"
#include "base/error.h"

#define DOCKERFILE_PATTERNS_MAX 4096

/* Returns true if `pattern` matches all of `text`. Supports `*` and `?` (neither matches '/'),
 * [a-z], [^a-z], backslash escapes, and `**` for any number of directories. Takes at most quadratic
 * time. */
bool dockerfile_matches(const char *pattern, const char *text);
/* Like dockerfile_matches(), but treats '/' as an ordinary character. */
bool dockerfile_matches_text(const char *pattern, const char *text, size_t size_bytes);
/* Returns true if `text` contains a wildcard that is not escaped. */
bool dockerfile_is_pattern(const char *text);
/* Normalizes a path or pattern without reading the file system: "./a//b/../c/" becomes "a/c".
 * `ret_path` needs `size_bytes` + 1 bytes. A ".." at the root is dropped, and makes the function
 * return false. */
bool dockerfile_clean_path(const char *path, size_t size_bytes, char *ret_path);

struct dockerfile_ignore {
    const char **patterns; /* Normalized. Exceptions start with '!'. */
    size_t count;
    bool has_exceptions;
};

/* Parses a .dockerignore file. Fails with ERROR_LIMIT if it is too large. */
int dockerfile_ignore_parse(const char *text, size_t size_bytes, struct arena *arena,
                            struct dockerfile_ignore *ret_ignore, struct error *error);
/* Returns true if the relative `path` is ignored. The last pattern that matches it or a parent
 * directory wins. */
bool dockerfile_ignores(const struct dockerfile_ignore *ignore, const char *path);
/* Returns false if no exception can match anything below the relative `directory`. */
bool dockerfile_may_except_below(const struct dockerfile_ignore *ignore, const char *directory);

#endif
