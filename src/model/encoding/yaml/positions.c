#include "src/model/encoding/yaml/positions.h"

#include <string.h>

#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/yaml_modern.h"

struct model_positions *model_positions_new(void)
{
    return MEM_NEW(struct model_positions);
}

void model_positions_free(struct model_positions *positions)
{
    if (positions == NULL)
        return;
    mem_free(positions->nodes);
    mem_free(positions->children);
    model_arena_free(positions->keys.chunks);
    mem_free(positions);
}

uint32_t model_positions_add(struct model_positions *positions, struct model_position at)
{
    MEM_GROW(positions->nodes, positions->nodes_count, positions->nodes_capacity);
    positions->nodes[positions->nodes_count] = (struct model_position_node){.at = at};
    return (uint32_t)positions->nodes_count++;
}

void model_positions_set_children(struct model_positions *positions, uint32_t node,
                                  const struct model_position_child *children, size_t count)
{
    positions->nodes[node].children_first = (uint32_t)positions->children_count;
    positions->nodes[node].children_count = (uint32_t)count;
    for (size_t i = 0; i < count; i++) {
        MEM_GROW(positions->children, positions->children_count, positions->children_capacity);
        positions->children[positions->children_count++] = children[i];
    }
}

const struct model_position_child *model_positions_child(const struct model_positions *positions,
                                                         uint32_t node, const char *key,
                                                         size_t index)
{
    const struct model_position_node *parent = &positions->nodes[node];
    if (parent->children_count == 0)
        return NULL;
    const struct model_position_child *children = positions->children + parent->children_first;
    if (key == NULL)
        return index < parent->children_count ? &children[index] : NULL;
    for (size_t i = 0; i < parent->children_count; i++)
        if (children[i].key != NULL && string_equal(children[i].key, key))
            return &children[i];
    return NULL;
}

/* Follows `path` from the root. Returns false if a component is missing, leaving `at` at the
 * nearest ancestor. */
static bool follow(const struct model_positions *positions, uint32_t root,
                   const struct model_path *path, uint32_t *node, struct model_position *at)
{
    if (path->parent == NULL) {
        *node = root;
        *at = positions->nodes[root].at;
        return true;
    }
    if (!follow(positions, root, path->parent, node, at))
        return false;
    const struct model_position_child *child =
        model_positions_child(positions, *node, path->key, path->index);
    if (child == NULL)
        return false;
    *node = child->node;
    *at = child->at;
    return true;
}

struct model_position model_documents_locate(const struct model_documents *documents,
                                             const struct model_document *document,
                                             const struct model_path *path)
{
    struct model_position at = {0, 0};
    uint32_t node = 0;
    if (documents->positions != NULL)
        (void)follow(documents->positions, document->root, path, &node, &at);
    return at;
}

const char *model_documents_source(const struct model_documents *documents,
                                   const struct model_document *document,
                                   const struct model_path *path)
{
    struct model_position at = {0, 0};
    uint32_t node = 0;
    bool found = documents->positions != NULL &&
                 follow(documents->positions, document->root, path, &node, &at);
    return found ? documents->positions->nodes[node].source : NULL;
}

const char *model_documents_tag(const struct model_documents *documents,
                                const struct model_document *document,
                                const struct model_path *path)
{
    struct model_position at = {0, 0};
    uint32_t node = 0;
    bool found = follow(documents->positions, document->root, path, &node, &at);
    return found ? documents->positions->nodes[node].tag : NULL;
}

void model_path_format(const struct model_path *path, struct buf *text)
{
    if (path->parent == NULL)
        return;
    model_path_format(path->parent, text);
    if (path->key == NULL)
        buf_printf(text, "[%zu]", path->index);
    else if (path->map_key)
        buf_printf(text, "[%s]", path->key);
    else
        buf_printf(text, "%s%s", path->parent->parent != NULL ? "." : "", path->key);
}
