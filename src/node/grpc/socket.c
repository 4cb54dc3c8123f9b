/* Connects, listens, and copies bytes between sockets and sessions. */
#include "grpc/socket.h"

#include <errno.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>

#include <bsd/sys/queue.h>

#include "base/assert.h"
#include "base/memory.h"
#include "os/file.h"

#define READ_BYTES      16384
#define CONNECTIONS_MAX 64
/* A client that stays longer must connect again, which gRPC libraries do by themselves. */
#define SERVED_MS_MAX 60000

struct grpc_connection {
    LIST_ENTRY(grpc_connection) in_server;
    struct grpc_server *server; /* NULL for a client. */
    struct grpc_session *session;
    int fd; /* -1 if connecting failed. */
    uv_poll_t poll;
    uv_timer_t timer;
    unsigned handles_count;
    bool is_closed;
    struct buf output;
    struct error timer_error; /* What the expiry of `timer` means. */
    void *user;
    void (*on_message)(void *user, struct bytes message);
    void (*on_done)(void *user, const struct error *error);
};

struct grpc_server {
    int fd;
    uv_poll_t poll;
    grpc_handler handler;
    void *user;
    LIST_HEAD(, grpc_connection) connections;
    size_t connections_count;
};

/* ---- Connections */

static void on_handle_closed(uv_handle_t *handle)
{
    struct grpc_connection *connection = handle->data;
    if (--connection->handles_count > 0)
        return;
    grpc_session_free(connection->session);
    buf_fini(&connection->output);
    mem_free(connection);
}

void grpc_cancel(struct grpc_connection *connection)
{
    if (connection == NULL)
        return;
    connection->is_closed = true;
    if (connection->server != NULL) {
        LIST_REMOVE(connection, in_server);
        connection->server->connections_count--;
    }
    uv_close((uv_handle_t *)&connection->timer, on_handle_closed);
    if (connection->fd >= 0)
        uv_close((uv_handle_t *)&connection->poll, on_handle_closed);
    fd_close(connection->fd);
}

static void finish(struct grpc_connection *connection, const struct error *error)
{
    grpc_cancel(connection);
    if (connection->on_done != NULL)
        connection->on_done(connection->user, error->code != ERROR_NONE ? error : NULL);
}

static void on_timer(uv_timer_t *timer)
{
    struct grpc_connection *connection = timer->data;
    finish(connection, &connection->timer_error);
}

/* Reading pauses while there is output, so a peer that does not read cannot make it grow. */
static void on_ready(uv_poll_t *poll, int status, int events)
{
    struct grpc_connection *connection = poll->data;
    struct buf *output = &connection->output;
    struct error error = ERROR_INIT;
    uint8_t input[READ_BYTES];
    struct bytes message;
    /* `status` is ignored, because recv() and send() fail if the socket has an error. */
    const ssize_t read_bytes =
        output->size_bytes == 0 ? recv(connection->fd, input, sizeof(input), 0) : 0;
    if (output->size_bytes == 0 && (read_bytes == 0 || (read_bytes < 0 && errno != EAGAIN))) {
        error_set(&error, ERROR_UNAVAILABLE, "the connection was closed");
        finish(connection, &error);
        return;
    }
    grpc_session_exchange(connection->session,
                          (struct bytes){input, read_bytes > 0 ? (size_t)read_bytes : 0}, output);
    const ssize_t sent_bytes = output->size_bytes > 0 ? send(connection->fd, output->data,
                                                             output->size_bytes, MSG_NOSIGNAL)
                                                      : 0;
    /* A peer that has closed its end may have sent its response first, so continue to read. */
    buf_consume(output, sent_bytes >= 0   ? (size_t)sent_bytes
                        : errno == EAGAIN ? 0
                                          : output->size_bytes);
    (void)uv_poll_start(poll, output->size_bytes > 0 ? UV_WRITABLE : UV_READABLE, on_ready);
    while (!connection->is_closed && grpc_session_next(connection->session, &message))
        connection->on_message(connection->user, message);
    if (!connection->is_closed && grpc_session_result(connection->session) != NULL)
        finish(connection, grpc_session_result(connection->session));
}

