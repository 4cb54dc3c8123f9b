/* Fills a bundle with the entries that a worker finds in an archive. The files are written and
 * hashed here, so that the worker cannot lie about a digest. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/json_foreach.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "base/text.h"
#include "image/digest.h"
#include "os/file.h"
#include "os/space.h"
#include "src/node/image/files.h"
#include "src/node/image/format/json.h"
#include "src/node/image/load/bundle_internal.h"

#define DELTA_PIECE_BYTES ((size_t)64 << 10)

/* A file being copied into the temporary directory. */
struct copy {
    int fd;
    uint32_t number;
    uint64_t size_bytes;
    struct digest *digest;
};

static int copy_begin(struct bundle *bundle, struct copy *copy, struct error *error)
{
    if (bundle->numbers_count >= bundle->files_max)
        return error_set(error, ERROR_LIMIT, "the archive has more than %u entries",
                         bundle->files_max);
    char number[16];
    *copy = (struct copy){.number = bundle->numbers_count++};
    TEXT_FORMAT(number, "%u", copy->number);
    copy->fd = files_open_beneath(bundle->dir_fd, number, O_WRONLY | O_CREAT | O_EXCL, 0600);
    if (copy->fd < 0)
        return error_set_errno(error, errno,
                               "cannot create a temporary file for the image archive");
    copy->digest = digest_new();
    return 0;
}

int bundle_check_space(const struct bundle *bundle, uint64_t size_bytes, struct error *error)
{
    struct space disk;
    if (space_of_fd(bundle->dir_fd, &disk) < 0 ||
        (space_keeps_bytes(&disk, SPACE_PODS, size_bytes) && space_keeps_files(&disk, SPACE_PODS)))
        return 0;
    return error_set_errno(error, ENOSPC, "the image " SPACE_TOO_LITTLE);
}

static int copy_add(struct bundle *bundle, struct copy *copy, const void *data, size_t size_bytes,
                    struct error *error)
{
    bundle->bytes += size_bytes;
    if (bundle->bytes > bundle->bytes_max)
        return error_set(error, ERROR_LIMIT, "the archive's contents exceed %llu bytes",
                         (unsigned long long)bundle->bytes_max);
    if (bundle_check_space(bundle, size_bytes, error) < 0)
        return -1;
    if (files_write_behind(copy->fd, data, size_bytes, copy->size_bytes) < 0)
        return error_set_errno(error, errno,
                               "cannot write a temporary file of the image being loaded");
    digest_add(copy->digest, data, size_bytes);
    copy->size_bytes += size_bytes;
    return 0;
}

/* Verifies a file that is named after its digest. */
static int check_blob(const char *name, const char *digest, struct error *error)
{
    static const char prefix[] = "blobs/sha256/";
    if (strncmp(name, prefix, sizeof(prefix) - 1) != 0)
        return 0;
    const char *hex = name + sizeof(prefix) - 1;
    char named[IMAGE_DIGEST_BYTES_MAX + 1];
    int size = snprintf(named, sizeof(named), "sha256:%s", hex);
    if (size < 0 || (size_t)size >= sizeof(named) || !image_digest_is_valid(named))
        return 0; /* The file is not named after a digest, so no manifest can refer to it. */
    if (!string_equal(named, digest))
        return error_set(error, ERROR_CORRUPT, "digest mismatch: blob %s hashes to %s", named,
                         digest);
    return 0;
}

/* A file without a `name` is named after its digest. */
static int copy_end(struct bundle *bundle, struct copy *copy, const char *name, struct error *error)
{
    struct bundle_file *file = MEM_NEW(struct bundle_file);
    char blob[sizeof("blobs/") + IMAGE_DIGEST_BYTES_MAX];
    file->number = copy->number;
    file->size_bytes = copy->size_bytes;
    digest_take(copy->digest, file->digest);
    TEXT_FORMAT(blob, "blobs/sha256/%.64s", digest_hex(file->digest));
    name = name != NULL ? name : blob;
    file->name = mem_strdup(name);
    /* The bundle takes ownership of the file, even if the digest check below fails. */
    bundle_put(bundle, file);
    return check_blob(name, file->digest, error);
}

static void copy_fini(struct copy *copy)
{
    fd_close(copy->fd);
    digest_free(copy->digest);
}

/* Adds a link. A relative `target` is resolved lexically against the directory of `name`. For
 * example, the link "a/l" with target "../b/l" points to "b/l". A dangling or escaping link causes
 * no error until it is looked up. */
static int put_link(struct bundle *bundle, const char *name, const char *target, bool is_relative,
                    struct error *error)
{
    if (bundle->numbers_count >= bundle->files_max)
        return error_set(error, ERROR_LIMIT, "the archive has more than %u entries",
                         bundle->files_max);
    bundle->numbers_count++;
    char path[BUNDLE_NAME_BYTES_MAX * 2];
    const char *slash = is_relative && target[0] != '/' ? strrchr(name, '/') : NULL;
    size_t dir_bytes = slash == NULL ? 0 : (size_t)(slash - name);
    (void)memcpy(path, name, dir_bytes);
    path[dir_bytes] = '\0';
    while (string_has_prefix(target, "../") && dir_bytes > 0) {
        target += 3;
        while (dir_bytes > 0 && path[dir_bytes - 1] != '/')
            dir_bytes--;
        dir_bytes -= dir_bytes > 0;
        path[dir_bytes] = '\0';
    }
    snprintf(path + dir_bytes, sizeof(path) - dir_bytes, "/%s", target);
    struct bundle_file *file = MEM_NEW(struct bundle_file);
    file->name = mem_strdup(name);
    file->link_target = mem_strdup(path);
    bundle_put(bundle, file);
    return 0;
}

