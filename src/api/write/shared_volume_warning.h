/* Warns about a workload whose rolling update would run two pods on one writable volume. */
#ifndef SHOAL_API_WRITE_SHARED_VOLUME_WARNING_H
#define SHOAL_API_WRITE_SHARED_VOLUME_WARNING_H

#include "server/server.h"

/* Adds a Warning header if a rolling update of the workload (canonical JSON) would run two pods on
 * one writable volume. Only the first such volume is reported. */
void writers_warn(struct api_connection *connection, struct bytes workload);

#endif
