#include "src/node/dirtree/match.h"

#include <string.h>
#include <sys/stat.h>

#include "base/hash.h"
#include "base/text.h"

/* ---- Paths */

static uint64_t name_key(uint32_t parent, const char *name)
{
    return hash64_string(name, parent);
}

static int find_namesakes(struct match *match, int scratch_fd, struct error *error)
{
    const struct dirtree_index *old = match->old, *new = match->new;
    struct scratch_table names;
    char name[NAME_MAX + 1], other[NAME_MAX + 1];
    if (scratch_table_init(&names, scratch_fd, old->nodes_count, error) < 0)
        return -1;
    for (uint32_t i = 1; i < old->nodes_count; i++)
        scratch_table_set(&names, name_key(old->nodes[i].parent, index_name(old, i, name)), i);
    for (uint32_t i = 1; i < new->nodes_count; i++) {
        uint32_t parent = match->of_new[new->nodes[i].parent].namesake;
        if (parent == 0 && new->nodes[i].parent != 0)
            continue;
        uint32_t found = scratch_table_get(&names, name_key(parent, index_name(new, i, name)));
        if (found != 0 && old->nodes[found].parent == parent &&
            string_equal(index_name(old, found, other), name) &&
            S_ISDIR(old->nodes[found].type) == S_ISDIR(new->nodes[i].type)) {
            match->of_new[i].namesake = found;
            match->of_old[found].namesake = i;
        }
    }
    scratch_table_fini(&names);
    return 0;
}

/* ---- Inodes */

/* Reuses the old file for the new one, unless either already has a partner. Only regular files can
 * be patched, so others must be equal. */
static void pair(struct match *match, uint32_t old_file, uint32_t new_file)
{
    const struct index_node *old = &match->old->nodes[old_file];
    const struct index_node *new = &match->new->nodes[new_file];
    if (match->of_old[old_file].partner != 0 || match->of_new[new_file].partner != 0 ||
        old->type != new->type || S_ISDIR(new->type) ||
        (!S_ISREG(new->type) && old->hash != new->hash))
        return;
    match->of_old[old_file].partner = new_file;
    match->of_new[new_file].partner = old_file;
}

static void pair_by_name(struct match *match, bool only_similar)
{
    for (uint32_t i = 1; i < match->new->nodes_count; i++) {
        uint32_t old_file = match->old->nodes[match->of_new[i].namesake].first;
        uint32_t new_file = match->new->nodes[i].first;
        const uint64_t *old = match->old->nodes[old_file].ends;
        const uint64_t *new = match->new->nodes[new_file].ends;
        if (!only_similar || old[0] == new[0] || old[1] == new[1])
            pair(match, old_file, new_file);
    }
}

/* Finds renamed files by their first or last block. A rotated log keeps its first block, and a
 * recycled write-ahead log segment keeps its last one until it is full again. */
static int pair_by_contents(struct match *match, int scratch_fd, struct error *error)
{
    const struct dirtree_index *old = match->old, *new = match->new;
    struct scratch_table ends;
    size_t count = 0;
    for (uint32_t i = 1; i < old->nodes_count; i++)
        count += match->of_old[i].partner == 0 && old->nodes[i].ends[0] != 0;
    if (scratch_table_init(&ends, scratch_fd, 2 * count, error) < 0)
        return -1;
    for (uint32_t i = 1; i < old->nodes_count; i++)
        for (size_t end = 0; end < 2; end++)
            if (match->of_old[i].partner == 0 && old->nodes[i].ends[end] != 0)
                scratch_table_set(&ends, old->nodes[i].ends[end], i);
    for (uint32_t i = 1; i < new->nodes_count; i++)
        for (size_t end = 0; end < 2; end++)
            pair(match, scratch_table_get(&ends, new->nodes[i].ends[end]), i);
    scratch_table_fini(&ends);
    return 0;
}

/* ---- Changes */

bool match_is_removed(const struct match *match, uint32_t old_node)
{
    uint32_t parent = match->old->nodes[old_node].parent;
    return match->of_old[old_node].namesake == 0 &&
           (parent == 0 || match->of_old[parent].namesake != 0);
}

bool match_is_placed(const struct match *match, uint32_t new_node)
{
    const struct index_node *node = &match->new->nodes[new_node];
    uint32_t namesake = match->of_new[new_node].namesake;
    return namesake == 0 || (!S_ISDIR(node->type) && match->old->nodes[namesake].first !=
                                                         match->of_new[node->first].partner);
}

/* A directory in which names change must have its times set again, even if they stay the same. */
static void mark_changes(struct match *match)
{
    const struct index_node *old = match->old->nodes, *new = match->new->nodes;
    struct relation *of_new = match->of_new;
    for (uint32_t i = 0; i < match->new->nodes_count; i++) {
        uint32_t before = S_ISDIR(new[i].type) ? of_new[i].namesake : of_new[i].partner;
        if (i > 0 && match_is_placed(match, i))
            of_new[new[i].first].is_changed = of_new[new[i].parent].is_changed = true;
        else if (new[i].first == i && new[i].hash != old[before].hash)
            of_new[i].is_changed = true;
    }
    for (uint32_t i = 1; i < match->old->nodes_count; i++)
        if (match_is_removed(match, i))
            of_new[match->of_old[old[i].parent].namesake].is_changed = true;
}

int match_init(struct match *match, const struct dirtree_index *old,
               const struct dirtree_index *new, int scratch_fd, struct error *error)
{
    *match = (struct match){
        .old = old,
        .new = new,
        .of_old = scratch_new(scratch_fd, old->nodes_count * sizeof(struct relation), error),
        .of_new = scratch_new(scratch_fd, new->nodes_count * sizeof(struct relation), error)};
    if (match->of_old == NULL || match->of_new == NULL ||
        find_namesakes(match, scratch_fd, error) < 0)
        return -1;
    pair_by_name(match, true);
    if (pair_by_contents(match, scratch_fd, error) < 0)
        return -1;
    pair_by_name(match, false);
    mark_changes(match);
    return 0;
}

void match_fini(struct match *match)
{
    scratch_free(match->of_old, match->old->nodes_count * sizeof(struct relation));
    scratch_free(match->of_new, match->new->nodes_count * sizeof(struct relation));
}
