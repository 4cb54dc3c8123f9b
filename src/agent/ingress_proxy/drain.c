#include "src/agent/ingress_proxy/drain.h"

#include <poll.h>

#include "base/assert.h"
#include "base/memory.h"
#include "os/file.h"
#include "src/agent/agent_internal.h"
#include "src/agent/ingress_proxy/ingress_proxy.h"
#include "src/agent/network/floating.h"

/* Maximum drain time, equal to a pod's default grace period. Any remaining WebSockets are then
 * closed. */
#define WAIT_MS_MAX 30000
#define CHECK_MS    50

struct ingress_drain {
    uv_timer_t timer;
    /* Reports POLLHUP when the draining proxy process exits. -1 while the ports are still open. */
    int fd;
    uint64_t until_ms;
    void (*done)(void *user);
    void *user;
};

void ingress_drain_close(struct agent *agent)
{
    struct ingress_drain *last = agent->ingress_drain;
    if (last == NULL)
        return;
    agent->ingress_drain = NULL;
    fd_close(last->fd);
    uv_close((uv_handle_t *)&last->timer, loop_free_handle);
    last->done(last->user);
}

static void close_ports(struct agent *agent)
{
    agent->leaves = true;
    agent->ingress_drain->fd = ingress_proxy_close_ports(agent);
    if (agent->ingress_drain->fd < 0)
        ingress_drain_close(agent);
}

static void on_check(uv_timer_t *timer)
{
    struct agent *agent = timer->data;
    struct pollfd hangup = {.fd = agent->ingress_drain->fd};
    bool late = uv_now(agent->loop) >= agent->ingress_drain->until_ms;
    if (hangup.fd < 0) {
        if (late || !floating_is_handing_over(agent))
            close_ports(agent);
        return;
    }
    if (late)
        agent_warn("leaving: Ingress connections are still open and will be dropped");
    if (late || poll(&hangup, 1, 0) > 0)
        ingress_drain_close(agent);
}

bool ingress_drain_await(void *context, void (*done)(void *user), void *user)
{
    struct agent *agent = context;
    if (agent->leaves || agent->ingress_drain != NULL)
        return false;
    struct ingress_drain *last = MEM_NEW(struct ingress_drain);
    *last = (struct ingress_drain){
        .fd = -1, .until_ms = uv_now(agent->loop) + WAIT_MS_MAX, .done = done, .user = user};
    loop_timer_init(agent, &last->timer, agent);
    agent->ingress_drain = last;
    floating_set_draining(agent, true);
    uv_timer_start(&last->timer, on_check, CHECK_MS, CHECK_MS);
    return true;
}

void ingress_drain_cancel(void *context)
{
    struct agent *agent = context;
    ASSERT(agent->ingress_drain == NULL);
    agent->leaves = false;
    floating_set_draining(agent, false);
    ingress_proxy_services_changed(agent);
}
