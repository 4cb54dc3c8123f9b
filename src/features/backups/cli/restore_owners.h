/* Owner references in a restore (docs/adr/0143). A restored owner has a new UID, and a stale
 * reference would get an object garbage collected. The references to owners that do not exist yet
 * therefore wait in an annotation, which also lets a later run finish an interrupted one. */
#ifndef SHOAL_BACKUPS_CLI_RESTORE_OWNERS_H
#define SHOAL_BACKUPS_CLI_RESTORE_OWNERS_H

#include "src/features/backups/cli/restore_write.h"

/* Returns true if the object, which may be NULL, has references that wait for their owners. */
bool restore_owners_are_pending(const json_t *object);
/* Points each reference in `object`, pending or not, at the current owner of that name, or makes it
 * pending. */
int restore_owners_resolve(const struct restore *restore, const char *namespace_name,
                           json_t *object, struct error *error);
/* Gives `object` the references of `source`, both pending and not. */
void restore_owners_copy(json_t *object, const json_t *source);
/* Removes all references from `object`. */
void restore_owners_remove(json_t *object);
/* Adds the pending references whose owners exist now to the object in the cluster, and updates
 * `awaits_owners`. */
int restore_owners_link(const struct restore *restore, struct backup_object *object,
                        struct error *error);

#endif
