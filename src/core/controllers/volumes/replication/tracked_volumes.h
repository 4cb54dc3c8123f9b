/* Compares the keys of volumes and their users. */
#ifndef SHOAL_CONTROLLERS_VOLUMES_REPLICATION_TRACKED_VOLUMES_H
#define SHOAL_CONTROLLERS_VOLUMES_REPLICATION_TRACKED_VOLUMES_H

#include "src/core/controllers/control_internal.h"

bool keys_share_namespace(const char *a, const char *b);

#endif
