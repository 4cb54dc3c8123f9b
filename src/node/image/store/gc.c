/* Garbage collection. Removes image names, then unused images, then the blobs and layers that no
 * image needs. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/array.h"
#include "base/compare.h"
#include "base/text.h"
#include "dirtree/dirtree.h"
#include "image/digest.h"
#include "image/tree.h"
#include "src/node/image/files.h"
#include "src/node/image/store/layer_check.h"
#include "src/node/image/store/tree_files.h"
#include "src/node/image/string_list.h"

#define MEASURE_PARTIAL_MS_MAX 10000

int image_store_remove(struct image_store *store, const char *reference, struct error *error)
{
    struct image_reference parsed;
    struct index index;
    char canonical[IMAGE_REFERENCE_BYTES_MAX];
    char quoted[QUOTED_BYTES_MAX];
    if (image_reference_parse(reference, &parsed, error) < 0)
        return -1;
    pthread_mutex_lock(&store->slow);
    /* No `fast` lock is needed, because the index changes only while `slow` is held. */
    image_index_copy(&store->index, &index);
    long position = image_index_find(&index, &parsed);
    int result = 0;
    if (store_remove_partial(store, reference)) { /* An image of that name stays. */
        image_index_fini(&index);
    } else if (position < 0) {
        image_index_fini(&index);
        result = error_set(error, ERROR_NOT_FOUND, "image \"%s\" is not on this node",
                           text_quote(reference, quoted));
    } else {
        struct index_image *image = &index.items[position];
        if (parsed.digest[0] != '\0')
            image_strings_fini(&image->references);
        else
            (void)image_strings_drop(&image->references,
                                     image_reference_format(&parsed, canonical));
        result = store_replace_index(store, &index, NULL, error);
    }
    pthread_mutex_unlock(&store->slow);
    return result;
}

/* Collects the sorted hex digests of all layers, or all blobs, that the index references. */
static void mark(const struct index *index, bool layers, struct image_strings *names)
{
    for (size_t i = 0; i < index->count; i++) {
        const struct index_image *image = &index->items[i];
        const struct index_object *objects = layers ? image->layers : image->blobs;
        size_t count = layers ? image->layers_count : image->blobs_count;
        for (size_t j = 0; j < count; j++)
            image_strings_add(names, digest_hex(objects[j].digest));
    }
    image_strings_sort(names);
}

static bool is_marked(const struct image_strings *names, const char *name)
{
    return names->count > 0 && bsearch(&name, names->items, names->count, sizeof(names->items[0]),
                                       compare_string_items) != NULL;
}

static int sweep_blob(struct image_store *store, const char *name, uint64_t *freed_bytes,
                      struct error *error)
{
    struct stat status;
    if (fstatat(store->blobs_fd, name, &status, AT_SYMLINK_NOFOLLOW) == 0 && status.st_size > 0)
        *freed_bytes += (uint64_t)status.st_size;
    if (dirtree_remove(store->blobs_fd, name) < 0)
        return error_set_errno(error, errno, "cannot remove blob %s", name);
    return 0;
}

/* Moves the layer to tmp/ before deleting it, so that a half-deleted layer never looks valid. */
static int sweep_layer(struct image_store *store, const char *name, bool defers,
                       uint64_t *freed_bytes, struct error *error)
{
    char tmp_name[48];
    char digest[IMAGE_DIGEST_BYTES_MAX] = "sha256:";
    struct layer_info info = {.size_bytes = 0};
    struct error ignored = ERROR_INIT;
    if (strlen(name) == 64)
        memcpy(digest + 7, name, 65);
    if (image_digest_is_valid(digest))
        (void)store_layer_info(store, digest, &info, &ignored);
    store_tmp_name(store, "dead", tmp_name);
    if (renameat(store->layers_fd, name, store->tmp_fd, tmp_name) < 0)
        return error_set_errno(error, errno, "cannot remove layer %s", name);
    if (defers)
        image_strings_add(&store->swept, tmp_name);
    else if (dirtree_remove(store->tmp_fd, tmp_name) < 0)
        return error_set_errno(error, errno, "cannot remove layer %s", name);
    *freed_bytes += info.size_bytes;
    return 0;
}

