/* Resolves, announces, lists and removes the images that belong to a namespace. Tags are replicated
 * objects, so that a name means the same image on all nodes. */
#include "src/agent/images/namespace_images.h"

#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/memory.h"
#include "base/text.h"
#include "image/digest.h"
#include "image/sharing.h"
#include "model/pod/build_pod.h"
#include "model/pod/local_image.h"
#include "src/agent/agent_internal.h"
#include "src/agent/images/image_scope.h"

/* ---- Tags */

/* Replaces `from` in the host of an image name. The colon before a port cannot appear in a path, so
 * a tag has an underscore instead, which no host has. */
static void replace_in_host(char *name, char from, char to)
{
    char *found = memchr(name, from, strcspn(name, "/"));
    if (found != NULL)
        *found = to;
}

/* Gets the name of the LoadedImage for a tag. Ignores the digest of `given`. */
static int tag_of(const char *namespace_name, const struct image_reference *given,
                  struct image_reference *ret_tag, struct error *error)
{
    char name[IMAGE_NAME_BYTES_MAX], text[2 * IMAGE_REFERENCE_BYTES_MAX];
    ARRAY_COPY(name, given->name);
    replace_in_host(name, ':', '_');
    TEXT_FORMAT(text, IMAGE_NAMESPACE_PREFIX "%s/%s:%s", namespace_name, name, given->tag);
    if (image_reference_parse(text, ret_tag, error) < 0)
        return error_set(error, ERROR_INVALID,
                         "\"%s\" cannot name an image of a namespace; use a shorter name, with a "
                         "lowercase host name if any",
                         given->name);
    return 0;
}

static bool find_tag(struct agent *agent, const char *namespace_name,
                     const struct image_reference *given, struct image_reference *ret_tag,
                     struct loaded_image *ret_image)
{
    struct error ignored = ERROR_INIT;
    return given->digest[0] == '\0' && tag_of(namespace_name, given, ret_tag, &ignored) == 0 &&
           loaded_find(agent, ret_tag, ret_image);
}

/* "localhost/NAME" also stands for the tag NAME. */
static bool find_local_tag(struct agent *agent, const char *namespace_name,
                           const struct image_reference *given, struct loaded_image *ret_image)
{
    struct image_reference tag, inner;
    char text[IMAGE_REFERENCE_BYTES_MAX];
    if (find_tag(agent, namespace_name, given, &tag, ret_image))
        return true;
    if (!string_has_prefix(given->name, MODEL_LOCAL_IMAGE_PREFIX))
        return false;
    TEXT_FORMAT(text, "%s:%s", given->name + strlen(MODEL_LOCAL_IMAGE_PREFIX), given->tag);
    if (image_reference_parse(text, &inner, &ERROR_INIT) == 0 &&
        find_tag(agent, namespace_name, &inner, &tag, ret_image))
        return true;
    replace_in_host(text, '_', ':');
    return image_reference_parse(text, &inner, &ERROR_INIT) == 0 &&
           find_tag(agent, namespace_name, &inner, &tag, ret_image);
}

static bool find_object(struct agent *agent, const char *name, struct loaded_image *ret_image)
{
    struct image_reference reference;
    return image_reference_parse(name, &reference, &ERROR_INIT) == 0 &&
           loaded_find(agent, &reference, ret_image);
}

/* ---- Finding */

/* Finds the object of the namespace's tag or image that `name` refers to. */
static bool find_named(struct agent *agent, const char *namespace_name, const char *name,
                       const char *pinned_digest, struct loaded_image *ret_image)
{
    char stored[IMAGE_REFERENCE_BYTES_MAX];
    struct image_reference given;
    if (namespace_name == NULL || string_equal(name, MODEL_BUILD_IMAGE) ||
        image_reference_parse(name, &given, &ERROR_INIT) < 0)
        return false;
    const char *digest = pinned_digest[0] != '\0' ? pinned_digest : given.digest;
    return digest[0] != '\0'
               ? find_object(agent, image_namespace_name(namespace_name, digest, stored), ret_image)
               : find_local_tag(agent, namespace_name, &given, ret_image);
}

const char *namespace_images_resolve(struct agent *agent, const char *namespace_name,
                                     const char *name, const char *pinned_digest,
                                     char buffer[static IMAGE_REFERENCE_BYTES_MAX])
{
    struct loaded_image found;
    if (!find_named(agent, namespace_name, name, pinned_digest, &found))
        return name;
    /* Another pod has already been allowed to run a pinned digest under this name. */
    const bool poses = pinned_digest[0] == '\0' && !model_image_is_local(name) &&
                       !string_has_prefix(name, IMAGE_NAMESPACE_PREFIX);
    return poses ? name : image_namespace_name(namespace_name, found.digest, buffer);
}

