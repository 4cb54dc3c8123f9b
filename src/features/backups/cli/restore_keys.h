/* Keeps a restore from undoing the revocation of an endpoint's API key, or the replacement of a
 * route's token. A new cluster cannot know of either, so there the user is told. */
#ifndef SHOAL_BACKUPS_CLI_RESTORE_KEYS_H
#define SHOAL_BACKUPS_CLI_RESTORE_KEYS_H

#include "src/features/backups/cli/restore_write.h"

/* Returns true for a Secret that records the tokens that routes have had. */
bool restore_keys_is_record(const struct backup_object *object);
/* Returns why the object must not be written, or NULL. `current` is NULL if it does not exist. */
const char *restore_keys_why_skip(const struct restore *restore, const struct backup_object *object,
                                  const json_t *current);
/* Returns what writing the object makes valid and how to undo that, or NULL. */
const char *restore_keys_note(const struct restore *restore, const struct backup_object *object,
                              const json_t *current);

#endif
