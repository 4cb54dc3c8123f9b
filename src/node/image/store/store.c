#include "image/store.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/array.h"
#include "base/assert.h"
#include "base/memory.h"
#include "base/text.h"
#include "dirtree/dirtree.h"
#include "src/node/image/files.h"
#include "src/node/image/format/json.h"
#include "src/node/image/store/layer_check.h"

#define RESERVE_FILE "reserve"
/* Space to reserve in addition to the index size. It covers rounding up to whole blocks, and one
 * more block for the directory. */
#define RESERVE_MORE_BYTES 8192

static uint64_t or_default(uint64_t value, uint64_t preset)
{
    return value != 0 ? value : preset;
}

static uint32_t or_default32(uint32_t value, uint32_t preset)
{
    return value != 0 ? value : preset;
}

struct image_load_options store_options(const struct image_load_options *options)
{
    struct image_load_options full =
        options != NULL ? *options : (struct image_load_options){.name = NULL};
    struct image_limits *limits = &full.limits;
    limits->archive_bytes_max = or_default(limits->archive_bytes_max, (uint64_t)32 << 30);
    limits->unpacked_bytes_max = or_default(limits->unpacked_bytes_max, (uint64_t)64 << 30);
    limits->file_bytes_max = or_default(limits->file_bytes_max, (uint64_t)32 << 30);
    limits->archive_entries_max = or_default32(limits->archive_entries_max, 16384);
    limits->layer_entries_max = or_default32(limits->layer_entries_max, 2000000);
    limits->compression_ratio_max = or_default32(limits->compression_ratio_max, 1000);
    limits->path_bytes_max = or_default32(limits->path_bytes_max, PATH_MAX - 1);
    limits->path_depth_max = or_default32(limits->path_depth_max, 256);
    limits->layers_max = or_default32(limits->layers_max, 256);
    limits->images_max = or_default32(limits->images_max, 64);
    return full;
}

void store_tmp_name(struct image_store *store, const char *what, char name[static 48])
{
    snprintf(name, 48, "%s-%llu", what,
             (unsigned long long)atomic_fetch_add(&store->tmp_number, 1));
}

static int create_root(const char *root_dir, struct error *error)
{
    char path[PATH_MAX];
    size_t size_bytes = strlen(root_dir);
    if (size_bytes == 0 || size_bytes >= sizeof(path))
        return error_set(error, ERROR_INVALID, "the image store's path is empty or too long");
    memcpy(path, root_dir, size_bytes + 1);
    for (char *slash = strchr(path + 1, '/'); slash != NULL; slash = strchr(slash + 1, '/')) {
        *slash = '\0';
        if (mkdir(path, 0755) < 0 && errno != EEXIST)
            return error_set_errno(error, errno, "cannot create directory %s", path);
        *slash = '/';
    }
    /* Mode 0700 keeps other host users away from the images' set-ID programs. */
    if (mkdir(path, 0700) < 0 && errno != EEXIST)
        return error_set_errno(error, errno, "cannot create directory %s", path);
    return 0;
}

static int take_lock(struct image_store *store, struct error *error)
{
    store->lock_fd = files_open_beneath(store->root_fd, "lock", O_RDWR | O_CREAT, 0600);
    if (store->lock_fd < 0)
        return error_set_errno(error, errno, "cannot open %s/lock", store->root_path);
    if (flock(store->lock_fd, LOCK_EX | LOCK_NB) == 0)
        return 0;
    if (errno == EWOULDBLOCK)
        return error_set(error, ERROR_UNAVAILABLE, "image store %s is used by another process",
                         store->root_path);
    return error_set_errno(error, errno, "cannot lock %s", store->root_path);
}

static int open_dirs(struct image_store *store, struct error *error)
{
    struct {
        int *fd;
        int parent_fd;
        const char *name;
    } dirs[] = {
        {&store->blobs_fd, store->root_fd, "blobs"},
        {&store->layers_fd, store->root_fd, "layers"},
        {&store->pins_fd, store->root_fd, "pins"},
        {&store->tmp_fd, store->root_fd, "tmp"},
        {&store->files_fd, store->root_fd, "files"},
        {&store->partial_fd, store->root_fd, "partial"},
    };
    for (size_t i = 0; i < ARRAY_LENGTH(dirs); i++) {
        *dirs[i].fd = files_open_dir(dirs[i].parent_fd, dirs[i].name, 0700);
        if (*dirs[i].fd < 0)
            return error_set_errno(error, errno, "cannot open %s/%s", store->root_path,
                                   dirs[i].name);
    }
    int algorithm_fd = files_open_dir(store->blobs_fd, "sha256", 0700);
    if (algorithm_fd < 0)
        return error_set_errno(error, errno, "cannot open %s/blobs/sha256", store->root_path);
    fd_close(store->blobs_fd);
    store->blobs_fd = algorithm_fd;
    fd_auto_t empty_fd = files_open_dir(store->layers_fd, LAYER_EMPTY, 0755);
    int result = empty_fd < 0 ? -1 : mkdirat(empty_fd, "fs", 0755);
    if (result < 0 && errno == EEXIST)
        result = 0;
    if (result < 0)
        error_set_errno(error, errno, "cannot create %s/layers/%s", store->root_path, LAYER_EMPTY);
    return result;
}

