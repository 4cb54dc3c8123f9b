/* Decides which changes of a copy would damage a service's data although they touch no file that it
 * has written. The files of a database are consistent only with each other, so a log segment from
 * an older copy is as harmful as a replaced table. Paths are relative to the volume. */
#ifndef SHOAL_RUNTIME_STORAGE_COPY_DATABASE_GUARD_H
#define SHOAL_RUNTIME_STORAGE_COPY_DATABASE_GUARD_H

#include <jansson.h>

struct copy_guard {
    int volume_fd;
    int record_fd;    /* See os/service_files.h. May be negative. */
    json_t *outdated; /* The set of the service's files of which the sender has another version. */
    json_t *project_dirs;  /* The set of directories with a file of the project below them. */
    json_t *database_dirs; /* Caches whether a directory is in a database. */
};

/* The descriptors are borrowed. */
void copy_guard_init(struct copy_guard *guard, int volume_fd, int record_fd);
void copy_guard_fini(struct copy_guard *guard);

/* Call these for all such paths before the first decision. A directory's path ends with "/". */
void copy_guard_note_copied(struct copy_guard *guard, const char *path);
void copy_guard_note_outdated(struct copy_guard *guard, const char *path);

/* Call these before the volume is changed. */
bool copy_guard_allows_change(struct copy_guard *guard, const char *path);
bool copy_guard_allows_addition(struct copy_guard *guard, const char *path);

#endif
