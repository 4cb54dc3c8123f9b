/* Sends a directory to the workspace of a run, and brings its results back (docs/adr/0315). */
#ifndef SHOAL_CLI_RUN_WORKSPACE_H
#define SHOAL_CLI_RUN_WORKSPACE_H

#include <jansson.h>

#include "model/kind.h"
#include "src/cli/cli_internal.h"
#include "src/cli/client/client.h"

#define WORKSPACE_PATH "/workspace"

struct workspace {
    struct cli *cli;
    struct client *client;
    const json_t *job;
    const char *directory; /* The local one. */
    const struct cli_arguments *arguments;
    json_t *sent;    /* What was uploaded, if this process has done that (result_merge.h). */
    json_t *fetched; /* An object in which workspace_fetch() notes what each PVC had. */
};

/* Fails for a home directory, a system directory such as /etc, and their parents. */
int workspace_check_directory(const struct cli *cli, const char *directory, struct error *error);
/* Uploads a file, or a directory without what Git ignores and --include does not name. Appends the
 * reference for an image volume, and fills `sent` unless that is NULL. */
int workspace_upload(struct cli *cli, const struct cli_arguments *arguments, struct client *client,
                     const char *path, json_t *sent, struct buf *reference, struct error *error);

/* Returns where the Job's pods mount their workspaces, or NULL if it is not a run that has any. */
const char *workspace_mount_path(const json_t *job);
/* Returns a new array with the name of each rank's PVC. */
json_t *workspace_claims(const json_t *job);
/* Returns when the cluster created the Job, in seconds since the epoch, or 0 if that is NULL. */
int64_t workspace_created_s(const json_t *job);
/* Returns true if the user has started the run. `owner` is from author_run_owner(). */
bool workspace_is_own_run(const struct cli *cli, const char *owner, const json_t *job);
/* Stores `sent` on this computer, because a pod could forge it in its volume. A later
 * workspace_fetch() needs it to tell results from the files that were sent. Warns if it cannot. */
void workspace_remember(const struct workspace *workspace);

enum workspace_state {
    WORKSPACE_UNUSED,   /* The run has written nothing. */
    WORKSPACE_RETURNED, /* The directory has all that it has written. */
    WORKSPACE_FILTERED, /* The same, apart from files that the user would have to name. */
    WORKSPACE_DIVERGED, /* The same, apart from files that a lower rank has written too. */
    WORKSPACE_NEEDED,
};

/* Returns the command line that fetches the results. The string lives as long as `cli`. */
const char *workspace_fetch_command(const struct workspace *workspace);
/* Brings back the results of each rank, as far as they fit in `size_bytes_max` and on the disk.
 * Prints what it has received, and what it has left behind and why. A home directory gets none. */
int workspace_fetch(const struct workspace *workspace, uint64_t size_bytes_max,
                    enum workspace_state *ret_state, struct error *error);
/* Call these only after a fetch that has left nothing behind but omitted files. The first deletes
 * the PVCs, so no pod may be able to write to them again. The second records on them which files
 * have come back. If the Job `has_finished`, they are then deleted with it. */
int workspace_delete(const struct workspace *workspace, struct error *error);
int workspace_release(const struct workspace *workspace, enum workspace_state state,
                      bool has_finished, struct error *error);
/* Returns true if a PVC has no files, or only those that workspace_release() has recorded. */
bool workspace_has_returned(struct client *client, const json_t *pvc, bool accepts_omissions);

/* Makes an object of the same namespace depend on `owner`. */
int workspace_set_owner(struct client *client, const struct model_kind_info *kind, const char *name,
                        const json_t *owner, struct error *error);

#endif
