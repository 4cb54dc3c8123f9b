/* Answers the agent's questions about source volumes: where to download one from, and which copies
 * to drop. Each node publishes a record for each of its copies, and core/placement plans from
 * those. */
#include "shoal/sources.h"

#include <string.h>

#include "base/memory.h"
#include "base/text.h"
#include "controllers/source_names.h"
#include "model/decode/workload.h"
#include "placement/source_queue.h"
#include "src/core/step/registers/registers.h"

struct source_copies {
    struct model_source_copy *items;
    size_t count, capacity;
};

static void add_copy(struct source_copies *copies, const struct store_object *object)
{
    MEM_GROW(copies->items, copies->count, copies->capacity);
    copies->count +=
        model_source_copy_decode(object->key, object->body, &copies->items[copies->count]);
}

/* A node that is unknown counts as having left. */
static enum core_member_status status_of_writer(const struct core *core, const char *key)
{
    struct core_member member;
    return core_member(core, model_source_copy_node(key), &member) ? member.status
                                                                   : CORE_MEMBER_LEFT;
}

void core_source_name(const struct core *core, const char *namespace_name, const char *description,
                      char ret_name[static MODEL_SOURCE_NAME_BYTES])
{
    control_source_name(core->store, namespace_name, description, ret_name);
}

static struct source_copies live_copies(const struct core *core, const char *name)
{
    char prefix[MODEL_KEY_TEXT_BYTES_MAX];
    struct source_copies copies = {.count = 0};
    CORE_OBJECTS_FOREACH (object, core, model_source_copy_key(name, 0, prefix)) {
        const enum core_member_status status = status_of_writer(core, object->key);
        if (status != CORE_MEMBER_DEAD && status != CORE_MEMBER_LEFT)
            add_copy(&copies, object);
    }
    return copies;
}

void core_source_plan(const struct core *core, const struct model_source_copy *own,
                      struct model_source_plan *ret_plan)
{
    const struct source_copies copies = live_copies(core, own->name);
    place_source_plan(copies.items, copies.count, own, ret_plan);
    mem_free(copies.items);
}

size_t core_source_holders(const struct core *core, const char *name, uint64_t *ret_nodes,
                           size_t nodes_max)
{
    char namespace_name[MODEL_NAMESPACE_CHARS_MAX + 1];
    model_source_namespace(name, namespace_name);
    const struct source_copies copies = live_copies(core, namespace_name);
    const size_t count = place_source_holders(copies.items, copies.count, core->config.self.node,
                                              ret_nodes, nodes_max);
    mem_free(copies.items);
    return count;
}

/* ---- Garbage collection */

/* Returns true if the record of another node's copy should be deleted. That is so if the node has
 * left, or has died in the middle of its download. A dead node's complete copy keeps its record,
 * because the node serves it again if it returns. Deaths count only while this node has a majority.
 * To a node that is cut off, all others seem dead, although their downloads continue. */
static bool has_lost_writer(const struct core *core, const struct store_object *object)
{
    const enum core_member_status status = status_of_writer(core, object->key);
    return status == CORE_MEMBER_LEFT || (status == CORE_MEMBER_DEAD && strong_has_majority(core) &&
                                          !model_source_copy_is_complete(object->body));
}

bool core_source_is_orphaned(const struct core *core, const char *name)
{
    char namespace_name[MODEL_NAMESPACE_CHARS_MAX + 1], prefix[MODEL_SOURCE_NAME_BYTES];
    model_source_namespace(name, namespace_name);
    core_source_name(core, namespace_name, NULL, prefix);
    return !string_has_prefix(name, prefix);
}

/* Returns true if the body mentions the driver of source volumes. This rules out most workloads,
 * and is much cheaper than decoding them. */
static bool has_source_driver(struct bytes body)
{
    const size_t length = strlen(MODEL_SOURCE_DRIVER);
    for (size_t i = 0; i + length <= body.size_bytes; i++)
        if (memcmp(body.data + i, MODEL_SOURCE_DRIVER, length) == 0)
            return true;
    return false;
}

static bool uses_source(const struct store_object *object, const char *description)
{
    bool is_found = false;
    struct model_workload workload;
    if (!has_source_driver(object->body) ||
        model_workload_decode(object->body, &workload, &ERROR_INIT) < 0)
        return false;
    for (size_t i = 0; i < workload.sources_count; i++)
        is_found = is_found || string_equal(workload.sources[i], description);
    model_workload_fini(&workload);
    return is_found;
}

bool core_source_is_wanted(const struct core *core, const char *name, const char *description)
{
    char namespace_name[MODEL_NAMESPACE_CHARS_MAX + 1], prefix[MODEL_KEY_TEXT_BYTES_MAX];
    model_source_namespace(name, namespace_name);
    CORE_OBJECTS_FOREACH (object, core,
                          model_key_prefix(&model_kind_deployment, namespace_name, prefix))
        if (uses_source(object, description))
            return !core_source_is_orphaned(core, name);
    CORE_OBJECTS_FOREACH (object, core,
                          model_key_prefix(&model_kind_statefulset, namespace_name, prefix))
        if (uses_source(object, description))
            return !core_source_is_orphaned(core, name);
    return false;
}

void core_each_source_copy(const struct core *core,
                           void (*visit)(void *context, const struct model_source_copy *copy,
                                         enum core_copy_verdict verdict),
                           void *context)
{
    struct source_copies own = {.count = 0}, orphaned = {.count = 0};
    CORE_OBJECTS_FOREACH (object, core, MODEL_SOURCE_COPY_PREFIX) {
        if (model_source_copy_node(object->key) == core->config.self.node)
            add_copy(&own, object);
        else if (has_lost_writer(core, object))
            add_copy(&orphaned, object);
    }
    for (size_t i = 0; i < orphaned.count; i++)
        visit(context, &orphaned.items[i], CORE_COPY_ORPHANED);
    for (size_t i = 0; i < own.count; i++)
        visit(context, &own.items[i],
              core_source_is_orphaned(core, own.items[i].name) ? CORE_COPY_ORPHANED
              : place_source_is_expired(own.items, own.count, i, core->now.wall_ms)
                  ? CORE_COPY_EXPIRED
                  : CORE_COPY_KEEP);
    mem_free(own.items);
    mem_free(orphaned.items);
}
