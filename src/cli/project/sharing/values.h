/* Reads the secret values of a project's services from their objects, in the form of
 * `compose_stored.services`. There is no separate store: a service's values are those in the
 * Secrets that it uses, so a rollback restores them, and projects of earlier versions have them
 * too. */
#ifndef SHOAL_CLI_PROJECT_SHARING_VALUES_H
#define SHOAL_CLI_PROJECT_SHARING_VALUES_H

#include "src/cli/project/project.h"

/* On a Secret, JSON that maps the IDs of its values to their records (compose/stored_values.h). A
 * record also has the author who has set the value, as "by". */
#define VALUES_ANNOTATION "compose.shoal.dev/values"

/* Returns a new map for the project's workloads among `objects`, which may be manifests. Each value
 * that is not plain also names its "secret", which must be among `secrets`. */
json_t *values_read(const struct project *project, const json_t *objects, const json_t *secrets);
/* The same, with the Secrets of the cluster. Returns 0, or -1 and sets `error`. */
int values_fetch(const struct project *project, const json_t *objects, json_t **ret_services,
                 struct error *error);
/* Adds a record to the manifest of a Secret. */
void values_annotate(json_t *secret, const char *id, json_t *record);
/* Names the values that other users have set in the `deleted` workloads. `objects` is from
 * project_list(). Returns like values_fetch(). */
int values_warn_of_loss(const struct project *project, const json_t *deleted, const json_t *objects,
                        struct error *error);

/* A list for the user, grouped under headings. Start with an empty object. */
void values_list_add(json_t *list, const char *heading, const char *id, const json_t *record,
                     const char *service);
void values_list_print(struct cli *cli, json_t *list);

#endif
