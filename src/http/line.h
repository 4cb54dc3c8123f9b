/* Shared by lookup.c (name resolution), tls.c (trust), line.c (TCP and TLS connections) and
 * client.c (requests). */
#ifndef SHOAL_HTTP_LINE_H
#define SHOAL_HTTP_LINE_H

#include <openssl/ssl.h>
#include <sys/types.h>

#include "http/client.h"

#define LOOKUP_ADDRESSES_MAX 16

struct http_tls {
    SSL_CTX *context;
    bool verifies, has_roots;
};

/* The idle timeout and cancellation flag of a blocking call. */
struct patience {
    uint32_t silence_ms_max;
    const atomic_bool *cancelled; /* May be NULL. */
};

/* Resolves a host through /etc/hosts and then DNS. The addresses have no port. */
int lookup(const char *host, const struct patience *patience,
           struct address addresses[static LOOKUP_ADDRESSES_MAX], size_t *ret_count,
           struct error *error);

/* Polls `fd` for `events`. Fails with ERROR_TIMEOUT, ERROR_IO, or ERROR_DENIED if canceled. */
int patience_wait(const struct patience *patience, int fd, short events, struct error *error);

/* A connection to a server. Invariant: `fd` is open and nonblocking, and `ssl` is set for TLS. */
struct line {
    int fd;
    SSL *ssl;
    struct patience patience;
    struct address address;
};

int line_open(const struct http_request *request, struct line *ret_line, struct error *error);
int line_write(struct line *line, const void *data, size_t size_bytes, struct error *error);
/* Returns the number of bytes read, 0 at EOF, or -1 on error. */
ssize_t line_read(struct line *line, void *data, size_t size_bytes, struct error *error);
void line_close(struct line *line);

#endif
