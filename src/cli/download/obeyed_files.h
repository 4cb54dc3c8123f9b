/* Finds the local files that Shoal obeys although their names do not show it: those that a Compose
 * file, Git's configuration, a kubeconfig or the environment refers to, and the targets of links
 * such as ".env". A file counts even if it does not exist yet. */
#ifndef SHOAL_CLI_DOWNLOAD_OBEYED_FILES_H
#define SHOAL_CLI_DOWNLOAD_OBEYED_FILES_H

#include <jansson.h>

#include "src/cli/download/path_set.h"
#include "src/cli/download/records.h"

struct survey;

struct survey_request {
    const char *root; /* Absolute, without links, and with a final "/". */
    local_records_environment *environment;
    const char *kubeconfig; /* The value of --kubeconfig, or NULL. */
    /* The directories that hold the files of a `shoal run`, such as those that it has uploaded to
     * its pod. The keys are paths relative to `root`. */
    const json_t *sent;
    /* Returns true for a directory that came from a pod, whose files must not be read. Its path is
     * relative to the root. */
    bool (*is_downloaded)(void *user, const char *path);
    void *user;
};

/* Reads the root, its parent directories, three levels of subdirectories, and those of each sent
 * directory. Skips what it cannot read. Blocks, and may start git. */
struct survey *survey_new(const struct survey_request *request);
void survey_free(struct survey *survey); /* Accepts NULL. */

/* Returns the paths that something refers to. The set is borrowed. */
const struct path_set *survey_paths(const struct survey *survey);
/* Returns true if it has seen a repository or a ".gitignore". */
bool survey_has_git_rules(const struct survey *survey);

#endif
