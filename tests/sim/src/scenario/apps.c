#include "tests/sim/src/scenario/apps.h"

#include <stdio.h>
#include <string.h>

#include "base/bytes.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_parser.h"
#include "service/service.h"

struct app {
    char name[16], key[64];
    char *body; /* The last version that was written; owned. */
    uint32_t replicas, version;
    struct sim_bounds bounds; /* Those of `body`. */
    uint32_t lost_pods;       /* Pods of any version whose nodes lost power. */
    bool has_rolled;
};

struct sim_apps {
    struct app items[APPS_MAX];
    uint32_t count, next_to_roll;
};

/* ---- Writes */

/* Scenarios limit the gossip traffic per pod, so applications are written to the cores. */
static void write_deployment(struct sim *sim, struct sim_node *node, struct app *app)
{
    char text[512];
    struct core_request request = {.verb = CORE_APPLY, .key = app->key};
    TEXT_FORMAT(text,
                "{apiVersion: apps/v1, kind: Deployment, metadata: {name: %s}, spec: {replicas: "
                "%u, selector: {matchLabels: {app: %s}}, template: {metadata: {labels: {app: "
                "%s}}, spec: {containers: [{name: c, image: 'i:%u', resources: {requests: {cpu: "
                "100m, memory: 128Mi}}}]}}}}",
                app->name, app->replicas, app->name, app->name, ++app->version);
    mem_free(app->body);
    app->body = request_canonical(text, &request.body.size_bytes);
    request.body.data = (const uint8_t *)app->body;
    json_auto_t *object = model_body_parse(request.body);
    app->bounds = rollout_bounds(object, app->replicas);
    request_send(sim, node, request);
}

static void write_service(struct sim *sim, struct sim_node *node, uint32_t number)
{
    const char *name = sim->apps->items[number].name;
    char key[64], text[512];
    TEXT_FORMAT(key, "services/default/%s", name);
    TEXT_FORMAT(text,
                "{apiVersion: v1, kind: Service, metadata: {name: %s}, spec: {type: NodePort, "
                "clusterIP: 10.96.%u.%u, selector: {app: %s}, ports: [{port: 80, nodePort: %u}]}}",
                name, 2 + number / 250, 1 + number % 250, name, 30100 + number);
    request_to_core(sim, node,
                    &(struct user_write){.verb = CORE_APPLY, .key = key, .manifest = text});
}

struct sim_node *apps_pick_writer(struct sim *sim)
{
    struct sim_node *node = users_pick(sim);
    if (node == NULL)
        sim_break(sim, "no node accepts writes");
    return node;
}

void apps_create(struct sim *sim, uint32_t count, uint32_t replicas)
{
    struct sim_node *node = NULL;
    if (sim->apps == NULL)
        sim->apps = MEM_NEW(struct sim_apps);
    if (sim->apps->count + count > APPS_MAX) {
        sim_break(sim, "a scenario may have at most %d applications", APPS_MAX);
        return;
    }
    for (uint32_t i = 0; i < count && (node = apps_pick_writer(sim)) != NULL; i++) {
        uint32_t number = sim->apps->count++;
        struct app *app = &sim->apps->items[number];
        app->replicas = replicas;
        TEXT_FORMAT(app->name, "app%u", number);
        TEXT_FORMAT(app->key, "deployments.apps/default/app%u", number);
        write_deployment(sim, node, app);
        write_service(sim, node, number);
    }
}

void apps_roll(struct sim *sim, uint32_t count)
{
    struct sim_apps *apps = sim->apps;
    struct sim_node *node = NULL;
    if (apps == NULL) {
        sim_break(sim, "'roll' needs an earlier 'apps' statement");
        return;
    }
    for (uint32_t i = 0; i < count && (node = apps_pick_writer(sim)) != NULL; i++) {
        struct app *app = &apps->items[apps->next_to_roll++ % apps->count];
        app->has_rolled = true;
        write_deployment(sim, node, app);
    }
}

