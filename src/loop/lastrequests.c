#include "lastrequests.h"

#include <poll.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/memory.h"
#include "edge.h"

/* Matches a pod's default grace period. WebSockets are closed afterward. */
#define WAIT_MS_MAX 30000
#define LOOK_MS     50

struct lastrequests {
    uv_timer_t timer;
    int fd; /* Hangs up when the draining proxy process exits. */
    uint64_t until_ms;
    void (*done)(void *user);
    void *user;
};

static void on_closed(uv_handle_t *handle)
{
    mem_free(handle);
}

void lastrequests_close(struct agent *agent)
{
    struct lastrequests *last = agent->lastrequests;
    if (last == NULL)
        return;
    agent->lastrequests = NULL;
    (void)close(last->fd);
    uv_close((uv_handle_t *)&last->timer, on_closed);
    last->done(last->user);
}

static void on_look(uv_timer_t *timer)
{
    struct agent *agent = timer->data;
    struct pollfd hangup = {.fd = agent->lastrequests->fd};
    bool late = uv_now(agent->loop) >= agent->lastrequests->until_ms;
    if (late)
        agent_log(agent, "leaving: Ingress connections are still open and will be dropped");
    if (late || poll(&hangup, 1, 0) > 0)
        lastrequests_close(agent);
}

bool lastrequests_await(void *context, void (*done)(void *user), void *user)
{
    struct agent *agent = context;
    if (agent->leaves)
        return false;
    agent->leaves = true;
    int fd = edge_close_ports(agent);
    if (fd < 0) {
        done(user);
        return true;
    }
    struct lastrequests *last = MEM_NEW(struct lastrequests);
    *last = (struct lastrequests){
        .fd = fd, .until_ms = uv_now(agent->loop) + WAIT_MS_MAX, .done = done, .user = user};
    ASSERT(uv_timer_init(agent->loop, &last->timer) == 0);
    last->timer.data = agent;
    agent->lastrequests = last;
    (void)uv_timer_start(&last->timer, on_look, LOOK_MS, LOOK_MS);
    return true;
}

void lastrequests_cancel(void *context)
{
    struct agent *agent = context;
    ASSERT(agent->leaves && agent->lastrequests == NULL);
    agent->leaves = false;
    edge_services_changed(agent);
}
