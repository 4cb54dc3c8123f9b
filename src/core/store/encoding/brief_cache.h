/* A direct-mapped cache of the briefs of assignments. One change of a pod causes several passes
 * over the pods of its workload, each of which would unpack and parse every record again. */
#ifndef SHOAL_STORE_ENCODING_BRIEF_CACHE_H
#define SHOAL_STORE_ENCODING_BRIEF_CACHE_H

#include "src/core/store/encoding/decode_cache.h"
#include "store/assignments.h"

/* Returns the brief as the record has it, whether or not it is awaited. The result is valid until
 * the next call. */
const struct store_assignment_brief *brief_cache_get(const struct store *store, uint32_t record);
/* Drops the record's cached brief, if any. Call this before the record changes or is freed. */
void brief_cache_forget(struct reader *reader, uint32_t record);
void brief_cache_validate(const struct store *store);

#endif
