#include "src/agent/cluster/reachability.h"

#include <string.h>

#include "base/bytes.h"
#include "base/memory.h"
#include "disk/disk.h"
#include "seal/random.h"
#include "src/agent/agent_internal.h"
#include "src/agent/keys/keys.h"
#include "transport/net.h"

#define DIAL_INTERVAL_MS 500
/* Seeds must respond in this many intervals, which covers two attempts to connect. */
#define ANSWERED_DIALS_MAX 14
/* If no seed responds for this many intervals, the agent starts and keeps trying them. */
#define SILENT_DIALS_MAX 6

struct dial_check {
    struct agent *agent;
    struct net *net; /* NULL once it is closed. */
    struct address advertised;
    uv_timer_t timer;
    unsigned answered_count, silent_count;
    bool is_reached;
};

static void on_dial_message(void *context, const struct net_origin *from, struct bytes payload)
{
    struct dial_check *check = context;
    check->is_reached |= from->local.port == net_address(check->net).port;
    check->answered_count += check->silent_count > 0;
    check->silent_count = 0;
}

static void request_dials(uv_timer_t *timer)
{
    struct dial_check *check = timer->data;
    struct wire_dial_back request = {.has_address = true, .address.port = check->advertised.port};
    buf_auto_t payload = BUF_INIT;
    memcpy(request.address.ip, check->advertised.ip, sizeof(request.address.ip));
    wire_put_dial_back(&payload, &request);
    check->silent_count++;
    for (size_t i = 0; i < check->agent->seeds_count; i++) {
        const struct address *seed = &check->agent->seeds[i];
        struct error ignored = ERROR_INIT;
        if (!address_equal(seed, &check->advertised))
            (void)net_send_stream_message(check->net, 0, seed, bytes_of_buf(&payload), &ignored);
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

static int reject_unreachable(const struct address *advertised, struct error *error)
{
    char text[ADDRESS_TEXT_BYTES_MAX];
    return error_set(error, ERROR_DENIED,
                     "cannot join the cluster: its nodes cannot connect to this node at %s. Allow "
                     "incoming TCP and UDP on that port. If the address is wrong, set --advertise. "
                     "A node behind NAT is not supported without port forwarding",
                     address_format(advertised, text));
}

int reachability_check(struct agent *agent, const struct address *listen, struct error *error)
{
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
    while (!check->is_reached && check->answered_count < ANSWERED_DIALS_MAX &&
           check->silent_count <= SILENT_DIALS_MAX && !agent->closing)
        uv_run(agent->loop, UV_RUN_ONCE);
    uv_timer_stop(&check->timer);
    net_close(check->net, on_dial_net_closed, check);
    while (check->net != NULL) /* The agent needs the port next. */
        uv_run(agent->loop, UV_RUN_ONCE);
    const bool is_rejected = !check->is_reached && check->answered_count >= ANSWERED_DIALS_MAX;
    const int result = is_rejected ? reject_unreachable(&check->advertised, error) : 0;
    uv_close((uv_handle_t *)&check->timer, loop_free_data);
    return result;
}
