/* Helpers shared by the instruction handlers. Strings that they return are in the plan's arena. */
#ifndef SHOAL_BUILDS_AGENT_BUILDER_INSTRUCTIONS_H
#define SHOAL_BUILDS_AGENT_BUILDER_INSTRUCTIONS_H

#include "src/features/builds/agent/builder/build_internal.h"

typedef int apply_verb(struct applier *applier, const struct dockerfile_instruction *instruction,
                       struct step *step, struct error *error);
apply_verb apply_copy, apply_mounts, apply_run, apply_workdir;

/* Returns the instruction's argv. A shell-form `command` is wrapped in the current SHELL. */
json_t *apply_command_of(struct applier *applier, const struct dockerfile_instruction *instruction,
                         const char *command);
/* Resolves `path` against the current WORKDIR and removes "." and "..". */
int apply_absolute_path(struct applier *applier, const char *path, const char **ret_path,
                        struct error *error);
/* Resolves the stage or image that an instruction reads from. */
int apply_origin(struct applier *applier, const char *name, const struct tree **ret_origin,
                 struct error *error);

#endif
