/* Expands variables and removes quotes in Dockerfile words. */
#ifndef SHOAL_DOCKERFILE_EXPAND_H
#define SHOAL_DOCKERFILE_EXPAND_H

#include "base/buf.h"
#include "base/error.h"

/* Returns a variable's value, or NULL if it is unset. The value must outlive the expansion, whereas
 * `name` is valid only during the call. */
typedef const char *dockerfile_lookup(void *context, const char *name);

struct dockerfile_values {
    dockerfile_lookup *lookup;
    void *context;
    char escape;
};

/* Appends `word` with quotes removed and variables expanded. Supports $name, ${name},
 * ${name:-word}, ${name:+word} and ${name:?message}, their forms without ":" (where an empty value
 * counts as set), ${name#pattern} with ##, % and %%, and ${name/pattern/word} with //. Fails with
 * ERROR_INVALID (unterminated syntax or a required variable is unset) or ERROR_LIMIT (too long or
 * too deep). */
int dockerfile_expand(const char *word, const struct dockerfile_values *values, struct buf *out,
                      struct error *error);
/* Expands the variables in a heredoc, where quotes are literal and a backslash escapes the next
 * character. */
int dockerfile_expand_heredoc(const char *text, const struct dockerfile_values *values,
                              struct buf *out, struct error *error);

#endif
