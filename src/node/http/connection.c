#include "src/node/http/connection.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/text.h"
#include "http1/request.h"
#include "http1/response.h"
#include "os/clock.h"
#include "os/file.h"
#include "os/platform.h"
#include "os/sockaddr.h"

/* Connect timeout for each address of a host. */
#define CONNECT_MS_MAX 10000

/* ---- Waiting */

/* Polls `fd` for `events`. Fails with ERROR_TIMEOUT, ERROR_IO, or ERROR_DENIED if canceled. */
static int wait_for_fd(const struct wait_limits *wait_limits, int fd, short events,
                       struct error *error)
{
    uint64_t end_ms = monotonic_ms() + wait_limits->idle_timeout_ms;
    while (true) {
        struct pollfd polled = {.fd = fd, .events = events};
        if (wait_limits->cancelled != NULL && atomic_load(wait_limits->cancelled))
            return error_set(error, ERROR_DENIED, "canceled");
        int ready = poll(&polled, 1, HTTP_CANCEL_MS);
        if (ready > 0)
            return 0;
        if (ready < 0 && errno != EINTR)
            return error_set_errno(error, errno, "cannot poll the socket of the HTTP connection");
        if (monotonic_ms() >= end_ms)
            return error_set(error, ERROR_TIMEOUT,
                             "the connection timed out: no data was received for %u s",
                             wait_limits->idle_timeout_ms / 1000);
    }
}

/* Counts a transfer. Fails if the connection is too slow, or has been canceled. */
static int note_progress(struct conn *conn, size_t size_bytes, struct error *error)
{
    const struct wait_limits *limits = &conn->wait_limits;
    conn->transferred_bytes += size_bytes;
    if (limits->cancelled != NULL && atomic_load(limits->cancelled))
        return error_set(error, ERROR_DENIED, "canceled");
    if (conn->bytes_per_ms_min > 0 &&
        monotonic_ms() - conn->opened_ms > 2 * (uint64_t)limits->idle_timeout_ms +
                                               conn->transferred_bytes / conn->bytes_per_ms_min)
        return error_set(error, ERROR_TIMEOUT, "the connection is slower than %u kB/s",
                         conn->bytes_per_ms_min);
    return 0;
}

/* ---- TCP */

static int dial(struct conn *conn, const struct address *address, uint16_t port,
                struct error *error)
{
    union sockaddr_any to;
    struct address target = *address;
    target.port = port;
    struct wait_limits wait_limits = conn->wait_limits;
    int errnum = 0;
    socklen_t errnum_bytes = sizeof(errnum);
    if (wait_limits.idle_timeout_ms > CONNECT_MS_MAX)
        wait_limits.idle_timeout_ms = CONNECT_MS_MAX;
    conn->fd = sockaddr_socket(&target, SOCK_STREAM | SOCKET_NONBLOCK, &to);
    if (conn->fd < 0)
        return error_set_errno(error, errno, "cannot create a socket");
    int result = 0;
    /* macOS requires the exact size. */
    if (connect(conn->fd, &to.sa, to.sa.sa_family == AF_INET ? sizeof(to.in) : sizeof(to.in6)) <
        0) {
        errnum = errno;
        if (errnum == EINPROGRESS) {
            result = wait_for_fd(&wait_limits, conn->fd, POLLOUT, error);
            (void)getsockopt(conn->fd, SOL_SOCKET, SO_ERROR, &errnum, &errnum_bytes);
        }
    }
    if (result == 0 && errnum != 0)
        result = error_set(error, ERROR_UNAVAILABLE, "%s", strerror(errnum));
    if (result == 0)
        return 0;
    close(conn->fd);
    conn->fd = -1;
    return error->code == ERROR_TIMEOUT ? error_set(error, ERROR_TIMEOUT, "connection timed out")
                                        : -1;
}

