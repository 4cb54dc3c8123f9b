/* Holds pieces of data until they are uploaded, so that a slow upload does not slow down their
 * producer. They are in a file without a name, encrypted with a key that exists only in memory.
 * Pieces for which the disk has no space stay in memory. */
#ifndef SHOAL_BACKUPS_AGENT_SPOOL_H
#define SHOAL_BACKUPS_AGENT_SPOOL_H

#include "base/buf.h"
#include "base/error.h"

struct spool;

struct spool *spool_new(const char *directory);
void spool_add(struct spool *spool, struct bytes piece);
/* Returns the pieces in order, as `read` of a `struct repository_source`. */
int spool_read(void *context, struct bytes *ret_piece, struct error *error);
void spool_free(struct spool *spool);

#endif
