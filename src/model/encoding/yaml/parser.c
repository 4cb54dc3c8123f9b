/* Builds JSON from YAML events. An alias shares its anchor's value, which is never modified, so it
 * costs no memory. Each use is still charged at its expanded size, because later passes walk it
 * every time. This prevents "billion laughs" attacks. Merge keys are charged the same way. */
#include "src/model/encoding/yaml/parser.h"

#include <string.h>

#include "base/assert.h"
#include "base/memory.h"
#include "base/text.h"
#include "src/model/encoding/json/json.h"
#include "src/model/encoding/yaml/segments.h"

/* Maximum anchors per document. Lookups are linear, and no real manifest needs more. */
#define ANCHORS_MAX 200

struct model_compose_anchor {
    char *name;
    struct model_compose_value value; /* `json` is NULL while the value is being parsed. */
};

/* Converts a byte offset, which is all that libyaml's reader reports, to a position. */
static struct model_position position_of_byte(const struct model_composer *composer, size_t offset)
{
    struct model_position position = composer->origin;
    for (size_t i = 0; i < offset && i < composer->text.size_bytes; i++)
        model_position_advance(&position, composer->text.data[i]);
    return position;
}

/* Returns true if the indentation of the line at `mark` contains a tab. */
static bool indented_by_tab(struct bytes text, yaml_mark_t mark)
{
    size_t i = 0;
    for (size_t line = 0; line < mark.line && i < text.size_bytes; i++)
        line += text.data[i] == '\n';
    for (; i < text.size_bytes && text.data[i] == ' '; i++)
        ;
    return i < text.size_bytes && text.data[i] == '\t';
}

/* Reports libyaml's error with its position. */
static int fail_parser(struct model_composer *composer)
{
    const yaml_parser_t *parser = &composer->parser;
    const char *problem = parser->problem != NULL ? parser->problem : "parse error";
    if (parser->error == YAML_READER_ERROR) {
        composer->failed_at = position_of_byte(composer, parser->problem_offset);
        return error_set(composer->error, ERROR_INVALID, "invalid YAML: %s", problem);
    }
    composer->failed_at = model_compose_position(composer, parser->problem_mark);
    if (indented_by_tab(composer->text, parser->problem_mark))
        return error_set(composer->error, ERROR_INVALID,
                         "invalid YAML: tabs are not allowed in indentation; use spaces");
    if (parser->context != NULL && parser->context_mark.line != parser->problem_mark.line)
        return error_set(composer->error, ERROR_INVALID,
                         "invalid YAML: %s, %s that started on line %zu", problem, parser->context,
                         (size_t)model_compose_position(composer, parser->context_mark).line);
    return error_set(composer->error, ERROR_INVALID, "invalid YAML: %s", problem);
}

int model_compose_event(struct model_composer *composer, yaml_event_t *event)
{
    return yaml_parser_parse(&composer->parser, event) ? 0 : fail_parser(composer);
}

static int check_depth(struct model_composer *composer, yaml_mark_t mark, uint32_t depth)
{
    if (depth <= composer->limits->depth_max)
        return 0;
    composer->failed_at = model_compose_position(composer, mark);
    return error_set(composer->error, ERROR_LIMIT, "nested more than %u levels deep",
                     composer->limits->depth_max);
}

/* --- anchors --- */

static struct model_compose_anchor *anchor_find(struct model_composer *composer, const char *name)
{
    for (size_t i = composer->anchors_count; i > 0; i--)
        if (string_equal(composer->anchors[i - 1].name, name))
            return &composer->anchors[i - 1];
    return NULL;
}

/* Declares an anchor before its value is parsed, so that recursion is detected. Returns its index
 * or -1. */
static int anchor_declare(struct model_composer *composer, yaml_mark_t mark,
                          const yaml_char_t *name)
{
    if (composer->anchors_count == ANCHORS_MAX)
        return model_compose_fail(composer, mark, ERROR_LIMIT,
                                  "more than 200 anchors in one document");
    MEM_GROW(composer->anchors, composer->anchors_count, composer->anchors_capacity);
    composer->anchors[composer->anchors_count] =
        (struct model_compose_anchor){.name = mem_strdup((const char *)name)};
    return (int)composer->anchors_count++;
}

static void anchors_clear(struct model_composer *composer)
{
    for (size_t i = 0; i < composer->anchors_count; i++) {
        mem_free(composer->anchors[i].name);
        json_decref(composer->anchors[i].value.json);
    }
    composer->anchors_count = 0;
}

