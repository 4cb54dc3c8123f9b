/* The huge pages that the administrator has preallocated on the host. */
#ifndef SHOAL_RUNTIME_HUGE_PAGES_H
#define SHOAL_RUNTIME_HUGE_PAGES_H

#include "runtime/pod.h"

/* Stores the amount of each page size that has any, and returns the number of sizes. Reads a few
 * files in /sys. */
size_t runtime_host_huge_pages(struct runtime_huge_pages ret_pools[static RUNTIME_PAGE_SIZES_MAX]);

#endif
