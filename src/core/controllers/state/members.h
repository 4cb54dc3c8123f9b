/* Queries about the members in a view. */
#ifndef SHOAL_CONTROLLERS_STATE_MEMBERS_H
#define SHOAL_CONTROLLERS_STATE_MEMBERS_H

#include "src/core/controllers/control_internal.h"

const struct control_member *member_of(const struct control_view *view, uint64_t node);
struct control_node node_find(const struct control_view *view, uint64_t node);
/* A node that is down has no fault. */
struct place_health node_health(const struct control_view *view, uint64_t node);
void why_name_node(const struct control_view *view, uint64_t node, struct buf *text);
/* Returns a nonzero hash of the node's labels. */
uint32_t node_labels_hash(const struct wire_member *member);
/* Returns this node's position in the object's preference list, at most 10. O(members). */
uint32_t object_rank(const struct reconcile_context *ctx, const struct store_object *object);
/* Returns the object's coordinator, the node that runs its controllers first. O(members). */
uint64_t object_coordinator(const struct control_view *view, const struct store_object *object);
/* Returns true if the object `uid` is stored, and this node is its coordinator. */
bool coordinates(const struct reconcile_context *ctx, const uint8_t uid[static 16]);

#endif
