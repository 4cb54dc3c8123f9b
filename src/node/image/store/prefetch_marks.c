/* Prefetched images: those that the store holds only in case a pod needs them later. */
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/memory.h"
#include "base/text.h"
#include "src/node/image/store/store_internal.h"

/* A blob or layer, and whether an image that was not prefetched needs it. */
struct use {
    const struct index_object *object;
    bool is_layer, is_needed;
};

struct uses {
    struct use *items;
    size_t count, capacity;
};

static int compare_objects(const struct use *a, const struct use *b)
{
    int order = strcmp(a->object->digest, b->object->digest);
    return order != 0 ? order : (int)a->is_layer - (int)b->is_layer;
}

static int compare_uses(const void *left, const void *right)
{
    const struct use *a = left, *b = right;
    int order = compare_objects(a, b);
    return order != 0 ? order : (int)b->is_needed - (int)a->is_needed;
}

static void add_uses(struct uses *uses, const struct index_image *image, bool layers)
{
    const struct index_object *objects = layers ? image->layers : image->blobs;
    for (size_t i = 0; i < (layers ? image->layers_count : image->blobs_count); i++) {
        MEM_GROW(uses->items, uses->count, uses->capacity);
        uses->items[uses->count++] = (struct use){&objects[i], layers, !image->is_prefetched};
    }
}

/* Returns the size of the blobs and layers that only prefetched images need. There must be one. */
static uint64_t prefetched_bytes(const struct index *index)
{
    struct uses uses = {.items = NULL};
    uint64_t size_bytes = 0;
    for (size_t i = 0; i < index->count; i++) {
        add_uses(&uses, &index->items[i], false);
        add_uses(&uses, &index->items[i], true);
    }
    if (uses.count > 1)
        ARRAY_SORT(uses.items, uses.count, compare_uses);
    for (size_t i = 0; i < uses.count; i++)
        if (!uses.items[i].is_needed &&
            (i == 0 || compare_objects(&uses.items[i - 1], &uses.items[i]) != 0))
            size_bytes += uses.items[i].object->size_bytes;
    mem_free(uses.items);
    return size_bytes;
}

uint64_t image_store_list_prefetched(struct image_store *store, struct image_strings *ret_digests)
{
    *ret_digests = (struct image_strings){.items = NULL};
    pthread_mutex_lock(&store->fast);
    for (size_t i = 0; i < store->index.count; i++)
        if (store->index.items[i].is_prefetched)
            image_strings_add(ret_digests, store->index.items[i].manifest_digest);
    uint64_t size_bytes = ret_digests->count > 0 ? prefetched_bytes(&store->index) : 0;
    pthread_mutex_unlock(&store->fast);
    return size_bytes;
}

int image_store_adopt_prefetched(struct image_store *store, const char *manifest_digest,
                                 struct error *error)
{
    struct index index;
    pthread_mutex_lock(&store->slow);
    /* No `fast` lock is needed, because the index changes only while `slow` is held. */
    image_index_copy(&store->index, &index);
    for (size_t i = 0; i < index.count; i++)
        if (string_equal(index.items[i].manifest_digest, manifest_digest))
            index.items[i].is_prefetched = false;
    int result = store_replace_index(store, &index, NULL, error);
    pthread_mutex_unlock(&store->slow);
    return result;
}
