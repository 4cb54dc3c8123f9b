/* Commits a plan to the store in a crash-safe order: unpack into tmp/, sync, rename blobs and
 * layers into place, sync again, and finally replace index.json, which makes the images visible. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "base/array.h"
#include "base/memory.h"
#include "base/status/cause.h"
#include "base/text.h"
#include "image/digest.h"
#include "os/space.h"
#include "src/node/image/files.h"
#include "src/node/image/store/layer_check.h"
#include "src/node/image/store/layer_fixup.h"
#include "src/node/image/store/store_internal.h"
#include "src/node/image/store/unpacked.h"

/* A distinct layer of the load. */
struct commit_layer {
    struct layer_info info;
    bool is_new;     /* Unpacked in the temporary directory as "layer-<hex>". */
    bool was_stored; /* With `is_new`, the stored copy is damaged. */
};

struct commit {
    struct image_store *store;
    int dir_fd;
    const struct bundle *bundle;
    const struct plan *plan;
    const struct image_load_options *options;
    struct image_strings *warnings;
    struct image_strings held;
    uint64_t bytes_left;
    bool is_limited_by_disk;
    struct commit_layer *layers;
    size_t layers_count, layers_capacity;
};

static const struct commit_layer *find_layer(const struct commit *commit, const char *diff_id)
{
    for (size_t i = 0; i < commit->layers_count; i++)
        if (string_equal(commit->layers[i].info.diff_id, diff_id))
            return &commit->layers[i];
    return NULL;
}

static void layer_tmp_name(const char *diff_id, char name[static 80])
{
    snprintf(name, 80, "layer-%s", digest_hex(diff_id));
}

/* Opens the layer's blob from the archive, or from the store if the archive omits it. */
static int open_blob(const struct commit *commit, const struct plan_layer *layer,
                     struct error *error)
{
    struct stat status;
    if (layer->file != NULL)
        return bundle_open(commit->bundle, layer->file, error);
    int fd = files_open_beneath(commit->store->blobs_fd, digest_hex(layer->digest), O_RDONLY, 0);
    if (fd >= 0 && fstat(fd, &status) == 0 && (uint64_t)status.st_size == layer->size_bytes)
        return fd;
    fd_close(fd);
    return error_set(error, ERROR_CORRUPT,
                     "the archive is truncated or incomplete: the layer is missing, and this node "
                     "does not have it");
}

static int unpack_layer(struct commit *commit, const struct plan_layer *layer,
                        struct layer_info *ret_info, struct error *error)
{
    char name[80];
    layer_tmp_name(layer->diff_id, name);
    fd_auto_t fd = open_blob(commit, layer, error);
    if (fd < 0)
        return -1;
    const struct unpacked_source source = {
        .fd = fd, .digest = layer->digest, .diff_id = layer->diff_id};
    /* The worker cannot measure the disk, so it gets a smaller budget. */
    struct space disk;
    if (space_of_fd(fd, &disk) == 0 && !space_keeps_bytes(&disk, SPACE_PODS, commit->bytes_left)) {
        commit->bytes_left = space_available_bytes(&disk, SPACE_PODS);
        commit->is_limited_by_disk = true;
    }
    if (unpacked_create(commit->dir_fd, name, &source, commit->options, &commit->bytes_left,
                        ret_info, commit->warnings, error) == 0)
        return bundle_check_space(commit->bundle, 0, error);
    if (commit->is_limited_by_disk && error->cause == CAUSE_IMAGE_TOO_LARGE)
        error_set_errno(error, ENOSPC, "the image " SPACE_TOO_LITTLE);
    return -1;
}

/* Returns true if a stored image already pairs this blob with this diff ID. Requires `fast`. */
static bool is_known_pair(const struct commit *commit, const struct plan_layer *layer)
{
    for (size_t i = 0; i < commit->store->index.count; i++) {
        const struct index_image *image = &commit->store->index.items[i];
        if (image->blobs_count != image->layers_count + 2)
            continue; /* The index does not list one blob per layer. */
        for (size_t j = 0; j < image->layers_count; j++)
            if (string_equal(image->layers[j].digest, layer->diff_id) &&
                string_equal(image->blobs[j + 2].digest, layer->digest))
                return true;
    }
    return false;
}

/* The store already has this layer. Verifies that the blob really unpacks to it, before a manifest
 * links the two. An uncompressed tar needs no check, because its digest is the diff ID. */
static int verify_layer(const struct commit *commit, const struct plan_layer *layer,
                        struct error *error)
{
    char diff_id[IMAGE_DIGEST_BYTES_MAX];
    if (string_equal(layer->digest, layer->diff_id) && layer->file != NULL)
        return 0;
    int fd = open_blob(commit, layer, error);
    if (fd < 0)
        return -1;
    pthread_mutex_lock(&commit->store->fast);
    bool is_known = layer->file == NULL && is_known_pair(commit, layer);
    pthread_mutex_unlock(&commit->store->fast);
    int result = is_known ? 0
                          : layer_diff_id(fd, &commit->options->limits, commit->options->cancelled,
                                          diff_id, error);
    fd_close(fd);
    return result < 0 || is_known ? result : unpacked_check_diff_id(layer->diff_id, diff_id, error);
}

