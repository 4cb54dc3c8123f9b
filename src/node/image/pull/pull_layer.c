/* Downloads one layer to a file and also streams it to a thread that unpacks it, so the layer is
 * ready as soon as its last byte arrives. The file and the unpacked layer stay in tmp/ until the
 * blob digest and diff ID are verified. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/memory.h"
#include "base/text.h"
#include "dirtree/dirtree.h"
#include "image/digest.h"
#include "os/file.h"
#include "os/thread.h"
#include "src/node/image/files.h"
#include "src/node/image/pull/pull.h"
#include "src/node/image/store/unpacked.h"

#define READ_BYTES ((size_t)128 << 10)

struct fetch {
    struct pull *pull;
    const struct descriptor *blob;
    struct pull_layer *layer;     /* NULL if only the blob is needed. */
    char part_name[80];           /* The partial blob in tmp/, kept for a retry. */
    char dir_name[48];            /* The unpacked layer in tmp/. */
    unsigned sync_failures_count; /* Of the store, when the fetch began. */
    int part_fd;
    struct digest *digest;
    uint64_t have_bytes;
    int to_fd, from_fd; /* The two ends of the socket to the unpacking thread. */
    pthread_t thread;
    bool is_received; /* See `struct image_verified_blob`. */
    int unpack_result;
    struct error unpack_error;
};

bool pull_has_blob(const struct image_store *store, const struct descriptor *blob)
{
    struct stat status;
    return fstatat(store->blobs_fd, digest_hex(blob->digest), &status, AT_SYMLINK_NOFOLLOW) == 0 &&
           S_ISREG(status.st_mode) && (uint64_t)status.st_size == blob->size_bytes;
}

void pull_download_id(const char *origin, const char *digest,
                      char ret_id[static IMAGE_DIGEST_BYTES_MAX])
{
    buf_auto_t text = BUF_INIT;
    buf_printf(&text, "%s%s", digest, string_or_empty(origin));
    digest_of(text.data, text.size_bytes, ret_id);
}

void pull_hold(struct image_store *store, const char *digest)
{
    pthread_mutex_lock(&store->slow);
    holds_add(&store->holds, digest);
    pthread_mutex_unlock(&store->slow);
}

/* ---- Unpacking */

static int unpack(struct fetch *fetch, int fd, struct error *error)
{
    struct pull *pull = fetch->pull;
    struct image_strings warnings = {.items = NULL};
    uint64_t bytes_left = pull->options.limits.unpacked_bytes_max;
    bool is_prefetch = pull->options.prefetch.bytes_max > 0;
    if (is_prefetch && pull->spare_bytes < bytes_left)
        bytes_left = pull->spare_bytes;
    uint64_t bytes_max = bytes_left;
    const struct unpacked_source source = {
        .fd = fd, .digest = fetch->blob->digest, .diff_id = fetch->layer->diff_id};
    int result = unpacked_create(pull->store->tmp_fd, fetch->dir_name, &source, &pull->options,
                                 &bytes_left, &fetch->layer->info, &warnings, error);
    image_strings_fini(&warnings);
    if (is_prefetch && result == 0)
        pull->spare_bytes -= bytes_max - bytes_left;
    return is_prefetch && result < 0 && error->code == ERROR_LIMIT ? pull_exceeds_room(pull, error)
                                                                   : result;
}

static void *unpack_in_thread(void *context)
{
    struct fetch *fetch = context;
    fetch->unpack_result = unpack(fetch, fetch->from_fd, &fetch->unpack_error);
    /* Closing the socket aborts the download if it is still running. */
    (void)shutdown(fetch->from_fd, SHUT_RDWR);
    return NULL;
}

static int start_unpacking(struct fetch *fetch, struct error *error)
{
    int fds[2];
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, fds) < 0)
        return error_set_errno(error, errno, "cannot create a socket pair");
    fetch->to_fd = fds[0];
    fetch->from_fd = fds[1];
    return thread_start(&fetch->thread, 0, unpack_in_thread, fetch, error);
}

/* ---- Downloading */

