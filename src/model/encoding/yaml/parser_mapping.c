/* Parses YAML maps, including "<<" merge keys. */
#include <string.h>

#include "base/assert.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/duplicate_fields.h"
#include "src/model/encoding/json/json.h"
#include "src/model/encoding/yaml/parser.h"

#define KEY_SHOWN_CHARS_MAX 64
/* More duplicate keys than this are always an error, because each one costs a scan of its map. */
#define DUPLICATES_MAX 200

/* A map that is being parsed. */
struct mapping {
    json_t *object;
    size_t base; /* Index of its first child in `composer->open`. */
    uint32_t depth;
    struct model_compose_value merge; /* The value of "<<"; `json` is NULL if there is none. */
    yaml_mark_t merge_mark;
};

static int fail_duplicate(struct model_composer *composer, const struct mapping *mapping,
                          yaml_mark_t mark, const char *key)
{
    /* Find the line of the first definition. The initial value is for the key "<<". */
    size_t line_first = model_compose_position(composer, mapping->merge_mark).line;
    for (size_t i = mapping->base; i < composer->open_count; i++)
        if (string_equal(composer->open[i].key, key))
            line_first = composer->open[i].at.line;
    composer->failed_at = model_compose_position(composer, mark);
    return error_set(composer->error, ERROR_INVALID,
                     "duplicate key \"%.*s\", first defined on line %zu", KEY_SHOWN_CHARS_MAX, key,
                     line_first);
}

static int check_keys(struct model_composer *composer, const struct mapping *mapping,
                      yaml_mark_t mark)
{
    if (json_object_size(mapping->object) < composer->limits->keys_max)
        return 0;
    composer->failed_at = model_compose_position(composer, mark);
    return error_set(composer->error, ERROR_LIMIT, "more than %u keys in one map",
                     composer->limits->keys_max);
}

static void note_duplicate(struct model_composer *composer, const struct model_path *path)
{
    buf_auto_t text = BUF_INIT;
    if (json_array_size(composer->duplicates) == MODEL_DUPLICATES_MAX)
        return;
    model_path_format(path, &text);
    json_array_append_new(composer->duplicates, json_string(buf_text(&text)));
}

static void replace_position(struct model_composer *composer, const struct mapping *mapping,
                             const char *key, uint32_t node)
{
    for (size_t i = mapping->base; i < composer->open_count; i++)
        if (string_equal(composer->open[i].key, key))
            composer->open[i].node = node;
}

static int member_add(struct model_composer *composer, struct mapping *mapping, yaml_mark_t mark,
                      const char *key, bool is_merge)
{
    const struct model_path path = {.parent = composer->path, .key = key};
    json_t *earlier = is_merge ? mapping->merge.json : json_object_get(mapping->object, key);
    if (earlier != NULL &&
        (is_merge || composer->duplicates == NULL || ++composer->duplicates_count > DUPLICATES_MAX))
        return fail_duplicate(composer, mapping, mark, key);
    if (check_keys(composer, mapping, mark) != 0)
        return -1;
    struct model_compose_value value = {0};
    composer->path = &path;
    int result = model_compose_next(composer, mapping->depth, &value);
    composer->path = path.parent;
    if (result != 0) {
        json_decref(value.json);
        return -1;
    }
    if (is_merge) {
        mapping->merge = value;
        mapping->merge_mark = mark;
        return 0;
    }
    if (earlier != NULL) {
        note_duplicate(composer, &path);
        model_json_put(mapping->object, key, value.json);
        replace_position(composer, mapping, key, value.node);
        return 0;
    }
    model_json_put(mapping->object, key, value.json);
    struct model_arena *keys = &composer->positions->keys;
    model_compose_open(
        composer, (struct model_position_child){.key = model_arena_text(keys, key, strlen(key)),
                                                .at = model_compose_position(composer, mark),
                                                .node = value.node});
    return 0;
}

static int merge_one(struct model_composer *composer, struct mapping *mapping, json_t *source,
                     uint32_t source_node)
{
    const struct model_position_node *node = &composer->positions->nodes[source_node];
    if (!json_is_object(source))
        return model_compose_fail(
            composer, mapping->merge_mark, ERROR_INVALID,
            "<< must be followed by a map, an alias of one, or a list of these");
    for (uint32_t i = 0; i < node->children_count; i++) {
        struct model_position_child child = composer->positions->children[node->children_first + i];
        if (json_object_get(mapping->object, child.key) != NULL)
            continue;
        const struct model_position_node *cost = &composer->positions->nodes[child.node];
        if (model_compose_charge(composer, mapping->merge_mark, cost->nodes_count,
                                 cost->text_bytes + strlen(child.key)) != 0)
            return -1;
        if (check_keys(composer, mapping, mapping->merge_mark) != 0)
            return -1;
        model_json_put(mapping->object, child.key, json_incref(json_object_get(source, child.key)));
        model_compose_open(composer, child);
    }
    return 0;
}

/* Applies "<<". The map's own keys win, then those of earlier sources (yaml.org/type/merge). */
static int merge(struct model_composer *composer, struct mapping *mapping)
{
    json_t *source = mapping->merge.json;
    if (source == NULL)
        return 0;
    if (!json_is_array(source))
        return merge_one(composer, mapping, source, mapping->merge.node);
    for (size_t i = 0; i < json_array_size(source); i++) {
        const struct model_position_child *item =
            model_positions_child(composer->positions, mapping->merge.node, NULL, i);
        ASSERT(item != NULL);
        if (merge_one(composer, mapping, json_array_get(source, i), item->node) != 0)
            return -1;
    }
    return 0;
}

int model_compose_mapping(struct model_composer *composer, uint32_t depth, uint32_t node,
                          json_t *object)
{
    struct mapping mapping = {
        .object = object, .base = composer->open_count, .depth = depth, .merge = {.json = NULL}};
    int result;
    for (;;) {
        yaml_event_t event;
        if ((result = model_compose_event(composer, &event)) != 0)
            break;
        if (event.type == YAML_MAPPING_END_EVENT) {
            yaml_event_delete(&event);
            result = merge(composer, &mapping);
            break;
        }
        MEM_AUTO char *key = NULL;
        result = model_compose_key(composer, &event, &key);
        if (result == 0) {
            bool is_merge =
                string_equal(key, "<<") && event.data.scalar.style == YAML_PLAIN_SCALAR_STYLE;
            result = member_add(composer, &mapping, event.start_mark, key, is_merge);
        }
        yaml_event_delete(&event);
        if (result != 0)
            break;
    }
    json_decref(mapping.merge.json);
    if (result == 0)
        model_compose_close(composer, node, mapping.base);
    return result;
}
