/* Resolves host names with c-ares, whose sockets and timers run on the libuv loop. */
#include "transport/resolve.h"

#include <ares.h>
#include <netinet/in.h>
#include <string.h>

#include "base/assert.h"
#include "base/memory.h"
#include "base/text.h"
#include "os/sockaddr.h"
#include "resolver/channel.h"
#include "resolver/sockets.h"

#define TICK_MS        100
#define HOST_BYTES_MAX 254 /* Maximum host name length (RFC 1035 2.3.4), plus the NUL. */

/* Freed when its timer has closed. */
struct net_resolve {
    net_resolve_callback callback; /* NULL once called or canceled. */
    void *context;
    char host[HOST_BYTES_MAX];
    uint16_t port;
    struct resolver resolver;
    bool has_channel;
    bool finished; /* The result below is set, and the timer will deliver it. */
    struct address addresses[NET_RESOLVE_ADDRESSES_MAX];
    size_t addresses_count;
    struct error error;
    uv_timer_t timer;
};

static void on_timer_closed(uv_handle_t *handle)
{
    mem_free(handle->data);
}

static void end(struct net_resolve *resolve)
{
    if (resolve->has_channel) {
        resolve->has_channel = false;
        /* This closes its sockets, which removes the watches. */
        ares_destroy(resolve->resolver.channel);
    }
    uv_close((uv_handle_t *)&resolve->timer, on_timer_closed);
}

static void on_deliver(uv_timer_t *timer)
{
    struct net_resolve *resolve = timer->data;
    net_resolve_callback callback = resolve->callback;
    resolve->callback = NULL;
    bool failed = resolve->error.code != ERROR_NONE;
    callback(resolve->context, failed ? NULL : resolve->addresses,
             failed ? 0 : resolve->addresses_count, failed ? &resolve->error : NULL);
    end(resolve);
}

static void finish(struct net_resolve *resolve)
{
    resolve->finished = true;
    uv_timer_start(&resolve->timer, on_deliver, 0, 0);
}

/* ---- c-ares integration */

/* Lets c-ares process its timeouts and retries. */
static void on_tick(uv_timer_t *timer)
{
    struct net_resolve *resolve = timer->data;
    ares_process_fd(resolve->resolver.channel, ARES_SOCKET_BAD, ARES_SOCKET_BAD);
}

static void take_family(struct net_resolve *resolve, const struct ares_addrinfo *result, int family)
{
    for (const struct ares_addrinfo_node *node = result->nodes; node != NULL;
         node = node->ai_next) {
        if (node->ai_family != family || resolve->addresses_count == NET_RESOLVE_ADDRESSES_MAX)
            continue;
        struct address address = sockaddr_to_address(node->ai_addr);
        address.port = resolve->port;
        resolve->addresses[resolve->addresses_count++] = address;
    }
}

static void on_answer(void *context, int status, int timeouts, struct ares_addrinfo *result)
{
    struct net_resolve *resolve = context;
    if (resolve->finished || status == ARES_EDESTRUCTION || status == ARES_ECANCELLED) {
        if (result != NULL)
            ares_freeaddrinfo(result);
        return;
    }
    if (status == ARES_SUCCESS) {
        take_family(resolve, result, AF_INET);
        take_family(resolve, result, AF_INET6);
    }
    if (result != NULL)
        ares_freeaddrinfo(result);
    if (resolve->addresses_count == 0 &&
        (status == ARES_ENOTFOUND || status == ARES_ENODATA || status == ARES_SUCCESS))
        error_set(&resolve->error, ERROR_NOT_FOUND, "host '%s' not found", resolve->host);
    else if (resolve->addresses_count == 0)
        error_set(&resolve->error, status == ARES_ETIMEOUT ? ERROR_TIMEOUT : ERROR_UNAVAILABLE,
                  "cannot resolve '%s': %s", resolve->host, ares_strerror(status));
    finish(resolve);
}