static bool is_kept_layer(struct image_store *store, const char *name)
{
    pthread_mutex_lock(&store->fast);
    bool has_pins = store->pins_count > 0;
    pthread_mutex_unlock(&store->fast);
    return string_equal(name, LAYER_EMPTY) || (has_pins && string_has_prefix(name, LOST_PREFIX));
}

enum sweep { SWEEP_BLOBS, SWEEP_LAYERS, SWEEP_LAYERS_EVEN_IF_HELD };

static int sweep(struct image_store *store, enum sweep what, uint64_t *freed_bytes,
                 struct error *error)
{
    bool layers = what != SWEEP_BLOBS;
    bool may_be_mounted = what == SWEEP_LAYERS_EVEN_IF_HELD && store_has_unindexed_pin(store);
    struct image_strings marked = {.items = NULL};
    int dir_fd = layers ? store->layers_fd : store->blobs_fd;
    int copy = files_open_beneath(dir_fd, ".", O_RDONLY | O_DIRECTORY, 0);
    DIR *dir = copy < 0 ? NULL : fdopendir(copy);
    if (dir == NULL) {
        fd_close(copy);
        return error_set_errno(error, errno, "cannot open %s", store->root_path);
    }
    mark(&store->index, layers, &marked);
    int result = 0;
    const struct dirent *entry = NULL;
    while (result == 0 && (errno = 0, entry = readdir(dir)) != NULL) {
        const char *name = entry->d_name;
        if (STRING_IS_ONE_OF(name, ".", "..") || is_marked(&marked, name) ||
            (what != SWEEP_LAYERS_EVEN_IF_HELD && holds_has(&store->holds, name)) ||
            (layers && is_kept_layer(store, name)))
            continue;
        if (!may_be_mounted)
            result = layers ? sweep_layer(store, name, what == SWEEP_LAYERS, freed_bytes, error)
                            : sweep_blob(store, name, freed_bytes, error);
        else if (layer_set_aside(store, name) < 0)
            result = error_set_errno(error, errno, "cannot rename layer %s", name);
    }
    if (result == 0 && errno != 0)
        result = error_set_errno(error, errno, "cannot read %s", store->root_path);
    closedir(dir);
    image_strings_fini(&marked);
    return result;
}

/* Deletes the partial blobs of failed pulls. */
static int sweep_parts(struct image_store *store, struct error *error)
{
    int copy = files_open_beneath(store->tmp_fd, ".", O_RDONLY | O_DIRECTORY, 0);
    DIR *dir = copy < 0 ? NULL : fdopendir(copy);
    if (dir == NULL) {
        fd_close(copy);
        return error_set_errno(error, errno, "cannot open %s/tmp", store->root_path);
    }
    const struct dirent *entry = NULL;
    while ((entry = readdir(dir)) != NULL)
        if (string_has_prefix(entry->d_name, PART_PREFIX) &&
            !holds_has(&store->holds, entry->d_name + strlen(PART_PREFIX)))
            (void)unlinkat(store->tmp_fd, entry->d_name, 0);
    closedir(dir);
    return 0;
}

void store_hold(struct image_store *store, struct image_strings *held, const char *digest)
{
    if (image_strings_contain(held, digest))
        return;
    holds_add(&store->holds, digest);
    image_strings_add(held, digest);
}

void store_drop_holds(struct image_store *store, struct image_strings *held)
{
    for (size_t i = 0; i < held->count; i++)
        holds_drop(&store->holds, held->items[i]);
    image_strings_fini(held);
}

int store_unlock(struct image_store *store, struct error *error)
{
    struct image_strings swept = store->swept;
    int result = 0;
    store->swept = (struct image_strings){.items = NULL};
    pthread_mutex_unlock(&store->slow);
    if (swept.count == 0)
        return 0;
    for (size_t i = 0; i < swept.count; i++)
        if (dirtree_remove(store->tmp_fd, swept.items[i]) < 0)
            result = error_set_errno(error, errno, "cannot remove layer tmp/%s", swept.items[i]);
    image_strings_fini(&swept);
    pthread_mutex_lock(&store->slow);
    store_sweep_files(store); /* The layers had links to them. */
    pthread_mutex_unlock(&store->slow);
    return result;
}

