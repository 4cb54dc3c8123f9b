#include "tests/sim/src/cluster/connections.h"

#include "api/api.h"
#include "base/hash.h"
#include "base/memory.h"
#include "tests/sim/src/cluster/api_host.h"
#include "tests/sim/src/cluster/firewall.h"

#define RETRANSMIT_MS 200
/* Time until a node gives up on a peer that it cannot reach: while connecting, and later. */
#define CONNECT_TIMEOUT_MS 3000
#define SILENCE_TIMEOUT_MS 15000

enum side { CLIENT, SERVER, SIDES_COUNT };
enum ending { NOT_ENDED, CLOSED, RESET };

struct endpoint {
    struct sim_node *node;
    uint64_t incarnation;
    bool is_open, is_paused;
    bool is_scheduled;   /* An event for this endpoint is on its way. */
    struct buf inbox;    /* The bytes on their way to this endpoint. */
    enum ending ending;  /* What follows them. */
    uint64_t give_up_ms; /* When the endpoint fails unless it hears from the other, or 0. */
};

struct sim_connection {
    RB_ENTRY(sim_connection) link;
    uint64_t id;
    struct sim *sim;
    bool is_local;
    uint64_t server_id; /* The node ID that the client expects. */
    struct endpoint endpoints[SIDES_COUNT];
    struct api_peer_callbacks callbacks;
    struct api_connection *served; /* NULL before the server accepts, and after it closes. */
    bool is_delivering;
};

static int compare_connections(const struct sim_connection *a, const struct sim_connection *b)
{
    return a->id < b->id ? -1 : a->id > b->id;
}

TREE_GENERATE(sim_connections, sim_connection, link, compare_connections)

/* ---- Sending */

static void schedule(struct sim_connection *connection, enum side to, uint64_t in_ms)
{
    struct sim *sim = connection->sim;
    struct endpoint *endpoint = &connection->endpoints[to];
    const struct sim_node *sender = connection->endpoints[!to].node;
    if (endpoint->is_scheduled || !endpoint->is_open)
        return;
    endpoint->is_scheduled = true;
    sim_schedule(sim, &(struct sim_event){.kind = connection->is_local && to == CLIENT
                                                      ? SIM_USER_CONNECTION
                                                      : SIM_CONNECTION,
                                          .to = endpoint->node->index,
                                          .from = sender->index,
                                          .incarnation = endpoint->incarnation,
                                          .number = connection->id * SIDES_COUNT + to,
                                          .at_ms = node_time_ms(sim, sender) + in_ms});
}

static void transmit(struct sim_connection *connection, enum side to)
{
    struct sim *sim = connection->sim;
    schedule(connection, to, connection->is_local ? 0 : 1 + sim_latency_ms(sim, &sim->api_prng));
}

static void send_bytes(struct sim_connection *connection, enum side to, struct bytes data)
{
    struct endpoint *endpoint = &connection->endpoints[to];
    connection->sim->hash = hash64(data.data, data.size_bytes, connection->sim->hash);
    if (!endpoint->is_open || endpoint->ending != NOT_ENDED)
        return;
    buf_append(&endpoint->inbox, data.data, data.size_bytes);
    transmit(connection, to);
}

static void send_ending(struct sim_connection *connection, enum side to, enum ending ending)
{
    struct endpoint *endpoint = &connection->endpoints[to];
    if (endpoint->ending == NOT_ENDED)
        endpoint->ending = ending;
    transmit(connection, to);
}

/* ---- Closing */

static void free_if_closed(struct sim_connection *connection)
{
    if (connection->is_delivering || connection->endpoints[CLIENT].is_open ||
        connection->endpoints[SERVER].is_open)
        return;
    RB_REMOVE(sim_connections, &connection->sim->connections, connection);
    buf_fini(&connection->endpoints[CLIENT].inbox);
    buf_fini(&connection->endpoints[SERVER].inbox);
    mem_free(connection);
}

/* May free the connection. */
static void close_server(struct sim_connection *connection)
{
    struct api_connection *served = connection->served;
    connection->served = NULL;
    send_ending(connection, CLIENT, RESET);
    if (served != NULL)
        api_connection_closed(served);
    connection->endpoints[SERVER].is_open = false;
    free_if_closed(connection);
}

