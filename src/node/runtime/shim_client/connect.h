/* Connects to the shim, starting it if necessary, and performs the handshake. Blocks, so it runs on
 * the worker thread. */
#ifndef SHOAL_RUNTIME_SHIM_CLIENT_CONNECT_H
#define SHOAL_RUNTIME_SHIM_CLIENT_CONNECT_H

#include <stdint.h>
#include <sys/types.h>

#include "base/buf.h"
#include "base/error.h"
#include "src/node/runtime/launch/launch.h"

#define LINK_BUILD_CHARS 16

struct link_config {
    const char *run_dir;
    const char *shim_exe;          /* NULL means /proc/self/exe. */
    struct launch_cgroups cgroups; /* The shim's cgroups. */
    uint32_t idle_ms;              /* How long the shim runs with no pods and no agent. */
    bool connect_only;             /* Do not start a new shim. */
};

struct link {
    /* Blocking socket, owned by the caller. If -1, there is no shim and nothing else is set. */
    int fd;
    pid_t shim_pid;
    char build[LINK_BUILD_CHARS + 1];     /* The running shim's build ID. */
    char own_build[LINK_BUILD_CHARS + 1]; /* Build ID of `shim_exe`. */
    struct buf list;                      /* The LIST reply, owned by the caller. */
};

/* Connects to the shim. A shim from another build is replaced only if it has no pods. Fails with
 * ERROR_UNAVAILABLE if the shim does not respond or is serving another agent, and with
 * ERROR_UNSUPPORTED if it has another protocol. */
int shim_link_open(const struct link_config *config, struct link *ret_link, struct error *error);

/* Returns true if the run directory shows that a shim has run since boot. */
bool shim_link_was_used(const char *run_dir);

#endif
