/* TLS connections to webhooks and extension API servers. */
#ifndef SHOAL_API_HOST_HTTPS_H
#define SHOAL_API_HOST_HTTPS_H

#include "api/host/exec.h"

/* The common name in the client certificate of the front proxy. */
#define API_FRONT_PROXY_NAME "front-proxy-client"

struct api_https_target {
    const char *authority; /* "HOST" or "HOST:PORT". The certificate must be valid for HOST. */
    /* For a Service, the "HOST:PORT" to connect to instead; otherwise "". Its owner chose it, so it
     * must not resolve to an address that pods cannot reach, such as the loopback interface. */
    const char *endpoint;
    const char *ca_pem; /* The trusted roots; "" for those of the host. */
    bool skips_verification;
    bool as_front_proxy; /* Presents the front proxy's client certificate. */
};

struct api_host_https {
    /* Starts to connect. Data may be written at once. The callbacks run from the event loop, never
     * from inside these functions. There is no overall timeout. A stream ends
     * instead of sending data to a server that `api_check_server` rejects. */
    int (*open)(void *context, const struct api_https_target *target,
                const struct api_dial_callbacks *callbacks, void **ret_stream, struct error *error);
    void (*write)(void *context, void *stream, struct bytes data);
    size_t (*queued_bytes)(void *context, void *stream);
    void (*pause)(void *context, void *stream, bool paused); /* Suspends `on_data`. */
    void (*close)(void *context, void *stream);              /* No callbacks follow. */
    /* Appends the CA certificate of the front proxy as PEM. Returns false if there is none yet. */
    bool (*front_proxy_authority)(void *context, struct buf *pem);
};

#endif