void sim_connection_close(struct sim_connection *connection)
{
    connection->endpoints[CLIENT].is_open = false;
    send_ending(connection, SERVER, RESET);
    free_if_closed(connection);
}

void sim_connections_reset(struct sim *sim, const struct sim_node *node)
{
    struct sim_connection *connection = RB_MIN(sim_connections, &sim->connections);
    while (connection != NULL) {
        /* Closing one connection can free others, so the next one is found by its ID. */
        struct sim_connection next = {.id = connection->id + 1};
        struct endpoint *server = &connection->endpoints[SERVER];
        if (server->node == node && server->is_open) {
            if (!node->powered) /* The kernel sends what a process wrote before it exited. */
                buf_clear(&connection->endpoints[CLIENT].inbox);
            close_server(connection);
        }
        connection = RB_NFIND(sim_connections, &sim->connections, &next);
    }
}

void sim_connections_abandon(struct sim *sim, const struct sim_node *node)
{
    struct sim_connection *connection = NULL, *next = NULL;
    RB_FOREACH_SAFE (connection, sim_connections, &sim->connections, next)
        if (connection->endpoints[CLIENT].node == node && !connection->is_local)
            sim_connection_close(connection);
}

/* ---- The server's transport */

static void transport_write(void *context, struct bytes data)
{
    send_bytes(context, CLIENT, data);
}

static size_t transport_queued_bytes(void *context)
{
    const struct sim_connection *connection = context;
    return connection->endpoints[CLIENT].inbox.size_bytes;
}

static void set_paused(struct sim_connection *connection, enum side side, bool paused)
{
    connection->endpoints[side].is_paused = paused;
    if (!paused)
        transmit(connection, side);
}

static void transport_pause(void *context, bool paused)
{
    set_paused(context, SERVER, paused);
}

/* The client closes its endpoint in turn. */
static void transport_close(void *context)
{
    send_ending(context, CLIENT, CLOSED);
}

static void transport_abort(void *context)
{
    struct sim_connection *connection = context;
    buf_clear(&connection->endpoints[CLIENT].inbox);
    close_server(connection);
}

static bool accept_connection(struct sim_connection *connection)
{
    const struct sim_node *node = connection->endpoints[SERVER].node;
    const struct api_transport transport = {.context = connection,
                                            .local = connection->is_local,
                                            .write = transport_write,
                                            .queued_bytes = transport_queued_bytes,
                                            .pause = transport_pause,
                                            .close = transport_close,
                                            .abort = transport_abort};
    if (connection->served == NULL && node->node_id == connection->server_id)
        connection->served =
            api_connection_new(sim_api_of(node), &transport, !connection->is_local);
    return connection->served != NULL;
}

/* ---- Receiving */

static void receive_at_server(struct sim_connection *connection, struct bytes data,
                              enum ending ending)
{
    if (data.size_bytes > 0 && accept_connection(connection))
        api_connection_data(connection->served, data);
    if (connection->endpoints[SERVER].is_open &&
        (ending != NOT_ENDED || connection->served == NULL))
        close_server(connection);
}

static void receive_at_client(struct sim_connection *connection, struct bytes data,
                              enum ending ending)
{
    const struct api_peer_callbacks *callbacks = &connection->callbacks;
    struct error error = ERROR_INIT;
    if (data.size_bytes > 0)
        callbacks->on_data(callbacks->context, data);
    if (!connection->endpoints[CLIENT].is_open)
        return;
    if (ending == NOT_ENDED) {
        transmit(connection, SERVER); /* The acknowledgment makes the server writable. */
        return;
    }
    sim_connection_close(connection);
    error_set(&error, ERROR_UNAVAILABLE, "the connection was reset");
    callbacks->on_closed(callbacks->context, ending == RESET ? &error : NULL);
}

static bool gets_through(const struct sim_connection *connection)
{
    struct sim *sim = connection->sim;
    uint32_t client = connection->endpoints[CLIENT].node->index,
             server = connection->endpoints[SERVER].node->index;
    return connection->is_local ||
           (sim_reaches(sim, client, server) && sim_reaches(sim, server, client) &&
            firewall_lets_connect(sim, client, server) &&
            !prng_chance_ppm(&sim->api_prng, sim->loss_ppm));
}

