/* The protections that not every host can give a container (docs/adr/0240). */
#ifndef SHOAL_RUNTIME_LAUNCH_CONFINEMENT_H
#define SHOAL_RUNTIME_LAUNCH_CONFINEMENT_H

#include "runtime/pod.h"

/* Fails with ERROR_UNSUPPORTED if the container would run without a protection that it requires.
 * Loads the default AppArmor profile if the container needs it, so call this on the worker. */
int confinement_prepare(const struct runtime_container *container, struct error *error);

#endif
