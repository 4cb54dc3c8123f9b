/* Parses KIND and NAME operands, builds API paths, and fetches objects. */
#ifndef SHOAL_CLI_CLIENT_RESOURCE_H
#define SHOAL_CLI_CLIENT_RESOURCE_H

#include <jansson.h>

#include "base/buf.h"
#include "base/percent.h"
#include "model/kind.h"
#include "src/cli/arguments.h"
#include "src/cli/cli_internal.h"
#include "src/cli/client/client.h"

#define RESOURCES_MAX 64 /* Maximum resources on one command line. */

struct resource {
    const struct model_kind_info *kind;
    const char *name; /* NULL selects all objects of the kind. */
};

struct resources {
    struct resource items[RESOURCES_MAX];
    size_t count;
    bool many_kinds;             /* Print names with their kind. */
    char *copies[RESOURCES_MAX]; /* Owned copies of operands that were split. */
    size_t copies_count;
    struct cli *cli; /* Finds custom resources; NULL if only built-in kinds are accepted. */
};

/* Resolves a name such as "po" or "deployments.apps". Fails with ERROR_NOT_FOUND and a
 * suggestion. */
int resource_find_kind(const char *typed, const struct model_kind_info **ret_kind,
                       struct error *error);
/* Parses operands such as "pods", "pods,deploy", "all", "pod,svc NAME..." or "pod/NAME
 * svc/NAME...". Fails with ERROR_NOT_FOUND for an unknown kind and ERROR_INVALID for bad syntax.
 * Always free `ret_resources`. */
int resources_parse(const struct cli_arguments *arguments, struct resources *ret_resources,
                    struct error *error);
/* Like the two functions above, but they ask the cluster about a kind that is not built in. */
int resource_resolve_kind(struct cli *cli, const struct cli_arguments *arguments, const char *typed,
                          const struct model_kind_info **ret_kind, struct error *error);
int resources_resolve(struct cli *cli, const struct cli_arguments *arguments,
                      struct resources *ret_resources, struct error *error);
void resources_fini(struct resources *resources);

/* Appends a path such as "/apis/apps/v1/namespaces/default/deployments/web". A NULL `name` selects
 * the collection, and a NULL `namespace_name` all namespaces. */
void resource_path(const struct model_kind_info *kind, const char *namespace_name, const char *name,
                   struct buf *path);
/* Appends "NAME=VALUE&" to a query, unless `value` is NULL. */
void resource_query(struct buf *query, const char *name, const char *value);
/* Makes the deletion at `path` include the object's pods, unless its query has a policy. */
void resource_default_to_background(const struct model_kind_info *kind, struct buf *path);
/* Appends a display name such as "deployment.apps/web" or "pod/x". */
void resource_title(const struct model_kind_info *kind, const char *name, struct buf *title);

/* Gets a new array of all objects of a kind, sorted by namespace and name. */
int resource_list(struct client *client, const struct model_kind_info *kind,
                  const char *namespace_name, json_t **ret_items, struct error *error);
/* Like resource_list(), but filtered by `selectors`, such as "labelSelector=app%3Dweb&" or "". */
int resource_select(struct client *client, const struct model_kind_info *kind,
                    const char *namespace_name, const char *selectors, json_t **ret_items,
                    struct error *error);
int resource_get(struct client *client, const struct model_kind_info *kind,
                 const char *namespace_name, const char *name, json_t **ret_object,
                 struct error *error);
/* Like resource_get(), but gets only the metadata of a Secret, which succeeds even if the node
 * cannot decrypt its values. */
int resource_get_without_secrets(struct client *client, const struct model_kind_info *kind,
                                 const char *namespace_name, const char *name, json_t **ret_object,
                                 struct error *error);

/* Returns the value of --namespace, or "default". */
const char *resource_namespace(const struct cli_arguments *arguments);

#endif
