#include "settle.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/memory.h"
#include "files.h"
#include "image/digest.h"
#include "unpacked.h"

#include "dirtree/dirtree.h"

struct settle {
    struct image_store *store;
    struct index_image *entry;
    const struct image_limits *limits;
    settle_open *open_layer;
    void *context;
    struct buf chain; /* The diff IDs up to the current layer. */
    int *tops;        /* Roots of the processed layers, bottom first. */
    int *below_fds;   /* Roots of the visible lower layers, topmost first. */
    size_t below_count;
};

static int open_top(const struct settle *settle, size_t index, struct error *error)
{
    char name[96];
    const char *digest = settle->entry->layers[index].digest;
    (void)snprintf(name, sizeof(name), "%s/fs", digest_hex(digest));
    settle->tops[index] =
        files_open_beneath(settle->store->layers_fd, name, O_PATH | O_DIRECTORY, 0);
    return settle->tops[index] < 0 ? error_set_errno(error, errno, "layer %s", digest) : 0;
}

static void look_below(struct settle *settle, size_t index)
{
    settle->below_count = 0;
    for (size_t i = index; i > 0; i--) {
        settle->below_fds[settle->below_count++] = settle->tops[i - 1];
        if (settle->entry->layers[i - 1].is_root_opaque)
            return;
    }
}

static int unpack_again(struct settle *settle, size_t index, const char *name, struct error *error)
{
    struct image_store *store = settle->store;
    struct image_texts warnings = {.items = NULL}; /* Discarded; the first unpack reported them. */
    struct layer_info info;
    char tmp_name[48];
    uint64_t bytes_left = settle->limits->unpacked_bytes_max;
    struct unpacked_source source = {.diff_id = settle->entry->layers[index].digest,
                                     .below_fds = settle->below_fds,
                                     .below_count = settle->below_count};
    source.fd = settle->open_layer(settle->context, index, &source.digest, error);
    if (source.fd < 0)
        return -1;
    store_tmp_name(store, "settle", tmp_name);
    int result = unpacked_make(store->tmp_fd, tmp_name, &source, settle->limits, &bytes_left, &info,
                               &warnings, error);
    image_texts_fini(&warnings);
    files_close(source.fd);
    if (result == 0 && syncfs(store->tmp_fd) < 0)
        result = error_set_errno(error, errno, "cannot sync the image store");
    if (result == 0)
        result = unpacked_publish(store, store->tmp_fd, tmp_name, name, error);
    if (result == 0 && fsync(store->layers_fd) < 0)
        result = error_set_errno(error, errno, "cannot sync the image store");
    (void)dirtree_remove(store->tmp_fd, tmp_name); /* Already gone after a success. */
    return result;
}

static int settle_layer(struct settle *settle, size_t index, struct error *error)
{
    struct index_object *layer = &settle->entry->layers[index];
    struct layer_info info;
    struct error ignored = ERROR_INIT;
    char name[IMAGE_DIGEST_BYTES_MAX];
    buf_append_text(&settle->chain, layer->digest);
    look_below(settle, index);
    if (settle->below_count > 0 && unpacked_needs_below(settle->store, layer->digest,
                                                        settle->below_fds, settle->below_count)) {
        digest_of(settle->chain.data, settle->chain.size_bytes, name);
        if (store_layer_info(settle->store, name, &info, &ignored) < 0 &&
            unpack_again(settle, index, name, error) < 0)
            return error_prefix(error, "layer %s", layer->digest);
        memcpy(layer->digest, name, sizeof(name));
    }
    return open_top(settle, index, error);
}

int store_settle(struct image_store *store, struct index_image *entry,
                 const struct image_limits *limits, settle_open *open_layer, void *context,
                 struct error *error)
{
    struct settle settle = {.store = store,
                            .entry = entry,
                            .limits = limits,
                            .open_layer = open_layer,
                            .context = context,
                            .tops = MEM_NEW_ARRAY(int, entry->layers_count + 1),
                            .below_fds = MEM_NEW_ARRAY(int, entry->layers_count + 1)};
    int result = 0;
    size_t opened_count = 0;
    for (; result == 0 && opened_count < entry->layers_count; opened_count++) {
        settle.tops[opened_count] = -1;
        result = settle_layer(&settle, opened_count, error);
    }
    for (size_t i = 0; i < opened_count; i++)
        files_close(settle.tops[i]);
    mem_free(settle.tops);
    mem_free(settle.below_fds);
    buf_fini(&settle.chain);
    return result;
}
