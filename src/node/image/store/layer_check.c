#include "src/node/image/store/layer_check.h"

#include <errno.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/hash.h"
#include "base/text.h"
#include "dirtree/checksum.h"
#include "image/digest.h"
#include "src/node/image/files.h"
#include "src/node/image/string_list.h"

#define SUMS_FILE             "sums"
#define SMALL_LAYER_BYTES_MAX ((uint64_t)64 << 20)

/* The contents of SUMS_FILE. A field is 0 until it is known. */
struct layer_sums {
    struct dirtree_sums tree;
    uint64_t place;
};

/* Returns a number that changes when the layer is copied. */
static uint64_t place_of_layer(int layer_fd)
{
    struct stat status = {.st_ino = 0};
    (void)fstatat(layer_fd, LAYER_FILE, &status, AT_SYMLINK_NOFOLLOW);
    return hash64(&status.st_ctim, sizeof(status.st_ctim), status.st_ino);
}

static struct layer_sums read_sums(int layer_fd)
{
    struct layer_sums sums;
    fd_auto_t fd = files_open_beneath(layer_fd, SUMS_FILE, O_RDONLY, 0);
    return fd_read_full(fd, &sums, sizeof(sums)) == sizeof(sums) ? sums
                                                                 : (struct layer_sums){.place = 0};
}

bool layer_check(int layer_fd, uint64_t size_bytes, enum image_check check,
                 const atomic_bool *cancelled)
{
    const bool reads = check == IMAGE_CHECK_ALL ||
                       (check == IMAGE_CHECK_QUICK && size_bytes <= SMALL_LAYER_BYTES_MAX);
    struct layer_sums found = {.place = place_of_layer(layer_fd)};
    if (dirtree_checksum(layer_fd, "fs", reads, cancelled, &found.tree) < 0)
        return errno != EIO && errno != EUCLEAN && errno != EBADMSG;
    const struct layer_sums known = read_sums(layer_fd);
    if (!reads)
        found.tree.contents = known.tree.contents;
    if ((known.place != 0 && known.tree.metadata != found.tree.metadata) ||
        (known.tree.contents != 0 && known.tree.contents != found.tree.contents))
        return false;
    if (known.place != found.place || known.tree.contents != found.tree.contents) {
        fd_auto_t fd = files_open_beneath(layer_fd, SUMS_FILE, O_WRONLY | O_CREAT, 0600);
        (void)fd_write_all(fd, &found, sizeof(found)); /* The next check tries again. */
    }
    return true;
}

int layer_set_aside(struct image_store *store, const char *name)
{
    struct stat status;
    char lost[48];
    if (fstatat(store->layers_fd, name, &status, AT_SYMLINK_NOFOLLOW) < 0)
        return errno == ENOENT ? 0 : -1;
    TEXT_FORMAT(lost, LOST_PREFIX "%llu-%llu", (unsigned long long)status.st_ino,
                (unsigned long long)status.st_ctime);
    return renameat(store->layers_fd, name, store->layers_fd, lost);
}

static int open_stored_layer(const struct image_store *store, const struct index_object *layer)
{
    return files_open_beneath(store->layers_fd, digest_hex(layer->digest), O_RDONLY | O_DIRECTORY,
                              0);
}

static void check_stored(struct image_store *store, const struct index_object *layer,
                         enum image_check check, const atomic_bool *cancelled)
{
    fd_auto_t fd = open_stored_layer(store, layer);
    if (fd < 0 || layer_check(fd, layer->size_bytes, check, cancelled))
        return;
    pthread_mutex_lock(&store->slow);
    fd_auto_t current_fd = open_stored_layer(store, layer); /* It may have been replaced since. */
    if (place_of_layer(current_fd) == place_of_layer(fd))
        (void)layer_set_aside(store, digest_hex(layer->digest));
    pthread_mutex_unlock(&store->slow);
}

void layers_check_copied(struct image_store *store)
{
    for (size_t i = 0; i < store->index.count; i++)
        for (size_t j = 0; j < store->index.items[i].layers_count; j++) {
            const struct index_object *layer = &store->index.items[i].layers[j];
            fd_auto_t fd = open_stored_layer(store, layer);
            const uint64_t place = read_sums(fd).place;
            if (place != 0 && place != place_of_layer(fd))
                check_stored(store, layer, IMAGE_CHECK_METADATA, NULL);
        }
}

void image_store_check(struct image_store *store, const struct image_reference *reference,
                       enum image_check check, struct image_strings *checked,
                       const atomic_bool *cancelled)
{
    struct index one = store_copy_entry(store, reference);
    for (size_t i = 0; one.count > 0 && i < one.items[0].layers_count; i++) {
        const struct index_object *layer = &one.items[0].layers[i];
        if (!image_strings_contain(checked, layer->digest)) {
            image_strings_add(checked, layer->digest);
            check_stored(store, layer, check, cancelled);
        }
    }
    image_index_fini(&one);
}

bool image_store_has_layers(struct image_store *store, const struct image_reference *reference,
                            struct image_known *ret_known)
{
    struct index one = store_copy_entry(store, reference);
    bool has = image_store_has(store, reference, ret_known) && one.count > 0;
    for (size_t i = 0; has && i < one.items[0].layers_count; i++) {
        char name[80];
        TEXT_FORMAT(name, "%s/fs", digest_hex(one.items[0].layers[i].digest));
        has = faccessat(store->layers_fd, name, F_OK, 0) == 0;
    }
    image_index_fini(&one);
    return has;
}
