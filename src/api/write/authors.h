/* Records who has shaped an object, so that a later writer does not lend them its privileges. */
#ifndef SHOAL_API_WRITE_AUTHORS_H
#define SHOAL_API_WRITE_AUTHORS_H

#include "stages.h"

/* A stage that sets MODEL_ANNOTATION_AUTHORS in the validated object. Rejects a write that gives
 * privileges to what other users have written, unless it replaces their pod template. */
bool authors_record(struct write *write);

#endif
