/* The record of an object's recent failures, from which problems are derived (docs/adr/0227). It is
 * the JobProgress object NAME.UID.failures, which the object owns. Times are in milliseconds since
 * 1970, and 0 means never.
 *
 * For a workload, it describes a series of crashes:
 *   count, longCount, oomCount  all of them, those after a long run, and the OOM kills
 *   longestGap, secondGap       the two longest times between consecutive crashes
 *   last, pod, container,       the latest crash
 *   reason, exitCode, template
 *   until                       how long the series is a problem for the pods of that template
 *   loops                       true if that problem is an ordinary crash loop
 *
 * For an object with a schedule, it describes the runs:
 *   succeeded, duration         when the latest successful run ended, and how long it took
 *   failed, failedRun           when the latest failed run ended, and its name
 *   due                         the first scheduled time that no success has followed
 *   overdue                     when that becomes a problem */
#ifndef SHOAL_MODEL_OBJECT_FAILURE_RECORD_H
#define SHOAL_MODEL_OBJECT_FAILURE_RECORD_H

#include <jansson.h>

#include "base/buf.h"
#include "model/kind.h"

/* The record of a workload is a problem for at most this long after the latest crash. */
#define MODEL_CRASH_MEMORY_MS (UINT64_C(50) * 3600000)

/* Returns the key of the record of the object with this key and UID, or "" if the key is invalid.
 */
const char *model_failure_key(const char *owner_key, const uint8_t uid[static 16],
                              char text[static MODEL_KEY_TEXT_BYTES_MAX]);
/* Adds the kind and the name of the record with this key to `fields`, and returns `fields`. */
json_t *model_failure_document(const char *key, json_t *fields);

#endif
