/* Validates string formats: names, labels, image references and paths. */
#ifndef SHOAL_MODEL_VALIDATION_FORMATS_H
#define SHOAL_MODEL_VALIDATION_FORMATS_H

#include "model/schema/schema.h"

bool model_format_fits(enum model_format format, const char *text);
/* Returns a description of the format that follows "must be" in messages. */
const char *model_format_expected(enum model_format format);

/* Returns why `text` is not a valid image reference, or NULL if it is valid. */
const char *model_image_problem(const char *text);
/* Returns true if the image has no digest and its tag is missing or "latest". The pull policy then
 * defaults to Always. */
bool model_image_has_mutable_tag(const char *image);

/* Returns the path with a leading slash, and without empty or "." components or a trailing slash.
 * Free it with `mem_free`. */
char *model_path_clean(const char *path);

/* Returns the closest capability name for "did you mean", or NULL. */
const char *model_capability_suggest(const char *typed);

enum model_resource_kind {
    MODEL_RESOURCE_CPU,
    MODEL_RESOURCE_BYTES,
    MODEL_RESOURCE_COUNT, /* Extended resources (devices). */
};

enum model_resource_kind model_resource_kind(const char *name);

#endif
