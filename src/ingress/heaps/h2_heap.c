#include "src/ingress/heaps/h2_heap.h"

#include <malloc.h>
#include <stdlib.h>

#include "base/minmax.h"

/* The memory that nghttp2 allocates for an idle session, with full HPACK tables. The rest counts
 * toward BUDGET_BUFFERS. */
#define SESSION_BYTES ((size_t)48 << 10)

static void *heap_note(struct h2_heap *heap, void *pointer)
{
    heap->size_bytes += malloc_usable_size(pointer);
    heap->note_growth(malloc_usable_size(pointer));
    return pointer;
}

static void *heap_allocate(size_t size_bytes, void *heap)
{
    return heap_note(heap, malloc(size_bytes));
}

static void *heap_allocate_zeroed(size_t count, size_t size_bytes, void *heap)
{
    return heap_note(heap, calloc(count, size_bytes));
}

static void heap_release(void *pointer, void *heap)
{
    ((struct h2_heap *)heap)->size_bytes -= malloc_usable_size(pointer);
    free(pointer);
}

static void *heap_resize(void *pointer, size_t size_bytes, void *heap)
{
    const size_t old_bytes = malloc_usable_size(pointer);
    void *resized = realloc(pointer, size_bytes);
    if (resized != NULL || size_bytes == 0)
        ((struct h2_heap *)heap)->size_bytes -= old_bytes;
    return heap_note(heap, resized);
}

nghttp2_mem h2_heap_allocator(struct h2_heap *heap, void (*note_growth)(size_t size_bytes))
{
    *heap = (struct h2_heap){.note_growth = note_growth};
    return (nghttp2_mem){heap, heap_allocate, heap_release, heap_allocate_zeroed, heap_resize};
}

void h2_heap_measure(const struct h2_heap *heap, size_t bytes[static BUDGET_KINDS_COUNT])
{
    bytes[BUDGET_STATE] += SESSION_BYTES;
    bytes[BUDGET_BUFFERS] += heap->size_bytes - min_u64(heap->size_bytes, SESSION_BYTES);
}
