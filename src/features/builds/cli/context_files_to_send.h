/* Decides which files of a build context to send, given the sources that the builder has asked for
 * (model/pod/build_pod.h).
 *
 * The builder matches the sources again in what it receives. A file too many therefore only costs
 * time, but a missing one changes the image. */
#ifndef SHOAL_BUILDS_CLI_CONTEXT_FILES_TO_SEND_H
#define SHOAL_BUILDS_CLI_CONTEXT_FILES_TO_SEND_H

#include <jansson.h>

#include "dockerfile/ignore.h"

struct selection {
    const struct dockerfile_ignore *ignore;
    json_t *passed;  /* The set of directories and symbolic links that lead to a match. */
    json_t *matches; /* Maps each matched path to the set of indexes of the sources that match. */
    struct selection_filter *filters; /* One for each source. */
    struct arena arena;
};

/* Matches `sources` in `directory`. As in the builder, symbolic links are resolved as if it were
 * the root, so nothing outside it is selected. Borrows `ignore` and `sources`, which need not be
 * trustworthy. Call selection_fini() even after a failure. */
int selection_init(struct selection *selection, const char *directory,
                   const struct dockerfile_ignore *ignore, const json_t *sources,
                   struct error *error);
void selection_fini(struct selection *selection);

/* Returns true if the entry must be sent. `path` is relative to the directory. Nothing below an
 * entry is needed if the entry is not. */
bool selection_has(const struct selection *selection, const char *path, bool is_directory);
/* Returns true if a source matches this very path, and not only a directory above it. */
bool selection_names(const struct selection *selection, const char *path);

#endif