static int feed_unpacker(struct fetch *fetch, const void *data, size_t size_bytes,
                         struct error *error)
{
    const uint8_t *next = data;
    while (fetch->layer != NULL && size_bytes > 0) {
        ssize_t size = send(fetch->to_fd, next, size_bytes, MSG_NOSIGNAL);
        if (size < 0 && errno == EINTR)
            continue;
        if (size < 0) /* The unpacking thread has exited, and reports its own error. */
            return error_set_errno(error, errno, "unpack");
        next += size;
        size_bytes -= (size_t)size;
    }
    return 0;
}

static int on_bytes(void *context, const void *data, size_t size_bytes, struct error *error)
{
    struct fetch *fetch = context;
    if (files_write_behind(fetch->part_fd, data, size_bytes, fetch->have_bytes) < 0)
        return error_set_errno(error, errno, "cannot write to the image store");
    digest_add(fetch->digest, data, size_bytes);
    if (feed_unpacker(fetch, data, size_bytes, error) < 0)
        return -1;
    fetch->have_bytes += size_bytes;
    return 0;
}

/* Hashes and unpacks the part of the blob that an earlier attempt downloaded. */
static int read_part(struct fetch *fetch, struct error *error)
{
    MEM_AUTO uint8_t *data = mem_alloc(READ_BYTES, 1);
    ssize_t size = 0;
    int result = 0;
    while (result == 0 && (size = fd_read_full(fetch->part_fd, data, READ_BYTES)) > 0) {
        digest_add(fetch->digest, data, (size_t)size);
        fetch->have_bytes += (uint64_t)size;
        atomic_fetch_add(&fetch->pull->progress->done_bytes, (uint64_t)size);
        result = feed_unpacker(fetch, data, (size_t)size, error);
    }
    return size < 0 ? error_set_errno(error, errno,
                                      "cannot read a partly downloaded layer from the image store")
                    : result;
}

static int open_part(struct fetch *fetch, struct error *error)
{
    struct stat status;
    int fd =
        files_open_beneath(fetch->pull->store->tmp_fd, fetch->part_name, O_RDWR | O_CREAT, 0600);
    if (fd < 0 || fstat(fd, &status) < 0 ||
        ((uint64_t)status.st_size > fetch->blob->size_bytes && ftruncate(fd, 0) < 0)) {
        error_set_errno(error, errno, "cannot create a file in the image store's tmp/");
        fd_close(fd);
        return -1;
    }
    fetch->part_fd = fd;
    return 0;
}

static int check_digest(struct fetch *fetch, struct error *error)
{
    char digest[IMAGE_DIGEST_BYTES_MAX];
    digest_take(fetch->digest, digest);
    if (string_equal(digest, fetch->blob->digest))
        return 0;
    return error_set(error, ERROR_CORRUPT, "digest mismatch: the downloaded data hashes to %s",
                     digest);
}

static int transfer(struct fetch *fetch, struct error *error)
{
    const struct image_sink sink = {.context = fetch, .write = on_bytes};
    if (read_part(fetch, error) < 0)
        return -1;
    fetch->is_received = fetch->have_bytes < fetch->blob->size_bytes;
    if (pull_transfer(fetch->pull, fetch->blob, fetch->have_bytes, &sink, error) < 0)
        return -1;
    return check_digest(fetch, error);
}

/* Downloads and unpacks the blob. If several things fail, reports the root cause, in this order:
 * digest mismatch, unpacking error, closed socket. */
static int download(struct fetch *fetch, struct error *error)
{
    int result = open_part(fetch, error);
    if (result == 0 && fetch->layer != NULL)
        result = start_unpacking(fetch, error);
    if (result < 0)
        return -1;
    fetch->digest = digest_new();
    result = transfer(fetch, error);
    digest_free(fetch->digest);
    if (fetch->layer == NULL)
        return result;
    (void)shutdown(fetch->to_fd, SHUT_WR);
    ASSERT(pthread_join(fetch->thread, NULL) == 0);
    bool unpack_ended_it = result < 0 && (error->errnum == EPIPE || error->errnum == ECONNRESET);
    if ((result == 0 || unpack_ended_it) && fetch->unpack_result < 0) {
        *error = fetch->unpack_error;
        result = -1;
    }
    return result;
}

/* ---- Publishing */

