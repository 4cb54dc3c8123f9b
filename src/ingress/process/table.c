#include "src/ingress/process/table.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include <sys/socket.h>

#include "base/assert.h"
#include "base/memory.h"
#include "base/tree.h"

#define READ_BYTES ((size_t)256 << 10)
/* Reports are dropped while the agent leaves this much unread. */
#define UNREAD_BYTES_MAX ((size_t)1 << 20)

/* Records that an entry exists, and in which full table it was last seen. The handler stores its
 * value. */
struct entry {
    RB_ENTRY(entry) node;
    uint32_t round;
    uint16_t key_bytes;
    uint8_t kind;
    uint8_t key[];
};

static int compare(const struct entry *a, const struct entry *b)
{
    if (a->kind != b->kind)
        return a->kind < b->kind ? -1 : 1;
    if (a->key_bytes != b->key_bytes)
        return a->key_bytes < b->key_bytes ? -1 : 1;
    return memcmp(a->key, b->key, a->key_bytes);
}

RB_HEAD(entries, entry);
TREE_GENERATE(entries, entry, node, compare)

struct table {
    uv_loop_t *loop;
    struct table_handlers handlers;
    uv_pipe_t listener;
    uv_pipe_t *agent; /* NULL if none is connected. */
    struct buf input;
    struct entries entries;
    uint32_t round;
    /* A full table has arrived, and the `full_table` handler has not been called yet. */
    bool is_complete;
    char *read_bytes;
};

static struct entry *entry_new(const struct ingress_frame *frame)
{
    struct entry *entry = mem_alloc(1, sizeof(*entry) + frame->key.size_bytes);
    entry->kind = (uint8_t)frame->kind;
    entry->key_bytes = (uint16_t)frame->key.size_bytes;
    memcpy(entry->key, frame->key.data, frame->key.size_bytes);
    return entry;
}

static bool set(struct table *table, const struct ingress_frame *frame)
{
    struct entry *entry = entry_new(frame);
    struct entry *old = RB_INSERT(entries, &table->entries, entry);
    if (old != NULL) {
        mem_free(entry);
        entry = old;
    }
    entry->round = table->round;
    if (frame->value.size_bytes == 0) {
        RB_REMOVE(entries, &table->entries, entry);
        mem_free(entry);
    }
    return table->handlers.set(table->handlers.context, frame);
}

/* Removes the entries that the latest full table did not contain. */
static void drop_old(struct table *table)
{
    struct entry *entry, *next;
    RB_FOREACH_SAFE (entry, entries, &table->entries, next) {
        if (entry->round == table->round)
            continue;
        RB_REMOVE(entries, &table->entries, entry);
        const struct ingress_frame removal = {.kind = entry->kind,
                                              .key = {entry->key, entry->key_bytes}};
        (void)table->handlers.set(table->handlers.context, &removal);
        mem_free(entry);
    }
}

static bool take_frame(struct table *table, const struct ingress_frame *frame)
{
    if (frame->kind == INGRESS_BEGIN) {
        table->round++;
        return true;
    }
    if (frame->kind != INGRESS_END)
        return set(table, frame);
    drop_old(table);
    table->is_complete = true;
    return table->handlers.set(table->handlers.context, frame);
}

static void on_closed(uv_handle_t *handle)
{
    mem_free(handle);
}

static void disconnect(struct table *table)
{
    if (table->agent != NULL)
        uv_close((uv_handle_t *)table->agent, on_closed);
    table->agent = NULL;
    buf_fini(&table->input);
}

static void take_input(struct table *table)
{
    size_t at = 0, size_bytes = 1;
    bool good = true;
    while (good && size_bytes > 0) {
        struct ingress_frame frame;
        struct bytes rest = {table->input.data + at, table->input.size_bytes - at};
        good = ingress_take_frame(rest, &frame, &size_bytes) &&
               (size_bytes == 0 || take_frame(table, &frame));
        at += size_bytes;
    }
    buf_consume(&table->input, at);
    if (table->input.size_bytes == 0)
        buf_fini(&table->input);
    good = table->handlers.applied(table->handlers.context) && good;
    if (table->is_complete)
        table->handlers.full_table(table->handlers.context);
    table->is_complete = false;
    if (!good) {
        fprintf(stderr, "ingress proxy: received a malformed table from the agent\n");
        disconnect(table);
    }
}

static void on_alloc(uv_handle_t *handle, size_t suggested_bytes, uv_buf_t *ret_buffer)
{
    struct table *table = handle->data;
    *ret_buffer = uv_buf_init(table->read_bytes, READ_BYTES);
}