const char *namespace_images_resolve_any(struct agent *agent, const char *namespace_name,
                                         const char *name,
                                         char buffer[static IMAGE_REFERENCE_BYTES_MAX])
{
    struct loaded_image found;
    return find_named(agent, namespace_name, name, "", &found)
               ? image_namespace_name(namespace_name, found.digest, buffer)
               : name;
}

int namespace_images_find(struct agent *agent, const char *namespace_name, const char *name,
                          const char *secrets, struct image **ret_image, struct error *error)
{
    char buffer[IMAGE_REFERENCE_BYTES_MAX];
    struct image_reference reference;
    struct image_known known;
    struct loaded_image loaded;
    const char *stored = namespace_images_resolve(agent, namespace_name, name, "", buffer);
    if (image_reference_parse(stored, &reference, error) < 0 ||
        (namespace_name != NULL &&
         image_scope_check_name(reference.name, namespace_name, error) < 0))
        return -1;
    bool usable = image_store_has(agent->image_store, &reference, &known);
    if (usable && loaded_find(agent, &reference, &loaded))
        usable = string_equal(known.manifest_digest, loaded.digest);
    else if (usable && namespace_name != NULL)
        usable = image_scope_is_usable(agent->options->data_dir, &known, &reference, secrets);
    if (!usable)
        return error_set(error, ERROR_NOT_FOUND, "image \"%s\" is not on node %s", name,
                         agent->name);
    if (image_store_find(agent->image_store, known.manifest_digest, ret_image, error) < 0)
        return -1;
    if (namespace_name == NULL || image_scope_check(*ret_image, namespace_name, error) == 0)
        return 0;
    image_free(*ret_image);
    *ret_image = NULL;
    return -1;
}

/* ---- Announcing */

struct usage_count {
    size_t images_count, tags_count;
    uint64_t size_bytes;
    struct image_strings digests;
};

static void count_object(void *context, const struct loaded_image *image)
{
    struct usage_count *usage = context;
    usage->tags_count += image->is_tag;
    usage->images_count += !image->is_tag;
    usage->size_bytes += image->is_tag ? 0 : image->size_bytes;
    if (!image->is_tag)
        image_strings_add(&usage->digests, image->digest);
}

static int check_limits(struct agent *agent, const char *namespace_name,
                        const struct loaded_image *images, size_t count, struct error *error)
{
    struct usage_count usage = {.images_count = 0};
    struct loaded_image existing;
    loaded_each_in(agent, namespace_name, count_object, &usage);
    for (size_t i = 0; i < count; i++)
        if (!find_object(agent, images[i].name, &existing))
            count_object(&usage, &images[i]);
    const uint64_t shared_bytes = image_store_shared_bytes(agent->image_store, &usage.digests);
    image_strings_fini(&usage.digests);
    if (usage.images_count > NAMESPACE_IMAGES_COUNT_MAX / 2)
        namespace_gc_release_uploads(agent, namespace_name);
    if (usage.images_count <= NAMESPACE_IMAGES_COUNT_MAX &&
        usage.tags_count <= NAMESPACE_IMAGES_TAGS_MAX &&
        usage.size_bytes <= NAMESPACE_IMAGES_BYTES_MAX + shared_bytes)
        return 0;
    return error_set(error, ERROR_LIMIT,
                     "namespace %s is limited to %d images with %d names and %u GiB in total; "
                     "delete finished Jobs that use some, or run: shoal image rm -n %s IMAGE",
                     namespace_name, NAMESPACE_IMAGES_COUNT_MAX, NAMESPACE_IMAGES_TAGS_MAX,
                     (unsigned int)(NAMESPACE_IMAGES_BYTES_MAX >> 30), namespace_name);
}

/* Adds the object for a tag, and before it the one for its image unless `images` has that. */
static int add_objects(struct agent *agent, const char *namespace_name, const char *text,
                       struct loaded_image *images, size_t *count, struct error *error)
{
    struct image_reference given, tag;
    struct image_known known;
    if (image_reference_parse(text, &given, error) < 0 ||
        tag_of(namespace_name, &given, &tag, error) < 0)
        return -1;
    if (!image_store_has(agent->image_store, &given, &known))
        return error_set(error, ERROR_CONFLICT, "the image was removed meanwhile; try again");
    struct loaded_image image = {.size_bytes = known.disk_bytes};
    ARRAY_COPY(image.digest, given.digest);
    bool is_listed = false;
    for (size_t i = 0; i < *count; i++)
        is_listed = is_listed || string_equal(images[i].digest, image.digest);
    (void)image_namespace_name(namespace_name, image.digest, image.name);
    if (!is_listed)
        images[(*count)++] = image;
    image_reference_format(&tag, image.name);
    image.is_tag = true;
    images[(*count)++] = image;
    return 0;
}

