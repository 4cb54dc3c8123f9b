/* Unpacks a layer with two workers. One decompresses, this process hashes the tar, and the other
 * creates its files. So neither can put files of its choice under the diff ID of another layer. */
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "base/bytes.h"
#include "base/memory.h"
#include "base/text.h"
#include "image/digest.h"
#include "src/node/image/files.h"
#include "src/node/image/layer/layer_internal.h"

/* Lets the processes take turns less often. */
#define TAR_SOCKET_BYTES (1 << 20)

struct layer_request {
    struct image_limits limits;
    uint64_t bytes_left;
    bool has_lower_layers;
};

/* The worker's messages. */
enum {
    LAYER_FIND_LOWER = 1, /* A path. The reply is a `struct layer_lower`. */
    LAYER_SET_OPAQUE,     /* A path. The reply is empty. */
    LAYER_WARNING,
    LAYER_IMPLIED,
    LAYER_TOTALS, /* A `struct layer_totals`. */
};

struct layer_totals {
    uint64_t size_bytes, entries_count, is_root_opaque;
};

static int mark_opaque(int root_fd, const char *path, struct error *error)
{
    fd_auto_t fd = files_open_beneath(root_fd, path, O_RDONLY | O_DIRECTORY, 0);
    if (fd >= 0 && fsetxattr(fd, rootfs_opaque_attribute(), "y", 1, 0) == 0)
        return 0;
    if (errno == ENOTSUP)
        return error_set(error, ERROR_UNSUPPORTED,
                         "the image store's file system does not support extended attributes "
                         "(ramfs?); put the data directory on tmpfs, ext4, xfs or btrfs");
    return error_set_errno(error, errno, "cannot mark a layer directory as opaque for overlayfs");
}

/* ---- The worker */

static int ask_parent(struct unpack *unpack, int type, const char *path, struct bytes *ret_reply,
                      struct error *error)
{
    return worker_send(unpack->parent, type, path, strlen(path), error) < 0
               ? -1
               : worker_receive(unpack->parent, sizeof(struct layer_lower), ret_reply, error);
}

int layer_find_lower(struct unpack *unpack, const char *path, struct layer_lower *ret_lower,
                     struct error *error)
{
    struct bytes reply;
    if (ask_parent(unpack, LAYER_FIND_LOWER, path, &reply, error) < 0)
        return -1;
    memcpy(ret_lower, reply.data, sizeof(*ret_lower));
    return 0;
}

int layer_set_opaque(struct unpack *unpack, const char *parent, const char *name,
                     struct error *error)
{
    struct bytes reply;
    buf_auto_t path = BUF_INIT;
    buf_printf(&path, "%s%s%s", parent, parent[0] != '\0' && name[0] != '\0' ? "/" : "", name);
    return unpack->parent == NULL
               ? mark_opaque(unpack->root_fd, buf_text(&path), error)
               : ask_parent(unpack, LAYER_SET_OPAQUE, buf_text(&path), &reply, error);
}

static int send_outcome(const struct unpack *unpack, struct error *error)
{
    const struct layer_info *info = &unpack->info;
    const struct layer_totals totals = {info->size_bytes, info->entries_count,
                                        info->is_root_opaque};
    for (size_t i = 0; i < unpack->warnings->count; i++)
        if (worker_send(unpack->parent, LAYER_WARNING, unpack->warnings->items[i],
                        strlen(unpack->warnings->items[i]), error) < 0)
            return -1;
    return worker_send(unpack->parent, LAYER_IMPLIED, unpack->implied->data,
                       unpack->implied->size_bytes, error) < 0
               ? -1
               : worker_send(unpack->parent, LAYER_TOTALS, &totals, sizeof(totals), error);
}

static int run_unpacker(struct worker_task *task, struct error *error)
{
    struct layer_request request = *(const struct layer_request *)(const void *)task->request.data;
    buf_auto_t implied = {.limit_bytes = LAYER_DIRECTORIES_BYTES_MAX};
    struct image_strings warnings = {.items = NULL};
    struct unpack unpack = {.root_fd = task->directory_fd,
                            .parent = &task->channel,
                            .has_lower_layers = request.has_lower_layers,
                            .implied = &implied,
                            .limits = &request.limits,
                            .bytes_left = &request.bytes_left,
                            .warnings = &warnings};
    struct stream *stream = stream_new_plain(task->input_fd);
    int result =
        layer_unpack_stream(&unpack, stream, error) < 0 ? -1 : send_outcome(&unpack, error);
    stream_free(stream);
    image_strings_fini(&warnings);
    return result;
}

