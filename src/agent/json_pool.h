/* Keeps the small blocks that jansson frees on the event loop, for the next JSON values. A request
 * builds and frees thousands of them, and glibc caches only seven of each size. The blocks come
 * from malloc(), so any thread may free them, also with free(). */
#ifndef SHOAL_AGENT_JSON_POOL_H
#define SHOAL_AGENT_JSON_POOL_H

#include <stddef.h>

/* Gives the calling thread the pool. Call it once, before other threads use jansson. */
void json_pool_install(void);
/* Frees the kept blocks, which take less than 5 MiB, and returns their number. Only the thread
 * that has the pool may call it. */
size_t json_pool_drain(void);

#endif