/* libuv hands over a received descriptor only inside a handle. */
static void take_file(struct table *table)
{
    uv_pipe_t *holder = MEM_NEW(uv_pipe_t);
    int fd;
    ASSERT(uv_pipe_init(table->loop, holder, 0) == 0);
    if (uv_accept((uv_stream_t *)table->agent, (uv_stream_t *)holder) == 0 &&
        uv_fileno((uv_handle_t *)holder, &fd) == 0 && (fd = dup(fd)) >= 0)
        table->handlers.take_file(table->handlers.context, fd);
    uv_close((uv_handle_t *)holder, on_closed);
}

static void on_read(uv_stream_t *stream, ssize_t count, const uv_buf_t *buffer)
{
    struct table *table = stream->data;
    if (count < 0 || (uv_stream_t *)table->agent != stream) {
        if ((uv_stream_t *)table->agent == stream)
            disconnect(table);
        return;
    }
    if (uv_pipe_pending_count(table->agent) > 0)
        take_file(table);
    buf_append(&table->input, buffer->base, (size_t)count);
    take_input(table);
}

/* Returns true if the peer is the agent's user: the one who started this process, normally root. */
static bool is_agent(uv_pipe_t *pipe)
{
    struct ucred peer;
    socklen_t size_bytes = sizeof(peer);
    int fd;
    return uv_fileno((uv_handle_t *)pipe, &fd) == 0 &&
           getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &size_bytes) == 0 &&
           (peer.uid == 0 || peer.uid == getuid());
}

/* A new agent replaces the connected one. */
static void on_connection(uv_stream_t *listener, int status)
{
    struct table *table = listener->data;
    if (status < 0)
        return;
    uv_pipe_t *pipe = MEM_NEW(uv_pipe_t);
    ASSERT(uv_pipe_init(table->loop, pipe, /* ipc */ 1) == 0);
    pipe->data = table;
    if (uv_accept(listener, (uv_stream_t *)pipe) < 0 || !is_agent(pipe) ||
        uv_read_start((uv_stream_t *)pipe, on_alloc, on_read) < 0) {
        uv_close((uv_handle_t *)pipe, on_closed);
        return;
    }
    disconnect(table);
    buf_init(&table->input, INGRESS_FRAME_BYTES_MAX + READ_BYTES);
    table->agent = pipe;
}

struct table *table_new(uv_loop_t *loop, int listen_fd, const struct table_handlers *handlers)
{
    struct table *table = MEM_NEW(struct table);
    table->loop = loop;
    table->handlers = *handlers;
    table->read_bytes = mem_alloc(1, READ_BYTES);
    RB_INIT(&table->entries);
    ASSERT(uv_pipe_init(loop, &table->listener, 0) == 0);
    table->listener.data = table;
    ASSERT(uv_pipe_open(&table->listener, listen_fd) == 0);
    ASSERT(uv_listen((uv_stream_t *)&table->listener, 4, on_connection) == 0);
    return table;
}

void table_stop(struct table *table)
{
    int fd;
    /* Send EOF, so that the agent connects to the next process. Leak a duplicate descriptor, so
     * that the socket fully closes only when this process exits. A node that leaves the cluster
     * waits for that close. */
    if (table->agent != NULL && uv_fileno((uv_handle_t *)table->agent, &fd) == 0 && dup(fd) >= 0)
        (void)shutdown(fd, SHUT_WR);
    disconnect(table);
    uv_close((uv_handle_t *)&table->listener, NULL);
}

bool table_has_agent(const struct table *table)
{
    return table->agent != NULL;
}

struct write {
    uv_write_t request;
    uint8_t data[];
};

static void on_written(uv_write_t *request, int status)
{
    mem_free(request->data);
}

void table_send(struct table *table, struct bytes frames)
{
    uv_stream_t *agent = (uv_stream_t *)table->agent;
    if (agent == NULL || frames.size_bytes == 0 ||
        uv_stream_get_write_queue_size(agent) > UNREAD_BYTES_MAX)
        return;
    struct write *write = mem_alloc(1, sizeof(*write) + frames.size_bytes);
    write->request.data = write;
    memcpy(write->data, frames.data, frames.size_bytes);
    uv_buf_t buffer = uv_buf_init((char *)write->data, (unsigned)frames.size_bytes);
    if (uv_write(&write->request, agent, &buffer, 1, on_written) < 0)
        mem_free(write);
}
