/* Records who has shaped an object, so that a revocation can list what they leave behind. */
#ifndef SHOAL_API_WRITE_AUTHORS_H
#define SHOAL_API_WRITE_AUTHORS_H

#include "src/api/write/stages.h"

/* A stage that sets MODEL_ANNOTATION_AUTHORS in the validated object. */
bool authors_record(struct write *write);

#endif