static const struct worker_kind unpacker = {
    .name = "unpack", .access = WORKER_ACCESS_DIRECTORY, .run = run_unpacker};
WORKER_REGISTER(unpacker)

/* ---- The parent. The worker may rearrange the directory at any time, so paths in it are opened
 * only with files_open_beneath(). */

struct unpacking {
    int root_fd;
    struct layer_directories *directories;
    struct image_strings *warnings;
    const atomic_bool *cancelled;
    struct layer_totals totals;
    struct worker_process worker;
    int tar_fd; /* The socket that carries the tar to the worker. */
};

static int reply_with_lower(struct unpacking *unpacking, const char *path, struct error *error)
{
    const struct layer_directories *directories = unpacking->directories;
    struct layer_lower lower = {.found = ROOTFS_NOTHING};
    int layer_fd = -1;
    /* The layer itself is on top, because its opaque directories hide the others. */
    MEM_AUTO int *fds = MEM_NEW_ARRAY(int, directories->below_count + 1);
    fds[0] = unpacking->root_fd;
    for (size_t i = 0; i < directories->below_count; i++)
        fds[i + 1] = directories->below_fds[i];
    lower.found = rootfs_lookup(fds, directories->below_count + 1, path, &lower.status, &layer_fd);
    if (lower.found == ROOTFS_LINK && rootfs_read_link(layer_fd, path, lower.target, error) < 0)
        return -1;
    return worker_send(&unpacking->worker.channel, WORKER_DONE, &lower, sizeof(lower), error);
}

static int reply_with_opaque(struct unpacking *unpacking, const char *path, struct error *error)
{
    return mark_opaque(unpacking->root_fd, path, error) < 0
               ? -1
               : worker_send(&unpacking->worker.channel, WORKER_DONE, NULL, 0, error);
}

/* Handles one message. Returns its type, or -1. */
static int serve_unpacker(struct unpacking *unpacking, struct error *error)
{
    struct bytes body = {.data = NULL};
    int type =
        worker_receive(&unpacking->worker.channel, LAYER_DIRECTORIES_BYTES_MAX, &body, error);
    const char *text = (const char *)body.data;
    switch (type) {
    case LAYER_FIND_LOWER:
        return reply_with_lower(unpacking, text, error) < 0 ? -1 : type;
    case LAYER_SET_OPAQUE:
        return reply_with_opaque(unpacking, text, error) < 0 ? -1 : type;
    case LAYER_WARNING:
        warning_add(unpacking->warnings, "%.*s", (int)strcspn(text, "\a\b\n\r\033"), text);
        return type;
    case LAYER_IMPLIED:
        buf_append_bytes(&unpacking->directories->implied, body);
        return type;
    case LAYER_TOTALS:
        if (body.size_bytes != sizeof(unpacking->totals))
            return worker_reject(error);
        memcpy(&unpacking->totals, body.data, body.size_bytes);
        return type;
    default:
        return type <= WORKER_DONE ? type : worker_reject(error);
    }
}

/* Sends a piece of the tar, and meanwhile serves the worker. */
static int feed_tar(struct unpacking *unpacking, struct bytes piece, struct error *error)
{
    while (piece.size_bytes > 0) {
        struct pollfd polled[] = {{.fd = unpacking->worker.channel.fd, .events = POLLIN},
                                  {.fd = unpacking->tar_fd, .events = POLLOUT}};
        ssize_t size = 0;
        if (worker_poll(&unpacking->worker.channel, polled, 2, error) < 0)
            return -1;
        if (polled[0].revents == 0)
            size = send(polled[1].fd, piece.data, piece.size_bytes, MSG_DONTWAIT | MSG_NOSIGNAL);
        if (size > 0) {
            piece = (struct bytes){piece.data + size, piece.size_bytes - (size_t)size};
        } else if (size == 0 || errno == EPIPE || errno == ECONNRESET) {
            int type = serve_unpacker(unpacking, error);
            if (type <= WORKER_DONE) /* It cannot be done before the end of the tar. */
                return type < 0 ? -1 : worker_reject(error);
        } else if (errno != EAGAIN) {
            return error_set_errno(error, errno, "cannot write to a worker process");
        }
    }
    return 0;
}

