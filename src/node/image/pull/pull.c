/* Pulls an image: the manifest for this platform, the configuration, the layers, and finally the
 * index entry. Blobs and layers are published as soon as they are verified. If the pull fails, no
 * index entry refers to them and they are garbage collected. */
#include "src/node/image/pull/pull.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "base/architecture.h"
#include "base/array.h"
#include "base/assert.h"
#include "base/memory.h"
#include "base/text.h"
#include "image/digest.h"
#include "image/repair.h"
#include "os/thread.h"
#include "src/node/image/files.h"
#include "src/node/image/format/config.h"
#include "src/node/image/format/platform.h"
#include "src/node/image/store/layer_fixup.h"
#include "src/node/image/string_list.h"

/* Concurrent layer downloads, as in Docker. */
#define THREADS_MAX 3
/* Maximum nesting of image indexes. One level is usual, but registries may add more. */
#define INDEX_DEPTH_MAX 4

/* ---- The source of a repair, which has only the store's own blobs */

static int no_manifest(void *context, const struct image_reference *reference, struct buf *text,
                       struct error *error)
{
    return error_set(error, ERROR_NOT_FOUND, "the stored copy is missing or damaged");
}

static int no_blob(void *context, const struct image_reference *reference, const char *digest,
                   uint64_t size_bytes, uint64_t offset_bytes, const struct image_sink *sink,
                   struct error *error)
{
    return no_manifest(context, reference, NULL, error);
}

static const struct image_source repair_source = {
    .origin = "repair", .manifest = no_manifest, .blob = no_blob};

/* ---- Documents */

static int check_document(const struct buf *text, const char *digest, struct error *error)
{
    char found[IMAGE_DIGEST_BYTES_MAX];
    digest_of(buf_text(text), text->size_bytes, found);
    if (string_equal(found, digest))
        return 0;
    return error_set(error, ERROR_CORRUPT, "digest mismatch: expected %s, received %s", digest,
                     found);
}

/* Reads a document from the store. Returns false if it is missing or corrupt. */
static bool read_stored(const struct pull *pull, const char *digest, struct buf *text)
{
    struct error ignored = ERROR_INIT;
    if (files_read(pull->store->blobs_fd, digest_hex(digest), IMAGE_MANIFEST_BYTES_MAX, text,
                   &ignored) == 0 &&
        check_document(text, digest, &ignored) == 0)
        return true;
    buf_clear(text);
    return false;
}

/* Reads the manifest or index for `reference` into `pull->manifest_text`. */
static int get_manifest(struct pull *pull, const struct image_reference *reference,
                        struct error *error)
{
    struct buf *text = &pull->manifest_text;
    buf_clear(text);
    if (reference->digest[0] != '\0' && !pull->source->authorizes &&
        read_stored(pull, reference->digest, text))
        return 0;
    int result = 0;
    do {
        buf_clear(text);
        result = pull->source->manifest(pull->source->context, reference, text, error);
        if (result == 0 && reference->digest[0] != '\0')
            result = check_document(text, reference->digest, error);
    } while (result < 0 && reference->digest[0] != '\0' &&
             pull_try_other_origin(pull, reference->digest, error));
    return result;
}

static int choose(struct pull *pull, const char **ret_digest, const char **ret_type,
                  struct error *error)
{
    const struct descriptors *members = &pull->manifest.manifests;
    for (int wanted = PLATFORM_FITNESS_MAX; wanted > 0; wanted--)
        for (size_t i = 0; i < members->count; i++)
            if (platform_fitness(pull->options.architecture, &members->items[i]) == wanted) {
                *ret_digest = members->items[i].digest;
                *ret_type = members->items[i].media_type;
                return 0;
            }
    platform_mismatch(pull->options.architecture, members, error);
    return -1;
}