static void start_query(struct net_resolve *resolve)
{
    struct ares_options options = {.sock_state_cb = resolver_on_socket_state,
                                   .sock_state_cb_data = &resolve->resolver,
                                   .timeout = NET_RESOLVE_TIMEOUT_MS / 5,
                                   .tries = 3};
    int status = ares_library_init(ARES_LIB_INIT_ALL);
    if (status == ARES_SUCCESS)
        status =
            resolver_open_channel(&resolve->resolver.channel, options,
                                  ARES_OPT_SOCK_STATE_CB | ARES_OPT_TIMEOUTMS | ARES_OPT_TRIES);
    if (status != ARES_SUCCESS) {
        error_set(&resolve->error, ERROR_UNAVAILABLE, "cannot resolve '%s': %s", resolve->host,
                  ares_strerror(status));
        finish(resolve);
        return;
    }
    resolve->has_channel = true;
    struct ares_addrinfo_hints hints = {.ai_family = AF_UNSPEC, .ai_flags = ARES_AI_NOSORT};
    uv_timer_start(&resolve->timer, on_tick, TICK_MS, TICK_MS);
    ares_getaddrinfo(resolve->resolver.channel, resolve->host, NULL, &hints, on_answer, resolve);
}

/* ---- Parsing */

/* Splits "host" or "host:port". Numeric addresses have already been handled. */
static int parse_host(struct net_resolve *resolve, const char *text, uint16_t port_default,
                      struct error *error)
{
    const char *colon = strrchr(text, ':');
    size_t host_bytes = colon == NULL ? strlen(text) : (size_t)(colon - text);
    resolve->port = port_default;
    if (colon != NULL) {
        struct address probe;
        char numeric[32];
        /* Use `address_parse` to validate the port. */
        TEXT_FORMAT(numeric, "0.0.0.0:%.8s", colon + 1);
        if (strlen(colon + 1) > 5 || address_parse(numeric, 0, &probe, error) != 0)
            return error_set(error, ERROR_INVALID,
                             "invalid address '%.100s': expected HOST or HOST:PORT", text);
        resolve->port = probe.port;
    }
    bool plausible = host_bytes > 0 && host_bytes < sizeof(resolve->host);
    for (size_t i = 0; i < host_bytes && plausible; i++) {
        char c = text[i];
        plausible = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
                    c == '-' || c == '.' || c == '_';
    }
    if (!plausible)
        return error_set(error, ERROR_INVALID,
                         "invalid address '%.100s': expected HOST or HOST:PORT", text);
    memcpy(resolve->host, text, host_bytes);
    return 0;
}

int net_resolve_check(const char *text, struct error *error)
{
    struct net_resolve resolve;
    return address_parse(text, 1, &resolve.addresses[0], &ERROR_INIT) == 0
               ? 0
               : parse_host(&resolve, text, 1, error);
}

struct net_resolve *net_resolve(uv_loop_t *loop, const char *text, uint16_t port_default,
                                net_resolve_callback callback, void *context)
{
    struct net_resolve *resolve = MEM_NEW(struct net_resolve);
    struct error ignored = ERROR_INIT;
    resolve->resolver.loop = loop;
    resolve->callback = callback;
    resolve->context = context;
    int failed = uv_timer_init(loop, &resolve->timer);
    ASSERT(failed == 0);
    resolve->timer.data = resolve;
    if (address_parse(text, port_default, &resolve->addresses[0], &ignored) == 0) {
        resolve->addresses_count = 1;
        finish(resolve);
    } else if (parse_host(resolve, text, port_default, &resolve->error) != 0) {
        finish(resolve);
    } else {
        start_query(resolve);
    }
    return resolve;
}

void net_resolve_cancel(struct net_resolve *resolve)
{
    if (resolve->callback == NULL)
        return; /* The lookup's own callback is canceling it. */
    resolve->callback = NULL;
    end(resolve);
}
