#include "resolver/sockets.h"

#include "base/memory.h"

/* A c-ares socket that the event loop polls. */
struct resolver_watch {
    LIST_ENTRY(resolver_watch) entry;
    struct resolver *resolver;
    ares_socket_t fd;
    uv_poll_t poll;
};

static void on_poll(uv_poll_t *poll, int status, int events)
{
    const struct resolver_watch *watch = poll->data;
    bool readable = status < 0 || (events & UV_READABLE) != 0;
    bool writable = status < 0 || (events & UV_WRITABLE) != 0;
    ares_process_fd(watch->resolver->channel, readable ? watch->fd : ARES_SOCKET_BAD,
                    writable ? watch->fd : ARES_SOCKET_BAD);
}

static void on_watch_closed(uv_handle_t *handle)
{
    mem_free(handle->data);
}

static struct resolver_watch *find_watch(struct resolver *resolver, ares_socket_t fd)
{
    struct resolver_watch *watch;
    LIST_FOREACH (watch, &resolver->watches, entry)
        if (watch->fd == fd)
            return watch;
    return NULL;
}

void resolver_on_socket_state(void *context, ares_socket_t fd, int readable, int writable)
{
    struct resolver *resolver = context;
    struct resolver_watch *watch = find_watch(resolver, fd);
    if (!readable && !writable) { /* The socket is about to be closed. */
        if (watch == NULL)
            return;
        LIST_REMOVE(watch, entry);
        uv_close((uv_handle_t *)&watch->poll, on_watch_closed);
        return;
    }
    if (watch == NULL) {
        watch = MEM_NEW(struct resolver_watch);
        watch->resolver = resolver;
        watch->fd = fd;
        if (uv_poll_init(resolver->loop, &watch->poll, fd) < 0) {
            mem_free(watch); /* Without a watch, the query will time out. */
            return;
        }
        watch->poll.data = watch;
        LIST_INSERT_HEAD(&resolver->watches, watch, entry);
    }
    (void)uv_poll_start(&watch->poll, (readable ? UV_READABLE : 0) | (writable ? UV_WRITABLE : 0),
                        on_poll);
}
