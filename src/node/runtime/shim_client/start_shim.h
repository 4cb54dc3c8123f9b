/* Starts the shim from a sealed copy of the executable. */
#ifndef SHOAL_RUNTIME_SHIM_CLIENT_START_SHIM_H
#define SHOAL_RUNTIME_SHIM_CLIENT_START_SHIM_H

#include <stdint.h>

#include "base/error.h"
#include "src/node/runtime/launch/launch.h"
#include "src/node/runtime/shim_client/connect.h"

/* A sealed in-memory copy of the executable, which neither a container (through /proc,
 * CVE-2019-5736) nor an upgrade can modify. */
struct shim_image {
    int fd;
    char build[LINK_BUILD_CHARS + 1]; /* Hash of the executable. */
};

int shim_image_open(const char *exe, struct shim_image *ret_image, struct error *error);
void shim_image_close(struct shim_image *image);

/* Starts a shim that listens on `listen_fd` and logs to shim.log in `dir_fd`. Returns after it
 * has daemonized. */
int shim_start(const struct shim_image *image, int listen_fd, int dir_fd,
               const struct launch_cgroups *cgroups, uint32_t idle_ms, struct error *error);

#endif
