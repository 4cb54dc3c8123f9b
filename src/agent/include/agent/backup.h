/* Offline backup and restore: the file operations of `shoal admin state` and `shoal restore`. */
#ifndef SHOAL_AGENT_BACKUP_H
#define SHOAL_AGENT_BACKUP_H

#include <jansson.h>

#include "base/buf.h"
#include "base/error.h"
#include "base/time.h"

/* Copies the state to a new file. A backup without keys restores as a new node and cannot decrypt
 * Secrets. Fails with ERROR_EXISTS if the agent is running or the file exists, and with
 * ERROR_NOT_FOUND if there is no state. Returns 1, with a warning in `error`, if damaged records
 * were skipped. */
int backup_offline(const char *data_dir, const char *file, bool with_keys, struct error *error);

/* Restores a backup like disk_restore_backup(). A NULL `data_dir` selects the default. `force`
 * replaces existing state and keeps a copy of it. `new_identity` restores as a new node of the same
 * cluster, with a new key and without the old node's pods and promises. Appends to
 * `ret_undecryptable` a comma-separated list of the Secrets that this node's keys cannot
 * decrypt. Sets `*new_identity` unless the backup's node key belongs to this disk. Returns 1 if
 * the backup has lost records. */
int restore_offline(const char *data_dir, const char *file, bool force, bool *new_identity,
                    struct buf *ret_undecryptable, struct error *error);

/* Repairs the state as a starting agent does, or continues without what it has lost. Appends lines
 * for the user to `ret_report`, even on failure. Fails with ERROR_CONFLICT if a loss must be
 * accepted first. */
int repair_offline(const char *data_dir, bool accepts_loss, struct buf *ret_report,
                   struct error *error);

/* `object` is borrowed. `is_sealed` is true for a Secret that could not be decrypted. */
typedef void (*backup_object_visit)(void *context, const char *key, const uint8_t uid[static 16],
                                    wall_ms_t created_wall_ms, wall_ms_t written_wall_ms,
                                    json_t *object, bool is_sealed);
/* Visits the objects of a backup in key order, without changing the file. Decrypts Secrets with the
 * keys in the backup and in `data_dir` (NULL for the default), whose agent may be running. Fails
 * like disk_salvage(), and returns 1 like backup_offline(). */
int backup_each_object(const char *file, const char *data_dir, backup_object_visit visit,
                       void *context, struct error *error);

#endif