static int resolve(struct pull *pull, struct error *error)
{
    struct image_reference reference = pull->reference;
    char media_type[256] = "";
    for (int depth = 0; depth <= INDEX_DEPTH_MAX; depth++) {
        const char *digest = NULL;
        const char *type = NULL;
        struct manifest *manifest = &pull->manifest;
        if (get_manifest(pull, &reference, error) < 0)
            return -1;
        digest_of(buf_text(&pull->manifest_text), pull->manifest_text.size_bytes,
                  pull->manifest_digest);
        if (depth == 0)
            ARRAY_COPY(pull->digest, pull->manifest_digest);
        manifest_fini(manifest);
        *manifest = (struct manifest){.is_index = false};
        if (manifest_parse(buf_text(&pull->manifest_text), pull->manifest_text.size_bytes,
                           media_type, manifest, error) < 0)
            return error_prefix(error, "manifest %s", pull->manifest_digest);
        if (!manifest->is_index)
            return 0;
        if (depth == 0) {
            ARRAY_COPY(pull->index_digest, pull->digest);
            buf_append(&pull->index_text, pull->manifest_text.data, pull->manifest_text.size_bytes);
        }
        if (choose(pull, &digest, &type, error) < 0)
            return -1;
        memcpy(reference.digest, digest, strlen(digest) + 1);
        TEXT_COPY(media_type, type);
    }
    return error_set(error, ERROR_LIMIT, "image indexes are nested deeper than %d levels",
                     INDEX_DEPTH_MAX);
}

static int on_config_bytes(void *context, const void *data, size_t size_bytes, struct error *error)
{
    /* Cannot fail: pull_transfer() delivers at most the blob's size, which was already checked. */
    buf_append(context, data, size_bytes);
    return 0;
}

static int check_config(const struct pull *pull, const struct image_config *config,
                        struct error *error)
{
    char os[QUOTED_BYTES_MAX];
    char architecture[QUOTED_BYTES_MAX];
    if (!platform_fits(pull->options.architecture, config->os, config->architecture))
        return error_set(error, ERROR_UNSUPPORTED,
                         "the image is for %s/%s, but this node is linux/%s",
                         text_quote(config->os, os), text_quote(config->architecture, architecture),
                         pull->options.architecture);
    if (pull->diff_ids.count != pull->manifest.layers.count)
        return error_set(error, ERROR_CORRUPT,
                         "the configuration lists %zu layers, but the manifest lists %zu",
                         pull->diff_ids.count, pull->manifest.layers.count);
    if (pull->diff_ids.count > pull->options.limits.layers_max)
        return error_set(error, ERROR_LIMIT, "the image has %zu layers; the limit is %u",
                         pull->diff_ids.count, pull->options.limits.layers_max);
    return 0;
}

static int get_config(struct pull *pull, struct error *error)
{
    struct image_config config;
    const struct descriptor *blob = &pull->manifest.config;
    const struct image_sink sink = {.context = &pull->config_text, .write = on_config_bytes};
    if (blob->size_bytes > BUNDLE_JSON_BYTES_MAX)
        return error_set(error, ERROR_LIMIT, "the image configuration is larger than %zu bytes",
                         BUNDLE_JSON_BYTES_MAX);
    const bool is_stored = read_stored(pull, blob->digest, &pull->config_text);
    bool has = is_stored;
    while (!has) {
        buf_clear(&pull->config_text);
        has = pull_transfer(pull, blob, 0, &sink, error) == 0 &&
              check_document(&pull->config_text, blob->digest, error) == 0;
        if (!has && !pull_try_other_origin(pull, blob->digest, error))
            return error_prefix(error, "image configuration %s", blob->digest);
    }
    if (pull_authorize(pull, blob, NULL, !is_stored, error) < 0 ||
        config_parse(buf_text(&pull->config_text), pull->config_text.size_bytes, &config,
                     &pull->diff_ids, error) < 0)
        return error_prefix(error, "image configuration %s", blob->digest);
    int result = check_config(pull, &config, error);
    config_fini(&config);
    return result;
}

/* ---- Layers */

static int init_layers(struct pull *pull, struct error *error)
{
    const struct descriptors *blobs = &pull->manifest.layers;
    uint64_t total_bytes = 0;
    pull->layers = MEM_NEW_ARRAY(struct pull_layer, blobs->count);
    for (size_t i = 0; i < blobs->count; i++) {
        const struct descriptor *blob = &blobs->items[i];
        if (blob->size_bytes > pull->options.limits.archive_bytes_max - total_bytes)
            return error_set(error, ERROR_LIMIT, "the image is larger than %llu bytes",
                             (unsigned long long)pull->options.limits.archive_bytes_max);
        total_bytes += blob->size_bytes;
        pull->layers[i] = (struct pull_layer){.blob = blob, .diff_id = pull->diff_ids.items[i]};
    }
    pull->layers_count = blobs->count;
    /* Progress counts only the layers, not the image configuration. */
    atomic_store(&pull->progress->done_bytes, 0);
    atomic_store(&pull->progress->total_bytes, total_bytes);
    return 0;
}

/* Reserves the space for the blobs of a prefetch. Only the missing layers count, also toward the
 * progress. */
