/* Helpers shared by the instruction handlers. */
#ifndef SHOAL_BUILD_APPLY_H
#define SHOAL_BUILD_APPLY_H

#include "build_internal.h"

typedef int apply_verb(struct applier *applier, const struct dockerfile_instruction *instruction,
                       struct step *step, struct error *error);
apply_verb apply_copy, apply_run, apply_workdir;

/* Returns the instruction's argv, wrapping a shell-form command in the current SHELL. */
json_t *apply_command_of(struct applier *applier, const struct dockerfile_instruction *instruction);
/* Resolves `path` against `directory` and removes "." and "..". The caller frees the result. */
char *apply_join_path(const char *directory, const char *path);
/* Returns the current WORKDIR. */
const char *apply_directory_of(struct applier *applier);
/* Expands the instruction's only word. An empty result is an error. */
int apply_expand_text(struct applier *applier, const struct dockerfile_instruction *instruction,
                      char **ret_text, struct error *error);

#endif