int http_resolve(const struct http_url *url, const atomic_bool *cancelled,
                 struct address *ret_address, struct error *error)
{
    const struct wait_limits wait_limits = {.idle_timeout_ms = HTTP_IDLE_TIMEOUT_MS,
                                            .cancelled = cancelled};
    struct address addresses[LOOKUP_ADDRESSES_MAX];
    size_t count = 0, i = 0;
    if (lookup(url->host, &wait_limits, addresses, &count, error) < 0)
        return -1;
    while (i < count && !address_is_ipv4(&addresses[i]))
        i++;
    *ret_address = addresses[i < count ? i : 0];
    ret_address->port = url->port;
    return 0;
}

static int check_scope(const struct address *address, unsigned int scopes, struct error *error)
{
    char text[ADDRESS_TEXT_BYTES_MAX];
    if (address_is_allowed(address, scopes))
        return 0;
    return error_set(error, ERROR_DENIED,
                     "connecting to %s is not allowed: it is a loopback or link-local address",
                     address_format(address, text));
}

static int connect_any(const struct http_request *request, struct conn *conn, struct error *error)
{
    struct address addresses[LOOKUP_ADDRESSES_MAX];
    struct error last = ERROR_INIT;
    size_t count = 1;
    uint16_t port = request->address != NULL ? request->address->port : request->url->port;
    if (request->address != NULL)
        addresses[0] = *request->address;
    else if (lookup(request->url->host, &conn->wait_limits, addresses, &count, error) < 0)
        return -1;
    for (size_t i = 0; i < count; i++) {
        char text[ADDRESS_TEXT_BYTES_MAX];
        addresses[i].port = port;
        if (check_scope(&addresses[i], request->scopes, &last) < 0 ||
            (request->check_address != NULL &&
             request->check_address(request->context, &addresses[i], &last) < 0))
            continue;
        if (dial(conn, &addresses[i], port, &last) == 0) {
            conn->scope = address_scope_of(&addresses[i]);
            return 0;
        }
        error_prefix(&last, "%s", address_format(&addresses[i], text));
        if (conn->wait_limits.cancelled != NULL && atomic_load(conn->wait_limits.cancelled))
            break;
    }
    *error = last;
    return -1;
}

/* ---- Proxies */

static const char *environment(const char *name)
{
    return getenv(name);
}

/* Asks the proxy for a tunnel (RFC 9110 9.3.6). Reads single bytes, to leave the tunnel's own. */
static int open_tunnel(struct conn *conn, const struct http_url *url, const struct proxy *proxy,
                       struct error *error)
{
    char target[HTTP_AUTHORITY_BYTES_MAX];
    buf_auto_t head = BUF_INIT;
    struct http1_response response = {.status = 0};
    TEXT_FORMAT(target, strchr(url->host, ':') != NULL ? "[%s]:%u" : "%s:%u", url->host, url->port);
    http1_request_begin(&head, "CONNECT", target, "%s", target);
    buf_append_text(&head, proxy->authorization);
    http1_request_end(&head, HTTP1_BODY_NONE, 0);
    int result = conn_write(conn, head.data, head.size_bytes, error);
    while (result == 0 && !response.head_complete) {
        uint8_t byte = 0;
        ssize_t size = conn_read(conn, &byte, 1, error);
        if (size == 0)
            error_set(error, ERROR_UNAVAILABLE, "the connection was closed");
        result = size > 0 ? http1_response_feed(&response, (struct bytes){&byte, 1}, error) : -1;
    }
    if (result == 0 && response.status / 100 != 2)
        result = error_set(error, ERROR_UNAVAILABLE, "CONNECT failed with HTTP status %d%s",
                           response.status,
                           response.status == 407 ? "; check the user and password in HTTPS_PROXY"
                                                  : "; to bypass the proxy, set NO_PROXY");
    http1_response_fini(&response);
    return result;
}

