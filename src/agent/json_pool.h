/* A slab allocator (Bonwick, USENIX 1994) for the JSON values of the event loop. A request builds
 * and frees thousands of them. With malloc(), they scatter over the heap as it ages, and every walk
 * of a tree misses the cache. Other threads allocate with malloc(). Any thread may free any value,
 * but only through jansson. Blocks are aligned to 8 bytes, which is all that jansson needs. As with
 * free(), a freed block keeps its contents until it is reused or its slab is drained. */
#ifndef SHOAL_AGENT_JSON_POOL_H
#define SHOAL_AGENT_JSON_POOL_H

#include <stddef.h>

/* Gives the calling thread the pool. Call it once, before other threads use jansson. */
void json_pool_install(void);
/* Returns the empty slabs to the kernel. The result is their size in bytes. Only the thread that
 * has the pool may call it. */
size_t json_pool_drain(void);

#endif
