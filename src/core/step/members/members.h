/* The interface of members/: this node's view of its peers. */
#ifndef SHOAL_STEP_MEMBERS_MEMBERS_H
#define SHOAL_STEP_MEMBERS_MEMBERS_H

#include "src/core/step/core_internal.h"

/* ---- peers.c */
struct address swim_address_of(const struct wire_address *address);
/* Gets the member's address. Returns false if the member is unknown. */
bool swim_address(const struct core *core, uint64_t node, struct address *ret_address);
/* Returns true if another member has the name and address of `down` and has been alive for
 * `alive_ms`. In that case `down` was replaced and will not return. O(log members). */
bool swim_has_successor(const struct core *core, const struct member_view *down, uint64_t alive_ms);
/* Implements `core_member_is_counted`. */
bool member_is_counted(const struct core *core, uint64_t node, enum member_status status);
/* Returns true if the member is temporary, and thus counts toward no majority. A member of the
 * roster is permanent, whatever its record says. */
bool member_is_temporary(const struct core *core, const struct wire_member *record);
/* Returns the counted member with the oldest schema. Ignores agents that are too old for the stored
 * objects, because they are kept out of the cluster (cluster/outdated_agents.c). O(members). */
const struct wire_member *members_oldest(const struct core *core);
/* Returns true once this node has stopped waiting for the members it knew before its restart. */
bool swim_start_hold_over(const struct core *core);
/* Returns true if this node knows enough to replace missing pods: it has adopted its own pods and
 * is synchronized, and all members have responded or the wait for them is over. Returns false on a
 * node that is leaving or banned. */
bool swim_may_heal(const struct core *core);
/* Returns when this node stops waiting for the members it knew before its restart; BOOT_MS_NEVER if
 * it is not waiting. */
boot_ms_t swim_hold_deadline(const struct core *core);
/* Returns true if the node's status says that it has no stream to any peer. */
bool peer_lacks_streams(const struct core *core, uint64_t node);
bool peer_is_behind_nat(const struct core *core, uint64_t node);
/* Returns true if the node is behind NAT, or lacks a direct path to half of its peers. */
bool peer_is_remote(const struct core *core, const struct member_view *view);
/* Returns true if the node has reported that it is still receiving the state. */
bool peer_lacks_state(const struct core *core, uint64_t node);
/* Returns true if the node's current run has reported that it has the state (proto/state.md 6.10).
 * Both this and `peer_lacks_state` are false for a node that has reported nothing. */
bool peer_has_state(const struct core *core, uint64_t node);
/* `record` may be NULL, which yields false. */
bool leaving_is_announced(const struct wire_member *record);
bool is_leaving_taint(const struct wire_taint *taint);
/* Returns true if writes belong in `core.batch_queue`. */
bool relay_is_enabled(const struct core *core);
static inline bool is_live_status(enum member_status status)
{
    return status == MEMBER_ALIVE || status == MEMBER_SUSPECT;
}
const char *own_status_key(const struct core *core, char text[static MODEL_KEY_TEXT_BYTES_MAX]);

/* ---- outbox.c */
/* Sends a payload at once, with `path_send`. Does nothing for this node or an unknown one. */
void send_to_node(struct core *core, uint64_t node, struct bytes payload);
/* Requests the records under `key_hash` from a few peers, including `first` unless it is 0. */
void fetch_from_peers(struct core *core, uint64_t key_hash, uint64_t first);

/* ---- preference_list.c */
/* Call this when the node's status has changed or is gone. */
void coordinator_status_changed(struct core *core, uint64_t node);

/* ---- candidates.c */
void swim_refresh_candidates(struct core *core);
/* Refreshes only the candidate whose status changed. */
void swim_refresh_candidate(struct core *core, uint64_t node);
/* Asserts that the refreshed candidates match the member table and the store. */
void swim_validate_candidates(const struct core *core);

/* ---- exclusions.c */
/* Parses a key that consists of `prefix` and a node ID in 16 hex digits. Returns 0 for others. */
uint64_t node_of_key(const char *key, const char *prefix);
/* Returns true if the node has a removal object. */
bool removals_lists(const struct core *core, uint64_t node);
/* Makes the UID that marks a ban as the notice to one run of an outdated agent. */
void notice_uid(uint64_t generation, uint32_t salt, uint8_t ret_uid[static 16]);
bool ban_is_notice(const struct store_object *ban);
/* Rebuilds the ban list after a ban object has changed, and makes `bans_settle` due. */
void bans_load(struct core *core);

#endif
