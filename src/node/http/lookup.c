/* Blocking name resolution with c-ares, because libc's resolver cannot be linked statically. */
#include <ares.h>
#include <netinet/in.h>
#include <poll.h>

#include "os/sockaddr.h"
#include "resolver/channel.h"
#include "src/node/http/connection.h"

#define LOOKUP_MS_MAX 10000
#define LOOKUP_TRY_MS 2000

struct answer {
    bool done;
    int status;
    struct address *addresses;
    size_t count;
};

static void take_family(struct answer *answer, const struct ares_addrinfo *result, int family)
{
    for (const struct ares_addrinfo_node *node = result->nodes; node != NULL; node = node->ai_next)
        if (node->ai_family == family && answer->count < LOOKUP_ADDRESSES_MAX)
            answer->addresses[answer->count++] = sockaddr_to_address(node->ai_addr);
}

static void on_answer(void *context, int status, int timeouts, struct ares_addrinfo *result)
{
    struct answer *answer = context;
    answer->done = true;
    answer->status = status;
    if (result == NULL)
        return;
    take_family(answer, result, AF_INET);
    take_family(answer, result, AF_INET6);
    ares_freeaddrinfo(result);
}

/* Waits up to HTTP_CANCEL_MS for the c-ares sockets, and processes them. */
static void poll_once(ares_channel channel)
{
    ares_socket_t sockets[ARES_GETSOCK_MAXNUM];
    struct pollfd polled[ARES_GETSOCK_MAXNUM];
    int mask = ares_getsock(channel, sockets, ARES_GETSOCK_MAXNUM);
    nfds_t count = 0;
    for (int i = 0; i < ARES_GETSOCK_MAXNUM; i++) {
        int events = (ARES_GETSOCK_READABLE(mask, i) ? POLLIN : 0) |
                     (ARES_GETSOCK_WRITABLE(mask, i) ? POLLOUT : 0);
        if (events != 0)
            polled[count++] = (struct pollfd){.fd = sockets[i], .events = (short)events};
    }
    (void)poll(polled, count, HTTP_CANCEL_MS);
    /* Lets c-ares handle retries and timeouts. */
    ares_process_fd(channel, ARES_SOCKET_BAD, ARES_SOCKET_BAD);
    for (nfds_t i = 0; i < count; i++)
        if (polled[i].revents != 0)
            ares_process_fd(channel,
                            (polled[i].revents & ~POLLOUT) != 0 ? polled[i].fd : ARES_SOCKET_BAD,
                            (polled[i].revents & POLLOUT) != 0 ? polled[i].fd : ARES_SOCKET_BAD);
}

static int run_query(ares_channel channel, const char *host, const struct wait_limits *wait_limits,
                     struct answer *answer, struct error *error)
{
    struct ares_addrinfo_hints hints = {.ai_family = AF_UNSPEC, .ai_flags = ARES_AI_NOSORT};
    ares_getaddrinfo(channel, host, NULL, &hints, on_answer, answer);
    for (int turns = 0; !answer->done; turns++) {
        if (wait_limits->cancelled != NULL && atomic_load(wait_limits->cancelled))
            return error_set(error, ERROR_DENIED, "canceled");
        if (turns > LOOKUP_MS_MAX / HTTP_CANCEL_MS)
            return error_set(error, ERROR_TIMEOUT, "DNS lookup of \"%s\" timed out", host);
        poll_once(channel);
    }
    if (answer->count > 0)
        return 0;
    if (answer->status == ARES_ENOTFOUND || answer->status == ARES_ENODATA ||
        answer->status == ARES_SUCCESS)
        return error_set(error, ERROR_NOT_FOUND, "host \"%s\" not found", host);
    return error_set(error, answer->status == ARES_ETIMEOUT ? ERROR_TIMEOUT : ERROR_UNAVAILABLE,
                     "cannot resolve \"%s\": %s", host, ares_strerror(answer->status));
}

int lookup(const char *host, const struct wait_limits *wait_limits,
           struct address addresses[static LOOKUP_ADDRESSES_MAX], size_t *ret_count,
           struct error *error)
{
    struct answer answer = {.addresses = addresses};
    struct error ignored = ERROR_INIT;
    ares_channel channel;
    struct ares_options options = {.timeout = LOOKUP_TRY_MS, .tries = 3};
    if (address_parse(host, 0, &addresses[0], &ignored) == 0) {
        *ret_count = 1;
        return 0;
    }
    int status = resolver_open_channel(&channel, options, ARES_OPT_TIMEOUTMS | ARES_OPT_TRIES);
    if (status != ARES_SUCCESS)
        return error_set(error, ERROR_UNAVAILABLE, "cannot resolve \"%s\": %s", host,
                         ares_strerror(status));
    int result = run_query(channel, host, wait_limits, &answer, error);
    ares_destroy(channel); /* This calls `on_answer` if the query is still pending. */
    if (result == 0)
        *ret_count = answer.count;
    return result;
}
