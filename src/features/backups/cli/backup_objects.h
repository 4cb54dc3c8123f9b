/* Selects objects from a backup according to the command line. */
#ifndef SHOAL_BACKUPS_CLI_BACKUP_OBJECTS_H
#define SHOAL_BACKUPS_CLI_BACKUP_OBJECTS_H

#include "model/kind.h"
#include "src/cli/cli_internal.h"

#define BACKUP_TOKEN_SECRET_TYPE "kubernetes.io/service-account-token"

struct backup_object {
    struct model_key key;
    json_t
        *json; /* As stored, without uid and resourceVersion. Only a custom object has a status. */
    json_t *status; /* Owned. For a custom object with a status: {"apiVersion", "status"}. */
    uint8_t uid[16];
    wall_ms_t created_wall_ms, written_wall_ms;
    bool is_sealed;    /* A Secret that no key on this node or in the backup decrypts. */
    bool is_generated; /* Created by a controller. */
    bool is_named;     /* Named on the command line. */
    bool is_implied; /* A Namespace or definition included only because selected objects need it. */
    bool is_skipped; /* The cluster does not have it as it is in the backup. */
    bool awaits_owners; /* The object in the cluster has pending owners (restore_owners.h). */
    /* Owned. For a PersistentVolume on a node: the PVC that had it, as in `claimRef`, or NULL. */
    json_t *claim_ref;

    /* For a PVC in an off-site backup. */
    const json_t *volume; /* Its volume (../agent/export.h). */
    json_t *snapshot;     /* Owned. The backup of the data to restore, or NULL. */
    bool has_data;        /* Creating the PVC does not give it an empty volume in place of data. */
    bool is_handled;      /* The object must not be written. */
};

const struct model_kind_info *backup_object_kind(struct cli *cli,
                                                 const struct backup_object *object);

struct backup_objects {
    struct backup_object *items; /* Sorted by key. */
    size_t count, capacity;
    bool is_offsite;
    const char *cluster;  /* The start of the ID of an off-site backup's cluster, or "". */
    size_t skipped_count; /* Images and entries that were skipped. */
    json_t *failures; /* The stage of each namespace's first failure. "" is the whole cluster. */
};

/* Reads the `lines` of an off-site backup, which must outlive the result, or else the file named by
 * the first operand. The other operands are KIND, KIND NAME... or
 * KIND/NAME...; the default is every kind. A listing without --namespace or names covers every
 * namespace. Fails with ERROR_NOT_FOUND if a named object is missing. Always call
 * backup_objects_fini() afterward. */
int backup_objects_select(struct cli *cli, const struct cli_arguments *arguments,
                          const json_t *lines, struct backup_objects *ret_objects,
                          struct error *error);
void backup_objects_fini(struct backup_objects *objects);

/* Notes that something that the namespace's pods need was not restored. */
void backup_objects_stop(const struct backup_objects *objects, const char *namespace_name);
/* Returns true after a failure in the namespace, or of an object that belongs to no namespace. */
bool backup_objects_is_stopped(const struct backup_objects *objects, const char *namespace_name);
/* Returns true if an object that limits the users of the namespace was skipped or may have failed.
 * With "", that is any namespace, unless `is_admin`: an administrator sets those limits. */
bool backup_objects_lack_policy(const struct backup_objects *objects, const char *namespace_name,
                                bool is_admin);

/* Both return an exit code. A restore fails if anything was stopped, also before the call. */
int backup_objects_print(struct cli *cli, const struct cli_arguments *arguments,
                         const struct backup_objects *objects);
int backup_objects_restore(struct cli *cli, const struct cli_arguments *arguments,
                           const struct backup_objects *objects);
/* Restores the webhooks and policies, which `backup_objects_restore` leaves out because they would
 * apply to its writes. Call it after all other writes. Returns an exit code. */
int backup_objects_restore_admission(struct cli *cli, const struct cli_arguments *arguments,
                                     const struct backup_objects *objects);
/* Returns the exit code of a whole restore whose steps returned `code`, and explains it if
 * something was skipped. */
int backup_objects_conclude(struct cli *cli, const struct backup_objects *objects, int code);

#endif
