/* Finds the settings of pods that agents of 0.2.0 do not implement. `canonical` is an object of any
 * kind, and may be empty. */
#ifndef SHOAL_MODEL_ADMISSION_POD_SETTINGS_H
#define SHOAL_MODEL_ADMISSION_POD_SETTINGS_H

#include <stdbool.h>

#include "base/buf.h"
#include "model/kind.h"

bool model_has_unsafe_sysctls(struct bytes canonical);
bool model_has_devices(struct bytes canonical);
/* AppArmor profiles, recursiveReadOnly or supplementalGroupsPolicy, unless they are off. */
bool model_has_confinement(struct bytes canonical);
/* Returns true if `has` does for some Job that the object embeds. `kind->jobs` must be set. */
bool model_any_job(const struct model_kind_info *kind, struct bytes canonical,
                   bool (*has)(struct bytes job));

#endif
