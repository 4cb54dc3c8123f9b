#include "src/agent/images/sources/unused_copies.h"

#include "base/minmax.h"
#include "base/text.h"
#include "image/tree.h"
#include "src/agent/agent_internal.h"
#include "src/agent/images/images_internal.h"
#include "src/agent/images/prune.h"
#include "src/agent/images/pulls.h"
#include "src/agent/images/sources/copies.h"
#include "src/agent/images/sources/fetch_pod.h"

/* A copy that is in use has its record rewritten this often. */
#define TOUCH_MS 3600000
/* How long an interrupted download can be resumed. */
#define PARTIAL_KEPT_S 86400

static bool find_copy(struct agent *agent, const char *image, struct image_known *ret_known)
{
    struct image_reference reference;
    struct error ignored = ERROR_INIT;
    return image_reference_parse(image, &reference, &ignored) == 0 &&
           image_store_has(agent->image_store, &reference, ret_known);
}

static void review_record(void *context, const struct model_source_copy *copy,
                          enum core_copy_verdict verdict)
{
    struct agent *agent = context;
    char image[IMAGE_REFERENCE_BYTES_MAX];
    struct image_known known;
    const bool is_own = copy->node == agent->identity.id;
    if (is_own && pulls_is_running(agent, source_copy_image(copy->name, image)))
        return;
    const bool is_stored =
        is_own && copy->state == MODEL_COPY_COMPLETE && find_copy(agent, image, &known);
    const bool is_used =
        is_stored &&
        (known.pins_count > 0 || json_object_get(agent->images->used_sources, copy->name) != NULL);
    if (is_used && verdict != CORE_COPY_ORPHANED) {
        if (copy->used_wall_ms + TOUCH_MS < agent_now().wall_ms)
            source_copy_publish(agent, copy);
    } else if (verdict != CORE_COPY_KEEP || (!is_stored && copy->state != MODEL_COPY_FAILED)) {
        if (copy->state == MODEL_COPY_RECEIVING)
            fetch_pod_delete(agent, copy);
        source_copy_withdraw(agent, copy);
    }
}

static bool has_record(const struct agent *agent, const char *image)
{
    char name[MODEL_SOURCE_NAME_BYTES], key[MODEL_KEY_TEXT_BYTES_MAX];
    source_copy_name(image, name);
    return core_get(agent->core, model_source_copy_key(name, agent->identity.id, key)) != NULL;
}

static void add_stale_downloads(struct agent *agent, struct image_strings *garbage)
{
    struct image_strings idle = {.items = NULL};
    char name[MODEL_SOURCE_NAME_BYTES];
    image_tree_list_partial(agent->image_store,
                            max_u64(agent_now().wall_ms / 1000, PARTIAL_KEPT_S) - PARTIAL_KEPT_S,
                            garbage);
    image_tree_list_partial(agent->image_store, UINT64_MAX, &idle);
    for (size_t i = 0; i < idle.count; i++) {
        if (!string_has_prefix(idle.items[i], SOURCE_IMAGE_PREFIX))
            continue;
        source_copy_name(idle.items[i], name);
        if (core_source_is_orphaned(agent->core, name) &&
            !image_strings_contain(garbage, idle.items[i]))
            image_strings_add(garbage, idle.items[i]);
    }
    image_strings_fini(&idle);
}

void source_expiry_run(struct agent *agent)
{
    struct image_list list;
    struct image_strings garbage = {.items = NULL};
    if (!core_synced(agent->core))
        return;
    core_each_source_copy(agent->core, review_record, agent);
    json_object_clear(agent->images->used_sources);
    add_stale_downloads(agent, &garbage);
    image_store_list(agent->image_store, &list);
    for (size_t i = 0; i < list.count; i++) {
        const struct image_summary *image = &list.items[i];
        const char *name = image->references.count > 0 ? image->references.items[0] : "";
        if (string_has_prefix(name, SOURCE_IMAGE_PREFIX) && image->pins_count == 0 &&
            !has_record(agent, name))
            image_strings_add(&garbage, name);
    }
    prune_copies(agent, &garbage);
    image_list_fini(&list);
}