static int compose_alias(struct model_composer *composer, const yaml_event_t *event, uint32_t depth,
                         struct model_compose_value *ret_value)
{
    const char *name = (const char *)event->data.alias.anchor;
    const struct model_compose_anchor *anchor = anchor_find(composer, name);
    composer->failed_at = model_compose_position(composer, event->start_mark);
    if (anchor == NULL)
        return error_set(composer->error, ERROR_INVALID,
                         "alias *%.64s refers to an undefined anchor", name);
    if (anchor->value.json == NULL)
        return error_set(composer->error, ERROR_INVALID, "alias *%.64s is recursive", name);
    struct model_position_node copy = composer->positions->nodes[anchor->value.node];
    if (model_compose_charge(composer, event->start_mark, copy.nodes_count, copy.text_bytes) != 0 ||
        check_depth(composer, event->start_mark, depth + copy.depth) != 0)
        return -1;
    uint32_t node = model_positions_add(composer->positions,
                                        model_compose_position(composer, event->start_mark));
    copy.at = composer->positions->nodes[node].at;
    composer->positions->nodes[node] = copy;
    *ret_value =
        (struct model_compose_value){.json = json_incref(anchor->value.json), .node = node};
    return 0;
}

/* --- scalars --- */

static int compose_scalar(struct model_composer *composer, const yaml_event_t *event,
                          struct model_compose_value *ret_value)
{
    json_t *json;
    if (model_compose_scalar_json(composer, event, &json) != 0)
        return -1;
    uint32_t node = model_positions_add(composer->positions,
                                        model_compose_position(composer, event->start_mark));
    composer->positions->nodes[node].tag =
        model_compose_local_tag(composer, event->data.scalar.tag);
    if (!json_is_string(json))
        composer->positions->nodes[node].source =
            model_arena_text(&composer->positions->keys, (const char *)event->data.scalar.value,
                             event->data.scalar.length);
    *ret_value = (struct model_compose_value){.json = json, .node = node};
    return model_compose_charge(composer, event->start_mark, 1, event->data.scalar.length);
}

/* --- collections --- */

static int compose_node(struct model_composer *composer, const yaml_event_t *event, uint32_t depth,
                        struct model_compose_value *ret_value);

int model_compose_next(struct model_composer *composer, uint32_t depth,
                       struct model_compose_value *ret_value)
{
    yaml_event_t event;
    if (model_compose_event(composer, &event) != 0)
        return -1;
    int composed = compose_node(composer, &event, depth, ret_value);
    yaml_event_delete(&event);
    return composed;
}

void model_compose_open(struct model_composer *composer, struct model_position_child child)
{
    MEM_GROW(composer->open, composer->open_count, composer->open_capacity);
    composer->open[composer->open_count++] = child;
}

void model_compose_close(struct model_composer *composer, uint32_t node, size_t base)
{
    struct model_positions *positions = composer->positions;
    size_t count = composer->open_count - base;
    uint32_t depth = 0;
    for (size_t i = 0; i < count; i++) {
        uint32_t child_depth = positions->nodes[composer->open[base + i].node].depth;
        depth = child_depth > depth ? child_depth : depth;
    }
    positions->nodes[node].depth = depth + 1;
    if (count > 0)
        model_positions_set_children(positions, node, composer->open + base, count);
    composer->open_count = base;
}

static int compose_sequence(struct model_composer *composer, uint32_t depth, uint32_t node,
                            json_t *array)
{
    size_t base = composer->open_count;
    for (;;) {
        yaml_event_t event;
        if (model_compose_event(composer, &event) != 0)
            return -1;
        if (event.type == YAML_SEQUENCE_END_EVENT) {
            yaml_event_delete(&event);
            model_compose_close(composer, node, base);
            return 0;
        }
        struct model_compose_value item = {0};
        struct model_position at = model_compose_position(composer, event.start_mark);
        const struct model_path path = {.parent = composer->path, .index = json_array_size(array)};
        composer->path = &path;
        int composed = compose_node(composer, &event, depth, &item);
        composer->path = path.parent;
        yaml_event_delete(&event);
        if (composed != 0) {
            json_decref(item.json);
            return -1;
        }
        model_json_push(array, item.json);
        model_compose_open(composer, (struct model_position_child){.at = at, .node = item.node});
    }
}

static int check_collection_tag(struct model_composer *composer, yaml_mark_t mark,
                                const yaml_char_t *tag, const char *name)
{
    if (tag == NULL || string_equal((const char *)tag, "!") ||
        model_compose_tag_is((const char *)tag, name) ||
        model_compose_local_tag(composer, tag) != NULL)
        return 0;
    composer->failed_at = model_compose_position(composer, mark);
    return error_set(composer->error, ERROR_INVALID, "tag %.64s is not supported",
                     (const char *)tag);
}

