/* Turns the sources of a backup into blobs. */
#ifndef SHOAL_REPOSITORY_ARCHIVER_H
#define SHOAL_REPOSITORY_ARCHIVER_H

#include "src/node/repository/blobs/store.h"

/* Adds the blobs to `store` without flushing it, and counts the files in `result`. `parent` may be
 * NULL. */
int archiver_store(struct blob_store *store, const struct repository_backup_options *options,
                   const struct snapshot_root *parent, struct repository_backup_result *result,
                   struct id *ret_tree, struct error *error);

#endif
