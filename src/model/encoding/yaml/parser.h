/* Builds JSON values with source positions from libyaml events, enforcing the limits. */
#ifndef SHOAL_MODEL_ENCODING_YAML_PARSER_H
#define SHOAL_MODEL_ENCODING_YAML_PARSER_H

#include <yaml.h>

#include "model/encoding/yaml_reader.h"
#include "src/model/encoding/yaml/positions.h"

struct model_compose_anchor;

struct model_composer {
    yaml_parser_t parser;
    struct bytes text;            /* The segment being parsed. */
    struct model_position origin; /* Where the segment starts in the file. */
    const struct model_limits *limits;
    struct model_positions *positions;
    struct model_compose_anchor *anchors; /* The anchors of the current document. */
    size_t anchors_count, anchors_capacity;
    struct model_position_child *open; /* Children of the open collections, innermost last. */
    size_t open_count, open_capacity;
    uint32_t nodes_count;          /* Running total, with aliases expanded. */
    size_t text_bytes;             /* Running total, with aliases expanded. */
    const struct model_path *path; /* The value being parsed. */
    json_t *duplicates; /* Receives the paths of duplicate keys. If NULL, they are errors. */
    uint32_t duplicates_count;
    const char *const *tags; /* See `model_documents_parse_modern`. NULL selects YAML 1.1. */
    struct model_position failed_at;
    struct error *error;
};

struct model_compose_value {
    json_t *json;
    uint32_t node;
};

void model_composer_init(struct model_composer *composer, const struct model_limits *limits,
                         struct error *error);
/* Continues with the next segment of the file, which starts at `origin` and must stay valid while
 * it is parsed. The limits apply to all segments together. */
void model_composer_feed(struct model_composer *composer, struct bytes text,
                         struct model_position origin);
void model_composer_fini(struct model_composer *composer); /* The caller frees the positions. */

/* Parses the segment's next document. Returns 1 with a value that the caller owns, 0 at the end, or
 * -1 with `error` and `failed_at` set. */
int model_composer_next(struct model_composer *composer, struct model_compose_value *ret_value);

/* --- shared by parser.c, parser_mapping.c and parser_scalar.c --- */

/* Converts `mark` to a position in the file. */
struct model_position model_compose_position(const struct model_composer *composer,
                                             yaml_mark_t mark);
int model_compose_fail(struct model_composer *composer, yaml_mark_t mark, enum error_code code,
                       const char *message);
/* Counts values and string bytes against the limits. */
int model_compose_charge(struct model_composer *composer, yaml_mark_t mark, uint32_t nodes_count,
                         size_t text_bytes);
/* Reads the next event, which the caller frees. */
int model_compose_event(struct model_composer *composer, yaml_event_t *event);
/* Reads the next value. `ret_value` may be set even on failure. */
int model_compose_next(struct model_composer *composer, uint32_t depth,
                       struct model_compose_value *ret_value);
/* Records a child of the current collection. */
void model_compose_open(struct model_composer *composer, struct model_position_child child);
/* Moves the children recorded since `base` under `node`. */
void model_compose_close(struct model_composer *composer, uint32_t node, size_t base);
/* Parses the entries of a map whose start event was already read. */
int model_compose_mapping(struct model_composer *composer, uint32_t depth, uint32_t node,
                          json_t *object);
/* Returns true if `tag` is the core YAML tag `name`, such as "int". */
bool model_compose_tag_is(const char *tag, const char *name);
/* Returns the entry of `composer->tags` that equals `tag`, or NULL. Accepts NULL. */
const char *model_compose_local_tag(const struct model_composer *composer, const yaml_char_t *tag);
int model_compose_scalar_json(struct model_composer *composer, const yaml_event_t *event,
                              json_t **ret_json);
/* Converts a map key to a string. Free it with `mem_free`, even on failure. */
int model_compose_key(struct model_composer *composer, const yaml_event_t *event, char **ret_key);

#endif
