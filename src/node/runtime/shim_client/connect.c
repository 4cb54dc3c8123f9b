#include "src/node/runtime/shim_client/connect.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include <sys/socket.h>
#include <sys/stat.h>

#include "base/bytes.h"
#include "base/memory.h"
#include "base/text.h"
#include "os/clock.h"
#include "os/file.h"
#include "runtime/runtime.h"
#include "src/node/runtime/common/fs.h"
#include "src/node/runtime/common/unix_socket.h"
#include "src/node/runtime/shim/protocol.h"
#include "src/node/runtime/shim_client/start_shim.h"

#define RESPONSE_MS_MAX 5000
/* For `runtime_check_shim`, which waits in vain while the shim serves another agent. */
#define CHECK_MS_MAX 2000
/* Maximum connection attempts. Replacing an old shim takes up to three, because it may accept one
 * more connection after QUIT. A fourth is needed if a shim happens to be exiting already. */
#define CONNECT_TRIES 4
#define SOCKET_NAME   "socket"

/* The shim's reply to HELLO. */
struct hello {
    uint64_t pods_count;
    uint64_t protocol;
    pid_t pid;
    char build[LINK_BUILD_CHARS + 1];
};

static int open_dir(const char *run_dir, struct error *error)
{
    char path[FS_PATH_BYTES_MAX];
    TEXT_FORMAT(path, "%s/shim", run_dir);
    if (fs_create_dirs(path, 0755) < 0 || chmod(path, 0700) < 0)
        return error_set_errno(error, errno, "%s", path);
    int fd = open(path, O_PATH | O_DIRECTORY | O_CLOEXEC);
    return fd < 0 ? error_set_errno(error, errno, "%s", path) : fd;
}

/* Reads exactly `size_bytes`, or fails at the deadline. */
static int read_exactly(int fd, void *data, size_t size_bytes, int64_t deadline_ms,
                        struct error *error)
{
    size_t at = 0;
    while (at < size_bytes) {
        struct pollfd wait = {.fd = fd, .events = POLLIN};
        int64_t left_ms = deadline_ms - (int64_t)monotonic_ms();
        int ready = left_ms > 0 ? poll(&wait, 1, (int)left_ms) : 0;
        if (ready < 0 && errno == EINTR)
            continue;
        if (ready <= 0)
            return error_set(
                error, ERROR_UNAVAILABLE,
                "the shim is not responding; is another agent using this run directory?");
        ssize_t count = read(fd, (char *)data + at, size_bytes - at);
        if (count < 0 && errno == EINTR)
            continue;
        if (count <= 0)
            return error_set_errno(error, ECONNRESET, "the shim closed the connection");
        at += (size_t)count;
    }
    return 0;
}

static int read_frame(int fd, int64_t deadline_ms, struct buf *ret_body, struct error *error)
{
    uint8_t header[SHIM_HEADER_BYTES];
    if (read_exactly(fd, header, sizeof(header), deadline_ms, error) < 0)
        return -1;
    size_t size_bytes = shim_frame_size(header);
    if (size_bytes > SHIM_FRAME_BYTES_MAX)
        return error_set(error, ERROR_CORRUPT, "received a malformed message from the shim");
    buf_clear(ret_body);
    MEM_AUTO uint8_t *data = mem_alloc(1, size_bytes);
    int result = read_exactly(fd, data, size_bytes, deadline_ms, error);
    if (result == 0)
        buf_append(ret_body, data, size_bytes);
    return result;
}

static bool is_reply(const struct buf *body)
{
    struct arena arena;
    struct shim_message message;
    arena_init(&arena, 0);
    bool is_valid = shim_frame_decode(bytes_of_buf(body), &arena, &message);
    arena_fini(&arena);
    /* Treat a malformed frame as the reply, so that the caller reports it. */
    return !is_valid || message.type == SHIM_REPLY;
}

static int send_call(int fd, enum shim_message_type type, struct error *error)
{
    struct buf frame;
    shim_frame_encode(&(struct shim_message){.type = type}, &frame);
    ssize_t sent = send(fd, frame.data, frame.size_bytes, MSG_NOSIGNAL);
    bool whole = sent == (ssize_t)frame.size_bytes;
    buf_fini(&frame);
    return whole ? 0 : error_set_errno(error, ECONNRESET, "the shim closed the connection");
}

/* Sends a call without arguments and returns the reply's body. Skips events for the previous
 * agent's calls, because LIST reports the same state. */
static int call(int fd, enum shim_message_type type, int64_t timeout_ms, struct buf *ret_body,
                struct error *error)
{
    int64_t deadline_ms = (int64_t)monotonic_ms() + timeout_ms;
    int result = send_call(fd, type, error);
    do {
        if (result == 0)
            result = read_frame(fd, deadline_ms, ret_body, error);
    } while (result == 0 && !is_reply(ret_body));
    return result;
}

static int send_hello(int fd, int64_t timeout_ms, struct hello *ret_hello, struct error *error)
{
    buf_auto_t body = BUF_INIT;
    struct arena arena;
    struct shim_message reply = {.protocol = 0};
    arena_init(&arena, 0);
    int result = call(fd, SHIM_HELLO, timeout_ms, &body, error);
    if (result == 0 &&
        (!shim_frame_decode(bytes_of_buf(&body), &arena, &reply) || reply.protocol == 0))
        result = error_set(error, ERROR_CORRUPT, "received a malformed message from the shim");
    *ret_hello = (struct hello){
        .pods_count = reply.in_use_count, .protocol = reply.protocol, .pid = reply.pid};
    if (reply.build != NULL)
        TEXT_COPY(ret_hello->build, reply.build);
    arena_fini(&arena);
    return result;
}

