/* Internal declarations of the HTTP client: name resolution (lookup.c), TLS trust (tls.c),
 * connections (connection.c) and requests (client.c). */
#ifndef SHOAL_HTTP_CONNECTION_H
#define SHOAL_HTTP_CONNECTION_H

#include <openssl/ssl.h>
#include <sys/types.h>

#include "http/client.h"
#include "src/node/http/proxy.h"

#define LOOKUP_ADDRESSES_MAX 16

struct http_tls {
    SSL_CTX *context;
    bool verifies, has_roots;
};

/* The idle timeout and cancellation flag of a blocking call. */
struct wait_limits {
    uint32_t idle_timeout_ms;
    const atomic_bool *cancelled; /* May be NULL. */
};

/* Resolves a host through /etc/hosts and then DNS. The addresses have no port. */
int lookup(const char *host, const struct wait_limits *wait_limits,
           struct address addresses[static LOOKUP_ADDRESSES_MAX], size_t *ret_count,
           struct error *error);

/* A connection to a server. Invariant: `fd` is open and nonblocking, and `ssl` is set for TLS. */
struct conn {
    int fd;
    SSL *ssl;
    struct wait_limits wait_limits;
    enum address_scope scope;
    /* Plain HTTP through a proxy, which needs the whole URL in the request line and this header. */
    bool is_forwarded;
    char proxy_authorization[PROXY_AUTHORIZATION_BYTES_MAX];
    uint32_t bytes_per_ms_min; /* 0 for no minimum. */
    uint64_t opened_ms, transferred_bytes;
};

int conn_open(const struct http_request *request, struct conn *ret_conn, struct error *error);
int conn_write(struct conn *conn, const void *data, size_t size_bytes, struct error *error);
/* Returns the number of bytes read, 0 at EOF, or -1 on error. */
ssize_t conn_read(struct conn *conn, void *data, size_t size_bytes, struct error *error);
void conn_close(struct conn *conn);

#endif