void apps_free(struct sim *sim)
{
    for (uint32_t i = 0; sim->apps != NULL && i < sim->apps->count; i++)
        mem_free(sim->apps->items[i].body);
    mem_free(sim->apps);
}

/* ---- Checks while pods change */

/* Returns the application that owns the pod, or NULL. */
static struct app *app_of(struct sim *sim, const struct sim_pod *pod)
{
    struct wire_arena arena;
    struct wire_assignment assignment;
    struct app *app = NULL;
    wire_arena_init(&arena, (size_t)1 << 20);
    if (sim->apps != NULL && wire_assignment_decode(pod->tag, &arena, &assignment) == WIRE_OK)
        for (uint32_t i = 0; i < sim->apps->count && app == NULL; i++)
            if (bytes_equal_string(assignment.workload_key, sim->apps->items[i].key))
                app = &sim->apps->items[i];
    wire_arena_fini(&arena);
    return app;
}

void apps_lose_node(struct sim *sim, struct sim_node *node)
{
    for (struct sim_pod *pod = sim_pods_first(node); pod != NULL; pod = sim_pods_next(pod)) {
        struct app *app = app_of(sim, pod);
        if (app != NULL)
            app->lost_pods++;
    }
}

static const struct service *service_of(const struct services *services, const struct app *app)
{
    return services != NULL ? services_find(services, "default", app->name) : NULL;
}

static const struct service_endpoint *endpoint_of(const struct services *services,
                                                  const struct app *app, const struct sim_pod *pod)
{
    const struct service *service = service_of(services, app);
    for (size_t i = 0; service != NULL && i < service->endpoints_count; i++)
        if (memcmp(service->endpoints[i].pod_uid, pod->uid, sizeof(pod->uid)) == 0)
            return &service->endpoints[i];
    return NULL;
}

static bool forwards_to(struct sim_node *node, const struct app *app, const struct sim_pod *pod)
{
    const struct service_endpoint *endpoint = endpoint_of(node->services, app, pod);
    /* Termination is final, so batched changes matter only if the table does not show it yet. */
    if (endpoint == NULL || !endpoint->terminating)
        endpoint = endpoint_of(node_services(node), app, pod);
    return endpoint != NULL && endpoint->ready && !endpoint->terminating;
}

/* A settled cluster would hide this fault, because a replacement pod refreshes the endpoints. */
static void check_lost_endpoints(struct sim *sim, struct sim_node *node, const struct app *app)
{
    const struct service *service = service_of(node_services(node), app);
    struct core_member member;
    bool has_choice = false;
    for (size_t i = 0; service != NULL && i < service->endpoints_count; i++)
        has_choice |= service->endpoints[i].ready && !service->endpoints[i].is_silent;
    for (size_t i = 0; has_choice && i < service->endpoints_count; i++)
        if (service->endpoints[i].ready &&
            core_member(node->core, service->endpoints[i].node, &member) && member.evictable)
            sim_break(sim, "invariant 20: m%u forwards %s to a node that it considers dead",
                      node->index, app->name);
}

void apps_check_ready(struct sim *sim, struct sim_node *node, const struct sim_pod *pod)
{
    const struct app *app = app_of(sim, pod);
    if (app != NULL && app->lost_pods > 0 && node->core != NULL)
        check_lost_endpoints(sim, node, app);
}

void apps_check_start(struct sim *sim, const struct sim_node *node, const struct sim_pod *pod)
{
    const struct app *app = app_of(sim, pod);
    if (app == NULL || !app->has_rolled)
        return;
    /* Two successors of a lost pod may choose different templates. */
    uint32_t surge = app->bounds.surge, count = rollout_count_surge(sim, pod, app->replicas);
    if (count > surge + app->lost_pods)
        sim_break(sim, "invariant 9: m%u starts a pod of %s, so %u slots surge, but maxSurge is %u",
                  node->index, app->name, count, surge);
}

