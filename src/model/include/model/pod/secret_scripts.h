/* Version 0.4.0 mounts Secrets with noexec, so a script that a Compose service gets in one does not
 * run there. A feature gate therefore waits for newer agents. */
#ifndef SHOAL_MODEL_POD_SECRET_SCRIPTS_H
#define SHOAL_MODEL_POD_SECRET_SCRIPTS_H

#include "base/bytes.h"

/* Returns true if the first container of a pod, a workload or a CronJob mounts a Secret volume that
 * has an executable file. `body` is canonical JSON. */
bool model_mounts_secret_script(struct bytes body);

#endif
