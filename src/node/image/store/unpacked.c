#include "src/node/image/store/unpacked.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/xattr.h>

#include "base/text.h"
#include "dirtree/attribute.h"
#include "image/digest.h"
#include "image/user_overlay.h"
#include "src/node/image/files.h"
#include "src/node/image/format/json.h"
#include "src/node/image/layer/rootfs.h"
#include "src/node/image/store/layer_check.h"

/* The file next to layer.json that stores `layer_directories.implied`. */
#define IMPLIED_FILE      "implied"
#define IMPLIED_BYTES_MAX LAYER_DIRECTORIES_BYTES_MAX
/* An attribute of the directory that holds layer.json, set by image_store_mark_for_users(). */
#define MARKED_FOR_USERS "user.shoal.userxattr"

int store_layer_info(const struct image_store *store, const char *diff_id,
                     struct layer_info *ret_info, struct error *error)
{
    char name[96];
    buf_auto_t text = BUF_INIT;
    struct layer_info info = {.size_bytes = 0};
    json_auto_t *root = NULL;
    struct stat status;
    TEXT_FORMAT(name, "%s/fs", digest_hex(diff_id));
    if (fstatat(store->layers_fd, name, &status, AT_SYMLINK_NOFOLLOW) < 0)
        return error_set_errno(error, errno, "layer %s", diff_id);
    TEXT_FORMAT(name, "%s/" LAYER_FILE, digest_hex(diff_id));
    int result = files_read(store->layers_fd, name, LAYER_FILE_BYTES, &text, error);
    if (result == 0)
        result = json_object_parse(buf_text(&text), text.size_bytes, name, &root, error);
    if (result == 0)
        result = json_get_digest(root, "diffId", info.diff_id, error);
    if (result == 0)
        result = json_get_count(root, "sizeBytes", &info.size_bytes, error);
    if (result == 0)
        result = json_get_count(root, "entriesCount", &info.entries_count, error);
    if (result == 0) {
        info.is_root_opaque = json_is_true(json_object_get(root, "rootOpaque"));
        *ret_info = info;
    }
    return result;
}

int unpacked_finish(int layer_fd, const struct layer_info *info, const atomic_bool *cancelled,
                    struct error *error)
{
    char text[256];
    int size =
        snprintf(text, sizeof(text),
                 "{\"diffId\": \"%s\", \"sizeBytes\": %llu, \"entriesCount\": %llu, "
                 "\"rootOpaque\": %s}\n",
                 info->diff_id, (unsigned long long)info->size_bytes,
                 (unsigned long long)info->entries_count, info->is_root_opaque ? "true" : "false");
    if (files_create(layer_fd, LAYER_FILE, text, (size_t)size, error) < 0)
        return -1;
    (void)layer_check(layer_fd, info->size_bytes, IMAGE_CHECK_QUICK, cancelled);
    return 0;
}

int unpacked_check_diff_id(const char *wanted, const char *found, struct error *error)
{
    if (string_equal(wanted, found))
        return 0;
    return error_set(
        error, ERROR_CORRUPT,
        "digest mismatch: the configuration has diff ID %s, but the layer unpacks to %s", wanted,
        found);
}

static int unpack_into(int layer_fd, const struct unpacked_source *source,
                       const struct image_load_options *options, uint64_t *bytes_left,
                       struct layer_info *ret_info, struct image_strings *warnings,
                       struct error *error)
{
    struct layer_info info = {.size_bytes = 0};
    int root_fd = mkdirat(layer_fd, "fs", 0755) < 0
                      ? -1
                      : files_open_beneath(layer_fd, "fs", O_RDONLY | O_DIRECTORY, 0);
    if (root_fd < 0 || fchmod(root_fd, 0755) < 0) {
        error_set_errno(error, errno, "cannot create a directory in the image store's tmp/");
        fd_close(root_fd);
        return -1;
    }
    struct layer_directories implied_context = {.below_fds = source->below_fds,
                                                .below_count = source->below_count,
                                                .implied.limit_bytes = IMPLIED_BYTES_MAX};
    int result =
        layer_unpack(source->fd, source->digest, root_fd, &implied_context, &options->limits,
                     options->cancelled, bytes_left, &info, warnings, error);
    fd_close(root_fd);
    if (result == 0)
        result = unpacked_check_diff_id(source->diff_id, info.diff_id, error);
    if (result == 0 && source->below_count == 0 && implied_context.implied.size_bytes > 0)
        result = files_create(layer_fd, IMPLIED_FILE, implied_context.implied.data,
                              implied_context.implied.size_bytes, error);
    buf_fini(&implied_context.implied);
    if (result == 0)
        result = unpacked_finish(layer_fd, &info, options->cancelled, error);
    if (result == 0)
        *ret_info = info;
    return result;
}

int unpacked_create(int parent_fd, const char *name, const struct unpacked_source *source,
                    const struct image_load_options *options, uint64_t *bytes_left,
                    struct layer_info *ret_info, struct image_strings *warnings,
                    struct error *error)
{
    fd_auto_t layer_fd = files_open_dir(parent_fd, name, 0755);
    if (layer_fd < 0)
        return error_set_errno(error, errno, "cannot create a directory in the image store's tmp/");
    return unpack_into(layer_fd, source, options, bytes_left, ret_info, warnings, error);
}

bool unpacked_needs_below(const struct image_store *store, const char *diff_id,
                          const int *below_fds, size_t below_count)
{
    char name[96];
    buf_auto_t implied = BUF_INIT;
    struct error ignored = ERROR_INIT;
    bool needed = false;
    TEXT_FORMAT(name, "%s/" IMPLIED_FILE, digest_hex(diff_id));
    int result = files_read(store->layers_fd, name, IMPLIED_BYTES_MAX, &implied, &ignored);
    const char *path = buf_text(&implied);
    const char *end = path + implied.size_bytes;
    for (; result == 0 && !needed && path < end; path += strlen(path) + 1) {
        struct stat status;
        int layer_fd = -1;
        enum rootfs_found found = rootfs_lookup(below_fds, below_count, path, &status, &layer_fd);
        needed = found == ROOTFS_LINK ||
                 (found == ROOTFS_DIRECTORY &&
                  ((status.st_mode & 07777) != 0755 || status.st_uid != 0 || status.st_gid != 0));
    }
    return needed;
}

int unpacked_publish(struct image_store *store, int parent_fd, const char *name, const char *layer,
                     struct error *error)
{
    const char *hex = digest_hex(layer);
    /* A directory that is in the way is a damaged layer, which pods may have mounted. */
    if (layer_set_aside(store, hex) < 0 || renameat(parent_fd, name, store->layers_fd, hex) < 0)
        return error_set_errno(error, errno, "cannot store layer %s", layer);
    return 0;
}

int image_store_mark_for_users(struct image_store *store, const char *digest, struct error *error)
{
    if (!image_digest_is_valid(digest))
        return error_set(error, ERROR_INVALID, "a layer's name is not a digest");
    fd_auto_t layer_fd =
        files_open_beneath(store->layers_fd, digest_hex(digest), O_RDONLY | O_DIRECTORY, 0);
    if (layer_fd >= 0 && fgetxattr(layer_fd, MARKED_FOR_USERS, NULL, 0) >= 0)
        return 0;
    if (layer_fd < 0 || dirtree_alias_attribute(layer_fd, ROOTFS_OPAQUE, ROOTFS_USER_OPAQUE) < 0 ||
        fsetxattr(layer_fd, MARKED_FOR_USERS, "y", 1, 0) < 0)
        return error_set_errno(error, errno, "cannot prepare layer %s for the build", digest);
    return 0;
}
