/* Agent-specific steps of `shoal uninstall`. */
#ifndef SHOAL_AGENT_UNINSTALL_H
#define SHOAL_AGENT_UNINSTALL_H

#include "base/error.h"

/* Returns true if the stored state lists other nodes, live or dead, and this node has not left the
 * cluster. The agent need not be running. */
bool agent_has_peers(const char *data_dir);

/* Stops the pods, the shim and the ingress proxy, and removes the cgroups, the pod network and the
 * run directory. Writes nothing to `data_dir`. The agent must be stopped. Safe to repeat. */
int agent_clean_host(const char *data_dir, const char *run_dir, const char *cgroup_parent,
                     struct error *error);

#endif
