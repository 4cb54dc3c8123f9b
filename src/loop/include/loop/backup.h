/* What `shoal backup` and `shoal restore` do to files, without an agent. */
#ifndef SHOAL_LOOP_BACKUP_H
#define SHOAL_LOOP_BACKUP_H

#include <jansson.h>
#include <stdbool.h>

#include "base/buf.h"
#include "base/error.h"
#include "base/time.h"

/* A copy of the state as a new file; without keys it is that of a new node, and opens no Secret.
 * ERROR_EXISTS: the agent runs, or the file is there;
 * ERROR_NOT_FOUND: no state. */
int backup_of_stopped(const char *data_dir, const char *file, bool with_keys, struct error *error);

/* As disk_restore_backup(). `data_dir` NULL: the default. `force`: an existing state is replaced,
 * and kept beside. `new_identity`: as another node of the same cluster, with a new key and without
 * what the old one ran and promised. Appends to `ret_unopened` the Secrets that the keys on this
 * machine do not open, with commas between them. */
int restore_of_stopped(const char *data_dir, const char *file, bool force, bool *new_identity,
                       struct buf *ret_unopened, struct error *error);

/* `object` is borrowed. `is_sealed`: it is a Secret whose values could not be opened. */
typedef void (*backup_object_visit)(void *context, const char *key, const uint8_t uid[static 16],
                                    wall_ms_t written_wall_ms, json_t *object, bool is_sealed);
/* Visits the objects of a backup in the order of their keys, without changing the file. Secrets are
 * opened with the keys in the backup and those in `data_dir` (NULL: the default), whose agent may
 * be running. Errors as disk_open_backup(). */
int backup_each_object(const char *file, const char *data_dir, backup_object_visit visit,
                       void *context, struct error *error);

#endif