static int check_protocol(const struct hello *hello, struct error *error)
{
    if (hello->protocol == SHIM_PROTOCOL)
        return 0;
    return error_set(
        error, ERROR_UNSUPPORTED,
        "this node's pods belong to the shim of %s Shoal (protocol %ju, this version supports %d), "
        "and keep running. Run that version again, or stop them with `shoal node shutdown` or a "
        "reboot",
        hello->protocol < SHIM_PROTOCOL ? "an older" : "a newer", (uintmax_t)hello->protocol,
        SHIM_PROTOCOL);
}

int runtime_check_shim(const char *run_dir, struct error *error)
{
    char path[FS_PATH_BYTES_MAX];
    struct hello hello;
    TEXT_FORMAT(path, "%s/shim", run_dir);
    fd_auto_t dir_fd = open(path, O_PATH | O_DIRECTORY | O_CLOEXEC);
    fd_auto_t fd = dir_fd >= 0 ? unix_socket_connect(dir_fd, SOCKET_NAME) : -1;
    if (fd < 0 || send_hello(fd, CHECK_MS_MAX, &hello, &ERROR_INIT) < 0 || hello.pods_count == 0)
        return 0;
    return check_protocol(&hello, error);
}

/* Tells the shim to exit, waits for a limited time and closes `fd`. */
static int shim_link_quit(int fd, struct error *error)
{
    buf_auto_t body = BUF_INIT;
    char byte;
    int result = call(fd, SHIM_QUIT, RESPONSE_MS_MAX, &body, error);
    if (result < 0 && error->errnum == ECONNRESET) /* The shim was already exiting. */
        result = 0;
    /* Wait for EOF, which means that the shim has exited. */
    if (result == 0) {
        struct error ignored;
        (void)read_exactly(fd, &byte, 1, (int64_t)monotonic_ms() + RESPONSE_MS_MAX, &ignored);
    }
    close(fd);
    return result;
}

static int start_shim(const struct link_config *config, int dir_fd, const struct shim_image *image,
                      struct error *error)
{
    int listen_fd = unix_socket_listen(dir_fd, SOCKET_NAME);
    if (listen_fd < 0)
        return error_set_errno(error, errno, "cannot create the shim's socket");
    int result = shim_start(image, listen_fd, dir_fd, &config->cgroups, config->idle_ms, error);
    close(listen_fd);
    if (result < 0)
        return -1;
    int fd = unix_socket_connect(dir_fd, SOCKET_NAME);
    return fd < 0 ? error_set_errno(error, errno, "cannot connect to the shim") : fd;
}

/* Performs the handshake on `fd`, or with a new shim if `fd` is -1. Retries if the shim
 * disconnects, which means that it was exiting. */
static int handshake(const struct link_config *config, int dir_fd, int fd,
                     const struct shim_image *image, struct link *link, struct error *error)
{
    for (int attempt = 0; attempt < CONNECT_TRIES; attempt++) {
        struct hello hello = {.pid = 0};
        if (fd < 0 && config->connect_only)
            return 0;
        if (fd < 0)
            fd = start_shim(config, dir_fd, image, error);
        if (fd < 0)
            return -1;
        if (send_hello(fd, RESPONSE_MS_MAX, &hello, error) < 0) {
            close(fd);
            if (error->errnum != ECONNRESET || attempt + 1 == CONNECT_TRIES)
                return -1;
            fd = unix_socket_connect(dir_fd, SOCKET_NAME);
            continue;
        }
        bool stale = !string_equal(hello.build, image->build) && hello.pods_count == 0;
        if (stale && attempt + 1 < CONNECT_TRIES) {
            if (shim_link_quit(fd, error) < 0)
                return -1;
            fd = unix_socket_connect(dir_fd, SOCKET_NAME);
            continue;
        }
        if (check_protocol(&hello, error) < 0) {
            close(fd);
            return -1;
        }
        link->fd = fd;
        link->shim_pid = hello.pid;
        TEXT_COPY(link->build, hello.build);
        return 0;
    }
    return error_set(error, ERROR_INTERNAL,
                     "cannot replace the shim: the newly started shim is also from another build");
}

bool shim_link_was_used(const char *run_dir)
{
    char path[FS_PATH_BYTES_MAX];
    TEXT_FORMAT(path, "%s/shim", run_dir);
    return access(path, F_OK) == 0;
}

int shim_link_open(const struct link_config *config, struct link *ret_link, struct error *error)
{
    struct shim_image image;
    struct link link = {.fd = -1};
    int dir_fd = open_dir(config->run_dir, error);
    if (dir_fd < 0)
        return -1;
    int fd = unix_socket_connect(dir_fd, SOCKET_NAME);
    if (fd < 0 && config->connect_only) {
        close(dir_fd);
        *ret_link = link;
        return 0;
    }
    if (shim_image_open(config->shim_exe, &image, error) < 0) {
        fd_close(fd);
        close(dir_fd);
        return -1;
    }
    int result = handshake(config, dir_fd, fd, &image, &link, error);
    TEXT_COPY(link.own_build, image.build);
    shim_image_close(&image);
    close(dir_fd);
    if (result < 0)
        return -1;
    if (link.fd < 0) {
        *ret_link = link;
        return 0;
    }
    buf_init(&link.list, SHIM_FRAME_BYTES_MAX);
    if (call(link.fd, SHIM_LIST, RESPONSE_MS_MAX, &link.list, error) < 0) {
        close(link.fd);
        buf_fini(&link.list);
        return -1;
    }
    *ret_link = link;
    return 0;
}