/* Creates the first index. It is written before any blob, so blobs without an index mean
 * corruption. */
static int begin_index(struct image_store *store, struct error *error)
{
    struct stat status;
    struct index empty = {.items = NULL};
    if (fstatat(store->root_fd, "blobs", &status, AT_SYMLINK_NOFOLLOW) == 0)
        return error_set(error, ERROR_CORRUPT,
                         "%s has blobs but no index.json: restore it, or delete the directory and "
                         "load the images again",
                         store->root_path);
    /* Remove files left by an interrupted attempt to create the store. */
    if (dirtree_remove_contents(store->tmp_fd, 0) < 0)
        return error_set_errno(error, errno, "cannot clean %s/tmp", store->root_path);
    return store_replace_index(store, &empty, NULL, error);
}

static int read_index(struct image_store *store, struct error *error)
{
    struct buf text = {.limit_bytes = INDEX_BYTES_MAX};
    int result = files_read(store->root_fd, INDEX_FILE, INDEX_BYTES_MAX - 1, &text, error);
    if (result < 0 && error->code == ERROR_NOT_FOUND)
        return begin_index(store, error);
    if (result == 0)
        result = image_index_parse(buf_text(&text), text.size_bytes, &store->index, error);
    buf_fini(&text);
    return result < 0 ? error_prefix(error, "%s", store->root_path) : 0;
}

