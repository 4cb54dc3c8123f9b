/* An extracted image archive. Each file is hashed and copied to a numbered file
 * in a temporary directory. Its original name is only a lookup key and is never used as a path. */
#ifndef SHOAL_IMAGE_LOAD_BUNDLE_H
#define SHOAL_IMAGE_LOAD_BUNDLE_H

#include <jansson.h>
#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/error.h"
#include "base/tree.h"
#include "image/reference.h"
#include "image/store.h"

#define BUNDLE_NAME_BYTES_MAX 1024
/* Maximum size of a manifest or configuration, as in registries (OCI distribution spec 1.1,
 * "Pushing Manifests"). */
#define BUNDLE_JSON_BYTES_MAX ((size_t)4 << 20)

/* A link has `link_target` set. A regular file has `size_bytes` and `digest`, and is stored under
 * the name `number` in the temporary directory. */
struct bundle_file {
    RB_ENTRY(bundle_file) by_name;
    char *name;
    /* Another name in the bundle (`docker save` links identical layers), or NULL. */
    char *link_target;
    uint32_t number;
    uint64_t size_bytes;
    char digest[IMAGE_DIGEST_BYTES_MAX];
};

RB_HEAD(bundle_files, bundle_file);

struct bundle {
    int dir_fd; /* The temporary directory; not owned. */
    /* Number of files created, including replaced ones; at most `files_max`. */
    uint32_t numbers_count;
    uint32_t files_max;
    uint64_t bytes, bytes_max;
    struct bundle_files files;
    /* For a tenant, the digests of the stored blobs that the archive may use. Without this limit,
     * it could read any layer by naming its digest. NULL for others. Not owned. */
    const json_t *own_blobs;
};

void bundle_init(struct bundle *bundle, int dir_fd, const struct image_limits *limits);
void bundle_fini(struct bundle *bundle);
/* Fails with ERROR_NO_SPACE unless the disk keeps its reserve after `size_bytes` more. */
int bundle_check_space(const struct bundle *bundle, uint64_t size_bytes, struct error *error);

/* Reads the whole archive from `fd` and verifies each `blobs/sha256/<hex>` file against its
 * name. */
int bundle_add_archive(struct bundle *bundle, int fd, const struct image_limits *limits,
                       const atomic_bool *cancelled, struct error *error);

/* Adds the blobs that "delta.json" describes, if there is such a file. It has an array for each, of
 * [DIGEST, OFFSET, SIZE]: a range of one of `own_blobs`, or of the file "delta" if DIGEST is "". */
int bundle_apply_delta(struct bundle *bundle, int blobs_fd, const atomic_bool *cancelled,
                       struct error *error);

/* Finds a file, following up to 8 links. Returns NULL if there is none. */
const struct bundle_file *bundle_find(const struct bundle *bundle, const char *name);
/* Finds "blobs/sha256/<hex>". */
const struct bundle_file *bundle_find_blob(const struct bundle *bundle, const char *digest);
int bundle_open(const struct bundle *bundle, const struct bundle_file *file, struct error *error);
/* Reads a JSON file. Fails with ERROR_LIMIT above BUNDLE_JSON_BYTES_MAX. */
int bundle_read(const struct bundle *bundle, const struct bundle_file *file, struct buf *contents,
                struct error *error);

/* Normalizes "./a//b" to "a/b", and the root to "". Fails with ERROR_DENIED for "..", and
 * ERROR_LIMIT if the name is too long. */
int bundle_normalize(const char *name, char ret_name[static BUNDLE_NAME_BYTES_MAX],
                     struct error *error);

#endif
