/* Connects the API server, which performs no I/O, to its two transports: Unix sockets for local
 * clients and the API proxy, and tunnels for the requests that peers forward. */
#include "src/agent/listeners/connections.h"

#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "api/api.h"
#include "base/assert.h"
#include "base/memory.h"
#include "base/text.h"
#include "network/podnet.h"
#include "src/agent/agent_internal.h"
#include "src/agent/listeners/api_port_and_certificate.h"
#include "src/agent/listeners/audit_log.h"
#include "src/agent/listeners/listeners_internal.h"
#include "src/agent/network/services.h"
#include "src/agent/state/step.h"
#include "transport/tunnel.h"

/* Interval between checks of whether the agent has synchronized. */
#define LISTEN_RETRY_MS 20
/* Maximum time that clients wait for the agent to catch up with its peers. */
#define SYNC_WAIT_MS 3000
#define READ_BYTES   ((size_t)64 << 10)

/* ---- The local socket, and channels of the API proxy */

struct local {
    LIST_ENTRY(local) entry; /* In `agent->listeners->locals`. */
    struct agent *agent;
    uv_pipe_t pipe;
    struct api_connection *connection;
    bool guarded; /* True for a channel of the API proxy. */
    bool closing;
};

struct local_write {
    uv_write_t write;
    struct local *local;
    uint8_t data[];
};

static void local_on_closed(uv_handle_t *handle)
{
    struct local *local = handle->data;
    LIST_REMOVE(local, entry);
    if (local->connection != NULL)
        api_connection_closed(local->connection);
    mem_free(local);
}

static void local_drop(struct local *local)
{
    if (!uv_is_closing((uv_handle_t *)&local->pipe))
        uv_close((uv_handle_t *)&local->pipe, local_on_closed);
}

static void local_on_written(uv_write_t *write, int status)
{
    struct local_write *request = write->data;
    struct local *local = request->local;
    mem_free(request);
    if (uv_is_closing((uv_handle_t *)&local->pipe))
        return;
    size_t queued_bytes = uv_stream_get_write_queue_size((uv_stream_t *)&local->pipe);
    if (status < 0 || (local->closing && queued_bytes == 0))
        local_drop(local);
    else if (queued_bytes == 0)
        api_connection_writable(local->connection);
}

static void local_write(void *context, struct bytes data)
{
    struct local *local = context;
    if (uv_is_closing((uv_handle_t *)&local->pipe) || data.size_bytes == 0)
        return;
    agent_count_traffic(local->agent, data.size_bytes);
    struct local_write *request = mem_alloc(1, sizeof(*request) + data.size_bytes);
    memcpy(request->data, data.data, data.size_bytes);
    request->local = local;
    request->write.data = request;
    uv_buf_t buffer = uv_buf_init((char *)request->data, (unsigned int)data.size_bytes);
    if (uv_write(&request->write, (uv_stream_t *)&local->pipe, &buffer, 1, local_on_written) < 0) {
        mem_free(request);
        local_drop(local);
    }
}

static size_t local_queued_bytes(void *context)
{
    struct local *local = context;
    return uv_stream_get_write_queue_size((uv_stream_t *)&local->pipe);
}

static void local_close(void *context)
{
    struct local *local = context;
    local->closing = true;
    if (uv_stream_get_write_queue_size((uv_stream_t *)&local->pipe) == 0)
        local_drop(local);
}

static void local_abort(void *context)
{
    local_drop(context);
}

static void local_alloc(uv_handle_t *handle, size_t suggested_bytes, uv_buf_t *buffer)
{
    /* Connections can share one buffer, because data is consumed immediately. */
    static char shared[READ_BYTES];
    *buffer = uv_buf_init(shared, sizeof(shared));
}

static void local_on_read(uv_stream_t *stream, ssize_t size_bytes, const uv_buf_t *buffer)
{
    struct local *local = stream->data;
    if (size_bytes > 0)
        api_connection_data(local->connection,
                            (struct bytes){(const uint8_t *)buffer->base, (size_t)size_bytes});
    /* On a proxy channel, EOF means that the client is gone, so drop the connection. */
    else if (size_bytes == UV_EOF && !local->guarded)
        api_connection_eof(local->connection);
    else if (size_bytes < 0)
        local_drop(local);
    if (size_bytes > 0 && local->guarded)
        agent_due(local->agent, WORK_API_DEADLINE);
}

static void local_pause(void *context, bool paused)
{
    uv_stream_t *pipe = (uv_stream_t *)&((struct local *)context)->pipe;
    if (paused)
        uv_read_stop(pipe);
    else if (!uv_is_closing((uv_handle_t *)pipe))
        (void)uv_read_start(pipe, local_alloc, local_on_read);
}

static struct local *local_new(struct agent *agent, bool guarded)
{
    struct local *local = MEM_NEW(struct local);
    ASSERT(uv_pipe_init(agent->loop, &local->pipe, 0) == 0);
    local->agent = agent;
    local->guarded = guarded;
    local->pipe.data = local;
    LIST_INSERT_HEAD(&agent->listeners->locals, local, entry);
    return local;
}