int pull_publish_layer(struct image_store *store, const char *dir_name, const char *diff_id,
                       unsigned sync_failures_count, struct error *error)
{
    struct layer_info info;
    struct error ignored = ERROR_INIT;
    /* Keep an existing layer: a concurrent load may have added it, and a pod may be using it. */
    if (store_layer_info(store, diff_id, &info, &ignored) == 0)
        return 0;
    if (store_check_syncs(store, sync_failures_count, error) < 0)
        return -1;
    /* If an image has lost this layer, the index refers to it as soon as it is published. */
    if (store_is_indexed(store, diff_id) && store_sync(store, error) < 0)
        return -1;
    store->has_unsynced_layers = true;
    return unpacked_publish(store, store->tmp_fd, dir_name, diff_id, error);
}

/* Syncs only the blob. The pull syncs all of its layers at once, before it changes the index. */
static int publish(struct fetch *fetch, bool has_part, struct error *error)
{
    struct image_store *store = fetch->pull->store;
    int result = 0;
    if (has_part && fdatasync(fetch->part_fd) < 0)
        return error_set_errno(error, errno, "cannot sync the image store");
    pthread_mutex_lock(&store->slow);
    /* Keep a blob that has arrived from another origin, because peers may be reading it. */
    if (has_part && pull_has_blob(store, fetch->blob))
        (void)unlinkat(store->tmp_fd, fetch->part_name, 0);
    else if (has_part && renameat(store->tmp_fd, fetch->part_name, store->blobs_fd,
                                  digest_hex(fetch->blob->digest)) < 0)
        result = error_set_errno(error, errno, "cannot store the blob");
    if (result == 0 && fetch->layer != NULL)
        result = pull_publish_layer(store, fetch->dir_name, fetch->layer->diff_id,
                                    fetch->sync_failures_count, error);
    pthread_mutex_unlock(&store->slow);
    return result;
}

/* Unpacks a blob that the store already has, left by a removed image or an interrupted pull. */
static int unpack_blob(struct fetch *fetch, struct error *error)
{
    fd_auto_t fd = files_open_beneath(fetch->pull->store->blobs_fd, digest_hex(fetch->blob->digest),
                                      O_RDONLY, 0);
    if (fd < 0)
        return error_set_errno(error, errno, "cannot open the layer's blob in the image store");
    return unpack(fetch, fd, error);
}

/* Returns true if the partial blob should be kept for a retry. That is so only if the download was
 * interrupted; after other errors it may be corrupt. The retry would credit relayed bytes to the
 * origin. */
static bool is_worth_keeping(const struct fetch *fetch, const struct error *error)
{
    return (error->code == ERROR_UNAVAILABLE || error->code == ERROR_TIMEOUT) &&
           !pull_is_relayed(fetch->pull, fetch->blob->digest);
}

static int get(struct pull *pull, const struct descriptor *blob, struct pull_layer *layer,
               struct error *error)
{
    struct image_store *store = pull->store;
    struct fetch fetch = {
        .pull = pull, .blob = blob, .layer = layer, .part_fd = -1, .to_fd = -1, .from_fd = -1};
    fetch.sync_failures_count = atomic_load(&store->sync_failures_count);
    bool has_blob = pull_has_blob(store, blob);
    char id[IMAGE_DIGEST_BYTES_MAX];
    pull_download_id(pull->source != NULL ? pull->source->origin : NULL, blob->digest, id);
    TEXT_FORMAT(fetch.part_name, PART_PREFIX "%s", digest_hex(id));
    store_tmp_name(store, "layer", fetch.dir_name);
    int result = has_blob ? unpack_blob(&fetch, error) : download(&fetch, error);
    if (result == 0)
        result = pull_authorize(pull, blob, layer != NULL ? layer->diff_id : NULL,
                                fetch.is_received, error);
    if (result == 0)
        result = publish(&fetch, !has_blob, error);
    fd_close(fetch.to_fd);
    fd_close(fetch.from_fd);
    fd_close(fetch.part_fd);
    if (result < 0 && !is_worth_keeping(&fetch, error))
        (void)unlinkat(store->tmp_fd, fetch.part_name, 0);
    if (result < 0)
        atomic_fetch_sub(&pull->progress->done_bytes,
                         /* Subtract these bytes, because a retry counts them again. */
                         fetch.have_bytes);
    /* Cleans up after a failure. On success, the directory was renamed. */
    (void)dirtree_remove(store->tmp_fd, fetch.dir_name);
    if (result == 0 && has_blob)
        atomic_fetch_add(&pull->progress->done_bytes, blob->size_bytes);
    return result;
}

