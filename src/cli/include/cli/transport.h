/* The client's network interface: a byte stream to an agent's API. The cmd module implements it for
 * the local socket and HTTPS; tests implement it in memory. */
#ifndef SHOAL_CLI_TRANSPORT_H
#define SHOAL_CLI_TRANSPORT_H

#include <uv.h>

#include "base/buf.h"
#include "base/error.h"

#define CLI_SERVER_URLS_MAX 8

/* The agent's address as the user or a kubeconfig gave it. */
struct cli_server {
    const char *address; /* "unix:PATH", or the first of `urls`. */
    /* The remaining members come from a kubeconfig. Each pointer may be NULL. */
    const char *urls[CLI_SERVER_URLS_MAX]; /* Nodes of one cluster, in order of preference. */
    size_t urls_count;
    const char *token;    /* The bearer token. */
    const char *ca_pem;   /* Trusted instead of the host's roots. */
    const char *tls_name; /* Verified instead of the URL's host. */
    bool skip_verify;
};

/* Called from the event loop, never from inside a `cli_transport` function. Every callback except
 * `on_closed` may call close(). */
struct cli_stream_callbacks {
    void *context;
    void (*on_data)(void *context, struct bytes data);
    /* The write queue has drained. */
    void (*on_writable)(void *context);
    /* The final callback; do not call close() afterward. `error` is NULL after a clean shutdown. */
    void (*on_closed)(void *context, const struct error *error);
};

struct cli_transport {
    void *context;
    /* Opens a stream, which accepts writes immediately. A connection failure is reported here or
     * through `on_closed`, with a message that suggests a fix. */
    int (*open)(void *context, const struct cli_stream_callbacks *callbacks, void **ret_stream,
                struct error *error);
    /* Copies `data`. Errors are reported through `on_closed`. */
    void (*write)(void *stream, struct bytes data);
    /* If this returns false, wait for `on_writable` before writing more. */
    bool (*is_writable)(void *stream);
    /* Suspends `on_data`, except for data already read. NULL if the transport cannot pause. */
    void (*pause)(void *stream, bool paused);
    /* Makes new streams start with the next node. Returns false if there is only one. NULL if the
     * transport has no choice of nodes. */
    bool (*fail_over)(void *context);
    /* Closes the stream. No callbacks follow. */
    void (*close)(void *stream);
    /* Frees the transport. Close all streams first, and run the event loop to completion
     * afterward. */
    void (*fini)(void *context);
};

/* Creates the transport for a server without connecting. */
typedef int (*cli_transport_factory)(uv_loop_t *loop, const struct cli_server *server,
                                     struct cli_transport *ret_transport, struct error *error);

#endif