/* Starts serving a connection. Drops it and returns false if the API has too many, or if the agent
 * is stopping: the loop still runs then, and a client could keep it running. */
static bool local_start(struct local *local)
{
    const struct api_transport transport = {
        .context = local,
        .local = !local->guarded,
        .needs_auth = local->guarded,
        .write = local_write,
        .queued_bytes = local_queued_bytes,
        .pause = local_pause,
        .close = local_close,
        .abort = local_abort,
    };
    if (!local->agent->closing)
        local->connection = api_connection_new(local->agent->api, &transport, false);
    if (local->connection != NULL &&
        uv_read_start((uv_stream_t *)&local->pipe, local_alloc, local_on_read) == 0)
        return true;
    local_drop(local);
    return false;
}

static void on_local(uv_stream_t *listener, int status)
{
    if (status < 0)
        return;
    struct local *local = local_new(listener->data, false);
    if (uv_accept(listener, (uv_stream_t *)&local->pipe) == 0)
        (void)local_start(local);
    else
        local_drop(local);
}

bool listeners_adopt(struct agent *agent, int fd)
{
    struct local *local = local_new(agent, true);
    ASSERT(uv_pipe_open(&local->pipe, fd) == 0);
    return local_start(local);
}

/* Starts accepting clients once the agent has synchronized with its peers, or the wait has timed
 * out. Otherwise, a restarted agent would report recent objects as missing. */
static void listen_when_synced(struct agent *agent)
{
    bool waited = agent_now().boot_ms >= agent->opened_boot_ms + SYNC_WAIT_MS;
    if (agent->serves_api || (!waited && !core_synced(agent->core)))
        return;
    int status = uv_listen((uv_stream_t *)&agent->listeners->socket, 128, on_local);
    agent->serves_api = true;
    api_port_reconcile(agent);
    services_changed(agent);
    if (status < 0) {
        error_set(&agent->fatal, ERROR_IO, "cannot listen on %s/shoal.sock: %s",
                  agent->options->run_dir, uv_strerror(status));
        agent_stop(agent);
    }
}

/* An agent that has not synchronized lacks the pods of other nodes, so its Services would refuse
 * connections that the rules of the previous agent still forward. After a boot there are no such
 * rules, and the node's own pods need theirs, so the agent then waits only as long as its API. */
static void end_catching_up(struct agent *agent)
{
    const bool has_rules = agent->podnet != NULL && podnet_was_adopted(agent->podnet);
    const bool waited = agent_now().boot_ms >= agent->opened_boot_ms + AGENT_CATCH_UP_MS;
    if (!agent->is_catching_up || !agent->serves_api ||
        (has_rules && !waited && !core_synced(agent->core)))
        return;
    agent->is_catching_up = false;
    services_changed(agent);
}

/* Runs only when the API has a deadline, so that an idle agent is not woken up. */
static void on_api_timer(uv_timer_t *timer)
{
    struct agent *agent = timer->data;
    listen_when_synced(agent);
    end_catching_up(agent);
    api_tick(agent->api);
    agent_due(agent, WORK_API_DEADLINE);
}

void listeners_serve(struct agent *agent)
{
    if (agent->api == NULL || agent->closing)
        return;
    api_flush(agent->api);
    boot_ms_t now_boot_ms = agent_now().boot_ms;
    boot_ms_t due_boot_ms = api_deadline(agent->api);
    if (agent->is_catching_up && due_boot_ms > now_boot_ms + LISTEN_RETRY_MS)
        due_boot_ms = now_boot_ms + LISTEN_RETRY_MS;
    if (due_boot_ms == BOOT_MS_NEVER) {
        uv_timer_stop(&agent->listeners->api_timer);
        return;
    }
    /* Wait at least 1 ms: libuv would run a 0 ms timer in the same iteration, so a long list
     * response would delay all datagrams. Do not restart a timer that is about to fire, or frequent
     * calls would postpone it forever. */
    uint64_t delay_ms = due_boot_ms > now_boot_ms ? due_boot_ms - now_boot_ms : 1;
    if (delay_ms > 1 || !uv_is_active((const uv_handle_t *)&agent->listeners->api_timer) ||
        uv_timer_get_due_in(&agent->listeners->api_timer) > 1)
        uv_timer_start(&agent->listeners->api_timer, on_api_timer, delay_ms, 0);
}

int listeners_open(struct agent *agent, struct error *error)
{
    char path[sizeof(((struct sockaddr_un *)NULL)->sun_path)];
    int size = snprintf(path, sizeof(path), "%s/shoal.sock", agent->options->run_dir);
    if (size < 0 || (size_t)size >= sizeof(path))
        return error_set(error, ERROR_INVALID, "--run-dir %s is too long for a socket path",
                         agent->options->run_dir);
    agent->api = api_new(&agent->api_host);
    audit_log_attach(agent);
    api_port_open(agent);
    /* This agent holds the data directory lock, so any existing socket is stale. */
    (void)unlink(path);
    mode_t old_mask = umask(0177);
    int status = uv_pipe_bind(&agent->listeners->socket, path);
    umask(old_mask);
    if (status < 0)
        return error_set(error, ERROR_IO, "cannot listen on %s: %s", path, uv_strerror(status));
    agent->opened_boot_ms = agent_now().boot_ms;
    agent->is_catching_up = true;
    listen_when_synced(agent);
    end_catching_up(agent);
    agent_due(agent, WORK_API_DEADLINE);
    return 0;
}

