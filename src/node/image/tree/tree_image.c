/* Links the verified files of a tree into a layer, and pulls an image that consists of it. */
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/architecture.h"
#include "base/text.h"
#include "dirtree/dirtree.h"
#include "image/digest.h"
#include "os/space.h"
#include "src/node/image/files.h"
#include "src/node/image/pull/pull.h"
#include "src/node/image/store/unpacked.h"
#include "src/node/image/tree/tree_internal.h"

#define OCI "application/vnd.oci.image."

/* ---- The layer */

/* Directories and copies take space that the listing does not announce. Sets errno. */
static bool tree_may_grow(const struct partial_tree *tree, uint64_t size_bytes)
{
    struct space disk;
    const bool fits =
        space_of_fd(tree->fd, &disk) < 0 ||
        (space_keeps_bytes(&disk, SPACE_PODS, size_bytes) && space_keeps_files(&disk, SPACE_PODS));
    errno = fits ? ECANCELED : ENOSPC;
    return fits && !atomic_load(&tree->progress->cancelled);
}

static int create_tree_parents(const struct partial_tree *tree, int layer_fd, char *path)
{
    for (char *slash = path; (slash = strchr(slash + 1, '/')) != NULL; *slash = '/') {
        *slash = '\0';
        if (mkdirat(layer_fd, path, 0755) == 0 ? fchmodat(layer_fd, path, 0755, 0) < 0
                                               : errno != EEXIST)
            return -1;
    }
    return tree_may_grow(tree, 0) ? 0 : -1;
}

/* Copies the file if it has too many links. The limit of ext4 is 65,000. */
static int link_tree_file(const struct partial_tree *tree, const struct tree_file *file,
                          int layer_fd)
{
    char name[TREE_ENTRY_BYTES], path[PATH_MAX];
    TEXT_FORMAT(path, "fs/" IMAGE_TREE_DIRECTORY "/%s", file->path);
    int result = linkat(tree->fd, tree_verified_name(tree, file->id, name), layer_fd, path, 0);
    if (result < 0 && errno == ENOENT && create_tree_parents(tree, layer_fd, path) == 0)
        result = linkat(tree->fd, name, layer_fd, path, 0);
    if (result == 0 || errno != EMLINK || !tree_may_grow(tree, file->size_bytes))
        return result;
    fd_auto_t from_fd = files_open_beneath(tree->fd, name, O_RDONLY, 0);
    fd_auto_t to_fd = files_open_beneath(layer_fd, path, O_WRONLY | O_CREAT | O_EXCL, 0600);
    ssize_t size = 0;
    while ((size = sendfile(to_fd, from_fd, NULL, INT_MAX)) > 0)
        continue;
    return size < 0 ? -1 : fchmod(to_fd, 0644);
}

static int create_tree_layer(const struct partial_tree *tree, const char *directory,
                             const struct layer_info *info, struct error *error)
{
    char name[TREE_ENTRY_BYTES];
    fd_auto_t fd = files_open_dir(tree->store->tmp_fd, directory, 0755);
    int result = fd < 0 ? -1
                        : linkat(tree->fd, tree_verified_name(tree, tree->listing_id, name), fd,
                                 "listing", 0);
    for (size_t i = 0; result == 0 && i < tree->count; i++)
        result = link_tree_file(tree, &tree->files[i], fd);
    if (result < 0)
        return error_set_errno(error, errno, "cannot link the files of the source");
    if (unpacked_finish(fd, info, &tree->progress->cancelled, error) < 0)
        return -1;
    pthread_mutex_lock(&tree->store->slow);
    result =
        pull_publish_layer(tree->store, directory, info->diff_id, tree->sync_failures_count, error);
    pthread_mutex_unlock(&tree->store->slow);
    return result;
}

/* ---- The image */

struct tree_documents {
    struct buf manifest, config;
};

static int give_manifest(void *context, const struct image_reference *reference, struct buf *text,
                         struct error *error)
{
    const struct tree_documents *documents = context;
    buf_append_text(text, buf_text(&documents->manifest));
    return 0;
}

/* The layer has no blob, which the store tolerates because it has the layer. */
static int give_config(void *context, const struct image_reference *reference, const char *digest,
                       uint64_t size_bytes, uint64_t offset_bytes, const struct image_sink *sink,
                       struct error *error)
{
    const struct buf *config = &((const struct tree_documents *)context)->config;
    return size_bytes == config->size_bytes
               ? sink->write(sink->context, config->data, config->size_bytes, error)
               : error_set(error, ERROR_NOT_FOUND, "the layer of the source is missing");
}

static int pull_tree_image(const struct partial_tree *tree, const char *layer, struct error *error)
{
    const struct image_load_options options = {.name = tree->request->name};
    struct image_progress progress = {.total_bytes = 0};
    char id[IMAGE_DIGEST_BYTES_MAX];
    struct tree_documents documents = {.manifest = BUF_INIT, .config = BUF_INIT};
    const struct image_source source = {
        .context = &documents, .manifest = give_manifest, .blob = give_config};
    buf_printf(&documents.config,
               "{\"architecture\":\"" ARCHITECTURE "\",\"os\":\"linux\",\"comment\":\"%s\","
               "\"rootfs\":{\"type\":\"layers\",\"diff_ids\":[\"%s\"]}}",
               options.name, layer);
    digest_of(documents.config.data, documents.config.size_bytes, id);
    buf_printf(&documents.manifest,
               "{\"schemaVersion\":2,\"mediaType\":\"" OCI "manifest.v1+json\",\"config\":{"
               "\"mediaType\":\"" OCI "config.v1+json\",\"digest\":\"%s\",\"size\":%zu},\"layers\":"
               "[{\"mediaType\":\"" OCI "layer.v1.tar\",\"digest\":\"%s\",\"size\":1}]}",
               id, documents.config.size_bytes, layer);
    int result =
        image_store_pull(tree->store, options.name, &source, &options, &progress, id, error);
    buf_fini(&documents.manifest);
    buf_fini(&documents.config);
    return result;
}

int tree_add_image(const struct partial_tree *tree, struct error *error)
{
    char directory[48];
    struct layer_info info = {.size_bytes = tree->size_bytes, .entries_count = tree->count};
    buf_auto_t identity = BUF_INIT;
    buf_printf(&identity, "%s %s", tree->request->name, tree->listing_id);
    digest_of(identity.data, identity.size_bytes, info.diff_id);
    store_tmp_name(tree->store, "layer", directory);
    pull_hold(tree->store, info.diff_id);
    int result = create_tree_layer(tree, directory, &info, error);
    if (result == 0)
        result = pull_tree_image(tree, info.diff_id, error);
    holds_drop(&tree->store->holds, info.diff_id);
    (void)dirtree_remove(tree->store->tmp_fd, directory);
    return result;
}

bool image_has_tree(const struct image *image)
{
    char path[PATH_MAX];
    for (size_t i = 0; i < image->lowerdirs.count; i++) {
        TEXT_FORMAT(path, "%s/" IMAGE_TREE_DIRECTORY, image->lowerdirs.items[i]);
        if (faccessat(AT_FDCWD, path, F_OK, AT_SYMLINK_NOFOLLOW) == 0)
            return true;
    }
    return false;
}
