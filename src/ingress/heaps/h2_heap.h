/* Measures the heap of an nghttp2 session, because the peer decides how much it holds: queued
 * frames that the peer does not read, or a field whose length it has only announced. */
#ifndef SHOAL_INGRESS_HEAPS_H2_HEAP_H
#define SHOAL_INGRESS_HEAPS_H2_HEAP_H

#include <nghttp2/nghttp2.h>

#include "routing/connection_and_memory_budget.h"

struct h2_heap {
    size_t size_bytes;
    void (*note_growth)(size_t size_bytes); /* Called for each allocation. */
};

/* Returns the allocator for a new session. `heap` must outlive the session. */
nghttp2_mem h2_heap_allocator(struct h2_heap *heap, void (*note_growth)(size_t size_bytes));
/* Adds the session's memory to `bytes`. */
void h2_heap_measure(const struct h2_heap *heap, size_t bytes[static BUDGET_KINDS_COUNT]);

#endif
