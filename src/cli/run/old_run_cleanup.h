/* Removes what earlier runs have left, so that the user need not. A workspace is deleted only if a
 * fetch has recorded that its files came back, and it still has exactly those files. */
#ifndef SHOAL_CLI_RUN_OLD_RUN_CLEANUP_H
#define SHOAL_CLI_RUN_OLD_RUN_CLEANUP_H

#include <jansson.h>

#include "src/cli/cli_internal.h"
#include "src/cli/client/client.h"

struct old_runs {
    struct cli *cli;
    const struct cli_arguments *arguments;
    struct client *client;
    const char *namespace_name;
    const char *owner; /* From author_run_owner(). old_runs_follow_deletion() needs none. */
};

/* Deletes the user's finished run of this name, with its workspace. Fails with ERROR_EXISTS, and
 * says what to do, if the Job is anything else or has a result that has not come back. */
int old_runs_free_name(const struct old_runs *runs, const char *name, struct error *error);
/* Does the same for the oldest run for which it would succeed. Returns false if there is none.
 * With `must_free_claim`, deletes only a workspace, so that the Job keeps its result and log. */
bool old_runs_remove_oldest(const struct old_runs *runs, bool must_free_claim);
/* Deletes the PVC that a deleted run has left, and waits until it is gone. Fails like the first. */
int old_runs_free_workspace(const struct old_runs *runs, const char *pvc_name, struct error *error);

/* Call it after the user has deleted Jobs, whose names are the keys of `names`. Deletes the
 * workspaces of the runs among them, and warns about each that must stay. */
void old_runs_follow_deletion(const struct old_runs *runs, const json_t *names);

#endif
