/* Decides whether a link from a pod is harmless. Staying inside the directory is not enough: the
 * target may be one of the user's own links, which leads outside, or a file that was withheld,
 * which `shoal up` would send if the link took the place of a mounted path. */
#ifndef SHOAL_CLI_DOWNLOAD_SYMLINK_SAFETY_H
#define SHOAL_CLI_DOWNLOAD_SYMLINK_SAFETY_H

#include <jansson.h>

#include "src/cli/run/gitignore.h"

enum link_target {
    LINK_TARGET_FORBIDDEN, /* A pod may not write there. */
    LINK_TARGET_NEW,       /* It is, or is in, a directory that the download has created. */
    LINK_TARGET_EARLIER,   /* The same for an earlier download. The user may have added files. */
    LINK_TARGET_OTHER,
};

/* All paths are relative to `dir_fd`, and "" is that directory. */
struct links_context {
    int dir_fd;
    const json_t
        *arriving;       /* Maps the paths of the links that are not placed yet to their targets. */
    const json_t *known; /* The keys are the paths of the local files that the pod has seen. */
    json_t *inspected;   /* Caches the verdicts on directories. Start with an empty object. */
    enum link_target (*classify)(void *user, const char *path);
    void *user;
};

/* Returns true if the arriving link `path` leads into a new directory, to a known regular file, or
 * to an earlier download's directory that has only known files. The user's own directories do not
 * count, because another link could lead through this one to any name in them. */
bool links_lead_to_known(const struct links_context *context, const char *path);
/* Returns false if Git ignores the path of the arriving link, but not its target. What the user
 * later writes to that path, such as a key, would be sent. `ignore` has the root `dir_fd`. */
bool links_keep_ignored(const struct links_context *context, struct gitignore *ignore,
                        const char *path);

#endif
