#include "tests/unit/cli/cluster.h"

#include <stdlib.h>
#include <string.h>

#include "base/bytes.h"
#include "base/memory.h"
#include "base/minmax.h"

#define TUNNELS_MAX  256
#define FORMATION_MS 40000

struct node nodes[NODES_MAX + 1];
boot_ms_t cluster_boot_ms;
static int nodes_count;
static int running; /* The node whose code is being called. */

static int number_of(const struct rig *rig)
{
    return (int)strtol(rig->name + 1, NULL, 10);
}

static void enter_node(int node)
{
    running = node;
    nodes[node].due_boot_ms = 0;
}

static bool reaches(int from, int to)
{
    return nodes[from].side == nodes[to].side && !nodes[to].is_suspended &&
           cluster_boot_ms >= nodes[to].deaf_until_boot_ms;
}

void cluster_put(struct rig_connection *connection, struct bytes data)
{
    enter_node(number_of(connection->rig));
    rig_put(connection, data.data, data.size_bytes);
}

void cluster_event(int node, const struct event *event)
{
    enter_node(node);
    rig_event(&nodes[node].rig, event);
}

int cluster_running_node(void)
{
    return running;
}

/* ---- Messages between cores */

static struct packet {
    int from, to;
    enum event_kind kind;
    struct buf payload;
} *packets;
static size_t packets_count, packets_capacity;

static void on_send(const struct effect *effect)
{
    struct packet packet = {.from = running,
                            .to = effect->address.ip[15],
                            .kind = effect->kind == EFFECT_STREAM ? EVENT_STREAM : EVENT_DATAGRAM};
    buf_append(&packet.payload, effect->payload.data, effect->payload.size_bytes);
    MEM_GROW(packets, packets_count, packets_capacity);
    packets[packets_count++] = packet;
}

static void deliver_packets(void)
{
    struct packet *due = packets;
    const size_t count = packets_count;
    packets = NULL;
    packets_count = packets_capacity = 0;
    for (size_t i = 0; i < count; i++) {
        const struct event event = {
            .kind = due[i].kind,
            .node = RIG_NODE + (uint64_t)due[i].from - 1,
            .address = {.ip = {[10] = 0xff, 0xff, 10, 0, 0, (uint8_t)due[i].from}, .port = 7600},
            .payload = bytes_of_buf(&due[i].payload)};
        if (reaches(due[i].from, due[i].to))
            cluster_event(due[i].to, &event);
        buf_fini(&due[i].payload);
    }
    mem_free(due);
}

/* ---- Streams between API servers. One that is interrupted fails at once. */

static struct tunnel {
    int from, to; /* 0 if the entry is free. */
    bool is_closed;
    struct api_peer_callbacks callbacks;
    struct rig_connection server;
    struct buf input;
} tunnels[TUNNELS_MAX];
static size_t tunnels_count;

static int tunnel_open(void *context, uint64_t node, const struct api_peer_callbacks *callbacks,
                       void **ret_peer, struct error *error)
{
    struct tunnel *tunnel = tunnels;
    if (tunnels_count == TUNNELS_MAX || nodes[number_of(context)].is_suspended)
        return error_set(error, ERROR_UNAVAILABLE, "cannot open a tunnel");
    while (tunnel->from != 0)
        tunnel++;
    *tunnel = (struct tunnel){
        .from = number_of(context), .to = (int)(node - RIG_NODE) + 1, .callbacks = *callbacks};
    rig_connect_as(&nodes[tunnel->to].rig, &tunnel->server, RIG_PEER);
    tunnels_count++;
    *ret_peer = tunnel;
    return 0;
}

static int tunnel_write(void *context, void *peer, struct bytes data, struct error *error)
{
    buf_append(&((struct tunnel *)peer)->input, data.data, data.size_bytes);
    return 0;
}

static void tunnel_close(void *context, void *peer)
{
    ((struct tunnel *)peer)->is_closed = true;
}

static void tunnel_pump(struct tunnel *tunnel)
{
    struct error error = ERROR_INIT;
    const bool is_up = reaches(tunnel->from, tunnel->to) && reaches(tunnel->to, tunnel->from) &&
                       !tunnel->server.aborted;
    if (is_up && tunnel->input.size_bytes > 0)
        cluster_put(&tunnel->server, bytes_of_buf(&tunnel->input));
    buf_fini(&tunnel->input);
    enter_node(tunnel->from);
    if (is_up && !tunnel->is_closed && tunnel->server.output.size_bytes > 0)
        tunnel->callbacks.on_data(tunnel->callbacks.context, bytes_of_buf(&tunnel->server.output));
    buf_clear(&tunnel->server.output);
    if (is_up && !tunnel->is_closed && !tunnel->server.close_asked)
        return;
    error_set(&error, ERROR_UNAVAILABLE, "the node is unreachable");
    if (!tunnel->is_closed)
        tunnel->callbacks.on_closed(tunnel->callbacks.context, is_up ? NULL : &error);
    enter_node(tunnel->to);
    rig_hang_up(&tunnel->server);
    buf_fini(&tunnel->input);
    tunnel->from = 0;
    tunnels_count--;
}

