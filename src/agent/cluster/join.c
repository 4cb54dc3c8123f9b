/* The joining node's side of the exchange of a token for the cluster's keys. It runs before the
 * core exists, because the node cannot gossip without those keys. */
#include "src/agent/cluster/join.h"

#include <stdio.h>
#include <string.h>

#include "base/bytes.h"
#include "base/memory.h"
#include "base/text.h"
#include "src/agent/agent_internal.h"
#include "src/agent/cluster/seeds.h"
#include "src/agent/keys/keys.h"
#include "src/agent/service_manager.h"
#include "transport/net.h"

#define REQUEST_INTERVAL_MS 500
/* The token is considered bad after this many rejections. One is not enough, because a peer that is
 * starting or overloaded also closes connections. */
#define REJECTIONS_MAX 5
/* A node that already has keys waits this long for newer ones, then continues with its own. */
#define KNOWN_MS_MAX 3000
/* How long the service manager waits for the first join. A rejection takes less time. */
#define JOIN_STARTUP_MS 10000
/* Anyone can connect to a waiting node, so only this many failures with callers are logged. */
#define CALLER_FAILURES_MAX 10

struct join {
    struct agent *agent;
    struct net *net;
    struct address listen;
    uv_timer_t timer;
    unsigned rejections_count;
    unsigned requests_count;
    unsigned caller_failures_count;
    char last_logged[1024]; /* The last failure that was logged. */
    struct error rejection;
    bool joined;
};

static void on_message(void *context, const struct net_origin *from, struct bytes payload)
{
    struct join *join = context;
    struct wire_message message;
    struct wire_arena arena;
    buf_auto_t ring = BUF_INIT;
    struct error error = ERROR_INIT;
    size_t consumed_bytes = 0;
    if (join->joined)
        return;
    wire_arena_init(&arena, (size_t)1 << 20);
    if (wire_message_decode(payload, &arena, &message, &consumed_bytes) == WIRE_OK &&
        message.type == WIRE_MESSAGE_KEY_RING) {
        wire_key_ring_encode(&message.as.key_ring, &ring);
        if (keys_joined(join->agent, bytes_of_buf(&ring), &error) == 0)
            join->joined = true;
        else
            join->rejection = error;
        uv_stop(join->agent->loop);
    }
    wire_arena_fini(&arena);
}

/* A server of another protocol closes the connection, just as a node does that rejects a token. */
static struct error explain_port(const struct address *address, struct error failure)
{
    char ip[ADDRESS_TEXT_BYTES_MAX];
    if (address->port == AGENT_API_PORT_DEFAULT)
        error_set(&failure, failure.code,
                  "cannot join at port %d, which is normally the API's; nodes join at port "
                  "%d, so use --join %s",
                  AGENT_API_PORT_DEFAULT, NET_PORT_DEFAULT, address_format_ip(address->ip, ip));
    else if (address->port != NET_PORT_DEFAULT)
        error_prefix(&failure, "check that %u is the port of that node's --listen (default: %d)",
                     address->port, NET_PORT_DEFAULT);
    return failure;
}

static bool is_seed(const struct agent *agent, const struct address *address)
{
    for (size_t i = 0; i < agent->seeds_count; i++)
        if (address_equal(&agent->seeds[i], address))
            return true;
    return false;
}

static void on_failed(void *context, uint64_t to_id, const struct address *address,
                      const struct error *cause)
{
    struct join *join = context;
    if (!is_seed(join->agent, address)) {
        if (join->caller_failures_count < CALLER_FAILURES_MAX)
            agent_warn("joining through a host that has connected: %s", cause->message);
        join->caller_failures_count += join->caller_failures_count < CALLER_FAILURES_MAX;
        return;
    }
    const struct error error = explain_port(address, *cause);
    if (!string_equal(join->last_logged, error.message)) {
        agent_warn("joining: %s", error.message);
        TEXT_COPY(join->last_logged, error.message);
    }
    unsigned rejections_max = keys_are_known(join->agent) ? 1 : REJECTIONS_MAX;
    if (error.code == ERROR_DENIED && ++join->rejections_count >= rejections_max) {
        join->rejection = error;
        uv_stop(join->agent->loop);
    }
}

static void request_keys(void *context, const struct address *address)
{
    struct join *join = context;
    buf_auto_t payload = BUF_INIT;
    wire_put_key_request(&payload, &(struct wire_key_request){.node = join->agent->identity.id});
    (void)net_send_stream_message(join->net, 0, address, bytes_of_buf(&payload), &ERROR_INIT);
}

/* The first join is retried forever, and must not hold up the boot or `systemctl start`. If all
 * members are behind NAT, it succeeds only when one of them connects to this node. */
static void keep_waiting(struct join *join)
{
    char text[ADDRESS_TEXT_BYTES_MAX];
    struct error error = ERROR_INIT;
    service_manager_ready("Waiting to join the cluster");
    if (net_listen_for_callers(join->net, &join->listen, &error) < 0)
        agent_warn("joining: %s", error.message);
    else
        agent_log("no node has responded yet. If all are behind NAT, one of them must have this "
                  "node's address (%s) in its --join",
                  address_format_ip(join->agent->advertise.ip, text));
}

static void send_request(uv_timer_t *timer)
{
    struct join *join = timer->data;
    struct agent *agent = join->agent;
    if (agent->seeds_count == 0)
        seeds_resolve(agent);
    if (join->requests_count++ == JOIN_STARTUP_MS / REQUEST_INTERVAL_MS && !keys_are_known(agent))
        keep_waiting(join);
    if (keys_are_known(agent) && (join->requests_count - 1) * REQUEST_INTERVAL_MS >= KNOWN_MS_MAX) {
        error_set(&join->rejection, ERROR_TIMEOUT, "cannot join the cluster: no seed responded");
        uv_stop(agent->loop);
    }
    for (size_t i = 0; i < agent->seeds_count; i++)
        request_keys(join, &agent->seeds[i]);
}

int join_run(struct agent *agent, const struct address *listen, struct error *error)
{
    const struct seal_cluster *token = keys_join_token(agent);
    if (token == NULL)
        return 0;
    struct join *join = MEM_NEW(struct join);
    const struct net_callbacks callbacks = {.context = join,
                                            .on_stream_message = on_message,
                                            .on_stream_failed = on_failed,
                                            .on_caller = request_keys};
    join->agent = agent;
    join->listen = *listen;
    if (net_open_joiner(agent->loop, token, &agent->identity, &callbacks, &join->net, error) < 0) {
        mem_free(join);
        return -1;
    }
    agent_log("requesting admission from the nodes given with --join");
    loop_timer_init(agent, &join->timer, join);
    uv_timer_start(&join->timer, send_request, 0, REQUEST_INTERVAL_MS);
    while (!join->joined && join->rejection.code == ERROR_NONE && !agent->closing)
        uv_run(agent->loop, UV_RUN_DEFAULT);
    int result = 0;
    if (join->rejection.code != ERROR_NONE && keys_are_known(agent)) {
        agent_warn("cannot get newer keys with the token (%s); continuing with the keys on disk",
                   join->rejection.message);
    } else if (join->rejection.code != ERROR_NONE) {
        *error = join->rejection;
        result = -1;
    }
    net_close(join->net, NULL, NULL);
    uv_close((uv_handle_t *)&join->timer, loop_free_data);
    return result;
}