int namespace_images_announce(struct agent *agent, const char *namespace_name,
                              const struct image_strings *tags, loaded_done *done, void *user,
                              struct error *error)
{
    if (tags->count > NAMESPACE_IMAGES_TAGS_MAX)
        return error_set(error, ERROR_LIMIT, "a namespace is limited to %d image names",
                         NAMESPACE_IMAGES_TAGS_MAX);
    MEM_AUTO struct loaded_image *images = MEM_NEW_ARRAY(struct loaded_image, 2 * tags->count + 1);
    size_t count = 0;
    int result = 0;
    for (size_t i = 0; result == 0 && i < tags->count; i++)
        result = add_objects(agent, namespace_name, tags->items[i], images, &count, error);
    if (result == 0)
        result = check_limits(agent, namespace_name, images, count, error);
    if (result == 0)
        loaded_announce_objects(agent, images, count, done, user);
    return result;
}

bool namespace_images_has_room(struct agent *agent, const char *namespace_name, uint64_t size_bytes)
{
    struct error ignored = ERROR_INIT;
    const struct loaded_image image = {.size_bytes = size_bytes};
    return check_limits(agent, namespace_name, &image, 1, &ignored) == 0;
}

/* ---- Listing and removing */

struct listing {
    struct loaded_image *objects;
    size_t count, capacity;
};

static void collect(void *context, const struct loaded_image *image)
{
    struct listing *listing = context;
    MEM_GROW(listing->objects, listing->count, listing->capacity);
    listing->objects[listing->count++] = *image;
}

/* Appends the tags of an image as its users write them, separated by spaces. */
static void append_tags(const struct listing *listing, const char *digest, struct buf *tags)
{
    for (size_t i = 0; i < listing->count; i++) {
        struct loaded_image tag = listing->objects[i];
        if (!tag.is_tag || !string_equal(tag.digest, digest))
            continue;
        char *name = strchr(tag.name + strlen(IMAGE_NAMESPACE_PREFIX), '/') + 1;
        replace_in_host(name, '_', ':');
        buf_printf(tags, "%s%s", tags->size_bytes > 0 ? " " : "", name);
    }
}

void namespace_images_each(void *context, const char *namespace_name,
                           void (*each)(void *user, const struct api_image *image), void *user)
{
    struct listing listing = {.objects = NULL};
    loaded_each_in(context, namespace_name, collect, &listing);
    for (size_t i = 0; i < listing.count; i++) {
        const struct loaded_image *image = &listing.objects[i];
        buf_auto_t tags = BUF_INIT;
        if (image->is_tag)
            continue;
        append_tags(&listing, image->digest, &tags);
        each(user, &(struct api_image){.id = image->digest,
                                       .manifest_digest = image->digest,
                                       .references = buf_text(&tags),
                                       .size_bytes = image->size_bytes,
                                       .loaded_wall_ms = image->created_wall_ms});
    }
    mem_free(listing.objects);
}

void namespace_images_remove(void *context, const char *namespace_name, const char *name,
                             void (*reply)(void *user, enum error_code code, const char *message,
                                           struct bytes object),
                             void *user)
{
    struct agent *agent = context;
    struct image_reference given, tag;
    struct loaded_image tagged;
    struct error error = ERROR_INIT;
    if (image_reference_parse(name, &given, &error) == 0 &&
        find_tag(agent, namespace_name, &given, &tag, &tagged)) {
        namespace_gc_release(agent, namespace_name, tagged.digest, tagged.name);
        loaded_forget(agent, &tag, reply, user);
        return;
    }
    if (image_digest_is_valid(name) && find_named(agent, namespace_name, name, "", &tagged)) {
        if (namespace_gc_is_needed(agent, namespace_name, name, ""))
            error_set(&error, ERROR_CONFLICT,
                      "image %s has a name, or a workload or revision of namespace %s uses it",
                      name, namespace_name);
        else if (image_reference_parse(tagged.name, &tag, &error) == 0) {
            loaded_forget(agent, &tag, reply, user);
            return;
        }
    }
    if (error.code == ERROR_NONE)
        error_set(&error, ERROR_NOT_FOUND, "namespace %s has no image named \"%s\"", namespace_name,
                  name);
    reply(user, error.code, error.message, (struct bytes){.data = NULL});
}
