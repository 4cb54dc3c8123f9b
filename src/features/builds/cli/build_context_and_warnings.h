/* Sends a build's request and context to the builder (model/pod/build_pod.h). */
#ifndef SHOAL_BUILDS_CLI_BUILD_CONTEXT_AND_WARNINGS_H
#define SHOAL_BUILDS_CLI_BUILD_CONTEXT_AND_WARNINGS_H

#include "base/arena.h"
#include "dockerfile/ignore.h"
#include "src/cli/client/client.h"
#include "src/cli/images/images_build.h"

struct build_context {
    const char *directory;
    json_t *request;
    struct arena arena;
    struct dockerfile_ignore ignore;
};

/* Reads everything but the files of the context. Call build_context_fini() even after a failure. */
int build_context_read(struct build_context *context, const struct cli *cli,
                       const struct build_request *request, struct error *error);
void build_context_fini(struct build_context *context);

/* Runs the build session at `path`, prints its progress, and appends the image's digest. Sends
 * the whole context unless `builder_asks`, and otherwise the files that the builder asks for. */
int build_context_send(const struct build_context *context, struct cli *cli, struct client *client,
                       const char *path, bool builder_asks, struct buf *ret_digest,
                       struct error *error);

#endif
