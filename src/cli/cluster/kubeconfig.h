/* Changes the user's kubeconfig file. */
#ifndef SHOAL_CLI_CLUSTER_KUBECONFIG_H
#define SHOAL_CLI_CLUSTER_KUBECONFIG_H

#include <jansson.h>

#include "base/buf.h"
#include "src/cli/cli_internal.h"

/* The arguments of kubeconfig_merge() and kubeconfig_set_ssh_hosts(). */
struct kubeconfig_change {
    const char *name;
    const json_t *added;
    bool replace;
    bool is_temporary; /* Selects kubeconfig_merge_temporary(). */
    bool only_selects; /* Makes `name` the current context, and merges nothing. */
    json_t *ssh_hosts; /* NULL keeps the existing ones. */
};

bool kubeconfig_name_is_valid(const char *name);
/* Appends the path of the file to change, following symbolic links, and creates its directory if
 * necessary. `into` is NULL for the default file. Returns -1 if there is no default. */
int kubeconfig_find_destination(struct cli *cli, const char *into, struct buf *path);
/* Replaces the file atomically. Fails if another program is changing it. */
int kubeconfig_merge_file(const char *path, const struct kubeconfig_change *change,
                          struct error *error);

#endif