static bool is_intact(const struct commit *commit, const struct layer_info *info)
{
    fd_auto_t fd = files_open_beneath(commit->store->layers_fd, digest_hex(info->diff_id),
                                      O_RDONLY | O_DIRECTORY, 0);
    return layer_check(fd, info->size_bytes, IMAGE_CHECK_ALL, commit->options->cancelled);
}

static void hold_pair(struct commit *commit, const char *digest, const char *other)
{
    pthread_mutex_lock(&commit->store->slow);
    store_hold(commit->store, &commit->held, digest);
    store_hold(commit->store, &commit->held, other);
    pthread_mutex_unlock(&commit->store->slow);
}

static int prepare_layer(struct commit *commit, const struct plan_layer *layer, struct error *error)
{
    struct commit_layer entry = {.is_new = false};
    if (layer->file == NULL && commit->bundle->own_blobs != NULL &&
        json_object_get(commit->bundle->own_blobs, layer->digest) == NULL)
        return error_set(error, ERROR_CORRUPT,
                         "the archive is truncated or incomplete: layer %s is missing",
                         layer->digest);
    hold_pair(commit, layer->digest, layer->diff_id);
    if (find_layer(commit, layer->diff_id) != NULL)
        return verify_layer(commit, layer, error);
    int result = store_layer_info(commit->store, layer->diff_id, &entry.info, error);
    entry.was_stored = result == 0;
    if (result == 0 && (layer->file == NULL || is_intact(commit, &entry.info))) {
        result = verify_layer(commit, layer, error);
    } else {
        entry.is_new = true;
        result = unpack_layer(commit, layer, &entry.info, error);
    }
    if (result < 0)
        return error_prefix(error, "layer %s", layer->digest);
    MEM_GROW(commit->layers, commit->layers_count, commit->layers_capacity);
    commit->layers[commit->layers_count++] = entry;
    return 0;
}

static int write_manifest(struct commit *commit, const struct plan_image *image,
                          struct error *error)
{
    if (image->manifest_text == NULL)
        return 0;
    return files_create(commit->dir_fd, image->manifest_digest, image->manifest_text,
                        image->manifest_bytes, error);
}

static int prepare(struct commit *commit, struct error *error)
{
    for (size_t i = 0; i < commit->plan->count; i++) {
        const struct plan_image *image = &commit->plan->items[i];
        for (size_t j = 0; j < image->layers_count; j++)
            if (prepare_layer(commit, &image->layers[j], error) < 0)
                return -1;
        hold_pair(commit, image->id, image->manifest_digest);
        if (write_manifest(commit, image, error) < 0)
            return -1;
    }
    return 0;
}

/* Moves a verified blob into the store. Replaces an existing copy, which may be corrupt. */
static int publish_blob(struct commit *commit, const char *tmp_name, const char *digest,
                        struct error *error)
{
    struct stat status;
    const char *hex = digest_hex(digest);
    if (renameat(commit->dir_fd, tmp_name, commit->store->blobs_fd, hex) == 0)
        return 0;
    int errnum = errno;
    /* Succeed if another image in this load has already published the blob. */
    if (errnum == ENOENT &&
        fstatat(commit->store->blobs_fd, hex, &status, AT_SYMLINK_NOFOLLOW) == 0)
        return 0;
    return error_set_errno(error, errnum, "cannot store blob %s", digest);
}

static int publish_file(struct commit *commit, const struct bundle_file *file, struct error *error)
{
    char number[16];
    TEXT_FORMAT(number, "%u", file->number);
    return publish_blob(commit, number, file->digest, error);
}

static int publish_image(struct commit *commit, const struct plan_image *image, struct error *error)
{
    int result = image->manifest == NULL
                     ? publish_blob(commit, image->manifest_digest, image->manifest_digest, error)
                     : publish_file(commit, image->manifest, error);
    if (result == 0)
        result = publish_file(commit, image->config, error);
    for (size_t i = 0; result == 0 && i < image->layers_count; i++)
        if (image->layers[i].file != NULL)
            result = publish_file(commit, image->layers[i].file, error);
    return result;
}

static int publish_layer(struct commit *commit, const struct commit_layer *layer,
                         struct error *error)
{
    char name[80];
    struct layer_info info;
    /* A pull may have stored the layer meanwhile. */
    if (!layer->is_new ||
        (!layer->was_stored &&
         store_layer_info(commit->store, layer->info.diff_id, &info, &ERROR_INIT) == 0))
        return 0;
    layer_tmp_name(layer->info.diff_id, name);
    return unpacked_publish(commit->store, commit->dir_fd, name, layer->info.diff_id, error);
}

