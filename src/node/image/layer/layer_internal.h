/* Internals of layer unpacking, shared by layer.c (the tar loop), layer_path.c (entry paths),
 * layer_entry.c (files, links, whiteouts), layer_meta.c (owner, mode, attributes, times) and
 * layer_worker.c (the process that runs them). */
#ifndef SHOAL_IMAGE_LAYER_INTERNAL_H
#define SHOAL_IMAGE_LAYER_INTERNAL_H

#include <archive_entry.h>
#include <limits.h>
#include <sys/stat.h>
#include <time.h>

#include "image/store.h"
#include "src/node/image/format/tar_reader.h"
#include "src/node/image/layer/layer.h"
#include "src/node/image/layer/rootfs.h"
#include "src/node/image/string_list.h"
#include "worker/worker.h"

/* A sanitized tar path with no leading slash and no ".", ".." or empty component. `text` is
 * "parent/base", "base" or "" (the root), and `base` points into it. */
struct layer_path {
    char text[PATH_MAX];
    char parent[PATH_MAX]; /* "" for the root. */
    const char *base;      /* "" for the root. */
};

struct layer_directory {
    char *path;
    struct timespec modified;
};

struct unpack {
    int root_fd;
    struct worker_channel *parent; /* NULL in the builder, which needs no worker. */
    bool has_lower_layers;
    struct buf *implied; /* See `struct layer_directories`. */
    bool has_root;       /* The tar had an entry for the root. */
    const struct image_limits *limits;
    uint64_t *bytes_left;
    struct layer_info info;
    struct image_strings *warnings;
    struct tar *tar;
    /* The last entry's directory, or -1. It is cached because tars are ordered by directory. */
    int parent_fd;
    char parent_path[PATH_MAX];
    char parent_real[PATH_MAX]; /* `parent_path` with symbolic links resolved. */
    /* Directory times, applied after all entries have been created. */
    struct layer_directory *directories;
    size_t directories_count, directories_capacity;
    size_t directories_bytes; /* At most LAYER_DIRECTORIES_BYTES_MAX. */
};

/* Defined in layer.c. */
struct stream_limits layer_stream_limits(const struct image_limits *limits);
/* Unpacks a tar in this process. The caller fills `unpack` up to `warnings`. */
int layer_unpack_stream(struct unpack *unpack, struct stream *stream, struct error *error);

/* Defined in layer_worker.c. The worker has no privileges for these, and asks its parent. */
struct layer_lower {
    enum rootfs_found found;
    struct stat status;
    char target[PATH_MAX]; /* Of a link. */
};
/* Looks up a path that the layer lacks in the lower layers that are visible there. */
int layer_find_lower(struct unpack *unpack, const char *path, struct layer_lower *ret_lower,
                     struct error *error);
/* Makes `name` in `parent`, a path without links, hide the lower layers. Either may be "". */
int layer_set_opaque(struct unpack *unpack, const char *parent, const char *name,
                     struct error *error);

/* Defined in layer_path.c. */
int layer_path_parse(const struct image_limits *limits, const char *name,
                     struct layer_path *ret_path, struct error *error);
/* Returns true if a parent component has a whiteout name. These are AUFS leftovers, which must not
 * be created. */
bool layer_path_is_inside_whiteout(const struct layer_path *path);
/* Gets the parent directory's descriptor, which is valid until the next call. See
 * layer_resolve_directory(). */
int layer_parent_open(struct unpack *unpack, const char *parent, int *ret_fd, struct error *error);
/* Closes the cached descriptor of the parent directory. */
void layer_parent_forget(struct unpack *unpack);
/* Opens directory `name` in `dir_fd`, whose path is `parent`, creating it if necessary. If it
 * replaces a whiteout of the same layer, it becomes opaque so that lower layers stay hidden. */
int layer_directory_open(struct unpack *unpack, int dir_fd, const char *parent, const char *name,
                         bool replace, int *ret_fd, struct error *error);
bool layer_is_whiteout(const struct stat *status);

/* layer_resolve.c: opens a directory, following symbolic links and creating missing components.
 * `ret_real` receives the resolved path. */
int layer_resolve_directory(struct unpack *unpack, const char *directory,
                            char ret_real[static PATH_MAX], int *ret_fd, struct error *error);

/* Defined in layer_entry.c. */
int layer_entry_apply(struct unpack *unpack, struct archive_entry *entry, struct error *error);

/* Defined in layer_meta.c. */
/* Returns true for extended attributes that belong in an image: file capabilities and application
 * data. Excludes user.overlay.* and the build host's labels and ACLs. Also excludes trusted.*,
 * because overlayfs obeys trusted.overlay.redirect and metacopy. */
bool layer_meta_is_kept(const char *name);
int layer_meta_set_fd(struct unpack *unpack, int fd, struct archive_entry *entry,
                      struct error *error);
/* Sets metadata by name, for symbolic links and FIFOs, which cannot be opened. */
int layer_meta_set_at(int dir_fd, const char *name, struct archive_entry *entry,
                      struct error *error);
struct timespec layer_meta_modified(struct archive_entry *entry);

#endif
