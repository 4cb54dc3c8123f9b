#include "src/node/image/store/index.h"

#include <string.h>

#include "base/array.h"
#include "base/assert.h"
#include "base/json/dump.h"
#include "base/memory.h"
#include "base/text.h"
#include "image/namespace.h"
#include "src/node/image/format/json.h"
#include "src/node/image/string_list.h"

struct index_object index_object_of(const char *digest, uint64_t size_bytes)
{
    struct index_object object = {.size_bytes = size_bytes};
    memcpy(object.digest, digest, strlen(digest) + 1);
    return object;
}

void index_image_fini(struct index_image *image)
{
    image_strings_fini(&image->references);
    mem_free(image->layers);
    mem_free(image->blobs);
}

void image_index_fini(struct index *index)
{
    for (size_t i = 0; i < index->count; i++)
        index_image_fini(&index->items[i]);
    mem_free(index->items);
    *index = (struct index){.items = NULL};
}

static void copy_image(const struct index_image *from, struct index_image *to)
{
    *to = *from;
    to->references = (struct image_strings){.items = NULL};
    for (size_t i = 0; i < from->references.count; i++)
        image_strings_add(&to->references, from->references.items[i]);
    to->layers = mem_dup(from->layers, from->layers_count * sizeof(from->layers[0]));
    to->blobs = mem_dup(from->blobs, from->blobs_count * sizeof(from->blobs[0]));
}

void image_index_copy(const struct index *from, struct index *ret_index)
{
    struct index copy = {.items = NULL};
    copy.items = MEM_NEW_ARRAY(struct index_image, from->count);
    copy.capacity = from->count;
    for (; copy.count < from->count; copy.count++)
        copy_image(&from->items[copy.count], &copy.items[copy.count]);
    *ret_index = copy;
}

static int parse_objects(const json_t *root, const char *key, struct index_object **ret_objects,
                         size_t *ret_count, struct error *error)
{
    const json_t *list = NULL;
    if (json_get_list(root, key, &list, error) < 0)
        return -1;
    *ret_count = json_array_size(list);
    *ret_objects = MEM_NEW_ARRAY(struct index_object, *ret_count);
    for (size_t i = 0; i < *ret_count; i++) {
        const json_t *item = json_array_get(list, i);
        struct index_object *object = &(*ret_objects)[i];
        if (!json_is_object(item))
            return error_set(error, ERROR_CORRUPT,
                             "the list \"%s\" in the image store's index is damaged", key);
        if (json_get_digest(item, "digest", object->digest, error) < 0 ||
            json_get_count(item, "sizeBytes", &object->size_bytes, error) < 0)
            return -1;
        object->is_root_opaque = json_is_true(json_object_get(item, "rootOpaque"));
    }
    return 0;
}

static int check_references(const struct index_image *image, struct error *error)
{
    for (size_t i = 0; i < image->references.count; i++) {
        struct image_reference reference;
        if (image_reference_parse(image->references.items[i], &reference, error) < 0) {
            error->code = ERROR_CORRUPT;
            return -1;
        }
    }
    return 0;
}

static int parse_image(const json_t *item, struct index_image *image, struct error *error)
{
    if (!json_is_object(item))
        return error_set(error, ERROR_CORRUPT,
                         "an image entry in the image store's index is not an object");
    if (json_get_digest(item, "id", image->id, error) < 0 ||
        json_get_digest(item, "manifest", image->manifest_digest, error) < 0 ||
        json_get_count(item, "loadedWallSeconds", &image->loaded_wall_s, error) < 0 ||
        json_get_strings(item, "references", &image->references, error) < 0 ||
        parse_objects(item, "layers", &image->layers, &image->layers_count, error) < 0 ||
        parse_objects(item, "blobs", &image->blobs, &image->blobs_count, error) < 0)
        return -1;
    if (json_object_get(item, "index") != NULL &&
        json_get_digest(item, "index", image->index_digest, error) < 0)
        return -1;
    image->is_pulled = json_is_true(json_object_get(item, "pulled"));
    image->is_prefetched = json_is_true(json_object_get(item, "prefetched"));
    image_strings_sort(&image->references);
    return check_references(image, error);
}

static int parse_images(const json_t *root, struct index *index, struct error *error)
{
    const json_t *list = NULL;
    uint64_t version = 0;
    if (json_get_count(root, "version", &version, error) < 0 ||
        json_get_list(root, "images", &list, error) < 0)
        return -1;
    if (version > INDEX_VERSION)
        return error_set(error, ERROR_UNSUPPORTED,
                         "format version %llu is newer than the supported version %d",
                         (unsigned long long)version, INDEX_VERSION);
    if (version == 0 || list == NULL)
        return error_set(
            error, ERROR_CORRUPT,
            "the field \"version\" or \"images\" is missing from the image store's index");
    index->capacity = json_array_size(list);
    index->items = MEM_NEW_ARRAY(struct index_image, index->capacity);
    for (size_t i = 0; i < index->capacity; i++) {
        index->count++;
        if (parse_image(json_array_get(list, i), &index->items[i], error) < 0)
            return -1;
    }
    return 0;
}

