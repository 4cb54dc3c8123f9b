/* Builds layers, images and archives in memory, and provides a store in a temporary directory. */
#ifndef SHOAL_TESTS_IMAGE_FIXTURE_H
#define SHOAL_TESTS_IMAGE_FIXTURE_H

#include <check.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "base/array.h"
#include "base/buf.h"
#include "base/memory.h"
#include "image/digest.h"
#include "image/store.h"
#include "src/node/image/files.h"
#include "src/node/image/string_list.h"

/* A tar entry. `type` is 'f' (file), 'd' (directory), 'l' (symbolic link), 'h' (hard link), 'c' or
 * 'b' (device), or 'p' (FIFO). `text` is the contents or the link target. A mode of 0 means 0644 or
 * 0755. */
struct entry {
    char type;
    const char *path;
    const char *text;
    unsigned int mode;
    long uid, gid;
    long modified_s;
    const char *attribute, *value; /* An extended attribute. */
    size_t value_bytes;            /* 0 if `value` is a string. */
};

#define FILE_OF(path, text)    {'f', path, text, 0, 0, 0, 0, NULL, NULL, 0}
#define DIRECTORY(path)        {'d', path, NULL, 0, 0, 0, 0, NULL, NULL, 0}
#define SYMLINK(path, target)  {'l', path, target, 0, 0, 0, 0, NULL, NULL, 0}
#define HARDLINK(path, target) {'h', path, target, 0, 0, 0, 0, NULL, NULL, 0}
#define WHITEOUT(path)         FILE_OF(path, "")

/* Returns a tar archive of `count` entries. Release with buf_fini(). */
struct buf make_tar(const struct entry *entries, size_t count);
#define MAKE_TAR(...)                                                                              \
    make_tar((const struct entry[]){__VA_ARGS__},                                                  \
             ARRAY_LENGTH(((const struct entry[]){__VA_ARGS__})))

enum pack { PACK_PLAIN, PACK_GZIP, PACK_ZSTD };
struct buf packed(const struct buf *data, enum pack pack);
struct buf copy_of(const struct buf *data);

/* A set of named files, from which an archive or a directory is built. */
struct parcel {
    struct {
        char *name;
        struct buf data;
        const char *link; /* If set, the item is a symbolic link. */
    } items[64];
    size_t count;
};

void parcel_add(struct parcel *parcel, const char *name, const void *data, size_t size_bytes);
void parcel_add_link(struct parcel *parcel, const char *name, const char *target);
void parcel_drop(struct parcel *parcel, const char *name);
struct buf *parcel_find(struct parcel *parcel, const char *name);
struct buf parcel_tar(const struct parcel *parcel);
void parcel_fini(struct parcel *parcel);

/* Describes an image. Zero fields select defaults. */
struct recipe {
    const struct buf *layers; /* Uncompressed tar archives, bottom layer first. */
    size_t layers_count;
    enum pack pack;           /* Compression of the layers. */
    const char *architecture; /* Defaults to the host's architecture. */
    const char *settings;     /* JSON of `config`; defaults to "{}". */
    const char *ref_name;     /* org.opencontainers.image.ref.name */
    const char *full_name;    /* io.containerd.image.name */
    const char *layer_type;   /* Media type of the layers. */
};

struct made {
    char config[IMAGE_DIGEST_BYTES_MAX];
    char manifest[IMAGE_DIGEST_BYTES_MAX];
    char layer_blob[IMAGE_DIGEST_BYTES_MAX]; /* Digest for the last layer. */
    char diff_id[IMAGE_DIGEST_BYTES_MAX];    /* Digest for the last layer. */
    size_t manifest_bytes;
};

/* Adds an image's blobs to an OCI layout, without an index.json. */
struct made oci_add(struct parcel *parcel, const struct recipe *recipe);
/* Builds a complete layout with one image. */
struct made oci_layout(struct parcel *parcel, const struct recipe *recipe);
/* Builds a Docker archive with "<id>/layer.tar", "<hex>.json" and a manifest.json whose tags are
 * `tags_json`, such as ["a:b"]. */
struct made docker_archive(struct parcel *parcel, const struct recipe *recipe,
                           const char *tags_json);
void blob_name(const char *digest, char name[static 96]);

/* The running test's directory, which contains its store. */
extern char fixture_dir[64];
extern struct error fixture_error;
const char *fixture_path(const char *format, ...) __attribute__((format(printf, 1, 2)));
/* Deletes a tree in the test's directory. */
void fixture_remove(const char *name);
struct image_store *fixture_store(void);
int load_bytes(struct image_store *store, const struct buf *data,
               const struct image_load_options *options, struct image_load_result *ret_result);
/* Loads an archive and asserts success. Frees `data`. */
void must_load(struct image_store *store, struct buf data);
struct image *must_find(struct image_store *store, const char *reference);
void expect_error(int result, enum error_code code, const char *part);
/* Asserts that tmp/ is empty and that the store has exactly these numbers of blobs and layers. */
void expect_objects(int blobs, int layers);
char *read_text(const char *path); /* Release with free(). */
int count_entries(const char *path);

/* Runs each case in a fresh directory. Owners, devices and trusted attributes need root; returns 77
 * (skipped) without it. */
int fixture_run(TCase *cases, const char *name);

#endif
