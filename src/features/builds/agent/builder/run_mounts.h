/* RUN --mount: files that are visible to a step but excluded from its layer. */
#ifndef SHOAL_BUILDS_AGENT_BUILDER_RUN_MOUNTS_H
#define SHOAL_BUILDS_AGENT_BUILDER_RUN_MOUNTS_H

#include "runtime/runtime.h"
#include "src/features/builds/agent/builder/build_internal.h"

/* The volumes and mounts for a step's pod spec. */
struct mounts {
    struct runtime_volume *volumes;
    struct runtime_mount *mounts;
    size_t count;
    struct arena arena;
};

/* Prepares the files of the step's mounts. Call mounts_fini() even after a failure. */
int mounts_create(const struct build *build, const struct step *step, struct mounts *mounts,
                  struct error *error);
void mounts_fini(struct mounts *mounts);
/* Deletes the secrets and the copies of bind mounts, once the step has ended. */
void mounts_remove(const struct build *build);

#endif
