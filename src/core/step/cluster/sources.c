#include "shoal/sources.h"

#include <string.h>

#include "base/ascii.h"
#include "base/memory.h"
#include "controllers/source_names.h"
#include "core_internal.h"
#include "model/decode/workload.h"
#include "placement/source_queue.h"

struct source_copies {
    const struct core *core;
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

static bool add_live_copy(void *context, const struct store_object *object)
{
    struct source_copies *copies = context;
    const enum core_member_status status = status_of_writer(copies->core, object->key);
    if (status != CORE_MEMBER_DEAD && status != CORE_MEMBER_LEFT)
        add_copy(copies, object);
    return true;
}

void core_source_plan(const struct core *core, const struct model_source_copy *own,
                      struct model_source_plan *ret_plan)
{
    char prefix[MODEL_KEY_TEXT_BYTES_MAX];
    struct source_copies copies = {.core = core};
    core_each_object(core, model_source_copy_key(own->name, 0, prefix), add_live_copy, &copies);
    place_source_plan(copies.items, copies.count, own, ret_plan);
    mem_free(copies.items);
}

size_t core_source_holders(const struct core *core, const char *name, uint64_t *ret_nodes,
                           size_t nodes_max)
{
    char namespace_name[MODEL_NAMESPACE_CHARS_MAX + 1], prefix[MODEL_KEY_TEXT_BYTES_MAX];
    struct source_copies copies = {.core = core};
    model_source_namespace(name, namespace_name);
    core_each_object(core, model_source_copy_key(namespace_name, 0, prefix), add_live_copy,
                     &copies);
    const size_t count = place_source_holders(copies.items, copies.count, core->config.self.node,
                                              ret_nodes, nodes_max);
    mem_free(copies.items);
    return count;
}

/* ---- Garbage collection */

struct copy_survey {
    struct source_copies own, orphaned;
};

/* A dead node keeps the record of a complete copy, which it serves again if it returns. To a node
 * that is cut off, all others seem dead, although their downloads continue. */
static bool survey_copy(void *context, const struct store_object *object)
{
    struct copy_survey *survey = context;
    const struct core *core = survey->own.core;
    const enum core_member_status status = status_of_writer(core, object->key);
    if (model_source_copy_node(object->key) == core->config.self.node)
        add_copy(&survey->own, object);
    else if (status == CORE_MEMBER_LEFT ||
             (status == CORE_MEMBER_DEAD && strong_has_majority(core) &&
              !model_source_copy_is_complete(object->body)))
        add_copy(&survey->orphaned, object);
    return true;
}

bool core_source_is_orphaned(const struct core *core, const char *name)
{
    char namespace_name[MODEL_NAMESPACE_CHARS_MAX + 1], prefix[MODEL_SOURCE_NAME_BYTES];
    model_source_namespace(name, namespace_name);
    core_source_name(core, namespace_name, NULL, prefix);
    return !string_has_prefix(name, prefix);
}

struct source_search {
    const char *description;
    bool is_found;
};

/* Much cheaper than decoding. */
static bool has_source_driver(struct bytes body)
{
    const size_t length = strlen(MODEL_SOURCE_DRIVER);
    for (size_t i = 0; i + length <= body.size_bytes; i++)
        if (memcmp(body.data + i, MODEL_SOURCE_DRIVER, length) == 0)
            return true;
    return false;
}

static bool search_for_source(void *context, const struct store_object *object)
{
    struct source_search *search = context;
    struct model_workload workload;
    if (!has_source_driver(object->body) ||
        model_workload_decode(object->body, &workload, &ERROR_INIT) < 0)
        return true;
    for (size_t i = 0; i < workload.sources_count; i++)
        search->is_found =
            search->is_found || strcmp(workload.sources[i], search->description) == 0;
    model_workload_fini(&workload);
    return !search->is_found;
}

bool core_source_is_wanted(const struct core *core, const char *name, const char *description)
{
    char namespace_name[MODEL_NAMESPACE_CHARS_MAX + 1], prefix[MODEL_KEY_TEXT_BYTES_MAX];
    struct source_search search = {.description = description};
    model_source_namespace(name, namespace_name);
    core_each_object(core, model_key_prefix(&model_kind_deployment, namespace_name, prefix),
                     search_for_source, &search);
    core_each_object(core, model_key_prefix(&model_kind_statefulset, namespace_name, prefix),
                     search_for_source, &search);
    return search.is_found && !core_source_is_orphaned(core, name);
}

void core_each_source_copy(const struct core *core,
                           void (*visit)(void *context, const struct model_source_copy *copy,
                                         enum core_copy_verdict verdict),
                           void *context)
{
    struct copy_survey survey = {.own.core = core};
    const struct source_copies *own = &survey.own;
    core_each_object(core, MODEL_SOURCE_COPY_PREFIX, survey_copy, &survey);
    for (size_t i = 0; i < survey.orphaned.count; i++)
        visit(context, &survey.orphaned.items[i], CORE_COPY_ORPHANED);
    for (size_t i = 0; i < own->count; i++)
        visit(context, &own->items[i],
              core_source_is_orphaned(core, own->items[i].name) ? CORE_COPY_ORPHANED
              : place_source_is_expired(own->items, own->count, i, core->now.wall_ms)
                  ? CORE_COPY_EXPIRED
                  : CORE_COPY_KEEP);
    mem_free(survey.own.items);
    mem_free(survey.orphaned.items);
}