static int compose_collection(struct model_composer *composer, const yaml_event_t *event,
                              uint32_t depth, struct model_compose_value *ret_value)
{
    bool mapping = event->type == YAML_MAPPING_START_EVENT;
    const yaml_char_t *tag =
        mapping ? event->data.mapping_start.tag : event->data.sequence_start.tag;
    if (check_collection_tag(composer, event->start_mark, tag, mapping ? "map" : "seq") != 0 ||
        check_depth(composer, event->start_mark, depth + 1) != 0 ||
        model_compose_charge(composer, event->start_mark, 1, 0) != 0)
        return -1;
    uint32_t nodes_before = composer->nodes_count - 1;
    size_t bytes_before = composer->text_bytes;
    uint32_t node = model_positions_add(composer->positions,
                                        model_compose_position(composer, event->start_mark));
    composer->positions->nodes[node].tag = model_compose_local_tag(composer, tag);
    ret_value->node = node;
    ret_value->json = model_json_require(mapping ? json_object() : json_array());
    int composed = mapping ? model_compose_mapping(composer, depth + 1, node, ret_value->json)
                           : compose_sequence(composer, depth + 1, node, ret_value->json);
    composer->positions->nodes[node].nodes_count = composer->nodes_count - nodes_before;
    composer->positions->nodes[node].text_bytes = composer->text_bytes - bytes_before;
    return composed;
}

static const yaml_char_t *anchor_name(const yaml_event_t *event)
{
    switch (event->type) {
    case YAML_SCALAR_EVENT:
        return event->data.scalar.anchor;
    case YAML_SEQUENCE_START_EVENT:
        return event->data.sequence_start.anchor;
    case YAML_MAPPING_START_EVENT:
        return event->data.mapping_start.anchor;
    default:
        return NULL;
    }
}

static int compose_node(struct model_composer *composer, const yaml_event_t *event, uint32_t depth,
                        struct model_compose_value *ret_value)
{
    if (event->type == YAML_ALIAS_EVENT)
        return compose_alias(composer, event, depth, ret_value);
    const yaml_char_t *name = anchor_name(event);
    int anchor = -1;
    if (name != NULL && (anchor = anchor_declare(composer, event->start_mark, name)) < 0)
        return -1;
    int composed = event->type == YAML_SCALAR_EVENT
                       ? compose_scalar(composer, event, ret_value)
                       : compose_collection(composer, event, depth, ret_value);
    if (composed != 0)
        return -1;
    if (event->type == YAML_SCALAR_EVENT) {
        composer->positions->nodes[ret_value->node].nodes_count = 1;
        composer->positions->nodes[ret_value->node].text_bytes = event->data.scalar.length;
    }
    if (anchor >= 0)
        composer->anchors[anchor].value = (struct model_compose_value){
            .json = json_incref(ret_value->json), .node = ret_value->node};
    return 0;
}

/* --- documents --- */

void model_composer_init(struct model_composer *composer, const struct model_limits *limits,
                         struct error *error)
{
    static const struct model_path root = {.parent = NULL};
    *composer = (struct model_composer){
        .limits = limits, .path = &root, .positions = model_positions_new(), .error = error};
}

void model_composer_feed(struct model_composer *composer, struct bytes text,
                         struct model_position origin)
{
    yaml_parser_delete(&composer->parser); /* Safe on the first call, when the parser is zeroed. */
    int initialized = yaml_parser_initialize(&composer->parser);
    ASSERT(initialized);
    yaml_parser_set_input_string(&composer->parser, text.data, text.size_bytes);
    composer->text = text;
    composer->origin = origin;
}

void model_composer_fini(struct model_composer *composer)
{
    yaml_parser_delete(&composer->parser);
    anchors_clear(composer);
    mem_free(composer->anchors);
    mem_free(composer->open);
}

int model_composer_next(struct model_composer *composer, struct model_compose_value *ret_value)
{
    *ret_value = (struct model_compose_value){.json = NULL};
    for (;;) {
        yaml_event_t event;
        if (model_compose_event(composer, &event) != 0)
            return -1;
        yaml_event_type_t type = event.type;
        int composed = 1;
        if (type == YAML_STREAM_END_EVENT)
            composed = 0;
        else if (type != YAML_STREAM_START_EVENT && type != YAML_DOCUMENT_START_EVENT &&
                 type != YAML_DOCUMENT_END_EVENT)
            composed = compose_node(composer, &event, 0, ret_value) == 0 ? 2 : -1;
        yaml_event_delete(&event);
        if (composed == 1)
            continue;
        anchors_clear(composer);
        if (composed < 0) {
            json_decref(ret_value->json);
            ret_value->json = NULL;
        }
        return composed > 0 ? 1 : composed;
    }
}
