/* Replaces the container runtime with pods that have no containers, so that a few agents can
 * publish more assignments than the host could run (`scripts/bench api`). As soon as the agent
 * has one of the Deployments web-FIRST to web-FIRST+COUNT-1 in the default namespace, it adopts all
 * its replicas as Ready, through the path that a restarted agent uses. Set SHOAL_LOAD="FIRST
 * COUNT"; without it, the agent has no pods.
 *
 * These agents share a host with the measured ones. To save CPU, each reconciles only its own
 * Deployments (__wrap_workload_reconcile). This does not affect the other agents. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/hash.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/decode/workload.h"
#include "network/metadata.h"
#include "network/podnet.h"
#include "src/agent/agent_internal.h"
#include "src/agent/containers.h"
#include "src/agent/pods/pods.h"
#include "src/agent/state/step.h"
#include "src/core/controllers/state/workloads.h"

#define LOOK_MS    50
#define KEY_FORMAT "deployments.apps/default/web-%u"

static const struct wire_container_status container = {
    .name = {(const uint8_t *)"web", 3},
    .state = WIRE_CONTAINER_STATE_RUNNING,
    .ready = true,
    .started_wall_ms = UINT64_C(1748736000000),
    .image_id =
        {(const uint8_t *)"sha256:5f70bf18a086007016e948b04aed3b82103a36bea41755b6cddfaf10ace3c6ef",
         71},
};

/* Per-process state. */
static struct {
    unsigned first, count;
    unsigned adopted_count;
    uv_timer_t timer;
    bool *adopted; /* One flag per Deployment. */
} load;

/* ---- adoption */

static void parse_environment(void)
{
    const char *text = getenv("SHOAL_LOAD");
    if (text != NULL && sscanf(text, "%u %u", &load.first, &load.count) != 2)
        load.count = 0;
    load.adopted = MEM_NEW_ARRAY(bool, load.count + 1);
}

static struct bytes bytes_of(const char *text)
{
    return (struct bytes){(const uint8_t *)text, strlen(text)};
}

/* Adopts one pod, named as the controller would name it but deterministically. */
static void adopt_one(struct agent *agent, const struct wire_assignment *of_all, const char *name,
                      uint32_t ordinal)
{
    struct event event = {.kind = EVENT_POD_ADOPTED};
    struct wire_assignment assignment = *of_all;
    struct buf tag = BUF_INIT;
    char pod_name[64];
    assignment.slot.ordinal = ordinal;
    const uint64_t words[] = {
        agent->identity.id, ordinal,
        hash64(assignment.slot.workload_uid, sizeof(assignment.slot.workload_uid), 0)};
    const uint64_t halves[] = {hash64(words, sizeof(words), 1), hash64(words, sizeof(words), 2)};
    memcpy(assignment.pod_uid, halves, sizeof(assignment.pod_uid));
    TEXT_FORMAT(pod_name, "%s-%09llx-%05x", name,
                (unsigned long long)assignment.template_hash & 0xfffffffffULL,
                (unsigned)(halves[0] & 0xfffff));
    assignment.pod_name = bytes_of(pod_name);
    wire_assignment_encode(&assignment, &tag);
    memcpy(event.pod.pod_uid, assignment.pod_uid, sizeof(assignment.pod_uid));
    event.payload = (struct bytes){tag.data, tag.size_bytes};
    event.pod.state = WIRE_ASSIGNMENT_STATE_RUNNING;
    event.pod.ready = true;
    event.pod.ip[10] = event.pod.ip[11] = 0xff;
    event.pod.ip[12] = 10;
    memcpy(event.pod.ip + 13, halves, 3);
    event.pod.containers = &container;
    event.pod.containers_count = 1;
    agent_step(agent, &event);
    buf_fini(&tag);
}

/* Returns false if the Deployment has not arrived yet. */
static bool adopt_all_of(struct agent *agent, unsigned number)
{
    struct model_workload spec;
    struct error error = ERROR_INIT;
    char key[64];
    TEXT_FORMAT(key, KEY_FORMAT, number);
    const struct store_object *object = core_get(agent->core, key);
    if (object == NULL || model_workload_decode(object->body, &spec, &error) < 0)
        return false;
    struct wire_assignment assignment = {
        .node = agent->identity.id,
        .node_generation = agent->generation,
        .seq = 1, /* The store assigns the real sequence. */
        .object_generation = object->version.hlc,
        .template_hash = spec.template_hash,
        .created_wall_ms = agent_now().wall_ms,
        .workload_key = bytes_of(key),
        .state = WIRE_ASSIGNMENT_STATE_RUNNING,
        .has_requests = true,
        .requests = {.cpu_milli = spec.requests.cpu_milli,
                     .memory_bytes = spec.requests.memory_bytes,
                     .pods = 1},
    };
    memcpy(assignment.slot.workload_uid, object->uid, sizeof(assignment.slot.workload_uid));
    for (uint32_t ordinal = 0; ordinal < spec.replicas; ordinal++)
        adopt_one(agent, &assignment, spec.name, ordinal);
    model_workload_fini(&spec);
    return true;
}

