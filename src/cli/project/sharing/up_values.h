/* Keeps the secret values that a user lacks, and asks before a command replaces those that someone
 * else has set (docs/reference/compose.md#stored-values). Unless stated otherwise, functions return
 * 0, or -1 and set `error`. */
#ifndef SHOAL_CLI_PROJECT_SHARING_UP_VALUES_H
#define SHOAL_CLI_PROJECT_SHARING_UP_VALUES_H

#include "src/cli/project/up.h"

/* Completes the project's model with the values of the workloads among `objects`. The project must
 * be converted again afterward. */
int up_keep_values(struct up *up, const json_t *objects, struct error *error);
/* Names the values that are kept or changed, and asks. Call it after up_validate(). */
int up_review_values(struct up *up, struct error *error);
/* Records in the final manifests where each value came from, and who has set it. */
int up_record_values(struct up *up, struct error *error);
/* Fails if someone else has set a value since the review. `objects` is from project_list(). */
int up_check_values(const struct up *up, const json_t *objects, struct error *error);
/* Names the values of other users in the `orphans` whose services are removed. */
int up_warn_of_removed_values(const struct up *up, const json_t *objects, const json_t *orphans,
                              struct error *error);

/* Reviews a restored revision. `objects` is from project_list(). */
int up_review_restored_values(struct up *up, const json_t *objects, struct error *error);
/* Reviews giving the `live` workload an earlier pod template. Does nothing if it is of no project.
 */
int up_review_template(struct cli *cli, const struct cli_arguments *arguments,
                       struct client *client, json_t *live, json_t *template, struct error *error);
/* Reviews and records only the files of secrets, for a command that sends nothing else. */
int up_review_secret_files(struct up *up, struct error *error);

#endif