/* ---- Time */

static boot_ms_t turn_node(struct rig *rig)
{
    const uint64_t sequence = rig->sequence;
    rig_turn(rig, 0);
    if (rig->sequence != sequence || rig->submits_count > 0)
        return 0;
    return min_u64(core_deadline(rig->core), api_deadline(rig->api));
}

/* Runs everything that is due, and returns when more will be. */
static boot_ms_t turn(void)
{
    boot_ms_t next_boot_ms = BOOT_MS_NEVER;
    deliver_packets();
    for (size_t i = 0; i < TUNNELS_MAX && tunnels_count > 0; i++)
        if (tunnels[i].from != 0)
            tunnel_pump(&tunnels[i]);
    for (running = 1; running <= nodes_count; running++) {
        struct node *node = &nodes[running];
        if (node->is_suspended)
            continue;
        /* A large cluster skips its idle nodes. Tests of a small one may call a rig directly. */
        if (nodes_count <= NODES || node->due_boot_ms <= cluster_boot_ms)
            node->due_boot_ms = turn_node(&node->rig);
        next_boot_ms = min_u64(next_boot_ms, node->due_boot_ms);
    }
    return packets_count + tunnels_count > 0 ? 0 : next_boot_ms;
}

void cluster_run(uint64_t duration_ms)
{
    const boot_ms_t end_boot_ms = cluster_boot_ms + duration_ms;
    while (cluster_boot_ms < end_boot_ms) {
        cluster_boot_ms = max_u64(cluster_boot_ms + 1, min_u64(turn(), end_boot_ms));
        for (int n = 1; n <= nodes_count; n++)
            nodes[n].rig.now = (struct instant){
                .boot_ms = cluster_boot_ms, .wall_ms = RIG_WALL_0 + cluster_boot_ms - RIG_BOOT_0};
    }
}

const char *cluster_request(int node, const char *method, const char *url, const char *headers,
                            const char *body)
{
    static struct buf text;
    struct rig_connection connection;
    rig_connect_as(&nodes[node].rig, &connection,
                   strstr(headers, "Bearer") != NULL ? RIG_GUARDED : RIG_LOCAL);
    buf_clear(&text);
    buf_printf(&text, "%s %s HTTP/1.1\r\nHost: x\r\n%sContent-Length: %zu\r\n\r\n%s", method, url,
               headers, strlen(body), body);
    cluster_put(&connection, bytes_of_buf(&text));
    while (strchr(buf_text(&connection.output), '{') == NULL)
        cluster_run(1);
    buf_clear(&text);
    buf_append_text(&text, buf_text(&connection.output));
    rig_hang_up(&connection);
    return buf_text(&text);
}

/* ---- Lifecycle */

void cluster_form(int count, const struct wire_resources *capacities)
{
    nodes_count = capacities != NULL ? count : NODES;
    memset(nodes, 0, sizeof(nodes));
    for (int n = 1; n <= nodes_count; n++) {
        struct rig *rig = &nodes[n].rig;
        rig_init_member(rig, (uint8_t)(n - 1), capacities != NULL ? &capacities[n - 1] : NULL);
        nodes[n].is_suspended = n > count;
        rig->on_send = on_send;
        rig->host.peers.open = tunnel_open;
        rig->host.peers.write = tunnel_write;
        rig->host.peers.close = tunnel_close;
        cluster_boot_ms = rig->now.boot_ms;
    }
    cluster_run(FORMATION_MS);
}

static void setup(void)
{
    cluster_form(NODES, NULL);
}

static void teardown(void)
{
    for (int n = 1; n <= nodes_count; n++) {
        nodes[n].is_suspended = true;
        nodes[n].rig.on_send = NULL;
    }
    (void)turn(); /* Drops the remaining messages and tunnels. */
    for (int n = 1; n <= nodes_count; n++)
        rig_fini(&nodes[n].rig);
}

int cluster_main(const char *name, TCase *tcase)
{
    Suite *suite = suite_create(name);
    tcase_set_timeout(tcase, 120);
    tcase_add_checked_fixture(tcase, setup, teardown);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed_count = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed_count == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