static int reserve_space(struct pull *pull, struct error *error)
{
    const struct image_prefetch *room = &pull->options.prefetch;
    struct image_limits *limits = &pull->options.limits;
    uint64_t blobs_bytes =
        pull->index_text.size_bytes + pull->manifest_text.size_bytes + pull->config_text.size_bytes;
    for (size_t i = 0; i < pull->layers_count; i++)
        if (pull_needs_blob(pull, &pull->layers[i]))
            blobs_bytes += pull->layers[i].blob->size_bytes;
    atomic_store(&pull->progress->total_bytes, blobs_bytes);
    /* A layer is rarely smaller once it is unpacked. */
    if (blobs_bytes > room->bytes_max / 2)
        return pull_exceeds_room(pull, error);
    pull->spare_bytes = room->bytes_max - blobs_bytes;
    if (room->files_max < limits->layer_entries_max)
        limits->layer_entries_max = room->files_max;
    return 0;
}

static void *get_layers(void *context)
{
    struct pull *pull = context;
    pthread_mutex_lock(&pull->lock);
    while (!pull->failed && pull->next < pull->layers_count) {
        struct error error = ERROR_INIT;
        struct pull_layer *layer = &pull->layers[pull->next++];
        pthread_mutex_unlock(&pull->lock);
        int result = pull_layer(pull, layer, &error);
        pthread_mutex_lock(&pull->lock);
        if (result < 0 && !pull->failed) {
            pull->failed = true;
            pull->error = error;
        }
    }
    pthread_mutex_unlock(&pull->lock);
    return NULL;
}

/* Downloads the layers on several threads, including the caller's. After a failure the other
 * threads finish their current layer, which a retry reuses. */
static int get_all_layers(struct pull *pull, struct error *error)
{
    pthread_t threads[THREADS_MAX - 1];
    size_t count = 0;
    struct error ignored = ERROR_INIT;
    while (pull->options.prefetch.bytes_max == 0 && count < THREADS_MAX - 1 &&
           count + 1 < pull->layers_count &&
           thread_start(&threads[count], 0, get_layers, pull, &ignored) == 0)
        count++;
    (void)get_layers(pull);
    for (size_t i = 0; i < count; i++)
        ASSERT(pthread_join(threads[i], NULL) == 0);
    if (pull->failed)
        *error = pull->error;
    return pull->failed ? -1 : 0;
}

/* ---- The index entry */

static int write_blob(struct pull *pull, const struct buf *text, const char *digest,
                      struct error *error)
{
    char name[48];
    struct image_store *store = pull->store;
    store_tmp_name(store, "blob", name);
    if (files_create(store->tmp_fd, name, text->data, text->size_bytes, error) < 0) {
        (void)unlinkat(store->tmp_fd, name, 0);
        return -1;
    }
    if (renameat(store->tmp_fd, name, store->blobs_fd, digest_hex(digest)) < 0)
        return error_set_errno(error, errno, "cannot store blob %s", digest);
    return 0;
}

static void fill_entry(const struct pull *pull, struct index_image *entry)
{
    char text[IMAGE_REFERENCE_BYTES_MAX];
    *entry = (struct index_image){.loaded_wall_s = (uint64_t)time(NULL),
                                  .is_pulled = pull->options.name == NULL,
                                  .is_prefetched = pull->options.prefetch.bytes_max > 0};
    ARRAY_COPY(entry->id, pull->manifest.config.digest);
    ARRAY_COPY(entry->manifest_digest, pull->manifest_digest);
    ARRAY_COPY(entry->index_digest, pull->index_digest);
    if (pull->name.digest[0] == '\0') /* An image named by digest needs no reference. */
        image_strings_add(&entry->references, image_reference_format(&pull->name, text));
    entry->layers = MEM_NEW_ARRAY(struct index_object, pull->layers_count);
    entry->blobs = MEM_NEW_ARRAY(struct index_object, pull->layers_count + 3);
    if (pull->index_digest[0] != '\0')
        entry->blobs[entry->blobs_count++] =
            index_object_of(pull->index_digest, pull->index_text.size_bytes);
    entry->blobs[entry->blobs_count++] =
        index_object_of(pull->manifest_digest, pull->manifest_text.size_bytes);
    entry->blobs[entry->blobs_count++] = index_object_of(entry->id, pull->config_text.size_bytes);
    for (size_t i = 0; i < pull->layers_count; i++) {
        const struct pull_layer *layer = &pull->layers[i];
        struct index_object *object = &entry->layers[entry->layers_count++];
        *object = index_object_of(layer->diff_id, layer->info.size_bytes);
        object->is_root_opaque = layer->info.is_root_opaque;
        if (pull_has_blob(pull->store, layer->blob))
            entry->blobs[entry->blobs_count++] =
                index_object_of(layer->blob->digest, layer->blob->size_bytes);
    }
}

