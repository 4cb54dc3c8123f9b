#include "src/agent/cluster/nat_detection.h"

#include <string.h>

#include "base/address_scope.h"
#include "base/array.h"
#include "base/big_endian.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "disk/disk.h"
#include "network/podnet.h"
#include "seal/random.h"
#include "src/agent/agent_internal.h"
#include "src/agent/keys/keys.h"
#include "transport/net.h"

#define DIAL_INTERVAL_MS 500
/* Seeds must respond in this many intervals, which covers two attempts to connect. */
#define ANSWERED_DIALS_MAX 14
/* If no seed responds for this many intervals, the agent starts and keeps trying them. */
#define SILENT_DIALS_MAX 6
#define ARENA_BYTES_MAX  ((size_t)1 << 20)

struct dial_check {
    struct agent *agent;
    struct net *net; /* NULL once it is closed. */
    struct address advertised;
    uv_timer_t timer;
    unsigned answered_count, silent_count;
    bool is_reached, seed_has_wireguard;
    /* A seed that has responded at a public address, and the private one that it advertises. */
    struct address mapped_public, mapped_private;
    unsigned mapped_dials_count;
    bool has_usable_seed;
};

/* A cloud server's public address is often on no interface. Unless it has --advertise, it then
 * advertises its private one, which only the nodes at its own site can use. */
static void note_seed(struct dial_check *check, const struct address *from,
                      const struct wire_address *advertised)
{
    if (!ip_is_public(from->ip) || ip_is_public(advertised->ip)) {
        check->has_usable_seed = true;
        return;
    }
    check->mapped_public = *from;
    check->mapped_private.port = advertised->port;
    ARRAY_COPY(check->mapped_private.ip, advertised->ip);
}

static bool has_only_mapped_seeds(const struct dial_check *check)
{
    return address_is_set(&check->mapped_private) && !check->has_usable_seed;
}

static void on_dial_message(void *context, const struct net_origin *from, struct bytes payload)
{
    struct dial_check *check = context;
    struct wire_message message;
    struct wire_arena arena;
    wire_arena_init(&arena, ARENA_BYTES_MAX);
    const bool is_incoming = from->local.port == net_address(check->net).port;
    if (wire_message_decode(payload, &arena, &message, &(size_t){0}) == WIRE_OK &&
        message.type == WIRE_MESSAGE_DIAL_BACK) {
        check->seed_has_wireguard |= message.as.dial_back.has_wireguard;
        if (message.as.dial_back.has_address && !is_incoming)
            note_seed(check, &from->address, &message.as.dial_back.address);
    }
    wire_arena_fini(&arena);
    check->is_reached |= is_incoming;
    check->answered_count += check->silent_count > 0;
    check->silent_count = 0;
}

static void request_dials(uv_timer_t *timer)
{
    struct dial_check *check = timer->data;
    struct wire_dial_back request = {.has_address = true, .address.port = check->advertised.port};
    buf_auto_t payload = BUF_INIT;
    ARRAY_COPY(request.address.ip, check->advertised.ip);
    wire_put_dial_back(&payload, &request);
    check->silent_count++;
    for (size_t i = 0; i < check->agent->seeds_count; i++) {
        const struct address *seed = &check->agent->seeds[i];
        struct error ignored = ERROR_INIT;
        if (!address_equal(seed, &check->advertised))
            (void)net_send_stream_message(check->net, 0, seed, bytes_of_buf(&payload), &ignored);
    }
    if (has_only_mapped_seeds(check)) {
        check->mapped_dials_count++;
        (void)net_send_stream_message(check->net, 0, &check->mapped_private, bytes_of_buf(&payload),
                                      &ERROR_INIT);
    }
}

/* Uses a temporary key, so that a rejected node leaves no trace in the cluster. */
static int open_dial_net(struct dial_check *check, const struct address *listen,
                         struct error *error)
{
    struct agent *agent = check->agent;
    struct seal_identity temporary;
    const struct net_callbacks callbacks = {.context = check, .on_stream_message = on_dial_message};
    const struct net_config config = {.identity = &temporary,
                                      .cluster = keys_current(agent),
                                      .generation = agent->generation,
                                      .listen = *listen};
    seal_random_identity(&temporary);
    const int result = net_open(agent->loop, &config, &callbacks, &check->net, error);
    seal_identity_fini(&temporary);
    return result;
}

static void on_dial_net_closed(void *context)
{
    struct dial_check *check = context;
    check->net = NULL;
}

