/* Cluster-wide object limits. See capacity.h and proto/state.md 7. */
#include <stdio.h>

#include "base/text.h"
#include "model/load.h"
#include "model/object/owner.h"
#include "model/object/status_register.h"
#include "src/core/step/problems.h"
#include "store/limits.h"

#define OBJECTS_MAX_DEFAULT 100000

static_assert(MODEL_DATA_OBJECT_BYTES_MAX == WIRE_OBJECT_BODY_BYTES_MAX, "a Secret fits the wire");

size_t capacity_own_objects_max(const struct core_config *config)
{
    return config->objects_max != 0 ? config->objects_max : OBJECTS_MAX_DEFAULT;
}

static bool is_batch_kind(const struct model_kind_info *kind)
{
    return kind != NULL && (kind->runs_to_completion || kind->has_indirect_pods);
}

bool capacity_grants_reserve(const struct store_request *write)
{
    struct model_owner owners[MODEL_OWNERS_MAX];
    const struct model_kind_info *kind = model_key_kind(write->key);
    if (!write->by_controller || write->body.size_bytes == 0 || model_status_is_key(write->key) ||
        is_batch_kind(kind))
        return false;
    const struct model_kind_info *owner =
        model_owners_of(write->body, owners) > 0 ? model_key_kind(owners[0].key) : NULL;
    const bool is_permit = owner != NULL && owner->standalone && kind != NULL && !kind->writable;
    return !is_batch_kind(owner) && !is_permit;
}

static bool belongs(const struct core *core, const struct member_view *view)
{
    return view->record != NULL && view->status != MEMBER_LEFT && !core_is_banned(core, view->node);
}

static void survey(struct core *core)
{
    struct capacity *capacity = &core->capacity;
    capacity->objects_max = capacity_own_objects_max(&core->config);
    capacity->smallest_node = core->node;
    for (size_t i = 0; i < member_count(core->members); i++) {
        struct member_view view = {.node = 0};
        view.record = member_record_at(core->members, i, &view.status);
        view.node = view.record->node;
        if (!belongs(core, &view))
            continue;
        size_t objects_max = view.record->objects_max;
        if (objects_max != 0 && objects_max < capacity->objects_max) {
            capacity->objects_max = objects_max;
            capacity->smallest_node = view.node;
        }
    }
    store_limit_writes(core->store, capacity->objects_max);
}

/* Reports a node whose object limit is too low for the cluster. That node cannot be relied on to do
 * so: it does not know what it is missing. */
static void report_count(struct core *core)
{
    const struct capacity *capacity = &core->capacity;
    char message[WIRE_PROBLEM_MESSAGE_BYTES_MAX + 1] = "";
    struct member_view view;
    if (capacity->exceeded && member_find(core->members, capacity->smallest_node, &view) &&
        view.record != NULL) {
        struct bytes name = view.record->name;
        TEXT_FORMAT(message,
                    "node %.*s can hold %zu objects, and the cluster has more, so it may miss "
                    "some; raise its --max-objects, or delete objects",
                    name.size_bytes < 63 ? (int)name.size_bytes : 63, (const char *)name.data,
                    capacity->objects_max);
    }
    problems_set(core, "ObjectLimitTooLow", PROBLEM_ERROR, message);
}

void capacity_tick(struct core *core)
{
    struct capacity *capacity = &core->capacity;
    bool surveys = core->members_changed || capacity->objects_max == 0;
    if (surveys)
        survey(core);
    bool exceeded = store_objects_count(core->store) > store_with_reserve(capacity->objects_max);
    if (surveys || exceeded != capacity->exceeded) {
        capacity->exceeded = exceeded;
        report_count(core);
    }
}
