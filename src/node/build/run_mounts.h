/* RUN --mount: directories that are visible to a step but excluded from its layer. */
#ifndef SHOAL_BUILD_RUN_MOUNTS_H
#define SHOAL_BUILD_RUN_MOUNTS_H

#include "build_internal.h"
#include "runtime/runtime.h"

/* The volumes and mounts for a step's pod spec. */
struct mounts {
    struct runtime_volume *volumes;
    struct runtime_mount *mounts;
    char **names, **paths;
    size_t count;
};

/* Builds the mounts from `wanted`, which must outlive them, and creates new cache directories. Call
 * mounts_fini() even after a failure. */
int mounts_create(const struct build *build, const json_t *wanted, struct mounts *mounts,
                  struct error *error);
void mounts_fini(struct mounts *mounts);

#endif
