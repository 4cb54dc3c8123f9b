/* Encodes the body of a quarantine record (docs/adr/0051), which is {"key": KEY} for the
 * quarantined object. */
#ifndef SHOAL_MODEL_OBJECT_QUARANTINE_H
#define SHOAL_MODEL_OBJECT_QUARANTINE_H

#include "base/buf.h"
#include "model/kind.h"

/* Appends the body of a quarantine record for `key`, or nothing if `key` is not UTF-8. */
void model_quarantine_write(const char *key, struct buf *body);
/* Returns false if the body names no object of a known kind. */
bool model_quarantine_read(struct bytes body, char ret_key[static MODEL_KEY_TEXT_BYTES_MAX]);

#endif
