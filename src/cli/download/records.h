/* What the client remembers about its downloads. The records are files in
 * ~/.local/state/shoal/runs, because a pod could forge one that is kept in the project or in a
 * workspace. Losing a record is safe: a download then brings or replaces fewer files. */
#ifndef SHOAL_CLI_DOWNLOAD_RECORDS_H
#define SHOAL_CLI_DOWNLOAD_RECORDS_H

#include <stdint.h>

#include "base/buf.h"

typedef const char *local_records_environment(const char *name);

/* Appends the path of the record `name`, or of their directory if that is "". Returns false and
 * sets errno if the environment names no home directory. */
bool local_records_path(local_records_environment *environment, const char *name, struct buf *path);
/* Like local_records_path(), for a record whose name is the hash of any `key`. */
bool local_records_keyed_path(local_records_environment *environment, const char *key,
                              struct buf *path);
/* Like local_records_path(), for the record about a local directory in ~/.local/state/shoal/TOPIC.
 * All paths to a directory have the same record. local_records_prune() keeps it. */
bool local_records_directory_path(local_records_environment *environment, const char *topic,
                                  const char *directory, struct buf *path);
/* Replaces the record at `path` in one step. Returns -1 and sets errno on failure. */
int local_records_write(const char *path, const char *text);
/* Deletes the records that have not been written for 90 days. */
void local_records_prune(local_records_environment *environment, int64_t now_s);

/* The fact that a run, or else a copy, has created a directory. */
struct local_origin {
    local_records_environment *environment;
    const char *root; /* Absolute, without links, and with a final "/". */
    const char *path; /* The directory, relative to that. May be "". */
    bool is_copy;
};

void local_records_note_origin(const struct local_origin *origin);
/* Also renews the record, so that it lasts as long as it is used. */
bool local_records_has_origin(const struct local_origin *origin);

#endif
