/* Store queries: finding an image, listing all images, and computing their total size. */
#include <fcntl.h>
#include <jansson.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "base/array.h"
#include "base/memory.h"
#include "base/text.h"
#include "image/digest.h"
#include "image/sharing.h"
#include "src/node/image/files.h"
#include "src/node/image/format/config.h"
#include "src/node/image/store/store_internal.h"
#include "src/node/image/string_list.h"

void image_free(struct image *image)
{
    if (image == NULL)
        return;
    mem_free(image->id);
    mem_free(image->manifest_digest);
    image_strings_fini(&image->references);
    config_fini(&image->config);
    image_strings_fini(&image->lowerdirs);
    mem_free(image->layers_dir);
    mem_free(image);
}

/* Copies the references, except for the image ID, which an untagged image has as a placeholder. */
static void copy_names(const struct image_strings *from, struct image_strings *to)
{
    for (size_t i = 0; i < from->count; i++)
        if (!image_digest_is_valid(from->items[i]))
            image_strings_add(to, from->items[i]);
}

static int read_config(const struct image_store *store, const struct index_image *entry,
                       struct image *image, struct image_strings *ret_diff_ids, struct error *error)
{
    char digest[IMAGE_DIGEST_BYTES_MAX];
    buf_auto_t text = BUF_INIT;
    int result =
        files_read(store->blobs_fd, digest_hex(entry->id), BUNDLE_JSON_BYTES_MAX, &text, error);
    if (result == 0) {
        digest_of(buf_text(&text), text.size_bytes, digest);
        if (!string_equal(digest, entry->id))
            result =
                error_set(error, ERROR_CORRUPT, "image configuration %s is damaged", entry->id);
    }
    if (result == 0)
        result =
            config_parse(buf_text(&text), text.size_bytes, &image->config, ret_diff_ids, error);
    image->config_bytes = text.size_bytes;
    if (result < 0 && error->code == ERROR_NOT_FOUND)
        error->code = ERROR_CORRUPT; /* The index has the image, but its file is missing. */
    return result;
}

static int add_lowerdir(const struct image_store *store, const char *digest, struct image *image,
                        struct error *error)
{
    struct stat status;
    char name[80];
    char path[PATH_MAX];
    const char *layer = digest == NULL ? LAYER_EMPTY : digest_hex(digest);
    TEXT_FORMAT(name, "%s/fs", layer);
    TEXT_FORMAT(path, "%s/%s", store->layers_path, name);
    if (fstatat(store->layers_fd, name, &status, AT_SYMLINK_NOFOLLOW) < 0 ||
        !S_ISDIR(status.st_mode))
        return error_set(error, ERROR_CORRUPT, "layer %s is missing from the store", layer);
    /* Skip a layer that is already listed, because overlayfs rejects duplicates (ELOOP). This is
     * safe: the upper copy would hide the lower one. */
    if (!image_strings_contain(&image->lowerdirs, path))
        image_strings_add(&image->lowerdirs, path);
    return 0;
}

static int add_lowerdirs(const struct image_store *store, const struct index_image *entry,
                         struct image *image, struct error *error)
{
    for (size_t i = entry->layers_count; i > 0; i--) {
        if (add_lowerdir(store, entry->layers[i - 1].digest, image, error) < 0)
            return -1;
        if (entry->layers[i - 1].is_root_opaque)
            break;
    }
    return image->lowerdirs.count == 0 ? add_lowerdir(store, NULL, image, error) : 0;
}

static int create_image(const struct image_store *store, const struct index_image *entry,
                        struct image **ret_image, struct error *error)
{
    struct image *image = MEM_NEW(struct image);
    struct image_strings diff_ids = {.items = NULL};
    int result = read_config(store, entry, image, &diff_ids, error);
    if (result == 0 && diff_ids.count != entry->layers_count)
        result = error_set(error, ERROR_CORRUPT,
                           "index.json and configuration %s list different numbers of layers",
                           entry->id);
    image_strings_fini(&diff_ids);
    if (result == 0)
        result = add_lowerdirs(store, entry, image, error);
    if (result < 0) {
        image_free(image);
        return error_prefix(error, "cannot use image %s (load it again)", entry->id);
    }
    image->id = mem_strdup(entry->id);
    image->manifest_digest = mem_strdup(entry->manifest_digest);
    copy_names(&entry->references, &image->references);
    image->layers_dir = mem_strdup(store->layers_path);
    image->size_bytes = index_image_bytes(entry);
    image->is_pulled = entry->is_pulled;
    *ret_image = image;
    return 0;
}

struct index store_copy_entry(struct image_store *store, const struct image_reference *reference)
{
    struct index one = {.items = NULL};
    pthread_mutex_lock(&store->fast);
    long position = image_index_find(&store->index, reference);
    if (position >= 0)
        image_index_copy(&(struct index){.items = &store->index.items[position], .count = 1}, &one);
    pthread_mutex_unlock(&store->fast);
    return one;
}

