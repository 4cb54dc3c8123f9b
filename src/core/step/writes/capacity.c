/* Cluster-wide object limits. See capacity.h and proto/state.md 7. */
#include <stdio.h>

#include "core_internal.h"
#include "model/load.h"

#define OBJECTS_MAX_DEFAULT 100000
/* The schema version that raised the limits, followed by the limits of agents that predate it. */
#define CAPACITY_SCHEMA         10
#define OUTDATED_OBJECTS_MAX    20000
#define OUTDATED_BODY_BYTES_MAX ((size_t)1 << 20)

/* How often to check whether an object that is too large for outdated nodes is gone. */
#define SIZE_PERIOD_MS 10000

_Static_assert(MODEL_DATA_OBJECT_BYTES_MAX == WIRE_OBJECT_BODY_BYTES_MAX, "a Secret fits the wire");

size_t capacity_own_objects_max(const struct core_config *config)
{
    return config->objects_max != 0 ? config->objects_max : OBJECTS_MAX_DEFAULT;
}

static bool belongs(const struct core *core, const struct member_view *view)
{
    return view->record != NULL && view->status != MEMBER_LEFT && !core_is_banned(core, view->node);
}

bool capacity_is_outdated(const struct core *core, const struct member_view *view)
{
    return belongs(core, view) && view->record->schema < CAPACITY_SCHEMA;
}

static void survey(struct core *core)
{
    struct capacity *capacity = &core->capacity;
    bool mixed = false;
    capacity->objects_max = capacity_own_objects_max(&core->config);
    capacity->smallest_node = core->node;
    for (size_t i = 0; i < member_count(core->members); i++) {
        struct member_view view = {.node = 0};
        view.record = member_record_at(core->members, i, &view.status);
        view.node = view.record->node;
        if (!belongs(core, &view))
            continue;
        size_t objects_max =
            view.record->objects_max != 0 ? view.record->objects_max : OUTDATED_OBJECTS_MAX;
        mixed = mixed || capacity_is_outdated(core, &view);
        if (objects_max < capacity->objects_max) {
            capacity->objects_max = objects_max;
            capacity->smallest_node = view.node;
        }
    }
    if (capacity->mixed && !mixed)
        capacity->upgraded_boot_ms = core->now.boot_ms;
    capacity->mixed = mixed;
    store_limit_writes(core->store, capacity->objects_max,
                       mixed ? OUTDATED_BODY_BYTES_MAX : WIRE_OBJECT_BODY_BYTES_MAX);
}

/* Reports a node whose object limit is too low for the cluster. That node cannot be relied on to do
 * so: it does not know what it is missing, and may be outdated. */
static void report_count(struct core *core)
{
    const struct capacity *capacity = &core->capacity;
    char message[WIRE_PROBLEM_MESSAGE_BYTES_MAX + 1] = "";
    struct member_view view;
    if (capacity->exceeded && member_find(core->members, capacity->smallest_node, &view) &&
        view.record != NULL) {
        struct bytes name = view.record->name;
        (void)snprintf(message, sizeof(message),
                       "node %.*s can hold %zu objects, and the cluster has more, so it may miss "
                       "some; %s, or delete objects",
                       name.size_bytes < 63 ? (int)name.size_bytes : 63, (const char *)name.data,
                       capacity->objects_max,
                       capacity_is_outdated(core, &view) ? "upgrade it"
                                                         : "raise its --max-objects");
    }
    problems_set(core, "ObjectLimitTooLow", PROBLEM_ERROR, message);
}

static bool find_large(void *context, const struct store_object *object)
{
    if (object->body.size_bytes <= OUTDATED_BODY_BYTES_MAX)
        return true;
    (void)snprintf(context, WIRE_PROBLEM_MESSAGE_BYTES_MAX + 1,
                   "nodes that run an older version of Shoal cannot synchronize, because %.100s "
                   "is too large for them; upgrade them",
                   object->key);
    return false;
}

/* Reports objects that are too large for outdated nodes. Such objects can exist if an outdated node
 * joined or returned after they were written. */
static void report_size(struct core *core)
{
    char message[WIRE_PROBLEM_MESSAGE_BYTES_MAX + 1] = "";
    if (core->capacity.mixed) {
        store_each_raw_object_after(core->store, "configmaps/", "", find_large, message);
        store_each_raw_object_after(core->store, "secrets/", "", find_large, message);
    }
    core->capacity.oversized = message[0] != '\0';
    problems_set(core, "ObjectTooLarge", PROBLEM_ERROR, message);
}

void capacity_tick(struct core *core)
{
    struct capacity *capacity = &core->capacity;
    bool surveys = core->members_changed || capacity->objects_max == 0;
    if (surveys)
        survey(core);
    if (surveys || (capacity->oversized && core->now.boot_ms >= capacity->size_due_boot_ms)) {
        capacity->size_due_boot_ms = core->now.boot_ms + SIZE_PERIOD_MS;
        report_size(core);
    }
    bool exceeded = store_objects_count(core->store) > capacity->objects_max;
    if (surveys || exceeded != capacity->exceeded) {
        capacity->exceeded = exceeded;
        report_count(core);
    }
}
