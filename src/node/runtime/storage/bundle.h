/* The OCI bundle of a container that has hooks: a directory whose config.json tells them where the
 * root file system is. It lasts as long as the pod. These functions run on the worker thread. */
#ifndef SHOAL_RUNTIME_STORAGE_BUNDLE_H
#define SHOAL_RUNTIME_STORAGE_BUNDLE_H

#include "src/node/runtime/launch/launch.h"
#include "src/node/runtime/runtime_internal.h"

/* Creates the bundle and sets `launch->bundle_dir`, unless the container has no hooks. */
int bundle_create(const struct managed_pod *pod, struct arena *arena,
                  struct launch_container *launch, struct error *error);
/* Returns true if a hook runner of the pod has not finished (child/hooks.h). */
bool bundles_are_locked(const struct managed_pod *pod);

#endif
