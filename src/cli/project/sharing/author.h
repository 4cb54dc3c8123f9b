/* Finds out who deploys a project, and from which commit. The client reports both, so they guard
 * against accidents; the audit log is the record that a user cannot forge. */
#ifndef SHOAL_CLI_PROJECT_SHARING_AUTHOR_H
#define SHOAL_CLI_PROJECT_SHARING_AUTHOR_H

#include "src/cli/project/project.h"

/* Sets `project->author`, unless it is known already. Returns 0, or -1 and sets `error`. */
int author_identify(struct project *project, struct error *error);
/* Returns the name under which the user's runs are recorded, or NULL after an error. It lives as
 * long as `cli`. An owner may delete a run, so this also tells the people who share any credential
 * apart by their login names. */
const char *author_run_owner(struct cli *cli, struct client *client, struct error *error);
/* Appends the Git commit of the absolute `directory`, or nothing if it has none. The suffix
 * "-dirty" means that tracked files differ from the commit, and "-unchecked" that this is unknown.
 */
void author_find_commit(const char *directory, struct buf *commit);

#endif
