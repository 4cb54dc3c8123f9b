/* The kinds of the cluster's custom resources, read from API discovery when a command first needs
 * them. Each is a `struct model_kind_info`, so commands treat it like a built-in kind. All results
 * live until `catalog_free`. */
#ifndef SHOAL_CLI_CLIENT_CATALOG_H
#define SHOAL_CLI_CLIENT_CATALOG_H

#include "model/kind.h"
#include "src/cli/cli_internal.h"

/* Reads discovery, unless that has been done. */
int catalog_load(struct cli *cli, const struct cli_arguments *arguments, struct error *error);
/* Adds the kinds that a CustomResourceDefinition will serve once it is applied. */
void catalog_add_definition(struct cli *cli, const json_t *definition);
/* Adds the kind of a custom object as it is stored, and returns it. */
const struct model_kind_info *catalog_add_stored(struct cli *cli, const json_t *object);
void catalog_free(struct catalog *catalog); /* Accepts NULL. */

/* These search what has been loaded or added, like `model_kind_find` and `model_kind_find_api`. */
const struct model_kind_info *catalog_find(const struct cli *cli, const char *typed);
const struct model_kind_info *catalog_find_api(const struct cli *cli, const char *api_version,
                                               const char *kind);
/* Returns the kind after `kind` in the catalog, or the first one if that is NULL. Of the kinds that
 * discovery lists with this verb, each appears once, in its preferred version. */
const struct model_kind_info *catalog_next(const struct cli *cli,
                                           const struct model_kind_info *kind, const char *verb);

#endif
