/* The revisions of a Compose project (docs/adr/0167). Each is an immutable ConfigMap that holds a
 * compose_project_snapshot(). Unless stated otherwise, functions return 0, or -1 and set `error`.
 */
#ifndef SHOAL_CLI_PROJECT_REVISIONS_H
#define SHOAL_CLI_PROJECT_REVISIONS_H

#include "model/pod/compose_settings.h"
#include "src/cli/project/project.h"

#define HISTORY_LABEL_REVISION    MODEL_LABEL_COMPOSE_REVISION
#define HISTORY_ANNOTATION_RESULT "shoal.dev/compose-result"
#define HISTORY_ANNOTATION_AUTHOR "compose.shoal.dev/author"
#define HISTORY_ANNOTATION_COMMIT "compose.shoal.dev/commit" /* Missing without a repository. */
/* On a ConfigMap or Secret: the last revision that was deployed with it. */
#define HISTORY_ANNOTATION_USED_BY "shoal.dev/compose-used-by"
/* As many as a Deployment keeps by default. The last one that succeeded, and the last one that was
 * not reverted, are kept in addition. */
#define HISTORY_KEPT_COUNT 10

/* The values of HISTORY_ANNOTATION_RESULT. */
#define HISTORY_PENDING    "pending" /* In progress, interrupted, or deployed only in part. */
#define HISTORY_COMPLETE   "complete"
#define HISTORY_FAILED     "failed"
#define HISTORY_REVERTED   "reverted"   /* Failed, and its changes were undone. */
#define HISTORY_UNVERIFIED "unverified" /* Not awaited, or see up_is_excused(). */

/* Gets a new array of the project's revisions, oldest first. */
int project_history_list(const struct project *project, json_t **ret_revisions,
                         struct error *error);

/* These accept NULL, and return 0 or NULL for it. */
long project_history_number(const json_t *revision);
json_t *
project_history_snapshot(const json_t *revision); /* A new reference, or NULL if malformed. */

/* Returns true if a user other than a cluster administrator has had a part in the revision. */
bool project_history_is_by_tenant(const json_t *revision);
/* Returns true if the revision is complete or unverified. */
bool project_history_has_succeeded(const json_t *revision);
/* Returns the newest revision that has succeeded, or NULL. */
json_t *project_history_last_success(const json_t *revisions);
/* Returns the newest revision that was not reverted, or NULL. */
json_t *project_history_deployed(const json_t *revisions);
/* Returns the revision that `shoal rollback` goes back to by default, or NULL. */
json_t *project_history_previous(const json_t *revisions);

/* Appends a pending revision to the cluster and to `revisions`, unless the last one has the same
 * snapshot and was not reverted. Fails with ERROR_LIMIT if the snapshot is too large. The project
 * must have its `author`, and `commit` may be empty. */
int project_history_add(const struct project *project, json_t *revisions, const json_t *snapshot,
                        const char *cause, const char *commit, struct error *error);
/* Sets the result of the last revision, unless it was complete once. */
int project_history_set_result(const struct project *project, json_t *revisions, const char *result,
                               struct error *error);
/* Deletes the revisions that are no longer kept, and then the project's immutable ConfigMaps and
 * Secrets that no revision, workload or pod of the namespace refers to. */
int project_history_collect(const struct project *project, struct error *error);

#endif
