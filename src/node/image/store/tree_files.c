#include "src/node/image/store/tree_files.h"

#include <dirent.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/text.h"
#include "dirtree/dirtree.h"
#include "image/digest.h"
#include "image/tree.h"
#include "src/node/image/files.h"

static void replace_char(char *text, char from, char to)
{
    while ((text = strchr(text, from)) != NULL)
        *text = to;
}

struct partial_names store_partial_names(const char *name)
{
    struct partial_names names;
    TEXT_COPY(names.directory, name);
    replace_char(names.directory, '/', '+');
    digest_of(name, strlen(name), names.hold);
    return names;
}

void store_list_directory(int dir_fd, struct image_strings *names)
{
    const int fd = files_open_beneath(dir_fd, ".", O_RDONLY | O_DIRECTORY, 0);
    DIR *dir = fd < 0 ? NULL : fdopendir(fd);
    if (dir == NULL) {
        fd_close(fd);
        return;
    }
    for (const struct dirent *entry; (entry = readdir(dir)) != NULL;)
        if (entry->d_name[0] != '.')
            image_strings_add(names, entry->d_name);
    closedir(dir);
}

static bool is_partial_idle(struct image_store *store, const char *name, uint64_t before_wall_s)
{
    const struct partial_names names = store_partial_names(name);
    struct stat status;
    return !holds_has(&store->holds, digest_hex(names.hold)) &&
           fstatat(store->partial_fd, names.directory, &status, AT_SYMLINK_NOFOLLOW) == 0 &&
           (uint64_t)status.st_mtime < before_wall_s;
}

void image_tree_list_partial(struct image_store *store, uint64_t before_wall_s,
                             struct image_strings *names)
{
    struct image_strings all = {.items = NULL};
    store_list_directory(store->partial_fd, &all);
    for (size_t i = 0; i < all.count; i++) {
        replace_char(all.items[i], '+', '/');
        if (is_partial_idle(store, all.items[i], before_wall_s))
            image_strings_add(names, all.items[i]);
    }
    image_strings_fini(&all);
}

bool store_remove_partial(struct image_store *store, const char *name)
{
    const struct partial_names names = store_partial_names(name);
    return is_partial_idle(store, name, UINT64_MAX) &&
           dirtree_remove(store->partial_fd, names.directory) == 0;
}

void store_sweep_files(struct image_store *store)
{
    struct image_strings names = {.items = NULL};
    store_list_directory(store->files_fd, &names);
    for (size_t i = 0; i < names.count; i++) {
        char file[IMAGE_DIGEST_BYTES_MAX];
        struct stat status;
        TEXT_FORMAT(file, "%.*s%c", TREE_KIND_INDEX, names.items[i], TREE_KIND_FILE);
        if (fstatat(store->files_fd, file, &status, AT_SYMLINK_NOFOLLOW) < 0 ||
            status.st_nlink == 1)
            (void)unlinkat(store->files_fd, names.items[i], 0);
    }
    image_strings_fini(&names);
}

static int open_complete(const struct image_store *store, const char *hex)
{
    char text[IMAGE_DIGEST_BYTES_MAX];
    if (hex[TREE_KIND_INDEX] == TREE_KIND_FILE)
        return files_open_beneath(store->files_fd, hex, O_RDONLY, 0);
    const ssize_t size = readlinkat(store->files_fd, hex, text, sizeof(text));
    const int fd = size > 0 ? memfd_create("checksum", MFD_CLOEXEC) : -1;
    if (fd >= 0)
        (void)fd_write_all_at(fd, text, (size_t)size, 0); /* The peer rejects a short one. */
    return fd;
}

enum image_blob_state image_tree_open(struct image_store *store, const char *name, const char *id,
                                      int *ret_fd)
{
    const struct partial_names names = store_partial_names(name);
    buf_auto_t path = BUF_INIT;
    buf_printf(&path, "%s/%s", names.directory, digest_hex(id));
    /* A file appears in files/ before its part disappears. */
    int fd = holds_is_busy(&store->holds, digest_hex(names.hold))
                 ? files_open_beneath(store->partial_fd, buf_text(&path), O_RDONLY, 0)
                 : -1;
    const enum image_blob_state state = fd >= 0 ? IMAGE_BLOB_DOWNLOADING : IMAGE_BLOB_COMPLETE;
    if (fd < 0)
        fd = open_complete(store, digest_hex(id));
    if (ret_fd != NULL)
        *ret_fd = fd;
    else
        fd_close(fd);
    return fd < 0 ? IMAGE_BLOB_NONE : state;
}