static int copy_entry(struct bundle *bundle, struct copy *copy, struct worker_channel *channel,
                      struct error *error)
{
    while (true) {
        struct bytes piece;
        int type = worker_receive(channel, BUNDLE_MESSAGE_BYTES_MAX, &piece, error);
        if (type != BUNDLE_DATA)
            return type < 0 ? -1 : worker_reject(error);
        if (piece.size_bytes == 0)
            return 0;
        if (copy_add(bundle, copy, piece.data, piece.size_bytes, error) < 0)
            return -1;
    }
}

static int add_entry(struct bundle *bundle, struct worker_channel *channel, int type,
                     struct bytes body, struct error *error)
{
    char name[BUNDLE_NAME_BYTES_MAX];
    const char *path = (const char *)body.data;
    if (bundle_normalize(path, name, error) < 0)
        return -1;
    if ((type == BUNDLE_HARD_LINK || type == BUNDLE_SYMBOLIC_LINK) &&
        strlen(path) < body.size_bytes)
        return put_link(bundle, name, path + strlen(path) + 1, type == BUNDLE_SYMBOLIC_LINK, error);
    if (type != BUNDLE_FILE)
        return type == BUNDLE_OTHER ? 0 : worker_reject(error);
    struct copy copy = {.fd = -1};
    int result = copy_begin(bundle, &copy, error);
    if (result == 0)
        result = copy_entry(bundle, &copy, channel, error);
    if (result == 0)
        result = copy_end(bundle, &copy, name, error);
    copy_fini(&copy);
    return result;
}

static int add_entries(struct bundle *bundle, struct worker_channel *channel, struct error *error)
{
    for (uint32_t entries = 0; entries <= bundle->files_max; entries++) {
        struct bytes body;
        int type = worker_receive(channel, BUNDLE_MESSAGE_BYTES_MAX, &body, error);
        if (type < 0 || type == WORKER_DONE)
            return type;
        if (add_entry(bundle, channel, type, body, error) < 0)
            return -1;
    }
    return error_set(error, ERROR_LIMIT, "the archive has more than %u entries", bundle->files_max);
}

int bundle_add_archive(struct bundle *bundle, int fd, const struct image_limits *limits,
                       const atomic_bool *cancelled, struct error *error)
{
    struct worker_process worker = {.pid = 0};
    const struct worker_options options = {.kind = &bundle_worker,
                                           .request = WORKER_BYTES_OF(*limits),
                                           .input_fd = fd,
                                           .cancelled = cancelled};
    int result = worker_start(&options, &worker, error);
    if (result == 0)
        result = add_entries(bundle, &worker.channel, error);
    worker_stop(&worker);
    return result < 0 ? error_prefix(error, "image archive") : 0;
}

/* ---- Deltas */

static int open_range(const struct bundle *bundle, int blobs_fd, const char *digest)
{
    const struct bundle_file *data = bundle_find(bundle, "delta");
    if (json_object_get(bundle->own_blobs, digest) != NULL)
        return files_open_beneath(blobs_fd, digest_hex(digest), O_RDONLY, 0);
    return digest[0] == '\0' && data != NULL ? bundle_open(bundle, data, &ERROR_INIT) : -1;
}

static int add_range(struct bundle *bundle, struct copy *copy, json_t *range, int blobs_fd,
                     const atomic_bool *cancelled, struct error *error)
{
    const char *digest = NULL;
    json_int_t offset = 0, left = 0;
    if (json_unpack(range, "[s, I, I]", &digest, &offset, &left) < 0 || offset < 0 || left < 0)
        return error_set(error, ERROR_CORRUPT, "delta.json has an invalid range");
    fd_auto_t fd = open_range(bundle, blobs_fd, digest);
    MEM_AUTO char *piece = mem_realloc(NULL, 1, DELTA_PIECE_BYTES);
    for (ssize_t size; left > 0; offset += size, left -= size) {
        if (cancelled != NULL && atomic_load(cancelled))
            return error_set(error, ERROR_UNAVAILABLE, "the load was canceled");
        if ((size = pread(fd, piece, min_u64((uint64_t)left, DELTA_PIECE_BYTES), offset)) <= 0)
            return error_set(error, ERROR_CORRUPT, "a range of delta.json is missing");
        if (copy_add(bundle, copy, piece, (size_t)size, error) < 0)
            return -1;
    }
    return 0;
}

int bundle_apply_delta(struct bundle *bundle, int blobs_fd, const atomic_bool *cancelled,
                       struct error *error)
{
    buf_auto_t text = BUF_INIT;
    const struct bundle_file *file = bundle_find(bundle, "delta.json");
    int result = 0;
    if (file != NULL && (bundle_read(bundle, file, &text, error) < 0 ||
                         json_check_values(buf_text(&text), text.size_bytes, error) < 0))
        return -1;
    json_auto_t *blobs = json_loads(buf_text(&text), 0, NULL);
    for (size_t i = 0; result == 0 && i < json_array_size(blobs); i++) {
        struct copy copy = {.fd = -1};
        result = copy_begin(bundle, &copy, error);
        JSON_ARRAY_FOREACH (range, json_array_get(blobs, i))
            if (result == 0)
                result = add_range(bundle, &copy, range, blobs_fd, cancelled, error);
        if (result == 0)
            result = copy_end(bundle, &copy, NULL, error);
        copy_fini(&copy);
    }
    return result;
}