static int connect_proxy(const struct http_request *request, const struct proxy *proxy,
                         struct conn *conn, struct error *error)
{
    const struct http_request to_proxy = {.url = &proxy->url, .scopes = ADDRESS_SCOPES_ALL};
    char authority[HTTP_AUTHORITY_BYTES_MAX];
    struct error ignored = ERROR_INIT;
    struct address literal;
    if (address_parse(request->url->host, request->url->port, &literal, &ignored) == 0 &&
        check_scope(&literal, request->scopes, error) < 0)
        return -1;
    if (connect_any(&to_proxy, conn, error) < 0 ||
        (request->url->tls && open_tunnel(conn, request->url, proxy, error) < 0))
        return error_prefix(error, "proxy %s", http_url_authority(&proxy->url, authority));
    /* A proxy on this host must not entitle the server to redirect to this host. */
    conn->scope = ADDRESS_SCOPE_GLOBAL;
    conn->is_forwarded = !request->url->tls;
    if (conn->is_forwarded)
        memcpy(conn->proxy_authorization, proxy->authorization, sizeof(proxy->authorization));
    return 0;
}

static int connect_server(const struct http_request *request, struct conn *conn,
                          struct error *error)
{
    struct proxy proxy = {.is_used = false};
    if (request->address == NULL && proxy_choose(request->url, environment, &proxy, error) < 0)
        return -1;
    return proxy.is_used ? connect_proxy(request, &proxy, conn, error)
                         : connect_any(request, conn, error);
}

/* ---- TLS */

/* Waits until an SSL call can be retried. Returns -1 if the call has failed. */
static int tls_wait(struct conn *conn, int result, struct error *error)
{
    int kind = SSL_get_error(conn->ssl, result);
    if (kind == SSL_ERROR_WANT_READ)
        return wait_for_fd(&conn->wait_limits, conn->fd, POLLIN, error);
    if (kind == SSL_ERROR_WANT_WRITE)
        return wait_for_fd(&conn->wait_limits, conn->fd, POLLOUT, error);
    long verdict = SSL_get_verify_result(conn->ssl);
    const char *text = ERR_reason_error_string(ERR_peek_error());
    if (verdict != X509_V_OK)
        error_set(error, ERROR_DENIED, "the server's certificate is not trusted: %s",
                  X509_verify_cert_error_string(verdict));
    else
        error_set(error, ERROR_UNAVAILABLE, "TLS: %s",
                  text != NULL ? text : "the connection was closed");
    ERR_clear_error();
    return -1;
}

static int set_name(struct conn *conn, const char *host)
{
    struct address ignored_address;
    struct error ignored = ERROR_INIT;
    if (address_parse(host, 0, &ignored_address, &ignored) == 0)
        return X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(conn->ssl), host);
    /* Same as SSL_set_tlsext_host_name(), but avoids the macro's cast that drops const. OpenSSL
     * copies the name. */
    return SSL_ctrl(conn->ssl, SSL_CTRL_SET_TLSEXT_HOSTNAME, TLSEXT_NAMETYPE_host_name,
                    (void *)(uintptr_t)host) == 1 &&
           SSL_set1_host(conn->ssl, host) == 1;
}

static int start_tls(const struct http_request *request, struct conn *conn, struct error *error)
{
    ASSERT(request->tls != NULL);
    if (request->tls->verifies && !request->tls->has_roots)
        return error_set(error, ERROR_DENIED,
                         "cannot verify the certificate: SSL_CERT_FILE contains no CA roots");
    conn->ssl = SSL_new(request->tls->context);
    ASSERT(conn->ssl != NULL && SSL_set_fd(conn->ssl, conn->fd) == 1);
    const char *name = request->tls_name != NULL ? request->tls_name : request->url->host;
    if (set_name(conn, name) != 1)
        return error_set(error, ERROR_INVALID,
                         "cannot set up TLS verification for the host name \"%s\"", name);
    int result = 0;
    while ((result = SSL_connect(conn->ssl)) != 1)
        if (tls_wait(conn, result, error) < 0)
            return -1;
    return 0;
}

/* ---- Connections */

