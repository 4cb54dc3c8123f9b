/* Helpers for patching objects, shared by scale, label, annotate, set image and rollout. */
#ifndef SHOAL_CLI_CLIENT_PATCH_H
#define SHOAL_CLI_CLIENT_PATCH_H

#include "src/cli/client/client.h"
#include "src/cli/client/resource.h"

#define PATCH_MERGE     "application/merge-patch+json"
#define PATCH_JSON      "application/json-patch+json"
#define PATCH_STRATEGIC "application/strategic-merge-patch+json"

/* Operands of the form KEY=VALUE or KEY- at the end of the command line. */
struct patch_changes {
    char **items;
    size_t count;
};

/* Splits the operands into resources and changes. Always free `ret_resources`. Fails with
 * ERROR_INVALID if no object is named. */
int patch_parse(struct cli *cli, const struct cli_arguments *arguments,
                struct resources *ret_resources, struct patch_changes *ret_changes,
                struct error *error);

/* Applies the patch to each resource and prints "deployment.apps/web DONE", adding "(unchanged)" if
 * nothing changed. Takes ownership of `patch`. `subresource` may be NULL. Returns an exit code. */
int patch_all(struct cli *cli, const struct cli_arguments *arguments,
              const struct resources *resources, const char *subresource, const char *content_type,
              json_t *patch, const char *done);
/* Like patch_all(), but records `manager` as the field manager, unless it is NULL. */
int patch_all_as(struct cli *cli, const struct cli_arguments *arguments, const char *manager,
                 const struct resources *resources, const char *subresource,
                 const char *content_type, json_t *patch, const char *done);

#endif