/* Unpacking would not notice damage to an uncompressed blob, because it trusts the digest. */
static void drop_damaged_blob(struct image_store *store, const struct descriptor *blob)
{
    char found[IMAGE_DIGEST_BYTES_MAX];
    fd_auto_t fd = files_open_beneath(store->blobs_fd, digest_hex(blob->digest), O_RDONLY, 0);
    if (fd < 0)
        return;
    MEM_AUTO uint8_t *data = mem_alloc(READ_BYTES, 1);
    struct digest *digest = digest_new();
    ssize_t size;
    while ((size = fd_read_full(fd, data, READ_BYTES)) > 0)
        digest_add(digest, data, (size_t)size);
    const bool is_conclusive = size == 0 || errno == EIO || errno == EUCLEAN || errno == EBADMSG;
    digest_take(digest, found);
    digest_free(digest);
    if (is_conclusive && !string_equal(found, blob->digest))
        (void)unlinkat(store->blobs_fd, digest_hex(blob->digest), 0);
}

static int get_from_anywhere(struct pull *pull, const struct descriptor *blob,
                             struct pull_layer *layer, struct error *error)
{
    drop_damaged_blob(pull->store, blob);
    int result = get(pull, blob, layer, error);
    for (int i = 0; i < 2 && result < 0 && pull_try_other_origin(pull, blob->digest, error); i++)
        result = get(pull, blob, layer, error);
    return result;
}

static bool is_reusable(const struct pull *pull, struct pull_layer *layer)
{
    const struct image_source *source = pull->source;
    struct error ignored = ERROR_INIT;
    return store_layer_info(pull->store, layer->diff_id, &layer->info, &ignored) == 0 &&
           (source->may_reuse == NULL ||
            source->may_reuse(source->context, layer->blob->digest, layer->diff_id));
}

bool pull_needs_blob(const struct pull *pull, struct pull_layer *layer)
{
    return !is_reusable(pull, layer) ||
           (pull->options.name != NULL && !pull_has_blob(pull->store, layer->blob));
}

int pull_layer(struct pull *pull, struct pull_layer *layer, struct error *error)
{
    struct holds *holds = &pull->store->holds;
    struct error ignored = ERROR_INIT;
    char id[IMAGE_DIGEST_BYTES_MAX];
    pull_download_id(pull->source->origin, layer->blob->digest, id);
    if (!holds_begin(holds, id, &pull->progress->cancelled))
        return error_set(error, ERROR_DENIED, "canceled");
    int result = 0;
    if (!is_reusable(pull, layer))
        result = get_from_anywhere(pull, layer->blob, layer, error);
    /* The image can run without this blob, so a failure is ignored. */
    else if (!pull_needs_blob(pull, layer) ||
             get_from_anywhere(pull, layer->blob, NULL, &ignored) < 0)
        atomic_fetch_add(&pull->progress->done_bytes, layer->blob->size_bytes);
    holds_end(holds, id);
    return result < 0 ? error_prefix(error, "layer %s", layer->blob->digest) : 0;
}

int pull_blob(struct pull *pull, const struct descriptor *blob, struct error *error)
{
    struct holds *holds = &pull->store->holds;
    char id[IMAGE_DIGEST_BYTES_MAX];
    pull_download_id(pull->source->origin, blob->digest, id);
    if (!holds_begin(holds, id, &pull->progress->cancelled))
        return error_set(error, ERROR_DENIED, "canceled");
    int result = pull_has_blob(pull->store, blob) ? 0 : get_from_anywhere(pull, blob, NULL, error);
    holds_end(holds, id);
    return result;
}

int pull_exceeds_room(const struct pull *pull, struct error *error)
{
    return error_set(error, ERROR_NO_SPACE,
                     "the image needs more than the %llu MB that are available for prefetching",
                     (unsigned long long)(pull->options.prefetch.bytes_max / 1000000));
}
