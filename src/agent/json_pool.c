#include "src/agent/json_pool.h"

#include <jansson.h>
#include <malloc.h>
#include <stdbool.h>
#include <stdlib.h>

/* Class i has blocks of at least BASE_BYTES + i * STEP_BYTES, which are the sizes that glibc uses.
 */
#define BASE_BYTES    24
#define STEP_BYTES    16
#define CLASSES_COUNT 16
/* Every class may keep this many blocks, and more while the pool is smaller than BYTES_MAX, which
 * holds two trees of the largest list. */
#define BLOCKS_MIN 256
#define BYTES_MAX  ((size_t)4 << 20)

static struct size_class {
    size_t count;
    void **first; /* A block begins with the address of the next. */
} classes[CLASSES_COUNT];
static size_t kept_bytes;
static _Thread_local bool has_pool;

static void *allocate(size_t size_bytes)
{
    size_t index = size_bytes <= BASE_BYTES ? 0 : (size_bytes - BASE_BYTES - 1) / STEP_BYTES + 1;
    if (!has_pool || index >= CLASSES_COUNT)
        return malloc(size_bytes);
    struct size_class *class = &classes[index];
    void **block = class->first;
    if (block == NULL)
        return malloc(BASE_BYTES + index * STEP_BYTES);
    class->first = *block;
    class->count--;
    kept_bytes -= BASE_BYTES + index * STEP_BYTES;
    return block;
}

static void release(void *block)
{
    size_t size_bytes = has_pool ? malloc_usable_size(block) : 0;
    size_t index = size_bytes < BASE_BYTES ? CLASSES_COUNT : (size_bytes - BASE_BYTES) / STEP_BYTES;
    if (index >= CLASSES_COUNT || (classes[index].count >= BLOCKS_MIN && kept_bytes >= BYTES_MAX)) {
        free(block);
        return;
    }
    *(void **)block = classes[index].first;
    classes[index].first = block;
    classes[index].count++;
    kept_bytes += BASE_BYTES + index * STEP_BYTES;
}

void json_pool_install(void)
{
    has_pool = true;
    json_set_alloc_funcs(allocate, release);
}

size_t json_pool_drain(void)
{
    size_t count = 0;
    for (size_t i = 0; i < CLASSES_COUNT; i++)
        for (; classes[i].count > 0; count++)
            free(allocate(BASE_BYTES + i * STEP_BYTES));
    return count;
}
