/* Assigns the images of a plan to a namespace (image/namespace.h). */
#include <jansson.h>
#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/json/dump.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "base/text.h"
#include "image/digest.h"
#include "image/namespace.h"
#include "src/node/image/files.h"
#include "src/node/image/load/bundle_internal.h"
#include "src/node/image/load/plan.h"

/* Parses `file`, or `text` if `file` is NULL. */
static json_t *read_object(const struct bundle *bundle, const struct bundle_file *file,
                           const char *text, struct error *error)
{
    buf_auto_t contents = BUF_INIT;
    json_t *object = NULL;
    if (file == NULL || bundle_read(bundle, file, &contents, error) == 0) {
        object = json_loads(file != NULL ? buf_text(&contents) : text, 0, NULL);
        if (!json_is_object(object)) {
            json_decref(object);
            object = NULL;
            error_set(error, ERROR_CORRUPT, "the image has a document that is not JSON");
        }
    }
    return object;
}

static int replace_config(struct bundle *bundle, struct plan_image *image, const json_t *config,
                          struct error *error)
{
    char number[16];
    MEM_AUTO char *text = json_dump_text(config, JSON_COMPACT | JSON_SORT_KEYS);
    struct bundle_file *file = MEM_NEW(struct bundle_file);
    *file = (struct bundle_file){.number = bundle->numbers_count++, .size_bytes = strlen(text)};
    digest_of(text, file->size_bytes, file->digest);
    /* No archive entry has a name with "..", so this replaces no file that the plan uses. */
    char name[32];
    TEXT_FORMAT(number, "%u", file->number);
    TEXT_FORMAT(name, "../%s", number);
    file->name = mem_strdup(name);
    bundle_put(bundle, file);
    image->config = file;
    ARRAY_COPY(image->id, file->digest);
    return file->size_bytes > BUNDLE_JSON_BYTES_MAX
               ? error_set(error, ERROR_LIMIT, "the image configuration is too large")
               : files_create(bundle->dir_fd, number, text, file->size_bytes, error);
}

static int replace_manifest(const struct bundle *bundle, struct plan_image *image,
                            struct error *error)
{
    json_auto_t *manifest = read_object(bundle, image->manifest, image->manifest_text, error);
    if (manifest == NULL)
        return -1;
    json_t *descriptor = json_object_get(manifest, "config");
    json_object_set_new(descriptor, "digest", json_string(image->id));
    json_object_set_new(descriptor, "size", json_integer((json_int_t)image->config->size_bytes));
    json_object_del(descriptor, "data");
    MEM_AUTO char *text = json_dump_text(manifest, JSON_COMPACT | JSON_SORT_KEYS);
    mem_free(image->manifest_text);
    image->manifest = NULL;
    image->manifest_text = mem_strdup(text);
    image->manifest_bytes = strlen(text);
    digest_of(text, image->manifest_bytes, image->manifest_digest);
    return 0;
}

static int mark(struct bundle *bundle, struct plan_image *image, const char *namespace_name,
                struct error *error)
{
    json_auto_t *config = read_object(bundle, image->config, NULL, error);
    if (config == NULL)
        return -1;
    int result = 0;
    if (!string_equal(json_text(json_object_get(config, IMAGE_NAMESPACE_MEMBER)), namespace_name)) {
        json_object_set_new(config, IMAGE_NAMESPACE_MEMBER, json_string(namespace_name));
        result = replace_config(bundle, image, config, error) < 0
                     ? -1
                     : replace_manifest(bundle, image, error);
    }
    return result;
}

static void rename_image(struct plan_image *image, const char *namespace_name,
                         struct image_strings *tags)
{
    char name[IMAGE_REFERENCE_BYTES_MAX + IMAGE_DIGEST_BYTES_MAX];
    for (size_t i = 0; i < image->references.count; i++) {
        TEXT_FORMAT(name, "%s@%s", image->references.items[i], image->manifest_digest);
        image_strings_add(tags, name);
    }
    image_strings_fini(&image->references);
    image_strings_add(&image->references,
                      image_namespace_name(namespace_name, image->manifest_digest, name));
    image->index_digest[0] = '\0';
}

int plan_assign_namespace(struct bundle *bundle, struct plan *plan,
                          const struct image_load_options *options, struct image_strings *tags,
                          struct error *error)
{
    for (size_t i = 0; i < plan->count; i++) {
        struct plan_image *image = &plan->items[i];
        if (mark(bundle, image, options->namespace_name, error) < 0)
            return -1;
        rename_image(image, options->namespace_name, tags);
    }
    return 0;
}
