#include "src/node/image/store/layer_fixup.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/memory.h"
#include "base/text.h"
#include "image/digest.h"
#include "src/node/image/files.h"
#include "src/node/image/store/unpacked.h"

#include "dirtree/dirtree.h"

struct fixup {
    struct image_store *store;
    struct index_image *entry;
    const struct image_load_options *options;
    struct image_strings *held;
    fixup_open *open_layer;
    void *context;
    struct buf chain; /* The diff IDs up to the current layer. */
    int *root_fds;    /* Roots of the processed layers, bottom first. */
    int *below_fds;   /* Roots of the visible lower layers, topmost first. */
    size_t below_count;
};

static int open_root(const struct fixup *fixup, size_t index, struct error *error)
{
    char name[96];
    const char *digest = fixup->entry->layers[index].digest;
    TEXT_FORMAT(name, "%s/fs", digest_hex(digest));
    fixup->root_fds[index] =
        files_open_beneath(fixup->store->layers_fd, name, O_PATH | O_DIRECTORY, 0);
    return fixup->root_fds[index] < 0 ? error_set_errno(error, errno, "layer %s", digest) : 0;
}

static void collect_lower_layers(struct fixup *fixup, size_t index)
{
    fixup->below_count = 0;
    for (size_t i = index; i > 0; i--) {
        fixup->below_fds[fixup->below_count++] = fixup->root_fds[i - 1];
        if (fixup->entry->layers[i - 1].is_root_opaque)
            return;
    }
}

static int unpack_again(struct fixup *fixup, size_t index, const char *name, struct error *error)
{
    struct image_store *store = fixup->store;
    /* Discarded, because they were reported when the layer was first unpacked. */
    struct image_strings warnings = {.items = NULL};
    struct layer_info info;
    char tmp_name[48];
    uint64_t bytes_left = fixup->options->limits.unpacked_bytes_max;
    struct unpacked_source source = {.diff_id = fixup->entry->layers[index].digest,
                                     .below_fds = fixup->below_fds,
                                     .below_count = fixup->below_count};
    source.fd = fixup->open_layer(fixup->context, index, &source.digest, error);
    if (source.fd < 0)
        return -1;
    store_tmp_name(store, "settle", tmp_name);
    const unsigned sync_failures_count = atomic_load(&store->sync_failures_count);
    pthread_mutex_unlock(&store->slow);
    int result = unpacked_create(store->tmp_fd, tmp_name, &source, fixup->options, &bytes_left,
                                 &info, &warnings, error);
    image_strings_fini(&warnings);
    fd_close(source.fd);
    pthread_mutex_lock(&store->slow);
    if (result == 0)
        result = store_check_syncs(store, sync_failures_count, error);
    if (result == 0)
        result = store_sync(store, error);
    /* Another pull may have stored the same copy meanwhile. */
    if (result == 0 && store_layer_info(store, name, &info, &ERROR_INIT) < 0)
        result = unpacked_publish(store, store->tmp_fd, tmp_name, name, error);
    if (result == 0 && fsync(store->layers_fd) < 0)
        result = error_set_errno(error, errno, "cannot sync the image store");
    if (faccessat(store->tmp_fd, tmp_name, F_OK, 0) == 0)
        image_strings_add(&store->swept, tmp_name);
    return result;
}

static int fix_up_layer(struct fixup *fixup, size_t index, struct error *error)
{
    struct index_object *layer = &fixup->entry->layers[index];
    struct layer_info info;
    struct error ignored = ERROR_INIT;
    char name[IMAGE_DIGEST_BYTES_MAX];
    buf_append_text(&fixup->chain, layer->digest);
    collect_lower_layers(fixup, index);
    if (fixup->below_count > 0 &&
        unpacked_needs_below(fixup->store, layer->digest, fixup->below_fds, fixup->below_count)) {
        digest_of(fixup->chain.data, fixup->chain.size_bytes, name);
        store_hold(fixup->store, fixup->held, name);
        if (store_layer_info(fixup->store, name, &info, &ignored) < 0 &&
            unpack_again(fixup, index, name, error) < 0)
            return error_prefix(error, "layer %s", layer->digest);
        memcpy(layer->digest, name, sizeof(name));
    }
    return open_root(fixup, index, error);
}

int store_fix_up_layers(struct image_store *store, struct index_image *entry,
                        const struct image_load_options *options, fixup_open *open_layer,
                        void *context, struct image_strings *held, struct error *error)
{
    struct fixup fixup = {.store = store,
                          .entry = entry,
                          .options = options,
                          .held = held,
                          .open_layer = open_layer,
                          .context = context,
                          .root_fds = MEM_NEW_ARRAY(int, entry->layers_count + 1),
                          .below_fds = MEM_NEW_ARRAY(int, entry->layers_count + 1)};
    int result = 0;
    size_t opened_count = 0;
    for (size_t i = 0; i < entry->blobs_count; i++)
        store_hold(store, held, entry->blobs[i].digest);
    for (; result == 0 && opened_count < entry->layers_count; opened_count++) {
        fixup.root_fds[opened_count] = -1;
        result = fix_up_layer(&fixup, opened_count, error);
    }
    for (size_t i = 0; i < opened_count; i++)
        fd_close(fixup.root_fds[i]);
    mem_free(fixup.root_fds);
    mem_free(fixup.below_fds);
    buf_fini(&fixup.chain);
    return result;
}