/* Returns NULL if the node can join without accepting connections. */
static const char *find_nat_obstacle(const struct dial_check *check, bool is_given)
{
    if (is_given)
        return "omit the address from --advertise and --listen";
    if (!podnet_has_wireguard())
        return "this node needs WireGuard: run `modprobe wireguard`";
    return check->seed_has_wireguard ? NULL
                                     : "the nodes of --join need WireGuard: run `modprobe "
                                       "wireguard` there, and restart their agents";
}

static int accept_nat(const struct dial_check *check, bool is_given, struct error *error)
{
    char text[ADDRESS_TEXT_BYTES_MAX];
    const char *obstacle = find_nat_obstacle(check, is_given);
    address_format(&check->advertised, text);
    if (obstacle != NULL)
        return error_set(error, ERROR_DENIED,
                         "cannot join the cluster: its nodes cannot connect to this node at %s. "
                         "Allow incoming TCP and UDP on that port, or correct the address with "
                         "--advertise. To join from behind NAT, %s",
                         text, obstacle);
    agent_log("other nodes cannot connect to %s; joining as a node behind NAT", text);
    check->agent->behind_nat = true;
    return 0;
}

static int reject_mapped_seed(const struct dial_check *check, struct error *error)
{
    char public_text[ADDRESS_TEXT_BYTES_MAX], private_text[ADDRESS_TEXT_BYTES_MAX];
    address_format_ip(check->mapped_public.ip, public_text);
    return error_set(error, ERROR_DENIED,
                     "cannot join the cluster: the node at %s advertises the private address %s, "
                     "which this node cannot reach. Restart that node's agent with --advertise %s",
                     public_text, address_format_ip(check->mapped_private.ip, private_text),
                     public_text);
}

static bool is_decided(const struct dial_check *check)
{
    if (check->silent_count > SILENT_DIALS_MAX)
        return true;
    if (has_only_mapped_seeds(check))
        return check->mapped_dials_count > ANSWERED_DIALS_MAX;
    return check->is_reached || check->answered_count >= ANSWERED_DIALS_MAX;
}

/* Reads the result of the first check from the node's stored record. */
static bool was_behind_nat(const struct agent *agent)
{
    uint8_t key[8];
    buf_auto_t value = BUF_INIT;
    struct wire_arena arena;
    struct wire_member record;
    store_be(key, agent->identity.id, sizeof(key));
    wire_arena_init(&arena, ARENA_BYTES_MAX);
    const bool was_behind = disk_get(agent->disk, DISK_MEMBERS, (struct bytes){key, sizeof(key)},
                                     &value, &ERROR_INIT) == 0 &&
                            wire_member_decode(bytes_of_buf(&value), &arena, &record) == WIRE_OK &&
                            record.behind_nat;
    wire_arena_fini(&arena);
    return was_behind;
}

int reachability_check(struct agent *agent, const struct address *listen, bool is_given,
                       struct error *error)
{
    agent->behind_nat = !is_given && was_behind_nat(agent);
    if (agent->seeds_count == 0 || disk_count(agent->disk, DISK_MEMBERS) > 1)
        return 0;
    struct dial_check *check = MEM_NEW(struct dial_check);
    check->agent = agent;
    check->advertised = agent->advertise;
    if (open_dial_net(check, listen, error) < 0) {
        mem_free(check);
        return -1;
    }
    if (check->advertised.port == 0)
        check->advertised.port = net_address(check->net).port;
    loop_timer_init(agent, &check->timer, check);
    uv_timer_start(&check->timer, request_dials, 0, DIAL_INTERVAL_MS);
    while (!is_decided(check) && !agent->closing)
        uv_run(agent->loop, UV_RUN_ONCE);
    uv_timer_stop(&check->timer);
    net_close(check->net, on_dial_net_closed, check);
    while (check->net != NULL) /* The agent needs the port next. */
        uv_run(agent->loop, UV_RUN_ONCE);
    const bool is_hidden = !check->is_reached && check->answered_count >= ANSWERED_DIALS_MAX;
    int result = 0;
    if (has_only_mapped_seeds(check) && check->mapped_dials_count > ANSWERED_DIALS_MAX)
        result = reject_mapped_seed(check, error);
    else if (is_hidden)
        result = accept_nat(check, is_given, error);
    uv_close((uv_handle_t *)&check->timer, loop_free_data);
    return result;
}
