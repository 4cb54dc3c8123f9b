/* Edits /etc/ld.so.cache, in which glibc's dynamic loader looks libraries up. This replaces running
 * ldconfig, so that no program works on an untrusted image (docs/adr/0198). */
#ifndef SHOAL_RUNTIME_POLICY_LINKER_CACHE_H
#define SHOAL_RUNTIME_POLICY_LINKER_CACHE_H

#include "base/buf.h"

#define LINKER_CACHE_BYTES_MAX ((size_t)4 << 20) /* Enough for about 40,000 libraries. */

/* Appends a cache with the libraries at the absolute `paths`, listed under their file names, and
 * the entries of `old` that have other names. `old` is untrusted; what is invalid is left out. It
 * must not exceed LINKER_CACHE_BYTES_MAX. */
void linker_cache_add(struct bytes old, const char *const *paths, size_t count, struct buf *out);

#endif