int image_store_clean(struct image_store *store, struct error *error)
{
    uint64_t freed_bytes = 0;
    pthread_mutex_lock(&store->slow);
    int result = store_sweep(store, &freed_bytes, error);
    return store_unlock(store, error) < 0 ? -1 : result;
}

int store_sweep(struct image_store *store, uint64_t *freed_bytes, struct error *error)
{
    if (sweep_parts(store, error) < 0 || sweep(store, SWEEP_BLOBS, freed_bytes, error) < 0)
        return -1;
    const int result = sweep(store, SWEEP_LAYERS, freed_bytes, error);
    store_sweep_files(store);
    return result;
}

int store_sweep_unsynced(struct image_store *store, struct error *error)
{
    uint64_t freed_bytes = 0;
    return sweep(store, SWEEP_LAYERS_EVEN_IF_HELD, &freed_bytes, error);
}

/* Selects the prefetched image with this manifest digest or, if it is NULL, all images without a
 * reference. */
static bool is_garbage(const struct index_image *image, const char *prefetched)
{
    return prefetched != NULL
               ? image->is_prefetched && string_equal(image->manifest_digest, prefetched)
               : image->references.count == 0;
}

/* Atomically removes the garbage images that have no pin from the in-memory index, so that nothing
 * can pin them afterward. `ret_old` receives the previous index. Returns the number removed. */
static size_t drop_unheld(struct image_store *store, const char *prefetched, struct index *ret_old)
{
    size_t dropped = 0;
    pthread_mutex_lock(&store->fast);
    image_index_copy(&store->index, ret_old);
    for (size_t i = store->index.count; i > 0; i--) {
        const struct index_image *image = &store->index.items[i - 1];
        if (!is_garbage(image, prefetched) || store_is_pinned(store, image->id))
            continue;
        image_index_drop(&store->index, i - 1);
        dropped++;
    }
    pthread_mutex_unlock(&store->fast);
    return dropped;
}

static int collect(struct image_store *store, const char *prefetched, uint64_t *freed_bytes,
                   struct error *error)
{
    struct index old;
    struct index kept;
    size_t dropped = drop_unheld(store, prefetched, &old);
    int result = 0;
    bool installed = true;
    if (dropped > 0) {
        image_index_copy(&store->index, &kept);
        result = store_replace_index(store, &kept, &installed, error);
    }
    if (!installed) { /* Restore the in-memory index, so that it matches index.json. */
        pthread_mutex_lock(&store->fast);
        image_index_fini(&store->index);
        store->index = old;
        pthread_mutex_unlock(&store->fast);
        return -1;
    }
    image_index_fini(&old);
    if (result < 0)
        return -1;
    return store_sweep(store, freed_bytes, error);
}

static int lock_and_collect(struct image_store *store, const char *prefetched,
                            uint64_t *freed_bytes, struct error *error)
{
    pthread_mutex_lock(&store->slow);
    int result = collect(store, prefetched, freed_bytes, error);
    if (store_unlock(store, error) < 0)
        result = -1;
    pthread_mutex_lock(&store->slow);
    store_keep_reserve(store);
    pthread_mutex_unlock(&store->slow);
    return result;
}

int image_store_gc(struct image_store *store, uint64_t *ret_freed_bytes, struct error *error)
{
    uint64_t freed_bytes = 0;
    if (lock_and_collect(store, NULL, &freed_bytes, error) < 0)
        return error_prefix(error, "cannot delete unused images");
    if (ret_freed_bytes != NULL)
        *ret_freed_bytes = freed_bytes;
    return 0;
}

int image_store_remove_prefetched(struct image_store *store, const char *manifest_digest,
                                  struct error *error)
{
    uint64_t freed_bytes = 0;
    return lock_and_collect(store, manifest_digest, &freed_bytes, error);
}

/* ---- Pruning */

