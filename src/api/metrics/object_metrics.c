/* Adds the metrics of objects to /metrics, in slices. Every node knows every object, so each is
 * reported by only one: a live node reports itself and its pods, and the coordinator of its key
 * reports anything else. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "shoal/coordinator.h"
#include "src/api/kinds/kinds.h"
#include "src/api/lookup/lookup.h"
#include "src/api/metrics/kube_state_families.h"
#include "src/api/metrics/metrics.h"

struct scrape {
    struct api_request *request;
    struct api *api;
    uint64_t self;
    struct buf text;
    struct state_samples *samples;
    size_t stage;
    const struct model_kind_info *kind; /* Of the stage. */
    bool has_advanced, is_paused;       /* In the current slice. */
    char after[MODEL_KEY_TEXT_BYTES_MAX];
    struct store_assignment_cursor assignment;
    uint64_t after_node;
};

static bool may_continue(struct scrape *scrape)
{
    scrape->is_paused = !work_has_budget(scrape->api) && scrape->has_advanced;
    scrape->has_advanced = true;
    return !scrape->is_paused;
}

static bool is_live(const struct core_member *member)
{
    return member->status == CORE_MEMBER_ALIVE || member->status == CORE_MEMBER_SUSPECT;
}

/* `node` is where the object is, or 0. */
static bool is_reporter(const struct scrape *scrape, uint64_t node, const char *key)
{
    const struct core *core = scrape->api->host.core;
    struct core_member member;
    if (node != 0 && core_member(core, node, &member) && is_live(&member))
        return member.self;
    return core_coordinator(core, key) == scrape->self;
}

static void add_objects(struct scrape *scrape)
{
    CORE_OBJECTS_FOREACH (object, scrape->api->host.core, MODEL_KEY_PREFIX(scrape->kind, NULL),
                          .after = scrape->after) {
        if (!may_continue(scrape))
            break;
        TEXT_COPY(scrape->after, object->key);
        if (!is_reporter(scrape, 0, object->key))
            continue;
        state_samples_add(scrape->samples, scrape->kind,
                          scrape->kind->standalone
                              ? pods_present_unassigned(scrape->api, object)
                              : present_folded(scrape->api, object, scrape->kind));
    }
}

static void add_assigned_pods(struct scrape *scrape)
{
    const struct store_assignment_cursor after = scrape->assignment;
    STORE_ASSIGNMENTS_FOREACH (visited, core_store(scrape->api->host.core), .after = &after) {
        const struct wire_assignment assignment = *visited; /* Rendering reads the store. */
        char key[MODEL_KEY_TEXT_BYTES_MAX];
        if (!may_continue(scrape))
            break;
        scrape->assignment = pods_cursor_at(&assignment);
        TEXT_FORMAT(key, "%.*s", BYTES_ARGS(assignment.workload_key));
        if (is_reporter(scrape, assignment.node, key))
            state_samples_add(scrape->samples, scrape->kind,
                              pods_present(scrape->api, &assignment));
    }
}

static void add_nodes(struct scrape *scrape)
{
    CORE_MEMBERS_FOREACH (member, scrape->api->host.core) {
        char name[256], id[17];
        if (member->node <= scrape->after_node || member->status == CORE_MEMBER_LEFT ||
            member->banned)
            continue;
        if (!may_continue(scrape))
            break;
        scrape->after_node = member->node;
        if (!is_reporter(scrape, member->node, nodes_name(scrape->api, member->node, name)))
            continue;
        /* After a reinstallation, the name belongs to the new node. */
        json_auto_t *node = nodes_find(scrape->api, "", name);
        TEXT_FORMAT(id, "%016" PRIx64, member->node);
        if (string_equal(field_text(node, "metadata.uid"), id))
            state_samples_add(scrape->samples, scrape->kind, json_incref(node));
    }
}

static const struct {
    const struct model_kind_info *kind;
    void (*add)(struct scrape *scrape);
} stages[] = {
    {&model_kind_deployment, add_objects}, {&model_kind_statefulset, add_objects},
    {&model_kind_daemonset, add_objects},  {&model_kind_job, add_objects},
    {&model_kind_cronjob, add_objects},    {&model_kind_persistentvolumeclaim, add_objects},
    {&model_kind_node, add_nodes},         {&model_kind_pod, add_assigned_pods},
    {&model_kind_pod, add_objects},
};

static void scrape_fini(void *state)
{
    struct scrape *scrape = state;
    state_samples_free(scrape->samples);
    buf_fini(&scrape->text);
}

static bool pump(void *state)
{
    struct scrape *scrape = state;
    scrape->has_advanced = scrape->is_paused = false;
    for (; scrape->stage < ARRAY_LENGTH(stages); scrape->stage++) {
        scrape->kind = stages[scrape->stage].kind;
        stages[scrape->stage].add(scrape);
        if (scrape->is_paused)
            return true;
        scrape->after[0] = '\0';
        scrape->assignment = (struct store_assignment_cursor){.node = 0};
    }
    state_samples_write(scrape->samples, &scrape->text);
    metrics_respond(scrape->request, &scrape->text);
    return false;
}

void metrics_respond_with_state(struct api_request *request, struct buf *text)
{
    struct scrape *scrape = request_suspend(
        request, sizeof(*scrape), (struct pending){.release = scrape_fini, .produce = pump});
    *scrape = (struct scrape){.request = request,
                              .api = request->api,
                              .self = relay_self(request->api),
                              .text = *text,
                              .samples = state_samples_new()};
    *text = BUF_INIT;
    request_produce(request);
}
