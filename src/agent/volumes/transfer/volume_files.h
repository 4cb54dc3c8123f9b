/* Serves the files of this node's volumes to their users (docs/adr/0315). */
#ifndef SHOAL_AGENT_VOLUMES_TRANSFER_VOLUME_FILES_H
#define SHOAL_AGENT_VOLUMES_TRANSFER_VOLUME_FILES_H

#include "api/host/volumes.h"

/* Implements `api_host_volumes.open_files`. `context` is the agent. */
int volume_files_open(void *context, const struct api_volume_files *wanted,
                      void (*on_more)(void *user), void *user, void **ret_stream,
                      struct error *error);

#endif