static int open_root(struct image_store *store, const char *root_dir, struct error *error)
{
    char path[PATH_MAX];
    store->root_fd = open(root_dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (store->root_fd < 0 || realpath(root_dir, path) == NULL)
        return error_set_errno(error, errno, "cannot open %s", root_dir);
    store->root_path = mem_strdup(path);
    snprintf(path + strlen(path), sizeof(path) - strlen(path), "/layers");
    store->layers_path = mem_strdup(path);
    return 0;
}

static int open_all(struct image_store *store, const char *root_dir, struct error *error)
{
    if (create_root(root_dir, error) < 0)
        return -1;
    if (open_root(store, root_dir, error) < 0)
        return -1;
    if (take_lock(store, error) < 0)
        return -1;
    /* Read the index before cleaning tmp/, so that an unreadable store is left unchanged. */
    store->tmp_fd = files_open_dir(store->root_fd, "tmp", 0700);
    if (store->tmp_fd < 0)
        return error_set_errno(error, errno, "cannot open %s/tmp", store->root_path);
    if (read_index(store, error) < 0)
        return -1;
    fd_close(store->tmp_fd);
    if (open_dirs(store, error) < 0 || store_read_pins(store, error) < 0)
        return -1;
    if (dirtree_remove_contents(store->tmp_fd, 0) < 0)
        return error_set_errno(error, errno, "cannot clean %s/tmp", store->root_path);
    layers_check_copied(store);
    if (store_sweep_unsynced(store, error) < 0)
        return -1;
    store_keep_reserve(store);
    return 0;
}

/* Opens the store without locking or modifying it. */
static int open_readonly(struct image_store *store, const char *root_dir, struct error *error)
{
    buf_auto_t text = BUF_INIT;
    if (open_root(store, root_dir, error) < 0)
        return -1;
    store->layers_fd = files_open_beneath(store->root_fd, "layers", O_RDONLY | O_DIRECTORY, 0);
    store->blobs_fd = files_open_beneath(store->root_fd, "blobs/sha256", O_RDONLY | O_DIRECTORY, 0);
    if (store->layers_fd < 0 || store->blobs_fd < 0)
        return error_set_errno(error, errno, "cannot open %s", root_dir);
    if (files_read(store->root_fd, INDEX_FILE, INDEX_BYTES_MAX - 1, &text, error) < 0)
        return -1;
    return image_index_parse(buf_text(&text), text.size_bytes, &store->index, error);
}

static int open_with(int (*open_parts)(struct image_store *store, const char *root_dir,
                                       struct error *error),
                     const char *root_dir, struct image_store **ret_store, struct error *error)
{
    struct image_store *store = MEM_NEW(struct image_store);
    store->lock_fd = store->root_fd = store->blobs_fd = store->files_fd = store->partial_fd = -1;
    store->layers_fd = store->pins_fd = store->tmp_fd = -1;
    ASSERT(pthread_mutex_init(&store->loading, NULL) == 0);
    ASSERT(pthread_mutex_init(&store->slow, NULL) == 0);
    ASSERT(pthread_mutex_init(&store->fast, NULL) == 0);
    holds_init(&store->holds);
    if (open_parts(store, root_dir, error) < 0) {
        error_prefix(error, "cannot open the image store");
        image_store_close(store);
        return -1;
    }
    *ret_store = store;
    return 0;
}

int image_store_open(const char *root_dir, struct image_store **ret_store, struct error *error)
{
    return open_with(open_all, root_dir, ret_store, error);
}

int image_store_open_readonly(const char *root_dir, struct image_store **ret_store,
                              struct error *error)
{
    return open_with(open_readonly, root_dir, ret_store, error);
}

void image_store_close(struct image_store *store)
{
    if (store == NULL)
        return;
    fd_close(store->tmp_fd);
    fd_close(store->partial_fd);
    fd_close(store->files_fd);
    fd_close(store->pins_fd);
    fd_close(store->layers_fd);
    fd_close(store->blobs_fd);
    fd_close(store->root_fd);
    fd_close(store->lock_fd);
    image_index_fini(&store->index);
    store_free_pins(store);
    holds_fini(&store->holds);
    pthread_mutex_destroy(&store->loading);
    pthread_mutex_destroy(&store->slow);
    pthread_mutex_destroy(&store->fast);
    mem_free(store->layers_path);
    mem_free(store->root_path);
    mem_free(store);
}

bool store_is_indexed(const struct image_store *store, const char *diff_id)
{
    for (size_t i = 0; i < store->index.count; i++)
        for (size_t j = 0; j < store->index.items[i].layers_count; j++)
            if (string_equal(store->index.items[i].layers[j].digest, diff_id))
                return true;
    return false;
}

int store_sync(struct image_store *store, struct error *error)
{
    struct error ignored = ERROR_INIT;
    if (!store->has_damaged_layers && syncfs(store->tmp_fd) == 0) {
        store->has_unsynced_layers = false;
        return 0;
    }
    error_set_errno(error, store->has_damaged_layers ? EIO : errno, "cannot sync the image store");
    atomic_fetch_add(&store->sync_failures_count, 1);
    store->has_damaged_layers = store_sweep_unsynced(store, &ignored) < 0;
    return -1;
}

int store_check_syncs(const struct image_store *store, unsigned count_before, struct error *error)
{
    if (atomic_load(&store->sync_failures_count) == count_before)
        return 0;
    return error_set(error, ERROR_IO, "the disk of the image store had a write error; try again");
}

void store_keep_reserve(const struct image_store *store)
{
    struct stat index;
    if (fstatat(store->root_fd, INDEX_FILE, &index, 0) < 0)
        return;
    fd_auto_t fd = files_open_beneath(store->root_fd, RESERVE_FILE, O_WRONLY | O_CREAT, 0600);
    if (fd >= 0)
        (void)fallocate(fd, 0, 0, index.st_size + RESERVE_MORE_BYTES);
}

/* Writes the new index. If the disk is full and the new index is smaller than the old one, deletes
 * the reserve file to make room. */
static int create_index(const struct image_store *store, const char *name, const char *text,
                        struct error *error)
{
    struct stat before;
    struct error first = ERROR_INIT;
    size_t size_bytes = strlen(text);
    if (files_create(store->tmp_fd, name, text, size_bytes, &first) == 0)
        return 0;
    if (first.code != ERROR_NO_SPACE || fstatat(store->root_fd, INDEX_FILE, &before, 0) < 0 ||
        (off_t)size_bytes >= before.st_size || unlinkat(store->root_fd, RESERVE_FILE, 0) < 0) {
        *error = first;
        return -1;
    }
    return files_create(store->tmp_fd, name, text, size_bytes, error);
}

static int install_index(struct image_store *store, const char *text, bool *ret_installed,
                         struct error *error)
{
    char name[48];
    store_tmp_name(store, "index", name);
    if (create_index(store, name, text, error) < 0)
        return -1;
    if (renameat(store->tmp_fd, name, store->root_fd, INDEX_FILE) < 0) {
        error_set_errno(error, errno, "cannot replace index.json");
        (void)unlinkat(store->tmp_fd, name, 0);
        return -1;
    }
    *ret_installed = true;
    store_keep_reserve(store);
    if (fsync(store->root_fd) < 0)
        return error_set_errno(error, errno, "cannot sync %s", store->root_path);
    return 0;
}

/* Returns false if the index has so many images or references that image_index_parse() would reject
 * it. */
static bool has_readable_lists(const struct index *index)
{
    for (size_t i = 0; i < index->count; i++)
        if (index->items[i].references.count > JSON_LIST_MAX)
            return false;
    return index->count <= JSON_LIST_MAX;
}

int store_replace_index(struct image_store *store, struct index *index, bool *ret_installed,
                        struct error *error)
{
    bool installed = false;
    MEM_AUTO char *text = image_index_write(index);
    int result = strlen(text) >= INDEX_BYTES_MAX || !has_readable_lists(index)
                     ? error_set(error, ERROR_LIMIT, "the image store has too many images or names")
                     : install_index(store, text, &installed, error);
    if (installed) {
        struct index old = store->index;
        pthread_mutex_lock(&store->fast);
        store->index = *index;
        pthread_mutex_unlock(&store->fast);
        *index = old;
    }
    image_index_fini(index);
    if (ret_installed != NULL)
        *ret_installed = installed;
    return result;
}