/* Passes the whole stream to the worker and to `digest`, which may be NULL, and waits until the
 * worker is done. */
static int relay_tar(struct unpacking *unpacking, struct stream *stream, struct digest *digest,
                     struct error *error)
{
    struct bytes piece = {.data = NULL};
    int type = 0;
    do {
        if (stream_next(stream, &piece.data, &piece.size_bytes, error) < 0 ||
            feed_tar(unpacking, piece, error) < 0)
            return -1;
        if (digest != NULL)
            digest_add(digest, piece.data, piece.size_bytes);
    } while (piece.size_bytes > 0);
    (void)shutdown(unpacking->tar_fd, SHUT_WR);
    while ((type = serve_unpacker(unpacking, error)) > WORKER_DONE)
        continue;
    return type;
}

/* Copies the root's mode and owner from the lower layers, as for any implied directory. */
static int set_root_metadata(const struct unpacking *unpacking, struct error *error)
{
    struct stat status;
    int layer_fd = -1;
    if (rootfs_lookup(unpacking->directories->below_fds, unpacking->directories->below_count, ".",
                      &status, &layer_fd) != ROOTFS_DIRECTORY)
        return 0;
    if (fchown(unpacking->root_fd, status.st_uid, status.st_gid) < 0 ||
        fchmod(unpacking->root_fd, status.st_mode & 07777) < 0)
        return error_set_errno(error, errno,
                               "cannot set the mode and owner of the layer's root directory");
    return 0;
}

static int unpack_in_worker(struct unpacking *unpacking, const struct layer_request *request,
                            struct stream *stream, struct digest *digest, struct error *error)
{
    int fds[2];
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, fds) < 0)
        return error_set_errno(error, errno, "cannot create a socket pair");
    fd_auto_t tar_fd = unpacking->tar_fd = fds[0];
    (void)setsockopt(tar_fd, SOL_SOCKET, SO_SNDBUFFORCE, &(int){TAR_SOCKET_BYTES}, sizeof(int));
    const struct worker_options options = {.kind = &unpacker,
                                           .request = WORKER_BYTES_OF(*request),
                                           .input_fd = fds[1],
                                           .directory_fd = unpacking->root_fd,
                                           .cancelled = unpacking->cancelled};
    int result = worker_start(&options, &unpacking->worker, error);
    fd_close(fds[1]);
    if (result == 0)
        result = relay_tar(unpacking, stream, digest, error);
    (void)shutdown(tar_fd, SHUT_WR);
    worker_stop(&unpacking->worker);
    if (result == 0 && (unpacking->totals.size_bytes > request->bytes_left ||
                        unpacking->totals.entries_count > request->limits.layer_entries_max))
        return worker_reject(error);
    return result;
}

int layer_unpack(int fd, const char *file_digest, int dir_fd,
                 struct layer_directories *implied_context, const struct image_limits *limits,
                 const atomic_bool *cancelled, uint64_t *bytes_left, struct layer_info *ret_info,
                 struct image_strings *warnings, struct error *error)
{
    const struct layer_request request = {*limits, *bytes_left, implied_context->below_count > 0};
    const struct stream_limits stream_limits = layer_stream_limits(limits);
    struct unpacking unpacking = {.root_fd = dir_fd,
                                  .directories = implied_context,
                                  .warnings = warnings,
                                  .cancelled = cancelled};
    struct stream *stream = NULL;
    if (set_root_metadata(&unpacking, error) < 0 ||
        stream_new_sandboxed(fd, &stream_limits, cancelled, &stream, error) < 0)
        return -1;
    struct digest *digest = stream_format_of(stream) == STREAM_PLAIN ? NULL : digest_new();
    int result = unpack_in_worker(&unpacking, &request, stream, digest, error);
    if (result == 0) {
        *bytes_left -= unpacking.totals.size_bytes;
        *ret_info = (struct layer_info){.size_bytes = unpacking.totals.size_bytes,
                                        .entries_count = unpacking.totals.entries_count,
                                        .is_root_opaque = unpacking.totals.is_root_opaque != 0};
        if (digest != NULL)
            digest_take(digest, ret_info->diff_id);
        else
            TEXT_COPY(ret_info->diff_id, file_digest);
    }
    digest_free(digest);
    stream_free(stream);
    return result;
}
