/* What the commands for off-site backups share. */
#ifndef SHOAL_BACKUPS_CLI_OFFSITE_H
#define SHOAL_BACKUPS_CLI_OFFSITE_H

#include "src/features/backups/cli/backup_objects.h"

#define OFFSITE_PATH "/shoal/v1/backups"

/* clang-format off */
#define OFFSITE_OPTION_STORAGE \
    {.name = "storage", .value = "URL", .help = "Use this storage instead of the configured one"}
#define OFFSITE_OPTIONS_ACCESS \
    {.name = "password-file", .value = "FILE", .help = "File with the storage's password"}, \
    {.name = "cacert", .value = "FILE", .help = "CA certificates of the S3 server, in PEM format"}
/* clang-format on */

struct offsite {
    struct cli *cli;
    const struct cli_arguments *arguments;
    struct client *client;
    json_t *storage; /* The settings from --storage, or NULL. */
};

/* Connects to the agent, and reads --storage and OFFSITE_OPTIONS_ACCESS. Always call
 * `offsite_close` afterward. */
int offsite_open(struct cli *cli, const struct cli_arguments *arguments,
                 struct offsite *ret_offsite, struct error *error);
void offsite_close(struct offsite *offsite);
/* Adds `url` (may be NULL), OFFSITE_OPTIONS_ACCESS and the AWS variables of the environment to
 * `settings`. */
int offsite_read_settings(const struct offsite *offsite, const char *url, json_t *settings,
                          struct error *error);

/* Runs an operation (../agent/operations.h) on `node`, or on the agent's node if it is NULL.
 * Takes ownership of `request`. `ret_lines` receives a new array with the output, without its last
 * line. */
int offsite_operate(const struct offsite *offsite, const char *name, const char *node,
                    json_t *request, json_t **ret_lines, struct error *error);
/* Formats the key of the PVC that an operand such as "data" or "pvc/data" names. */
int offsite_claim_key(const struct cli_arguments *arguments, const char *operand,
                      char ret_key[static MODEL_KEY_TEXT_BYTES_MAX], struct error *error);

/* Gets a new reference to a backup of the PVC that `operand` names, with the PVC's key as "source".
 * `id` is at least 8 digits of its ID, or "latest" for the newest backup of the existing PVC. */
int offsite_find_volume(const struct offsite *offsite, const char *operand, const char *id,
                        json_t **ret_backup, struct error *error);
/* Makes `node` create the volume of the PVC `claim_key` from such a backup. The first of
 * `ret_lines` has the name of the volume, which is not bound yet. */
int offsite_extract(const struct offsite *offsite, const char *node, const char *claim_key,
                    const json_t *backup, json_t **ret_lines, struct error *error);
/* Fails, with advice, if a node has a copy of that backup's PVC that may be newer, or is not in
 * `disks`, which has the items of GET /shoal/v1/volumes. */
int offsite_check_copies(const struct offsite *offsite, const json_t *backup, const json_t *disks,
                         struct error *error);

/* ---- restore_offsite.c */

/* Implements `shoal restore --backup`. Returns an exit code. */
int offsite_restore(struct cli *cli, const struct cli_arguments *arguments);

/* ---- restore_nodes_and_access.c. `lines` are those of a backup. Each function reports what it
 * cannot restore, and counts that in `objects` as skipped. */

/* Restores the labels and taints of nodes, which pods and volumes need first. */
void entries_restore_nodes(const struct offsite *offsite, const json_t *lines,
                           struct backup_objects *objects);
/* Restores alert receivers and credentials. Call it last, so that no user gets access before the
 * quotas and policies are back. */
void entries_restore_access(const struct offsite *offsite, const json_t *lines,
                            struct backup_objects *objects);

/* ---- restore_new_pvcs.c */

struct volume_restore {
    const struct offsite *offsite;
    const json_t *backup; /* The backup of objects, as the agent describes it. */
    bool is_latest;       /* Use each volume's newest backup, also if it is from a later run. */
    json_t *snapshot;     /* The backup that --snapshot names, or NULL. */
    json_t *placed;       /* For each node in the backup, the node that takes its volumes. */
    size_t missing_count; /* Volumes that should have a backup and have none. */
};

/* Finds the backup of each selected PVC's volume. Prepares the PVC so that it waits for that data,
 * or marks it as handled if it exists or there is no data. Reports each failure, and stops its
 * namespace. */
void volume_restore_plan(struct volume_restore *restore, struct backup_objects *objects);
/* Restores the data of the planned PVCs, and binds them. Call it after their workloads have been
 * restored. Skips namespaces that are stopped. Returns an exit code. */
int volume_restore_run(struct volume_restore *restore, const struct backup_objects *objects);

#endif