void apps_check_stop(struct sim *sim, const struct sim_node *node, const struct sim_pod *pod)
{
    const struct app *app = app_of(sim, pod);
    if (app == NULL || !pod->ready)
        return;
    struct sim_rollout rollout = {.desired = app->replicas};
    /* Only a rollout may take Ready pods away. */
    uint32_t unavailable = app->has_rolled ? app->bounds.unavailable : 0, ready = 0, total = 0;
    memcpy(rollout.uid, pod->slot.workload_uid, sizeof(rollout.uid));
    (void)rollout_count_pods(sim, &rollout, &ready, &total);
    if (ready + unavailable + app->lost_pods < app->replicas)
        sim_break(sim, "invariant %d: m%u stops a pod of %s, which leaves %u of %u Ready",
                  app->has_rolled ? 9 : 11, node->index, app->name, ready, app->replicas);
    for (uint32_t i = 0; i < sim->options.nodes; i++)
        if (forwards_to(&sim->nodes[i], app, pod))
            sim_break(sim, "invariant 25: m%u stops a pod of %s, to which m%u still forwards",
                      node->index, app->name, i);
}

void apps_check_reasons(struct sim *sim)
{
    if (sim->apps == NULL)
        return;
    struct sim_node *node = &sim->nodes[prng_below(&sim->write_prng, sim->options.nodes)];
    if (node->core != NULL && !node->stalled)
        check_reasons_of(sim, node,
                         sim->apps->items[prng_below(&sim->write_prng, sim->apps->count)].key);
}

/* ---- Checks of a settled cluster */

bool apps_settled(struct sim *sim, struct core *core, char *reason)
{
    for (uint32_t i = 0; sim->apps != NULL && i < sim->apps->count; i++)
        if (!workload_settled(core, sim->apps->items[i].key, reason))
            return false;
    return true;
}

static void check_app(struct sim *sim, struct sim_node *node, const struct app *app)
{
    const struct store_object *object = core_get(node->core, app->key);
    if (object == NULL || !bytes_equal_string(object->body, app->body))
        sim_break(sim, "invariants 4 and 5: m%u lacks the last version of %s", node->index,
                  app->name);
    const struct service *service = service_of(node_services(node), app);
    size_t count = service != NULL ? service->endpoints_count : 0;
    if (count != app->replicas)
        sim_break(sim, "invariant 20: m%u has %zu endpoints for the %u replicas of %s", node->index,
                  count, app->replicas, app->name);
}

/* Checks that every node forwards to a pod that runs on `host`. */
static void check_endpoint(struct sim *sim, const struct sim_node *host, const struct sim_pod *pod)
{
    const struct app *app = app_of(sim, pod);
    for (uint32_t i = 0; app != NULL && i < sim->options.nodes; i++) {
        const struct service_endpoint *endpoint =
            endpoint_of(node_services(&sim->nodes[i]), app, pod);
        if (sim->nodes[i].core != NULL &&
            (endpoint == NULL || !endpoint->ready || endpoint->terminating ||
             endpoint->node != host->node_id))
            sim_break(sim, "invariant 20: m%u does not forward to the pod of %s on m%u", i,
                      app->name, host->index);
    }
}

void apps_check(struct sim *sim)
{
    for (uint32_t i = 0; sim->apps != NULL && i < sim->options.nodes; i++)
        for (uint32_t k = 0; sim->nodes[i].core != NULL && k < sim->apps->count; k++)
            check_app(sim, &sim->nodes[i], &sim->apps->items[k]);
    for (uint32_t i = 0; i < sim->options.nodes; i++)
        for (struct sim_pod *pod = sim_pods_first(&sim->nodes[i]); pod != NULL;
             pod = sim_pods_next(pod))
            check_endpoint(sim, &sim->nodes[i], pod);
    check_services(sim);
    check_settled(sim);
}
