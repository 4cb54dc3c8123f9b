/* Manages a pod's volumes, /etc files and writable layers on disk. Worker thread only. */
#ifndef SHOAL_RUNTIME_STORAGE_VOLUMES_H
#define SHOAL_RUNTIME_STORAGE_VOLUMES_H

#include "src/node/runtime/runtime_internal.h"

/* Lets each volume's driver prepare it (volumes/driver.h). */
int volumes_create(const struct managed_pod *pod, struct error *error);
/* Writes etc/hostname, etc/hosts and etc/resolv.conf. `address` may be unset. */
int volumes_write_etc(const struct managed_pod *pod, const struct address *address,
                      struct error *error);
/* Moves a container's writable layer to the trash. */
void volumes_discard_layer(const struct managed_pod *pod, const char *container);
void volumes_discard_layers(const struct managed_pod *pod);
/* Moves the pod's emptyDir volumes to the trash. */
void volumes_discard_data(const struct managed_pod *pod);

#endif