static int open_layer(void *context, size_t index, const char **ret_digest, struct error *error)
{
    const struct pull *pull = context;
    *ret_digest = pull->layers[index].blob->digest;
    int fd = files_open_beneath(pull->store->blobs_fd, digest_hex(*ret_digest), O_RDONLY, 0);
    return fd >= 0 ? fd : error_set_errno(error, errno, "cannot open blob %s", *ret_digest);
}

static int announce(const struct pull *pull, struct error *error)
{
    const char *id = pull->manifest.config.digest;
    struct image_reference by_id = {.name = ""};
    ARRAY_COPY(by_id.digest, id);
    if (pull->options.before_add == NULL || image_index_find(&pull->store->index, &by_id) >= 0)
        return 0;
    return pull->options.before_add(pull->options.context, id, error);
}

/* Syncs the layers, unless they are all known to be on disk. */
static int sync_layers(const struct pull *pull, struct error *error)
{
    for (size_t i = 0; pull->store->has_unsynced_layers && i < pull->layers_count; i++)
        if (!store_is_indexed(pull->store, pull->layers[i].diff_id))
            return store_sync(pull->store, error);
    return 0;
}

static int add_to_index(struct pull *pull, struct error *error)
{
    struct index index;
    struct index_image entry;
    struct image_store *store = pull->store;
    struct image_strings held = {.items = NULL};
    pthread_mutex_lock(&store->slow);
    int result = sync_layers(pull, error);
    /* Store the multi-platform index too, because peers with another architecture need it. */
    if (result == 0 && pull->index_digest[0] != '\0')
        result = write_blob(pull, &pull->index_text, pull->index_digest, error);
    if (result == 0)
        result = write_blob(pull, &pull->manifest_text, pull->manifest_digest, error);
    if (result == 0)
        result = write_blob(pull, &pull->config_text, pull->manifest.config.digest, error);
    if (result == 0 && fsync(store->blobs_fd) < 0)
        result = error_set_errno(error, errno, "cannot sync the image store");
    if (result == 0) {
        fill_entry(pull, &entry);
        result = store_fix_up_layers(store, &entry, &pull->options, open_layer, pull, &held, error);
        if (result == 0)
            result = announce(pull, error);
        if (result < 0 || pull->source == &repair_source)
            index_image_fini(&entry);
    }
    if (result == 0 && pull->source != &repair_source) {
        image_index_copy(&store->index, &index);
        image_index_add(&index, &entry);
        result = store_replace_index(store, &index, NULL, error);
    }
    store_drop_holds(store, &held);
    (void)store_unlock(store, &ERROR_INIT);
    return result;
}

/* ---- Entry points */

static void hold(struct pull *pull, void (*change)(struct holds *holds, const char *digest))
{
    for (size_t i = 0; i < pull->layers_count; i++) {
        char id[IMAGE_DIGEST_BYTES_MAX];
        pull_download_id(pull->source->origin, pull->layers[i].blob->digest, id);
        change(&pull->store->holds, id);
        change(&pull->store->holds, pull->layers[i].blob->digest);
        change(&pull->store->holds, pull->layers[i].diff_id);
    }
}

static int run(struct pull *pull, struct error *error)
{
    if (resolve(pull, error) < 0 || get_config(pull, error) < 0 || init_layers(pull, error) < 0)
        return -1;
    /* Take the `slow` lock, so that a running garbage collection cannot miss the new holds. */
    pthread_mutex_lock(&pull->store->slow);
    hold(pull, holds_add);
    pthread_mutex_unlock(&pull->store->slow);
    int result = pull->options.prefetch.bytes_max > 0 ? reserve_space(pull, error) : 0;
    if (result == 0)
        result = get_all_layers(pull, error);
    if (result == 0)
        result = add_to_index(pull, error);
    hold(pull, holds_drop);
    return result;
}

