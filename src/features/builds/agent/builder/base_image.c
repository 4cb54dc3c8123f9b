/* Finds or pulls the base image of a stage, and rejects one with inconsistent metadata. */
#include <string.h>
#include <unistd.h>

#include "base/memory.h"
#include "base/text.h"
#include "image/source.h"
#include "src/features/builds/agent/builder/build_internal.h"

/* Maximum size of a manifest or configuration, as in registries (image/source.h). */
#define DOCUMENT_BYTES_MAX ((size_t)4 << 20)

void base_free(struct base *base)
{
    if (base == NULL)
        return;
    mem_free(base->name);
    image_free(base->image);
    json_decref(base->config);
    json_decref(base->manifest);
    tree_fini(&base->tree);
    mem_free(base);
}

json_t *base_read_document(struct image_store *store, const char *digest, struct error *error)
{
    int fd = -1;
    json_error_t where;
    json_t *document = NULL;
    if (image_store_blob(store, digest, &fd) == IMAGE_BLOB_NONE) {
        error_set(error, ERROR_NOT_FOUND, "blob %s is missing", digest);
        return NULL;
    }
    if (lseek(fd, 0, SEEK_END) <= (off_t)DOCUMENT_BYTES_MAX && lseek(fd, 0, SEEK_SET) == 0)
        document = json_loadfd(fd, 0, &where);
    close(fd);
    if (json_is_object(document))
        return document;
    json_decref(document);
    error_set(error, ERROR_CORRUPT, "blob %s is corrupt", digest);
    return NULL;
}

static int find(struct build *build, struct base *base, struct error *error)
{
    struct image_store *store = NULL;
    char digest[IMAGE_DIGEST_BYTES_MAX];
    if (build->options->resolve(build->options->context, base->name, digest, error) < 0 ||
        image_store_open_readonly(build->images_dir, &store, error) < 0)
        return -1;
    int result = image_store_find(store, digest, &base->image, error);
    if (result == 0 &&
        ((base->config = base_read_document(store, base->image->id, error)) == NULL ||
         (base->manifest = base_read_document(store, base->image->manifest_digest, error)) == NULL))
        result = -1;
    image_store_close(store);
    for (size_t i = 0; result == 0 && i < base->image->lowerdirs.count; i++)
        result = build->options->use_layer(build->options->context, base->image->lowerdirs.items[i],
                                           error);
    return result;
}

/* Rejects base images that have inconsistent metadata. */
static int check(const struct base *base, struct error *error)
{
    if (json_array_size(json_object_get(base->manifest, "layers")) !=
        json_array_size(json_object_get(json_object_get(base->config, "rootfs"), "diff_ids")))
        return error_set(error, ERROR_CORRUPT,
                         "%s: the manifest does not match the image configuration", base->name);
    return 0;
}

int base_get(struct build *build, const char *name, const struct base **ret_base,
             struct error *error)
{
    for (size_t i = 0; i < build->bases_count; i++) {
        if (string_equal(build->bases[i]->name, name)) {
            *ret_base = build->bases[i];
            return 0;
        }
    }
    struct base *base = MEM_NEW(struct base);
    base->name = mem_strdup(name);
    if (find(build, base, error) < 0 || check(base, error) < 0) {
        base_free(base);
        return -1;
    }
    tree_begin_from_image(&base->tree, base);
    MEM_GROW(build->bases, build->bases_count, build->bases_capacity);
    build->bases[build->bases_count++] = base;
    *ret_base = base;
    return 0;
}