/* ---- Tunnels */

struct remote {
    LIST_ENTRY(remote) entry; /* In `agent->listeners->remotes`. */
    struct agent *agent;
    struct net_tunnel *tunnel;
    struct api_connection *connection;
};

static void remote_write(void *context, struct bytes data)
{
    struct remote *remote = context;
    struct error error = ERROR_INIT;
    agent_count_traffic(remote->agent, data.size_bytes);
    /* Dropping data would corrupt the stream. */
    if (net_tunnel_write(remote->tunnel, data, &error) < 0 && error.code == ERROR_LIMIT)
        net_tunnel_fail(remote->tunnel);
}

static size_t remote_queued_bytes(void *context)
{
    struct remote *remote = context;
    return net_tunnel_queued_bytes(remote->tunnel);
}

static void remote_pause(void *context, bool paused)
{
    struct remote *remote = context;
    if (paused)
        net_tunnel_pause(remote->tunnel);
    else
        net_tunnel_resume(remote->tunnel);
}

static void remote_close(void *context)
{
    struct remote *remote = context;
    net_tunnel_shutdown(remote->tunnel);
}

static void remote_free(struct remote *remote)
{
    LIST_REMOVE(remote, entry);
    api_connection_closed(remote->connection);
    mem_free(remote);
}

static void remote_abort(void *context)
{
    struct remote *remote = context;
    net_tunnel_abort(remote->tunnel);
    remote_free(remote);
}

static void remote_on_data(void *context, struct net_tunnel *tunnel, struct bytes data)
{
    struct remote *remote = context;
    struct agent *agent = remote->agent;
    api_connection_data(remote->connection, data); /* May free `remote`. */
    agent_due(agent, WORK_API_DEADLINE);
}

static void remote_on_eof(void *context, struct net_tunnel *tunnel)
{
    struct remote *remote = context;
    api_connection_eof(remote->connection);
}

static void remote_on_writable(void *context, struct net_tunnel *tunnel)
{
    struct remote *remote = context;
    api_connection_writable(remote->connection);
}

static void remote_on_closed(void *context, struct net_tunnel *tunnel, const struct error *error)
{
    struct remote *remote = context;
    remote_free(remote);
}

void listeners_on_tunnel(void *context, struct net_tunnel *tunnel, const struct seal_peer *peer,
                         const struct address *from)
{
    struct agent *agent = context;
    if (agent->api == NULL || agent->closing)
        return;
    struct remote *remote = MEM_NEW(struct remote);
    remote->agent = agent;
    remote->tunnel = tunnel;
    const struct api_transport transport = {
        .context = remote,
        .address = *from,
        .write = remote_write,
        .queued_bytes = remote_queued_bytes,
        .pause = remote_pause,
        .close = remote_close,
        .abort = remote_abort,
    };
    remote->connection = api_connection_new(agent->api, &transport, true);
    if (remote->connection == NULL) {
        mem_free(remote);
        return; /* The transport closes a tunnel that is not accepted. */
    }
    LIST_INSERT_HEAD(&agent->listeners->remotes, remote, entry);
    const struct net_tunnel_callbacks callbacks = {
        .context = remote,
        .on_data = remote_on_data,
        .on_eof = remote_on_eof,
        .on_writable = remote_on_writable,
        .on_closed = remote_on_closed,
    };
    net_tunnel_accept(tunnel, &callbacks);
    agent_due(agent, WORK_API_DEADLINE);
}

void listeners_close(struct agent *agent)
{
    char path[4096];
    if (agent->api == NULL)
        return;
    api_flush(agent->api);
    TEXT_FORMAT(path, "%s/shoal.sock", agent->options->run_dir);
    (void)unlink(path);
    struct local *local;
    LIST_FOREACH (local, &agent->listeners->locals, entry)
        local_drop(local);
    /* Free the connections here, because the transport closes its tunnels without calling back. */
    while (!LIST_EMPTY(&agent->listeners->remotes)) {
        struct remote *remote = LIST_FIRST(&agent->listeners->remotes);
        net_tunnel_close(remote->tunnel);
        remote_free(remote);
    }
    api_port_close(agent);
}

void listeners_init(struct agent *agent)
{
    agent->listeners = MEM_NEW(struct listeners);
    agent_timer_init(agent, &agent->listeners->api_timer);
    ASSERT(uv_pipe_init(agent->loop, &agent->listeners->socket, 0) == 0);
    agent->listeners->socket.data = agent;
}

void listeners_free(struct agent *agent)
{
    api_port_free(agent);
    api_free(agent->api);
    audit_log_free(agent);
    mem_free(agent->listeners);
}
