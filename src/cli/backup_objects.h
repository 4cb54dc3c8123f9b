/* The objects of a backup that a command line selects. */
#ifndef SHOAL_CLI_BACKUP_OBJECTS_H
#define SHOAL_CLI_BACKUP_OBJECTS_H

#include "cli_internal.h"
#include "spec/kind.h"

struct backup_object {
    struct spec_key key;
    json_t *json; /* as stored: without uid, resourceVersion and status */
    wall_ms_t written_wall_ms;
    bool is_sealed;    /* a Secret that no key on this node or in the backup opens */
    bool is_generated; /* a controller created it */
    bool is_named;     /* the command line has its name */
    bool is_implied;   /* a Namespace that is included only because selected objects are in it */
};

struct backup_objects {
    struct backup_object *items; /* in the order of their keys */
    size_t count, capacity;
};

/* Reads the file of the first operand. The other operands are KIND, KIND NAME... or KIND/NAME...;
 * without any, every kind is selected. With neither --namespace nor names, so is every namespace.
 * ERROR_NOT_FOUND: a named object is not in the backup. Call backup_objects_fini in any case. */
int backup_objects_select(struct cli *cli, const struct cli_arguments *arguments,
                          struct backup_objects *ret_objects, struct error *error);
void backup_objects_fini(struct backup_objects *objects);

/* Both return an exit code. */
int backup_objects_print(struct cli *cli, const struct cli_arguments *arguments,
                         const struct backup_objects *objects);
int backup_objects_restore(struct cli *cli, const struct cli_arguments *arguments,
                           const struct backup_objects *objects);

#endif
