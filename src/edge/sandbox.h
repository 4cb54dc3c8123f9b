#ifndef SHOAL_EDGE_SANDBOX_H
#define SHOAL_EDGE_SANDBOX_H

#include <stddef.h>

#include "base/error.h"

/* Gives up all that this process does not need: root, other programs, most system calls. It keeps
 * its sockets, may connect to others and read files that anybody may read. `ret_files_max`: how
 * many descriptors it may have, which it cannot ask afterwards. */
int sandbox_enter(size_t *ret_files_max, struct error *error);

#endif
