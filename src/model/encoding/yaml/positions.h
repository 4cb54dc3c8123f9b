/* The source position of every value in a file, as a tree with the same shape as the JSON. */
#ifndef SHOAL_MODEL_ENCODING_YAML_POSITIONS_H
#define SHOAL_MODEL_ENCODING_YAML_POSITIONS_H

#include "model/encoding/yaml_reader.h"
#include "model/kube/arena.h"

struct model_position_node {
    struct model_position at;
    const char *source; /* The original spelling of a number or boolean, or NULL. */
    const char *tag;    /* The local tag, or NULL. */
    uint32_t children_first;
    uint32_t children_count;
    /* Size with aliases expanded. Each alias to this value adds this much toward the limits. */
    uint32_t nodes_count;
    uint32_t depth;
    size_t text_bytes;
};

struct model_position_child {
    const char *key;          /* NULL in lists. */
    struct model_position at; /* Position of the key or list item. */
    uint32_t node;
};

/* Invariant: child ranges lie within `children`, and every node index is below `nodes_count`. */
struct model_positions {
    struct model_position_node *nodes;
    size_t nodes_count, nodes_capacity;
    struct model_position_child *children;
    size_t children_count, children_capacity;
    struct model_arena keys;
};

struct model_positions *model_positions_new(void);
void model_positions_free(struct model_positions *positions);
uint32_t model_positions_add(struct model_positions *positions, struct model_position at);
/* Copies `children` as the children of `node`. */
void model_positions_set_children(struct model_positions *positions, uint32_t node,
                                  const struct model_position_child *children, size_t count);
/* Returns the child under `key`, or at `index` if `key` is NULL. Returns NULL if there is none. */
const struct model_position_child *model_positions_child(const struct model_positions *positions,
                                                         uint32_t node, const char *key,
                                                         size_t index);

#endif
