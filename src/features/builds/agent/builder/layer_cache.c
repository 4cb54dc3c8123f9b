/* The build cache, which consists of the node's images: each built layer records its cache key in
 * the image history. Deleting the images clears the cache. */
#include <string.h>

#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "base/text.h"
#include "image/namespace.h"
#include "src/features/builds/agent/builder/build_internal.h"

void cache_comment(const char *key, char comment[static IMAGE_DIGEST_BYTES_MAX + 16])
{
    snprintf(comment, IMAGE_DIGEST_BYTES_MAX + 16, CACHE_COMMENT_PREFIX "%s", key);
}

static void add(struct cache *cache, const char *comment, json_t *history, json_t *layer,
                const char *diff_id)
{
    const char *key = comment + strlen(CACHE_COMMENT_PREFIX);
    if (!image_digest_is_valid(key) || diff_id == NULL || !image_digest_is_valid(diff_id) ||
        !json_is_object(layer) || cache_find(cache, key) != NULL)
        return;
    MEM_GROW(cache->items, cache->count, cache->capacity);
    struct cached *cached = &cache->items[cache->count++];
    *cached = (struct cached){.layer = json_incref(layer), .history = json_incref(history)};
    memcpy(cached->key, key, strlen(key) + 1);
    memcpy(cached->diff_id, diff_id, strlen(diff_id) + 1);
}

/* Adds an image's layers to the cache. History entries without `empty_layer` match the layers in
 * order (config.md, "history"). */
static void add_image(struct cache *cache, const json_t *config, const json_t *manifest)
{
    const json_t *history = json_object_get(config, "history");
    const json_t *diff_ids = json_object_get(json_object_get(config, "rootfs"), "diff_ids");
    const json_t *layers = json_object_get(manifest, "layers");
    size_t layer = 0;
    JSON_ARRAY_FOREACH (entry, history) {
        const char *comment = json_string_value(json_object_get(entry, "comment"));
        if (json_is_true(json_object_get(entry, "empty_layer")))
            continue;
        if (comment != NULL && string_has_prefix(comment, CACHE_COMMENT_PREFIX))
            add(cache, comment, entry, json_array_get(layers, layer),
                json_text(json_array_get(diff_ids, layer)));
        layer++;
    }
}

/* A build trusts the images that were built for the same owner. Any other could reveal
 * the layers of another namespace, or claim a key with contents of its author's choice. The images
 * of a deleted namespace stay on the node for a while, so the name alone does not identify the
 * owner.
 *
 * The cluster's images are the exception for an administrator's build. Its result goes to the
 * namespace, so it uses only those with a name, which the namespace can read anyway. The others are
 * intermediate stages, which may hold what was meant to stay out of the final image. */
static bool is_usable(const struct build_options *options, const struct image_summary *image,
                      const json_t *config)
{
    const char *owner = json_text(json_object_get(config, IMAGE_NAMESPACE_MEMBER));
    const char *uid = json_text(json_object_get(config, CACHE_OWNER_UID_MEMBER));
    return !image->is_pulled &&
           ((string_equal(owner, options->namespace_name) &&
             string_equal(uid, options->namespace_uid)) ||
            (options->reads_cluster_cache && owner[0] == '\0' && image->references.count > 0));
}

int cache_open(struct cache *cache, const char *images_dir, const struct build_options *options,
               struct error *error)
{
    struct image_store *store = NULL;
    struct image_list list;
    if (image_store_open_readonly(images_dir, &store, error) < 0)
        return -1;
    image_store_list(store, &list);
    for (size_t i = 0; i < list.count; i++) {
        /* Ignore errors here, because the agent reports corrupt images. */
        struct error ignored = ERROR_INIT;
        json_auto_t *config = base_read_document(store, list.items[i].id, &ignored);
        json_auto_t *manifest = base_read_document(store, list.items[i].manifest_digest, &ignored);
        if (config != NULL && manifest != NULL && is_usable(options, &list.items[i], config))
            add_image(cache, config, manifest);
    }
    image_list_fini(&list);
    image_store_close(store);
    return 0;
}

void cache_close(struct cache *cache)
{
    for (size_t i = 0; i < cache->count; i++) {
        json_decref(cache->items[i].layer);
        json_decref(cache->items[i].history);
    }
    mem_free(cache->items);
    *cache = (struct cache){.items = NULL};
}

const struct cached *cache_find(const struct cache *cache, const char *key)
{
    for (size_t i = 0; i < cache->count; i++)
        if (string_equal(cache->items[i].key, key))
            return &cache->items[i];
    return NULL;
}
