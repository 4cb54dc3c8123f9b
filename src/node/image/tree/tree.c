/* Opens a partial tree, and gets its files on several threads. */
#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "base/text.h"
#include "dirtree/dirtree.h"
#include "image/digest.h"
#include "os/thread.h"
#include "src/node/image/files.h"
#include "src/node/image/pull/pull.h"
#include "src/node/image/tree/tree_internal.h"

#define JOIN_MS 20

/* Deletes what belongs to an earlier listing, and counts the bytes that need no more space. */
static void review_partial(struct partial_tree *tree)
{
    struct image_strings names = {.items = NULL};
    uint64_t total_bytes = 0;
    store_list_directory(tree->fd, &names);
    for (size_t i = 0; i < names.count; i++)
        if (json_object_getn(tree->ids, names.items[i], strcspn(names.items[i], ".")) == NULL)
            (void)unlinkat(tree->fd, names.items[i], 0);
    image_strings_fini(&names);
    atomic_store(&tree->progress->done_bytes, 0);
    for (struct tree_file *file = tree->files; file < tree->files + tree->count; file++) {
        struct stat status;
        if (file->is_repeated)
            continue;
        total_bytes += file->size_bytes;
        if (fstatat(tree->store->files_fd, digest_hex(file->id), &status, 0) == 0 ||
            fstatat(tree->fd, digest_hex(file->id), &status, 0) == 0)
            tree_count_bytes(tree, file, min_u64((uint64_t)status.st_size, file->size_bytes));
    }
    atomic_store(&tree->progress->total_bytes, total_bytes);
}

static int open_partial(struct partial_tree *tree, const char *directory, struct error *error)
{
    char boot_id[37];
    if (file_read_string(AT_FDCWD, "/proc/sys/kernel/random/boot_id", boot_id, sizeof(boot_id)) < 0)
        return error_set_errno(error, errno, "cannot read the boot ID");
    tree->sync_failures_count = atomic_load(&tree->store->sync_failures_count);
    TEXT_FORMAT(tree->epoch, "%s-%u", boot_id, tree->sync_failures_count);
    tree->fd = files_open_dir(tree->store->partial_fd, directory, 0700);
    if (tree->fd < 0)
        return error_set_errno(error, errno, "cannot create a directory in the image store");
    review_partial(tree);
    return tree_store_listing(tree, error);
}

/* After a transient failure, the other lanes finish their files. */
static void *run_lane(void *context)
{
    struct partial_tree *tree = context;
    const size_t lane = atomic_fetch_add(&tree->lanes_count, 1);
    size_t index = 0;
    while (!atomic_load(&tree->failed) &&
           (index = atomic_fetch_add(&tree->next, 1)) < tree->count) {
        struct error error = ERROR_INIT;
        if (tree->files[index].is_repeated || tree_get_file(tree, index, lane, &error) == 0)
            continue;
        if (!atomic_exchange(&tree->failed, true))
            tree->error = error;
        if (error.code != ERROR_UNAVAILABLE && error.code != ERROR_TIMEOUT)
            atomic_store(&tree->stopped, true);
    }
    atomic_fetch_add(&tree->finished_count, 1);
    return NULL;
}

static int run_lanes(struct partial_tree *tree, struct error *error)
{
    const struct image_tree *request = tree->request;
    pthread_t threads[IMAGE_TREE_LANES];
    size_t count = 0;
    int result = request->poll(request->context, error);
    while (result == 0 && count < min_u64(IMAGE_TREE_LANES, tree->count) &&
           (result = thread_start(&threads[count], 0, run_lane, tree, error)) == 0)
        count++;
    for (uint64_t i = 1; result == 0 && atomic_load(&tree->finished_count) < count; i++) {
        (void)poll(NULL, 0, JOIN_MS);
        if (i % (IMAGE_TREE_POLL_MS / JOIN_MS) == 0)
            result = request->poll(request->context, error);
    }
    const bool has_failed = atomic_exchange(&tree->failed, true);
    atomic_store(&tree->stopped, true);
    for (size_t i = 0; i < count; i++)
        ASSERT(pthread_join(threads[i], NULL) == 0);
    if (result == 0 && has_failed)
        *error = tree->error;
    return has_failed ? -1 : result;
}

static int complete_tree(struct partial_tree *tree, const char *directory, struct error *error)
{
    const bool is_done = tree_parse_listing(tree, error) == 0 &&
                         open_partial(tree, directory, error) == 0 && run_lanes(tree, error) == 0 &&
                         tree_add_image(tree, error) == 0;
    if (is_done)
        (void)dirtree_remove(tree->store->partial_fd, directory);
    else if (tree->fd >= 0)
        /* The modification time records since when the partial tree is idle. */
        (void)futimens(tree->fd, NULL);
    return is_done ? 0 : -1;
}

int image_tree_receive(struct image_store *store, const struct image_tree *request,
                       struct image_progress *progress, struct error *error)
{
    const struct partial_names names = store_partial_names(request->name);
    struct partial_tree tree = {
        .store = store, .request = request, .progress = progress, .fd = -1, .ids = json_object()};
    pull_hold(store, names.hold);
    const bool has_begun = holds_begin(&store->holds, names.hold, &progress->cancelled);
    const int result = has_begun ? complete_tree(&tree, names.directory, error)
                                 : error_set(error, ERROR_DENIED, "canceled");
    if (has_begun)
        holds_end(&store->holds, names.hold);
    holds_drop(&store->holds, names.hold);
    fd_close(tree.fd);
    json_decref(tree.ids);
    mem_free(tree.files);
    return result;
}