static bool is_wanted(const struct image_strings *wanted, const struct index_image *image)
{
    const char *const digests[] = {image->id, image->manifest_digest, image->index_digest};
    for (size_t i = 0; i < ARRAY_LENGTH(digests); i++)
        if (is_marked(wanted, digests[i]))
            return true;
    for (size_t i = 0; i < image->references.count; i++)
        if (is_marked(wanted, image->references.items[i]))
            return true;
    return false;
}

static bool is_prunable(struct image_store *store, const struct image_strings *wanted,
                        uint64_t before_wall_s, const struct index_image *image)
{
    return image->loaded_wall_s < before_wall_s && !store_is_pinned(store, image->id) &&
           !is_wanted(wanted, image);
}

/* Returns the size of the unwanted partial trees. Removing them requires `slow`. */
static uint64_t prune_partial(struct image_store *store, const struct image_strings *wanted,
                              uint64_t before_wall_s, bool removes)
{
    struct image_strings idle = {.items = NULL};
    struct dirtree_size size = {.bytes = 0};
    image_tree_list_partial(store, before_wall_s, &idle);
    for (size_t i = 0; i < idle.count; i++) {
        const struct partial_names names = store_partial_names(idle.items[i]);
        if (is_marked(wanted, idle.items[i]))
            continue;
        dirtree_measure(store->partial_fd, names.directory, MEASURE_PARTIAL_MS_MAX, &size);
        if (removes)
            (void)store_remove_partial(store, idle.items[i]);
    }
    image_strings_fini(&idle);
    return size.apparent_bytes;
}

uint64_t image_store_prunable_bytes(struct image_store *store, const struct image_strings *wanted,
                                    uint64_t before_wall_s)
{
    uint64_t sum_bytes = prune_partial(store, wanted, before_wall_s, false);
    pthread_mutex_lock(&store->fast);
    for (size_t i = 0; i < store->index.count; i++) {
        const struct index_image *image = &store->index.items[i];
        if (!is_prunable(store, wanted, before_wall_s, image))
            continue;
        sum_bytes += index_image_bytes(image);
        for (size_t j = 0; j < image->blobs_count; j++)
            sum_bytes += image->blobs[j].size_bytes;
    }
    pthread_mutex_unlock(&store->fast);
    return sum_bytes;
}

/* Removes the references of unwanted images. image_store_gc() then deletes the images, except those
 * that a pod has pinned in the meantime. */
static size_t untag_unwanted(struct image_store *store, const struct image_strings *wanted,
                             uint64_t before_wall_s, struct index *index,
                             struct image_strings *removed)
{
    size_t count = 0;
    pthread_mutex_lock(&store->fast);
    for (size_t i = 0; i < index->count; i++) {
        struct index_image *image = &index->items[i];
        if (image->references.count == 0 || !is_prunable(store, wanted, before_wall_s, image))
            continue;
        for (size_t j = 0; removed != NULL && j < image->references.count; j++)
            image_strings_add(removed, image->references.items[j]);
        image_strings_fini(&image->references);
        count++;
    }
    pthread_mutex_unlock(&store->fast);
    return count;
}

int image_store_prune(struct image_store *store, const struct image_strings *wanted,
                      uint64_t before_wall_s, struct image_strings *ret_removed,
                      uint64_t *ret_freed_bytes, struct error *error)
{
    struct index index;
    int result = 0;
    pthread_mutex_lock(&store->slow);
    /* No `fast` lock is needed, because the index changes only while `slow` is held. */
    image_index_copy(&store->index, &index);
    if (untag_unwanted(store, wanted, before_wall_s, &index, ret_removed) > 0)
        result = store_replace_index(store, &index, NULL, error);
    else
        image_index_fini(&index);
    const uint64_t partial_bytes = prune_partial(store, wanted, before_wall_s, true);
    pthread_mutex_unlock(&store->slow);
    if (result < 0 || image_store_gc(store, ret_freed_bytes, error) < 0)
        return -1;
    if (ret_freed_bytes != NULL)
        *ret_freed_bytes += partial_bytes;
    return 0;
}
