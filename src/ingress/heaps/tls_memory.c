#include "src/ingress/heaps/tls_memory.h"

#include <malloc.h>
#include <stdlib.h>

#include <openssl/crypto.h>

#include "base/assert.h"

static int64_t held_bytes;

static void release(void *pointer, const char *file, int line)
{
    held_bytes -= (int64_t)malloc_usable_size(pointer);
    free(pointer);
}

static void *resize(void *pointer, size_t size_bytes, const char *file, int line)
{
    if (size_bytes == 0) {
        release(pointer, file, line);
        return NULL;
    }
    int64_t old_bytes = (int64_t)malloc_usable_size(pointer);
    void *resized = realloc(pointer, size_bytes);
    if (resized != NULL)
        held_bytes += (int64_t)malloc_usable_size(resized) - old_bytes;
    return resized;
}

static void *allocate(size_t size_bytes, const char *file, int line)
{
    return resize(NULL, size_bytes, file, line);
}

void tls_memory_init(void)
{
    ASSERT(CRYPTO_set_mem_functions(allocate, resize, release) == 1);
}

int64_t tls_memory_bytes(void)
{
    return held_bytes;
}
