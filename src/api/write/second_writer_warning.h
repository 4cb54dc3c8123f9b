/* Warns about a workload whose rolling update would run two pods on one writable volume. */
#ifndef SHOAL_API_WRITE_SECOND_WRITER_WARNING_H
#define SHOAL_API_WRITE_SECOND_WRITER_WARNING_H

#include "src/api/request/request.h"

/* Warns if the write of a workload, an autoscaler or a PVC lets two pods write to a volume that is
 * meant for one. `before` and `after` are canonical; `before` is empty for a new object.
 * O(workloads in the namespace) if the write adds or changes a user of a PVC. */
void writers_warn(struct api_request *request, const struct model_key *key, struct bytes before,
                  struct bytes after);

#endif