int conn_open(const struct http_request *request, struct conn *ret_conn, struct error *error)
{
    struct conn conn = {
        .fd = -1,
        .wait_limits = {.idle_timeout_ms = request->idle_timeout_ms != 0 ? request->idle_timeout_ms
                                                                         : HTTP_IDLE_TIMEOUT_MS,
                        .cancelled = request->cancelled},
        .bytes_per_ms_min = request->bytes_per_ms_min,
        .opened_ms = monotonic_ms(),
    };
    const int yes = 1;
    if (request->connected_fd > 0) {
        conn.fd = request->connected_fd;
        *ret_conn = conn;
        return 0;
    }
    if (connect_server(request, &conn, error) < 0) {
        conn_close(&conn);
        return -1;
    }
    (void)setsockopt(conn.fd, IPPROTO_TCP, TCP_NODELAY, &yes, sizeof(yes));
    if (request->url->tls && start_tls(request, &conn, error) < 0) {
        conn_close(&conn);
        return -1;
    }
    *ret_conn = conn;
    return 0;
}

static ssize_t write_some(struct conn *conn, const uint8_t *data, size_t size_bytes,
                          struct error *error)
{
    if (conn->ssl != NULL) {
        int size = SSL_write(conn->ssl, data, size_bytes > 1 << 20 ? 1 << 20 : (int)size_bytes);
        return size > 0 ? size : tls_wait(conn, size, error);
    }
    ssize_t size = send(conn->fd, data, size_bytes, MSG_NOSIGNAL);
    if (size >= 0)
        return size;
    if (errno == EAGAIN || errno == EINTR)
        return wait_for_fd(&conn->wait_limits, conn->fd, POLLOUT, error);
    return error_set(error, ERROR_UNAVAILABLE, "connection lost: %s", strerror(errno));
}

int conn_write(struct conn *conn, const void *data, size_t size_bytes, struct error *error)
{
    const uint8_t *next = data;
    while (size_bytes > 0) {
        ssize_t size = write_some(conn, next, size_bytes, error);
        if (size < 0 || note_progress(conn, (size_t)size, error) < 0)
            return -1;
        next += size;
        size_bytes -= (size_t)size;
    }
    return 0;
}

/* SSL_read() returns one record of at most 16 KiB. Adds those that have arrived, and leaves an
 * error to the next read. */
static ssize_t add_records(SSL *ssl, uint8_t *data, size_t have_bytes, size_t size_bytes)
{
    size_t read_bytes = 0;
    while (have_bytes < size_bytes &&
           SSL_read_ex(ssl, data + have_bytes, size_bytes - have_bytes, &read_bytes) == 1)
        have_bytes += read_bytes;
    ERR_clear_error();
    return (ssize_t)have_bytes;
}

static ssize_t read_some(struct conn *conn, void *data, size_t size_bytes, struct error *error)
{
    while (true) {
        if (conn->ssl != NULL) {
            int size = SSL_read(conn->ssl, data, (int)size_bytes);
            if (size > 0)
                return add_records(conn->ssl, data, (size_t)size, size_bytes);
            int kind = SSL_get_error(conn->ssl, size);
            if (kind == SSL_ERROR_ZERO_RETURN)
                return 0;
            if (tls_wait(conn, size, error) < 0)
                return -1;
            continue;
        }
        ssize_t size = recv(conn->fd, data, size_bytes, 0);
        if (size >= 0)
            return size;
        if (errno != EAGAIN && errno != EINTR)
            return error_set(error, ERROR_UNAVAILABLE, "connection lost: %s", strerror(errno));
        if (wait_for_fd(&conn->wait_limits, conn->fd, POLLIN, error) < 0)
            return -1;
    }
}

ssize_t conn_read(struct conn *conn, void *data, size_t size_bytes, struct error *error)
{
    ssize_t size = read_some(conn, data, size_bytes, error);
    return size > 0 && note_progress(conn, (size_t)size, error) < 0 ? -1 : size;
}

void conn_close(struct conn *conn)
{
    SSL_free(conn->ssl);
    fd_close(conn->fd);
    *conn = (struct conn){.fd = -1};
}