static int publish(struct commit *commit, struct error *error)
{
    for (size_t i = 0; i < commit->plan->count; i++)
        if (publish_image(commit, &commit->plan->items[i], error) < 0)
            return -1;
    for (size_t i = 0; i < commit->layers_count; i++)
        if (publish_layer(commit, &commit->layers[i], error) < 0)
            return -1;
    if (fsync(commit->store->blobs_fd) < 0 || fsync(commit->store->layers_fd) < 0)
        return error_set_errno(error, errno, "cannot sync the image store");
    return 0;
}

static void fill_entry(const struct commit *commit, const struct plan_image *image,
                       struct index_image *entry)
{
    *entry = (struct index_image){.loaded_wall_s = (uint64_t)time(NULL)};
    ARRAY_COPY(entry->id, image->id);
    ARRAY_COPY(entry->manifest_digest, image->manifest_digest);
    ARRAY_COPY(entry->index_digest, image->index_digest);
    for (size_t i = 0; i < image->references.count; i++)
        image_strings_add(&entry->references, image->references.items[i]);
    entry->layers = MEM_NEW_ARRAY(struct index_object, image->layers_count);
    entry->blobs = MEM_NEW_ARRAY(struct index_object, image->layers_count + 2);
    entry->blobs[entry->blobs_count++] = index_object_of(
        image->manifest_digest,
        image->manifest == NULL ? image->manifest_bytes : image->manifest->size_bytes);
    entry->blobs[entry->blobs_count++] = index_object_of(image->id, image->config->size_bytes);
    for (size_t i = 0; i < image->layers_count; i++) {
        const struct plan_layer *from = &image->layers[i];
        const struct layer_info *info = &find_layer(commit, from->diff_id)->info;
        struct index_object *layer = &entry->layers[entry->layers_count++];
        *layer = index_object_of(info->diff_id, info->size_bytes);
        layer->is_root_opaque = info->is_root_opaque;
        entry->blobs[entry->blobs_count++] = index_object_of(from->digest, from->size_bytes);
    }
}

struct opener {
    const struct commit *commit;
    const struct plan_image *image;
};

/* Opens the published blob, or the bundle's copy if that fails. */
static int open_layer(void *context, size_t index, const char **ret_digest, struct error *error)
{
    const struct opener *opener = context;
    const struct plan_layer *layer = &opener->image->layers[index];
    *ret_digest = layer->digest;
    int fd =
        files_open_beneath(opener->commit->store->blobs_fd, digest_hex(layer->digest), O_RDONLY, 0);
    return fd >= 0 ? fd : open_blob(opener->commit, layer, error);
}

static int extend_index(struct commit *commit, struct error *error)
{
    MEM_AUTO struct index_image *entries = MEM_NEW_ARRAY(struct index_image, commit->plan->count);
    struct index index;
    size_t count = 0;
    int result = 0;
    for (; result == 0 && count < commit->plan->count; count++) {
        struct opener opener = {.commit = commit, .image = &commit->plan->items[count]};
        fill_entry(commit, opener.image, &entries[count]);
        result = store_fix_up_layers(commit->store, &entries[count], commit->options, open_layer,
                                     &opener, &commit->held, error);
    }
    /* Only now, because the index may change during a fix-up. */
    image_index_copy(&commit->store->index, &index);
    for (size_t i = 0; i < count; i++)
        image_index_add(&index, &entries[i]);
    if (result == 0)
        return store_replace_index(commit->store, &index, NULL, error);
    image_index_fini(&index);
    return -1;
}

static int commit_all(struct commit *commit, unsigned sync_failures_count, struct error *error)
{
    struct image_store *store = commit->store;
    const bool is_unpacked = prepare(commit, error) == 0;
    pthread_mutex_lock(&store->slow);
    const bool is_synced = is_unpacked &&
                           store_check_syncs(store, sync_failures_count, error) == 0 &&
                           store_sync(store, error) == 0;
    const int result = is_synced && publish(commit, error) == 0 ? extend_index(commit, error) : -1;
    store_drop_holds(store, &commit->held);
    if (is_synced && result < 0) /* Remove the published files, which no index references. */
        (void)store_sweep(store, &(uint64_t){0}, &ERROR_INIT);
    (void)store_unlock(store, &ERROR_INIT);
    return result;
}

int store_commit(struct image_store *store, int dir_fd, const struct bundle *bundle,
                 const struct plan *plan, const struct image_load_options *options,
                 unsigned sync_failures_count, struct image_strings *warnings, struct error *error)
{
    struct commit commit = {
        .store = store,
        .dir_fd = dir_fd,
        .bundle = bundle,
        .plan = plan,
        .options = options,
        .warnings = warnings,
        .bytes_left = options->limits.unpacked_bytes_max,
    };
    pthread_mutex_lock(&store->loading);
    int result = commit_all(&commit, sync_failures_count, error);
    pthread_mutex_unlock(&store->loading);
    mem_free(commit.layers);
    return result;
}
