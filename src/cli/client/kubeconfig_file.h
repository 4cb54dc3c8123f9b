/* Reads and merges kubeconfig files, with the rules of client-go's tools/clientcmd. */
#ifndef SHOAL_CLI_CLIENT_KUBECONFIG_FILE_H
#define SHOAL_CLI_CLIENT_KUBECONFIG_FILE_H

#include <jansson.h>

#include "base/buf.h"
#include "base/error.h"
#include "cli/transport.h"
#include "src/cli/login/plugin.h"

#define KUBECONFIG_BYTES_MAX ((size_t)8 << 20)
/* The context in the output of `shoal kubeconfig` that is not a particular node. */
#define KUBECONFIG_SHARED_CONTEXT "shoal"
/* The name that the certificate of every node contains; see API_COMMON_NAME. */
#define KUBECONFIG_COMMON_NAME "shoal.internal"

/* Parses one file's text. Empty text is an empty kubeconfig. `ret_config` receives a new reference
 * in which "clusters", "contexts" and "users" are arrays. Fails with ERROR_INVALID. */
int kubeconfig_parse(const struct buf *text, json_t **ret_config, struct error *error);
/* Like kubeconfig_parse(), for a file. A missing file is an empty kubeconfig. */
int kubeconfig_read(const char *path, json_t **ret_config, struct error *error);
/* Reads a colon-separated list of files as one kubeconfig. The first file that defines a name wins.
 * Relative paths in a file are resolved against its directory. */
int kubeconfig_read_list(const char *paths, json_t **ret_config, struct error *error);

/* What a client needs of one context. The strings point into the buffers or into the kubeconfig. */
struct kubeconfig_context {
    struct cli_server server;
    const char *name;
    const char *cluster_id;     /* "" unless kubeconfig_set_cluster_id() has recorded it. */
    bool is_temporary;          /* kubeconfig_merge_temporary() has added it. */
    const char *namespace_name; /* NULL if the context has none. */
    bool is_node;               /* False for a context that stands for the whole cluster. */
    struct buf ca_pem, token;
    /* If its `issuer_url` is not NULL, the caller must get the token from this provider. */
    struct login_provider provider;
};

/* Resolves the context `name`, or the current context if it is NULL. The context's own server comes
 * first. The servers of other contexts follow if they have the same user and certificate
 * authority. Free `ret_context` with kubeconfig_context_fini(), even after a failure. */
int kubeconfig_select(const json_t *config, const char *name,
                      struct kubeconfig_context *ret_context, struct error *error);
void kubeconfig_context_fini(struct kubeconfig_context *context);

/* Records the ID in a `cluster` object. Unlike the CA, it outlasts a key rotation. An empty ID is
 * not recorded. */
void kubeconfig_set_cluster_id(json_t *cluster, const char *id);

/* Adds the output of `shoal kubeconfig` to `config`, as the context `name` and one context
 * "NAME/NODE" per node, and makes `name` the current context. Earlier entries with these names are
 * removed. Unless `replace` is set, fails and changes nothing if they describe another cluster
 * (ERROR_EXISTS), or this one with another CA (ERROR_CONFLICT). */
int kubeconfig_merge(json_t *config, const json_t *added, const char *name, bool replace,
                     struct error *error);

/* Like kubeconfig_merge() with `replace`, but marks the cluster as temporary. If `added` is NULL,
 * removes the entries. If one of them was current, no context is afterward: the user's next
 * command, which was meant for the temporary cluster, must not reach another one. */
int kubeconfig_merge_temporary(json_t *config, const json_t *added, const char *name,
                               struct error *error);

/* Returns true if kubeconfig_merge() added this item of "contexts" for a single node. */
bool kubeconfig_is_node_context(const json_t *entry);
/* Returns true if kubeconfig_merge() added a cluster under this name that is not temporary. */
bool kubeconfig_is_merged(const json_t *config, const char *name);

/* Returns the borrowed map from node IDs to ssh destinations that is stored as an extension of the
 * cluster `name`, or NULL. kubeconfig_merge() keeps it for the same cluster. */
json_t *kubeconfig_ssh_hosts(const json_t *config, const char *name);
void kubeconfig_set_ssh_hosts(json_t *config, const char *name, json_t *hosts);

#endif