int image_store_find(struct image_store *store, const char *reference, struct image **ret_image,
                     struct error *error)
{
    struct image_reference parsed;
    char quoted[QUOTED_BYTES_MAX];
    if (image_reference_parse(reference, &parsed, error) < 0)
        return -1;
    struct index one = store_copy_entry(store, &parsed);
    if (one.count == 0)
        return error_set(error, ERROR_NOT_FOUND, "image \"%s\" is not on this node",
                         text_quote(reference, quoted));
    int result = create_image(store, &one.items[0], ret_image, error);
    image_index_fini(&one);
    return result;
}

static uint64_t count_repeated(const struct index_object *objects, size_t count, json_t *seen)
{
    uint64_t size_bytes = 0;
    for (size_t i = 0; i < count; i++) {
        size_bytes += json_object_get(seen, objects[i].digest) != NULL ? objects[i].size_bytes : 0;
        json_object_set_new(seen, objects[i].digest, json_true());
    }
    return size_bytes;
}

uint64_t image_store_shared_bytes(struct image_store *store, const struct image_strings *digests)
{
    json_auto_t *layers = json_object(), *blobs = json_object();
    uint64_t size_bytes = 0;
    pthread_mutex_lock(&store->fast);
    for (size_t i = 0; i < store->index.count; i++) {
        const struct index_image *image = &store->index.items[i];
        if (image_strings_contain(digests, image->manifest_digest))
            size_bytes += count_repeated(image->layers, image->layers_count, layers) +
                          count_repeated(image->blobs, image->blobs_count, blobs);
    }
    pthread_mutex_unlock(&store->fast);
    return size_bytes;
}

bool image_store_has(struct image_store *store, const struct image_reference *reference,
                     struct image_known *ret_known)
{
    pthread_mutex_lock(&store->fast);
    long position = image_index_find(&store->index, reference);
    if (position >= 0) {
        const struct index_image *image = &store->index.items[position];
        *ret_known = (struct image_known){.is_pulled = image->is_pulled,
                                          .is_prefetched = image->is_prefetched,
                                          .is_namespaced = index_image_is_namespaced(image),
                                          .disk_bytes = index_image_bytes(image)};
        for (size_t i = 0; i < image->blobs_count; i++)
            ret_known->disk_bytes += image->blobs[i].size_bytes;
        for (size_t i = 0; i < store->pins_count; i++)
            ret_known->pins_count += string_equal(store->pins[i].image_id, image->id);
        memcpy(ret_known->id, image->id, sizeof(image->id));
        memcpy(ret_known->manifest_digest, image->manifest_digest, sizeof(image->manifest_digest));
        memcpy(ret_known->index_digest, image->index_digest, sizeof(image->index_digest));
    }
    pthread_mutex_unlock(&store->fast);
    return position >= 0;
}

static int compare_summaries(const void *a, const void *b)
{
    const struct image_summary *left = a;
    const struct image_summary *right = b;
    if ((left->references.count == 0) != (right->references.count == 0))
        return left->references.count == 0 ? 1 : -1;
    int order = left->references.count == 0
                    ? 0
                    : strcmp(left->references.items[0], right->references.items[0]);
    if (order == 0)
        order = strcmp(left->id, right->id);
    return order != 0 ? order : strcmp(left->manifest_digest, right->manifest_digest);
}

void image_store_list(struct image_store *store, struct image_list *ret_list)
{
    struct image_list list = {.items = NULL};
    pthread_mutex_lock(&store->fast);
    list.items = MEM_NEW_ARRAY(struct image_summary, store->index.count);
    for (; list.count < store->index.count; list.count++) {
        const struct index_image *entry = &store->index.items[list.count];
        struct image_summary *summary = &list.items[list.count];
        summary->id = mem_strdup(entry->id);
        summary->manifest_digest = mem_strdup(entry->manifest_digest);
        copy_names(&entry->references, &summary->references);
        summary->size_bytes = index_image_bytes(entry);
        summary->is_pulled = entry->is_pulled;
        summary->is_prefetched = entry->is_prefetched;
        summary->loaded_wall_s = entry->loaded_wall_s;
        for (size_t i = 0; i < store->pins_count; i++)
            summary->pins_count += string_equal(store->pins[i].image_id, entry->id);
    }
    pthread_mutex_unlock(&store->fast);
    if (list.count > 1)
        ARRAY_SORT(list.items, list.count, compare_summaries);
    *ret_list = list;
}

void image_list_fini(struct image_list *list)
{
    for (size_t i = 0; i < list->count; i++) {
        mem_free(list->items[i].id);
        mem_free(list->items[i].manifest_digest);
        image_strings_fini(&list->items[i].references);
    }
    mem_free(list->items);
    *list = (struct image_list){.items = NULL};
}

static bool lists_object(const struct index_object *objects, size_t count, const char *digest)
{
    for (size_t i = 0; i < count; i++)
        if (string_equal(objects[i].digest, digest))
            return true;
    return false;
}

void image_store_list_users(struct image_store *store, const char *digest, const char *diff_id,
                            struct image_strings *ret_ids)
{
    pthread_mutex_lock(&store->fast);
    for (size_t i = 0; i < store->index.count; i++) {
        const struct index_image *image = &store->index.items[i];
        if (lists_object(image->blobs, image->blobs_count, digest) &&
            (diff_id == NULL || lists_object(image->layers, image->layers_count, diff_id)))
            image_strings_add(ret_ids, image->id);
    }
    pthread_mutex_unlock(&store->fast);
}