int image_store_fetch(struct image_store *store, const char *reference, const char *digest,
                      uint64_t size_bytes, const struct image_source *source,
                      struct image_progress *progress, struct error *error)
{
    struct pull pull = {.store = store, .source = source, .progress = progress};
    struct descriptor blob = {.size_bytes = size_bytes};
    if (image_reference_parse(reference, &pull.reference, error) < 0)
        return -1;
    pull.options = store_options(NULL);
    if (!image_digest_is_valid(digest) || size_bytes > pull.options.limits.archive_bytes_max)
        return error_set(
            error, ERROR_INVALID,
            "cannot fetch the image blob: its digest is invalid or its size exceeds the limit");
    memcpy(blob.digest, digest, strlen(digest) + 1);
    atomic_store(&progress->total_bytes, size_bytes);
    char id[IMAGE_DIGEST_BYTES_MAX];
    pull_download_id(source->origin, digest, id);
    pull_hold(store, id);
    pull_hold(store, digest);
    int result = pull_blob(&pull, &blob, error);
    holds_drop(&store->holds, digest);
    holds_drop(&store->holds, id);
    return result;
}

enum image_blob_state image_store_blob_from(struct image_store *store, const char *origin,
                                            const char *digest, int *ret_fd)
{
    char name[80], id[IMAGE_DIGEST_BYTES_MAX];
    enum image_blob_state state = IMAGE_BLOB_DOWNLOADING;
    int fd = -1;
    pull_download_id(origin, digest, id);
    TEXT_FORMAT(name, PART_PREFIX "%s", digest_hex(id));
    if (holds_is_busy(&store->holds, digest_hex(id)))
        fd = files_open_beneath(store->tmp_fd, name, O_RDONLY, 0);
    /* Check blobs/ only after tmp/, because a finished download may move from tmp/ to blobs/ at any
     * moment. */
    if (fd < 0) {
        state = IMAGE_BLOB_COMPLETE;
        fd = files_open_beneath(store->blobs_fd, digest_hex(digest), O_RDONLY, 0);
    }
    if (ret_fd != NULL)
        *ret_fd = fd;
    else
        fd_close(fd);
    return fd < 0 ? IMAGE_BLOB_NONE : state;
}

enum image_blob_state image_store_blob(struct image_store *store, const char *digest, int *ret_fd)
{
    return image_store_blob_from(store, "", digest, ret_fd);
}

int image_store_pull(struct image_store *store, const char *reference,
                     const struct image_source *source, const struct image_load_options *options,
                     struct image_progress *progress,
                     char ret_digest[static IMAGE_DIGEST_BYTES_MAX], struct error *error)
{
    struct pull pull = {.store = store, .source = source, .progress = progress};
    if (image_reference_parse(reference, &pull.reference, error) < 0)
        return -1;
    if (pull.reference.name[0] == '\0')
        return error_set(error, ERROR_INVALID,
                         "cannot pull by digest alone: the image name is missing");
    pull.options = store_options(options);
    pull.options.cancelled = &progress->cancelled;
    pull.name = pull.reference;
    if (pull.options.name != NULL &&
        image_reference_parse(pull.options.name, &pull.name, error) < 0)
        return -1;
    if (pull.options.architecture == NULL)
        pull.options.architecture = ARCHITECTURE;
    buf_init(&pull.index_text, IMAGE_MANIFEST_BYTES_MAX);
    buf_init(&pull.manifest_text, IMAGE_MANIFEST_BYTES_MAX);
    buf_init(&pull.config_text, BUNDLE_JSON_BYTES_MAX);
    ASSERT(pthread_mutex_init(&pull.lock, NULL) == 0);
    int result = run(&pull, error);
    if (result == 0)
        memcpy(ret_digest, pull.digest, sizeof(pull.digest));
    pthread_mutex_destroy(&pull.lock);
    mem_free(pull.layers);
    image_strings_fini(&pull.diff_ids);
    manifest_fini(&pull.manifest);
    buf_fini(&pull.config_text);
    buf_fini(&pull.manifest_text);
    buf_fini(&pull.index_text);
    if (result < 0 && error->code == ERROR_NO_SPACE) {
        struct error ignored = ERROR_INIT;
        (void)image_store_clean(store, &ignored);
    }
    return result;
}

int image_store_repair(struct image_store *store, const char *manifest_digest,
                       struct image_progress *progress, struct error *error)
{
    char reference[IMAGE_REFERENCE_BYTES_MAX], digest[IMAGE_DIGEST_BYTES_MAX];
    TEXT_FORMAT(reference, "repair@%s", manifest_digest);
    return image_store_pull(store, reference, &repair_source, NULL, progress, digest, error);
}
