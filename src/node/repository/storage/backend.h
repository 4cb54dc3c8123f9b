/* The operations that each kind of storage implements. Paths are relative to the storage's root. */
#ifndef SHOAL_REPOSITORY_BACKEND_H
#define SHOAL_REPOSITORY_BACKEND_H

#include "base/buf.h"
#include "repository/storage.h"

#define STORAGE_PATH_BYTES_MAX 640
/* Fits the path of a repository and the path of a file in it. */
#define STORAGE_FILE_PATH_BYTES (STORAGE_PATH_BYTES_MAX + 128)

struct storage_range {
    uint64_t offset_bytes;
    size_t size_bytes; /* 0 selects the whole file. */
};

struct storage_backend {
    /* Replaces the contents of `out`. Fails with ERROR_NOT_FOUND if the file does not exist, and
     * with ERROR_CORRUPT if it ends before the range does or exceeds the buffer's limit. */
    int (*read)(struct storage *storage, const char *path, struct storage_range range,
                struct buf *out, struct error *error);
    /* Creates a file atomically and durably. Only small files `may_use_reserve` of the disk, so
     * that space can be freed when it is reached. */
    int (*write)(struct storage *storage, const char *path, struct bytes contents,
                 bool may_use_reserve, struct error *error);
    /* Removes a file durably; it need not exist. Makes a brief attempt even after cancellation, so
     * that locks are released. */
    int (*remove)(struct storage *storage, const char *path, struct error *error);
    /* Visits entries in any order. A directory that does not exist is empty. */
    int (*list)(struct storage *storage, const struct storage_listing *listing,
                struct error *error);
    void (*close)(struct storage *storage);
};

/* The first member of each backend's state. */
struct storage {
    const struct storage_backend *backend;
    const atomic_bool *cancelled;
};

int storage_open_directory(const struct storage_options *options, struct storage **ret_storage,
                           struct error *error);
int storage_open_s3(const struct storage_s3_options *options, struct storage **ret_storage,
                    struct error *error);

/* Fails with ERROR_INVALID unless `path` has the form that storage.h describes. */
int storage_check_path(const char *path, struct error *error);
/* Fails with ERROR_UNAVAILABLE after cancellation. */
int storage_check_cancelled(const struct storage *storage, struct error *error);

#endif
