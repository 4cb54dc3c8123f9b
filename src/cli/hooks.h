/* How a feature extends the client (src/features/README.md). */
#ifndef SHOAL_CLI_HOOKS_H
#define SHOAL_CLI_HOOKS_H

#include "base/hooks.h"
#include "src/cli/cli_internal.h"

struct build_request;
struct describe;
struct status;

struct cli_hooks {
    /* `shoal help all` lists the commands, which are NULL-terminated, under the heading. That may
     * be new, or one of commands.h. */
    const char *heading;
    const struct cli_command *const *commands;
    /* Prints a section of `shoal status`. */
    void (*show_status)(const struct status *status);
    /* Implements `shoal describe` for objects of the kind `described`. */
    const struct model_kind_info *described;
    int (*describe)(const struct describe *describe, const json_t *object, struct error *error);
    /* Builds an image (images/images_build.h) and prints the progress. Appends to `ret_reference`
     * the reference that pods of the namespace should use, which changes exactly when the image
     * changes; this needs at least one tag. `ret_reference` may be NULL. `arguments` selects the
     * server. */
    int (*build_image)(struct cli *cli, const struct cli_arguments *arguments,
                       const struct build_request *request, struct buf *ret_reference,
                       struct error *error);
};

extern const struct cli_hooks *const features_cli[];

#endif
