/* A delta has two parts. The first is the stream of a directory, the stage, that holds each new
 * file under a number. The second is a journal. It links the old files that are needed into the
 * stage as well, patches them, and then gives the staged files their names in the tree.
 *
 * The journal can be replayed over any partial result, because it takes files only from the stage,
 * and each of its changes sets something to its final value. */
#ifndef SHOAL_DIRTREE_SPOOL_H
#define SHOAL_DIRTREE_SPOOL_H

#include <inttypes.h>

#include "dirtree/delta.h"
#include "src/node/dirtree/record.h"

/* The contents of a spool directory. */
#define SPOOL_STAGE   "stage"
#define SPOOL_JOURNAL "journal"
#define SPOOL_RESERVE "reserve" /* Occupies the space that the journal needs. */

#define STAGED_NAME_BYTES 17

static inline const char *staged_name(uint64_t number, char ret_name[static STAGED_NAME_BYTES])
{
    snprintf(ret_name, STAGED_NAME_BYTES, "%" PRIx64, number);
    return ret_name;
}

/* Checks the spooled journal, completes the stage, and returns the disk space that applying the
 * journal may take. Does not change the tree. */
int journal_prepare(const struct dirtree_spool_options *options, uint64_t *ret_needed_bytes,
                    struct error *error);

#endif