static void look(uv_timer_t *timer)
{
    struct agent *agent = timer->data;
    for (unsigned i = 0; i < load.count; i++)
        if (!load.adopted[i] && adopt_all_of(agent, load.first + i)) {
            load.adopted[i] = true;
            load.adopted_count++;
        }
    if (load.adopted_count < load.count)
        return;
    uv_timer_stop(timer);
    agent_step(agent, &(struct event){.kind = EVENT_ADOPTION_DONE});
}

/* ---- reconciling only this agent's Deployments */

void __real_workload_reconcile(const struct reconcile_context *ctx,
                               struct control_workload *workload);
void __wrap_workload_reconcile(const struct reconcile_context *ctx,
                               struct control_workload *workload);

void __wrap_workload_reconcile(const struct reconcile_context *ctx,
                               struct control_workload *workload)
{
    unsigned number = 0;
    if (load.count == 0 ||
        (sscanf(workload->key, KEY_FORMAT, &number) == 1 && number - load.first < load.count))
        __real_workload_reconcile(ctx, workload);
}

/* Many agents share the host, so the pod network is disabled. */
int __wrap_podnet_open(const struct podnet_config *config, struct podnet **ret_podnet,
                       struct error *error);

int __wrap_podnet_open(const struct podnet_config *config, struct podnet **ret_podnet,
                       struct error *error)
{
    *ret_podnet = NULL;
    return 0;
}

void __wrap_podnet_gateway(const struct podnet *podnet, struct address *ret_gateway);

void __wrap_podnet_gateway(const struct podnet *podnet, struct address *ret_gateway)
{
    *ret_gateway = (struct address){.port = 0};
}

bool __wrap_podnet_key(struct podnet *podnet, uint8_t ret_key[static PODNET_KEY_BYTES]);

bool __wrap_podnet_key(struct podnet *podnet, uint8_t ret_key[static PODNET_KEY_BYTES])
{
    return false;
}

typeof(podnet_allow_metadata) __wrap_podnet_allow_metadata;

int __wrap_podnet_allow_metadata(struct podnet *podnet, const char *namespace_name, bool is_allowed,
                                 struct error *error)
{
    return 0;
}

/* Services, DNS, floating addresses and metering are disabled too. */
void __wrap_floating_open(struct agent *agent);
void __wrap_services_open(struct agent *agent);
void __wrap_ingress_proxy_open(struct agent *agent);
void __wrap_usage_open(struct agent *agent);

void __wrap_services_open(struct agent *agent)
{
    agent_step(agent, &(struct event){.kind = EVENT_ROUTED, .sequence = UINT64_MAX});
}

void __wrap_ingress_proxy_open(struct agent *agent)
{
}

void __wrap_floating_open(struct agent *agent)
{
}

void __wrap_usage_open(struct agent *agent)
{
}

/* ---- the pods interface that the agent calls */

typeof(pods_start) __wrap_pods_start;
typeof(pods_stop) __wrap_pods_stop;
typeof(containers_open) __wrap_containers_open;

void __wrap_pods_start(struct agent *agent, const struct effect *effect)
{
    agent_log("load: asked to start %.*s, which nothing here should", (int)effect->key.size_bytes,
              (const char *)effect->key.data);
    struct core_pod *pod = &agent_defer(agent, EVENT_POD_STATUS)->pod;
    memcpy(pod->pod_uid, effect->pod_uid, sizeof(pod->pod_uid));
    pod->state = WIRE_ASSIGNMENT_STATE_RUNNING;
    pod->ready = true;
}

void __wrap_pods_stop(struct agent *agent, const struct effect *effect)
{
    struct core_pod *pod = &agent_defer(agent, EVENT_POD_STATUS)->pod;
    agent_log("load: asked to stop a pod: %s", (const char *)effect->text.data);
    memcpy(pod->pod_uid, effect->pod_uid, sizeof(pod->pod_uid));
    pod->state = WIRE_ASSIGNMENT_STATE_RELEASED;
}

int __wrap_containers_open(struct agent *agent, struct error *error)
{
    parse_environment();
    agent_timer_init(agent, &load.timer);
    uv_timer_start(&load.timer, look, LOOK_MS, LOOK_MS);
    return 0;
}