/* Takes ownership of `fd` and `session`. */
static struct grpc_connection *new_connection(uv_loop_t *loop, int fd, struct grpc_session *session,
                                              uint64_t timeout_ms)
{
    struct grpc_connection *connection = MEM_NEW(struct grpc_connection);
    *connection = (struct grpc_connection){
        .session = session, .fd = fd, .output = BUF_INIT, .handles_count = fd >= 0 ? 2 : 1};
    grpc_session_exchange(session, (struct bytes){.data = NULL}, &connection->output);
    ASSERT(uv_timer_init(loop, &connection->timer) == 0);
    if (fd >= 0) {
        ASSERT(uv_poll_init(loop, &connection->poll, fd) == 0);
        (void)uv_poll_start(&connection->poll, UV_WRITABLE, on_ready);
    }
    connection->timer.data = connection->poll.data = connection;
    error_set(&connection->timer_error, ERROR_TIMEOUT, "no response within %u s",
              (unsigned)(timeout_ms / 1000));
    if (timeout_ms > 0 || fd < 0)
        uv_timer_start(&connection->timer, on_timer, fd >= 0 ? timeout_ms : 0, 0);
    return connection;
}

/* Returns a nonblocking socket that is listening or connected. On a Unix socket, connect() succeeds
 * or fails immediately. */
static int open_socket(const char *path, bool listens, struct error *error)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    const struct sockaddr *any = (const struct sockaddr *)&address;
    if (strlen(path) >= sizeof(address.sun_path))
        return error_set(error, ERROR_INVALID, "%s is too long for the path of a socket", path);
    memcpy(address.sun_path, path, strlen(path));
    const int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    /* The file gets the mode that the socket has when it is bound. */
    if (fd >= 0 && (listens ? fchmod(fd, 0600) == 0 && bind(fd, any, sizeof(address)) == 0 &&
                                  listen(fd, CONNECTIONS_MAX) == 0
                            : connect(fd, any, sizeof(address)) == 0))
        return fd;
    error_set_errno(error, errno, "cannot %s %s", listens ? "listen on" : "connect to", path);
    fd_close(fd);
    return -1;
}

struct grpc_connection *grpc_call(uv_loop_t *loop, const struct grpc_call_options *options)
{
    struct error error = ERROR_INIT;
    const int fd = open_socket(options->path, false, &error);
    struct grpc_connection *call = new_connection(
        loop, fd, grpc_session_new_client("localhost", "shoal", options->method, options->request),
        options->timeout_ms);
    if (fd < 0)
        call->timer_error = error;
    call->user = options->user;
    call->on_message = options->on_message;
    call->on_done = options->on_done;
    return call;
}

/* ---- The server */

static void on_client(uv_poll_t *poll, int status, int events)
{
    struct grpc_server *server = poll->data;
    const int fd = accept4(server->fd, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
    if (fd < 0 || server->connections_count == CONNECTIONS_MAX) {
        fd_close(fd);
        return;
    }
    struct grpc_connection *connection = new_connection(
        poll->loop, fd, grpc_session_new_server(server->handler, server->user), SERVED_MS_MAX);
    connection->server = server;
    LIST_INSERT_HEAD(&server->connections, connection, in_server);
    server->connections_count++;
}

int grpc_server_open(uv_loop_t *loop, const char *path, grpc_handler handler, void *user,
                     struct grpc_server **ret_server, struct error *error)
{
    const int fd = open_socket(path, true, error);
    if (fd < 0)
        return -1;
    struct grpc_server *server = *ret_server = MEM_NEW(struct grpc_server);
    *server = (struct grpc_server){.fd = fd, .handler = handler, .user = user};
    ASSERT(uv_poll_init(loop, &server->poll, fd) == 0);
    server->poll.data = server;
    (void)uv_poll_start(&server->poll, UV_READABLE, on_client);
    return 0;
}

bool grpc_is_served(const char *path)
{
    fd_auto_t fd = open_socket(path, false, &ERROR_INIT);
    return fd >= 0;
}

static void on_server_closed(uv_handle_t *handle)
{
    mem_free(handle->data);
}

void grpc_server_close(struct grpc_server *server)
{
    if (server == NULL)
        return;
    while (!LIST_EMPTY(&server->connections))
        grpc_cancel(LIST_FIRST(&server->connections));
    uv_close((uv_handle_t *)&server->poll, on_server_closed);
    fd_close(server->fd);
}
