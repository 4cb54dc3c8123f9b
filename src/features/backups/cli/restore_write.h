/* Adapts one object of a backup to the cluster, and writes it. */
#ifndef SHOAL_BACKUPS_CLI_RESTORE_WRITE_H
#define SHOAL_BACKUPS_CLI_RESTORE_WRITE_H

#include "src/features/backups/cli/backup_objects.h"

struct restore {
    struct cli *cli;
    struct client *client;
    const struct cli_arguments *arguments;
    const struct backup_objects *objects;
    json_t *versions; /* Caches the served versions by the name of the definition. */
    bool overwrite, dry_run;
    bool is_early; /* The workloads have not been restored yet. */
};

/* A custom object stays stored in the version of its last write, which may have been removed. Gives
 * it one that the cluster serves. Returns false if the cluster lacks its definition. */
bool restore_use_served_version(const struct restore *restore, json_t *object);
/* Builds the document to write. The caller must release `*ret_json`, even after a failure. */
int restore_prepare(const struct restore *restore, const struct backup_object *object,
                    json_t **ret_json, struct error *error);
/* POSTs the object, or PUTs it over `current`. `*ret_changed` is false if nothing changed. */
int restore_write(const struct restore *restore, const struct backup_object *object, json_t *json,
                  const json_t *current, bool dry_run, bool *ret_changed, struct error *error);
/* Gives an existing Namespace the usage that the backup records, and updates `*current`. This fails
 * if it would bring the objects of tenants together with privileges. Ignores other kinds. */
int restore_write_usage(const struct restore *restore, const struct backup_object *object,
                        json_t **current, struct error *error);
/* Writes the status of a custom object, in which operators keep state such as the identifiers of
 * what they have provisioned. If there is no status subresource, it was written with the object. */
int restore_write_status(const struct restore *restore, const struct backup_object *object,
                         struct error *error);

#endif
