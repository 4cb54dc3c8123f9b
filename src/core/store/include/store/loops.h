/* Loops over the contents of the store. Each declares a pointer that is valid for one iteration.
 * `break`, `continue` and `return` work as usual. The body may change the store. That
 * invalidates the pointer, and the loop continues with whatever then follows the item. */
#ifndef SHOAL_STORE_LOOPS_H
#define SHOAL_STORE_LOOPS_H

#include "store/assignments.h"
#include "store/objects.h"

/* The objects whose keys start with a prefix, in key order. Options may follow the prefix:
 *
 *     STORE_OBJECTS_FOREACH (object, store, "pods/", .after = last_key) */
#define STORE_OBJECTS_FOREACH(object, store_, ...)                                                 \
    STORE_LOOP(object, __attribute__((cleanup(store_objects_leave))) struct store_objects_walk,    \
               store_next_object, .store = (store_), .prefix = __VA_ARGS__)

/* The assignments that the options select, in (workload UID, ordinal, node, pod UID) order:
 *
 *     STORE_ASSIGNMENTS_FOREACH (assignment, store, .workload_uid = object->uid) */
#define STORE_ASSIGNMENTS_FOREACH(assignment, ...)                                                 \
    STORE_LOOP(assignment, struct store_assignments_walk, store_next_assignment,                   \
               .store = __VA_ARGS__)
/* The same as `struct store_assignment_brief`, which is about ten times faster. */
#define STORE_BRIEFS_FOREACH(brief, ...)                                                           \
    STORE_LOOP(brief, struct store_assignments_walk, store_next_brief, .store = __VA_ARGS__)
/* A node's assignments in pod UID order, including stale ones. */
#define STORE_NODE_ASSIGNMENTS_FOREACH(assignment, store_, node_)                                  \
    STORE_LOOP(assignment, struct store_assignments_walk, store_next_of_node, .store = (store_),   \
               .node = (node_))

#define STORE_LOOP(item, type, next, ...)                                                          \
    for (type item##_walk = {__VA_ARGS__}; !item##_walk.position.has_begun;)                       \
        for (typeof(next(NULL)) item; (item = next(&item##_walk)) != NULL;)

struct store_position {
    bool has_begun;
    size_t run;
    uint32_t offset, changes_count;
};

struct store_objects_walk {
    const struct store *store;
    const char *prefix;
    const char *after; /* Optional: start after this key. */
    bool is_raw;       /* Include quarantined objects. */
    /* Saves reading large bodies from the disk. Call `store_verify_body` before using one. */
    bool is_unverified;

    struct store_position position;
    bool is_in_trail;
    char last_key[WIRE_OBJECT_KEY_BYTES_MAX + 1];
};

struct store_assignments_walk {
    const struct store *store;
    /* Set at most one of these three. */
    const uint8_t *workload_uid;
    const struct wire_slot *slot;
    const struct store_assignment_cursor *after;
    bool is_stale;      /* Select those that are hidden because their nodes are dead instead. */
    bool with_presumed; /* Also select the hidden ones that are presumed to run or serve. */

    uint64_t node;
    struct store_position position;
    struct store_assignment_cursor last;
    union {
        struct store_assignment_brief brief;
        struct wire_assignment assignment;
    };
};

const struct store_object *store_next_object(struct store_objects_walk *walk);
void store_objects_leave(struct store_objects_walk *walk);
const struct wire_assignment *store_next_assignment(struct store_assignments_walk *walk);
const struct store_assignment_brief *store_next_brief(struct store_assignments_walk *walk);
const struct wire_assignment *store_next_of_node(struct store_assignments_walk *walk);

#endif
