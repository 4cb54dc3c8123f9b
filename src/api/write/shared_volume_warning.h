/* Warns about a workload whose rolling update would run two pods on one writable volume. */
#ifndef SHOAL_API_WRITE_SHARED_VOLUME_WARNING_H
#define SHOAL_API_WRITE_SHARED_VOLUME_WARNING_H

#include "server/server.h"

/* Adds a Warning header for the first such volume of the canonical workload, if any. */
void writers_warn(struct api_connection *connection, struct bytes workload);

#endif
