/* Validates string formats: names, labels, image references and paths. */
#ifndef SHOAL_SPEC_NAMES_H
#define SHOAL_SPEC_NAMES_H

#include <stdbool.h>

#include "spec/schema.h"

bool spec_format_fits(enum spec_format format, const char *text);
/* Returns a description of the format that follows "must be" in messages. */
const char *spec_format_expected(enum spec_format format);

/* Returns why `text` is not a valid image reference, or NULL if it is valid. */
const char *spec_image_problem(const char *text);
/* Returns true if the pull policy defaults to Always: the image has no digest, and no tag or the
 * tag "latest". */
bool spec_image_moves(const char *image);

/* Returns the path without empty or "." components or a trailing slash. Free it with `mem_free`. */
char *spec_path_clean(const char *path);

/* Returns the closest capability name for "did you mean", or NULL. */
const char *spec_capability_suggest(const char *typed);

enum spec_resource_kind {
    SPEC_RESOURCE_CPU,
    SPEC_RESOURCE_BYTES,
    SPEC_RESOURCE_COUNT, /* Extended resources (devices). */
};

enum spec_resource_kind spec_resource_kind(const char *name);

#endif
