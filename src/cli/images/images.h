/* Helpers shared by the image commands. */
#ifndef SHOAL_CLI_IMAGES_H
#define SHOAL_CLI_IMAGES_H

#include <stdint.h>

#include "src/cli/cli_internal.h"
#include "src/cli/client/client.h"

/* clang-format off */
#define IMAGES_OPTION_NAMESPACE \
    {"namespace", "NAME", "Use the images of this namespace instead of the cluster's", 'n', false}
/* clang-format on */
extern const struct cli_option images_options_namespace[]; /* Only IMAGES_OPTION_NAMESPACE. */

/* Whose images a command works with. */
struct images_scope {
    struct cli *cli;
    struct client *client;
    const char *namespace_name; /* NULL for the images of the whole cluster. */
};

/* Connects, and chooses the namespace of the command line or the kubeconfig. If that is only the
 * default one, chooses the whole cluster for a user who may do `verb` ("get" or "post") to its
 * images. */
int images_scope_open(struct cli *cli, const struct cli_arguments *arguments, const char *verb,
                      struct images_scope *ret_scope, struct error *error);

/* Finds out whether the user may do `verb` to the images of the whole cluster. */
int images_may_use_cluster(const struct cli *cli, struct client *client, const char *verb,
                           bool *ret_allowed, struct error *error);

/* Gets a new reference to the list of images. */
int images_list_scope(const struct images_scope *scope, json_t **ret_list, struct error *error);
/* Removes a name, and prints nothing. */
int images_remove_quietly(const struct images_scope *scope, const char *image, struct error *error);

/* Appends the path of a resource of the namespace, such as "namespacedimages". */
void images_namespace_path(const char *namespace_name, const char *resource, struct buf *path);
/* Appends the path that lists, loads and removes images. */
void images_path(const struct images_scope *scope, struct buf *path);
void images_blob_path(const struct images_scope *scope, const char *image, const char *digest,
                      uint64_t size_bytes, struct buf *path);

/* Gets an image's manifest. An image of a namespace is first pulled to the responding node. */
int images_get_manifest(const struct images_scope *scope, const char *image, struct buf *manifest,
                        struct error *error);
/* Gets a new reference to an image's configuration. With `may_pull`, the responding node pulls an
 * image that it lacks. */
int images_get_config(const struct images_scope *scope, const char *image, bool may_pull,
                      json_t **ret_config, struct error *error);
/* Pulls an image, and appends the digest that pods report for it. */
int images_pull_digest(const struct images_scope *scope, const char *image, struct buf *digest,
                       struct error *error);
/* Requests that the agent pull an image, shows progress, and appends the node's name to `node`. */
int images_pull_one(const struct images_scope *scope, const char *image, struct buf *node,
                    struct error *error);
/* Loads the archive in `file`, and shows only the progress, after `name`. */
int images_load_stream(const struct images_scope *scope, const char *name, FILE *file,
                       struct error *error);
/* Prints the name that a pod needs for an image of a namespace, if that differs from `name`. */
void images_note_local_name(const struct images_scope *scope, const char *name);

#endif