int image_index_parse(const char *text, size_t size_bytes, struct index *ret_index,
                      struct error *error)
{
    struct index index = {.items = NULL};
    json_auto_t *root = NULL;
    if (json_object_parse(text, size_bytes, INDEX_FILE, &root, error) < 0)
        return -1;
    int result = parse_images(root, &index, error);
    if (result < 0) {
        image_index_fini(&index);
        return error_prefix(error, INDEX_FILE);
    }
    *ret_index = index;
    return 0;
}

static json_t *write_objects(const struct index_object *objects, size_t count)
{
    json_t *list = json_array();
    for (size_t i = 0; i < count; i++) {
        json_t *item = json_pack("{s:s, s:I}", "digest", objects[i].digest, "sizeBytes",
                                 (json_int_t)objects[i].size_bytes);
        if (objects[i].is_root_opaque)
            json_object_set_new(item, "rootOpaque", json_true());
        json_array_append_new(list, item);
    }
    return list;
}

static json_t *write_image(const struct index_image *image)
{
    json_t *references = json_array();
    for (size_t i = 0; i < image->references.count; i++)
        json_array_append_new(references, json_string(image->references.items[i]));
    json_t *item = json_pack("{s:s, s:s, s:I, s:o, s:o, s:o}", "id", image->id, "manifest",
                             image->manifest_digest, "loadedWallSeconds",
                             (json_int_t)image->loaded_wall_s, "references", references, "layers",
                             write_objects(image->layers, image->layers_count), "blobs",
                             write_objects(image->blobs, image->blobs_count));
    ASSERT(item != NULL);
    if (image->index_digest[0] != '\0')
        json_object_set_new(item, "index", json_string(image->index_digest));
    if (image->is_prefetched)
        json_object_set_new(item, "prefetched", json_true());
    if (image->is_pulled)
        json_object_set_new(item, "pulled", json_true());
    return item;
}

char *image_index_write(const struct index *index)
{
    json_t *list = json_array();
    for (size_t i = 0; i < index->count; i++)
        json_array_append_new(list, write_image(&index->items[i]));
    json_auto_t *root = json_pack("{s:i, s:o}", "version", INDEX_VERSION, "images", list);
    ASSERT(root != NULL);
    MEM_AUTO char *text = json_dump_text(root, JSON_INDENT(1));
    ASSERT(text != NULL);
    return mem_strdup(text);
}

void image_index_drop(struct index *index, size_t position)
{
    ASSERT(position < index->count);
    index_image_fini(&index->items[position]);
    memmove(&index->items[position], &index->items[position + 1],
            (index->count - position - 1) * sizeof(index->items[0]));
    index->count--;
}

/* Sorts the references and drops the ID placeholder once the image has a real name. */
static void normalize_references(struct index_image *image)
{
    if (image->references.count > 1)
        (void)image_strings_drop(&image->references, image->id);
    image_strings_sort(&image->references);
}

void image_index_add(struct index *index, struct index_image *image)
{
    if (image->references.count == 0)
        image_strings_add(&image->references, image->id);
    struct index_image *same = NULL;
    for (size_t i = 0; i < index->count; i++) {
        struct index_image *other = &index->items[i];
        if (string_equal(other->manifest_digest, image->manifest_digest))
            same = other;
        else
            for (size_t j = 0; j < image->references.count; j++)
                (void)image_strings_drop(&other->references, image->references.items[j]);
    }
    if (same == NULL) {
        MEM_GROW(index->items, index->count, index->capacity);
        normalize_references(image);
        index->items[index->count++] = *image;
        return;
    }
    for (size_t j = 0; j < same->references.count; j++)
        if (!image_strings_contain(&image->references, same->references.items[j]))
            image_strings_add(&image->references, same->references.items[j]);
    normalize_references(image);
    if (image->index_digest[0] == '\0')
        ARRAY_COPY(image->index_digest, same->index_digest);
    image->is_prefetched = image->is_prefetched && same->is_prefetched;
    index_image_fini(same);
    *same = *image;
}

static bool has_digest(const struct index_image *image, const char *digest)
{
    return string_equal(image->id, digest) || string_equal(image->manifest_digest, digest) ||
           string_equal(image->index_digest, digest);
}

bool index_image_is_namespaced(const struct index_image *image)
{
    char namespace_name[IMAGE_NAMESPACE_BYTES_MAX];
    return image_namespace_among(&image->references, namespace_name);
}

long image_index_find(const struct index *index, const struct image_reference *reference)
{
    char text[IMAGE_REFERENCE_BYTES_MAX];
    long found = -1;
    image_reference_format(reference, text);
    for (size_t i = 0; i < index->count; i++) {
        const struct index_image *image = &index->items[i];
        /* A digest identifies the contents, so the name is ignored. */
        if (reference->digest[0] != '\0' ? !has_digest(image, reference->digest)
                                         : !image_strings_contain(&image->references, text))
            continue;
        found = (long)i;
        if (!index_image_is_namespaced(image))
            break;
    }
    return found;
}

uint64_t index_image_bytes(const struct index_image *image)
{
    uint64_t bytes = 0;
    for (size_t i = 0; i < image->layers_count; i++)
        bytes += image->layers[i].size_bytes;
    return bytes;
}
