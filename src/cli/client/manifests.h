/* Loads and validates the manifests named by -f. Loading fails, with all problems printed, unless
 * every object in every file is valid. */
#ifndef SHOAL_CLI_CLIENT_MANIFESTS_H
#define SHOAL_CLI_CLIENT_MANIFESTS_H

#include "model/load.h"
#include "src/cli/arguments.h"
#include "src/cli/cli_internal.h"

#define MANIFEST_FILES_MAX   1000 /* Maximum manifest files, including those in directories. */
#define MANIFEST_OBJECTS_MAX 10000

struct manifest_object {
    struct model_object object;
    const char *file;                          /* Points into `files`. */
    const struct model_kind_info *custom_kind; /* NULL for a built-in kind. */
};

const struct model_kind_info *manifest_kind(const struct manifest_object *item);

struct manifests {
    struct manifest_object *items; /* Namespaces and ServiceAccounts first, then file order. */
    size_t count, capacity;
    char **files;
    size_t files_count, files_capacity;
    char **warnings; /* Warnings already printed, without file and position. */
    size_t warnings_count, warnings_capacity;
};

/* Returns CLI_OK, or an exit code after printing the errors. Always free `ret_manifests`. */
int manifests_load(struct cli *cli, const struct cli_arguments *arguments,
                   struct manifests *ret_manifests);
void manifests_fini(struct manifests *manifests);
/* Returns true if a warning from the agent was already printed locally. */
bool manifests_has_warning(const struct manifests *manifests, const char *warning);

#endif
