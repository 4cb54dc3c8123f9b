/* HTTPS requests from the API to servers that users register: webhooks and extension API servers
 * (docs/adr/0112). Nothing here blocks. Connections are reused, and redirects are not followed.
 * The server is not trusted: the caller must validate the body of its response. */
#ifndef SHOAL_API_CALLS_CALL_H
#define SHOAL_API_CALLS_CALL_H

#include "src/api/api_internal.h"

/* Limits on calls in progress. Further calls wait, and their timeout runs meanwhile. A server that
 * hangs can occupy only a quarter of the total. */
#define CALLS_ACTIVE_MAX            256
#define CALLS_ACTIVE_PER_SERVER_MAX 64
/* Limit on all calls, including those that wait. Further calls are throttled. */
#define CALLS_MAX 2048
/* Limit on the total size of their requests. A review of the largest object has about 4 MiB. */
#define CALLS_BYTES_MAX ((size_t)128 << 20)

struct call_server {
    /* A WebhookClientConfig, or the spec of an APIService: `url` or `service` (`namespace`, `name`,
     * `port`, `path`), `caBundle` and `insecureSkipTLSVerify`. Without a bundle, the host's roots
     * are trusted. */
    const json_t *config;
    /* Presents the front proxy's client certificate, which lets the request name any user. Never
     * set it for a webhook. */
    bool as_front_proxy;
};

/* call_start() copies everything. */
struct call_request {
    struct call_server server;
    /* Appended to the path in the config, such as "?timeout=10s". It must be escaped already. May
     * be NULL. */
    const char *suffix;
    const char *headers;       /* More CRLF-terminated lines, or NULL. Accept defaults to JSON. */
    struct bytes body;         /* JSON to POST. If it is empty, the request is a GET. */
    uint32_t timeout_ms;       /* For the whole call. */
    size_t response_bytes_max; /* For the body; 0 selects API_BODY_BYTES_MAX. */
    uint64_t tenant;           /* Whose share the call uses (base/share.h); 0 for none. */
};

/* Valid during the callback. */
struct call_result {
    /* NULL if there is a response, whatever its status. The message is worded like that of Go's
     * client: `Post "https://a.b.svc:443/c?timeout=1s": context deadline exceeded`. The code is
     * ERROR_TIMEOUT, ERROR_LIMIT, ERROR_CORRUPT (invalid HTTP), ERROR_DENIED (certificate or
     * address), ERROR_NOT_FOUND (Service or host), ERROR_INVALID (config) or ERROR_UNAVAILABLE. */
    const struct error *error;
    bool is_throttled; /* The error is a limit of this node, and says nothing about the server. */
    unsigned status;
    const char *location; /* The Location header, or NULL. */
    struct bytes body;
};

struct call;
typedef void (*call_done)(void *user, const struct call_result *result);

/* Starts a call, and never returns NULL. Unless the call is canceled, `done` runs exactly once,
 * from a later api_tick(), and the handle is invalid from then on. `done` may start and cancel
 * other calls. A request is sent again if a reused connection closes before it responds. */
struct call *call_start(struct api *api, const struct call_request *request, call_done done,
                        void *user);
/* Frees a call whose `done` has not run; it never will. Accepts NULL. */
void call_cancel(struct call *call);

struct calls *calls_new(void);
/* Cancels the remaining calls. Their owners must not use the handles afterward. */
void calls_free(struct api *api);
boot_ms_t calls_deadline(const struct api *api);
void calls_tick(struct api *api);

#endif
