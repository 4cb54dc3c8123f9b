#include "src/agent/pods/closed_ports.h"

#include <stdio.h>
#include <string.h>

#include "base/status/port_list.h"
#include "base/text.h"
#include "runtime/listening.h"
#include "service/service.h"
#include "src/agent/agent_internal.h"
#include "src/agent/pods/pods.h"
#include "src/agent/podspec/pod_table.h"

/* Without a probe, a pod is ready before it listens. The status is gossiped, so a port is reported
 * only after this many checks. */
#define CLOSED_CHECKS_MIN 3
/* A port that stays closed is checked less often, and at different times for different pods. */
#define CLOSED_EAGER_CHECKS 30
#define CLOSED_LAZY_PERIOD  8
/* A check is skipped if updating the Services would take more steps, as after a start. */
#define CLOSED_REFRESH_STEPS_MAX 64

static void want_port(struct target_ports *ports, uint16_t port)
{
    size_t i = 0;
    while (i < TARGET_PORTS_MAX && ports->items[i] != 0 && ports->items[i] != port)
        i++;
    if (i < TARGET_PORTS_MAX)
        ports->items[i] = port;
}

/* The ports of a headless Service, or of one that forwards all ports, are often placeholders. */
static bool collect_target_ports(void *context, const struct service *service)
{
    struct agent *agent = context;
    if (service->cluster_ip == 0 || service->spec->all_ports)
        return true;
    for (size_t i = 0; i < service->endpoints_count; i++) {
        const struct service_endpoint *endpoint = &service->endpoints[i];
        if (endpoint->node != agent->identity.id || !endpoint->serving || endpoint->terminating)
            continue;
        struct agent_pod *pod = agent_pod_find(agent, endpoint->pod_uid);
        for (size_t k = 0; pod != NULL && k < service->spec->ports_count; k++)
            if (service->spec->ports[k].protocol == MODEL_PROTOCOL_TCP)
                want_port(&pod->closed_ports.wanted, endpoint->ports[k]);
    }
    return true;
}

static void describe_closed(struct agent *agent, const char *id, struct closed_ports *state,
                            struct buf *list, struct buf *message)
{
    struct listening_ports ports;
    const uint16_t *wanted = state->wanted.items;
    if (wanted[0] == 0 || memcmp(wanted, &state->found_open, sizeof(state->found_open)) == 0 ||
        !listening_ports_read(agent->runtime, id, &ports))
        return;
    for (size_t i = 0; i < TARGET_PORTS_MAX && wanted[i] != 0; i++)
        if (!listening_ports_has(&ports, wanted[i]))
            buf_printf(list, "%s%u", list->size_bytes > 0 ? "," : "", wanted[i]);
    if (list->size_bytes == 0) {
        state->found_open = state->wanted;
        return;
    }
    buf_printf(message, PORT_LIST_CLOSED "%s", buf_text(list));
    listening_ports_describe(&ports, message);
}

static void check_target_ports(struct agent *agent, struct agent_pod *pod)
{
    char id[RUNTIME_POD_ID_CHARS + 1];
    struct closed_ports *state = &pod->closed_ports;
    struct runtime_status status;
    buf_auto_t list = BUF_INIT, message = BUF_INIT;
    if (state->failures_count >= CLOSED_EAGER_CHECKS && state->wanted.items[0] != 0 &&
        (state->failures_count + pod->uid[0]) % CLOSED_LAZY_PERIOD != 0) {
        state->wanted = (struct target_ports){{0}};
        state->failures_count++;
        return;
    }
    pod_id_format(pod->uid, id);
    describe_closed(agent, id, state, &list, &message);
    state->wanted = (struct target_ports){{0}};
    state->failures_count = message.size_bytes > 0 ? state->failures_count + 1 : 0;
    if (state->failures_count % CLOSED_CHECKS_MIN != 0 ||
        string_equal(state->message, buf_text(&message)))
        return;
    TEXT_COPY(state->list, buf_text(&list));
    TEXT_COPY(state->message, buf_text(&message));
    if (runtime_pod_status(agent->runtime, id, &status, &ERROR_INIT) == 0)
        pods_on_status(agent, &status);
}

void closed_ports_check(struct agent *agent)
{
    if (agent->runtime == NULL || pods_next(agent, NULL) == NULL ||
        !core_refresh_services(agent->core, CLOSED_REFRESH_STEPS_MAX))
        return;
    services_each(core_services(agent->core), NULL, collect_target_ports, agent);
    for (struct agent_pod *pod = pods_next(agent, NULL), *next; pod != NULL; pod = next) {
        next = pods_next(agent, pod);
        check_target_ports(agent, pod);
    }
}