/* Retransmits later. Returns false if the endpoint has waited too long, and fails. */
static bool retransmit(struct sim_connection *connection, enum side side)
{
    struct endpoint *endpoint = &connection->endpoints[side];
    bool is_connecting = connection->served == NULL && side == SERVER;
    if (endpoint->give_up_ms == 0)
        endpoint->give_up_ms =
            connection->sim->now_ms + (is_connecting ? CONNECT_TIMEOUT_MS : SILENCE_TIMEOUT_MS);
    if (connection->sim->now_ms < endpoint->give_up_ms) {
        schedule(connection, side, RETRANSMIT_MS);
        return true;
    }
    /* The other endpoint has waited just as long. */
    connection->endpoints[!side].give_up_ms = connection->sim->now_ms;
    buf_clear(&endpoint->inbox);
    endpoint->ending = RESET;
    return false;
}

static void receive(struct sim_connection *connection, enum side side)
{
    struct endpoint *endpoint = &connection->endpoints[side];
    if (!gets_through(connection) && retransmit(connection, side))
        return;
    endpoint->give_up_ms = 0;
    if (endpoint->is_paused && endpoint->ending != RESET)
        return;
    struct buf inbox = endpoint->inbox;
    const struct bytes data = {inbox.data, inbox.size_bytes};
    endpoint->inbox = BUF_INIT;
    if (side == CLIENT)
        receive_at_client(connection, data, endpoint->ending);
    else
        receive_at_server(connection, data, endpoint->ending);
    if (side == SERVER && connection->served != NULL && transport_queued_bytes(connection) == 0)
        api_connection_writable(connection->served);
    buf_fini(&inbox);
}

void sim_connection_deliver(struct sim *sim, const struct sim_event *event)
{
    struct sim_connection probe = {.id = event->number / SIDES_COUNT};
    struct sim_connection *connection = RB_FIND(sim_connections, &sim->connections, &probe);
    const enum side side = (enum side)(event->number % SIDES_COUNT);
    if (connection == NULL || !connection->endpoints[side].is_open)
        return;
    connection->endpoints[side].is_scheduled = false;
    connection->is_delivering = true;
    receive(connection, side);
    connection->is_delivering = false;
    free_if_closed(connection);
    sim_api_wake(&sim->nodes[event->to]);
}

/* ---- The client */

static struct sim_connection *connection_new(struct sim *sim, struct sim_node *from,
                                             struct sim_node *to,
                                             const struct api_peer_callbacks *callbacks)
{
    struct sim_connection *connection = MEM_NEW(struct sim_connection);
    *connection = (struct sim_connection){
        .id = ++sim->connections_count,
        .sim = sim,
        .server_id = to->node_id,
        .callbacks = *callbacks,
        .endpoints = {[CLIENT] = {.node = from, .incarnation = from->incarnation, .is_open = true},
                      [SERVER] = {.node = to,
                                  .incarnation = to->incarnation,
                                  .is_open = sim_api_of(to) != NULL}}};
    RB_INSERT(sim_connections, &sim->connections, connection);
    return connection;
}

struct sim_connection *sim_connect_user(struct sim *sim, struct sim_node *node,
                                        const struct api_peer_callbacks *callbacks)
{
    struct sim_connection *connection = connection_new(sim, node, node, callbacks);
    connection->is_local = true;
    if (!connection->endpoints[SERVER].is_open)
        send_ending(connection, CLIENT, RESET);
    return connection;
}

struct sim_connection *sim_connect_peer(struct sim *sim, struct sim_node *from,
                                        const struct core_member *to,
                                        const struct api_peer_callbacks *callbacks)
{
    struct sim_connection *connection = connection_new(sim, from, sim_node_of(sim, to), callbacks);
    struct endpoint *server = &connection->endpoints[SERVER];
    connection->server_id = to->node;
    server->is_open = server->is_open && sim_has_key(server->node, sim_sealing_key(from));
    if (!server->is_open) {
        connection->endpoints[CLIENT].give_up_ms = sim->now_ms + CONNECT_TIMEOUT_MS;
        send_ending(connection, CLIENT, RESET);
    }
    return connection;
}

void sim_connection_write(struct sim_connection *connection, struct bytes data)
{
    send_bytes(connection, SERVER, data);
}

void sim_connection_pause(struct sim_connection *connection, bool paused)
{
    set_paused(connection, CLIENT, paused);
}
