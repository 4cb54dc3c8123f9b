/* Resolves the options of a build that refer to the client's environment and files. */
#ifndef SHOAL_BUILDS_CLI_ARGS_LABELS_SECRETS_H
#define SHOAL_BUILDS_CLI_ARGS_LABELS_SECRETS_H

#include "src/cli/images/images_build.h"

#define BUILD_SECRET_BYTES_MAX ((size_t)500 << 10) /* As in BuildKit. */

/* Returns an object with three members, in the form that `build_options` takes: "arguments" and
 * "labels" map names to values, and "secrets" maps IDs to base64 contents. The caller owns it.
 * Returns NULL for a malformed option or a secret that cannot be read. */
json_t *build_inputs_read(const struct cli *cli, const struct build_request *request,
                          struct error *error);

#endif
