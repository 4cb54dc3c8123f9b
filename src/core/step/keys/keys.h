/* The interface of keys/: the cluster's keys and their rotation. */
#ifndef SHOAL_STEP_KEYS_KEYS_H
#define SHOAL_STEP_KEYS_KEYS_H

#include "src/core/step/core_internal.h"

/* ---- distribution.c */
int keys_restore(struct core *core, struct bytes payload, struct error *error);
void keys_persisted(struct core *core);
/* Merges a peer's key ring. Returns false if this node rejects the ring. */
bool keys_take(struct core *core, uint64_t node, const struct wire_key_ring *theirs);
bool keys_requested(struct core *core, uint64_t node, const struct address *address);
/* Records that a packet from `node` was sealed with this key. */
void keys_note_peer_key(struct core *core, uint64_t node, uint8_t key_id);
void keys_members_changed(struct core *core);
void keys_tick(struct core *core);
boot_ms_t keys_deadline(const struct core *core);
/* Persists the changed ring and sends it to peers. */
void keys_ring_changed(struct core *core);

/* ---- rotation.c */
/* Handles CORE_KEY_INSTALL, CORE_KEY_USE and CORE_KEY_REMOVE. */
int keys_change(struct core *core, const struct core_request *request, struct error *error);
/* Once a new data key is on disk, saves the rotation the wait for anti-entropy rounds. */
void keys_request_digests(struct core *core);

/* ---- stale_secrets.c */
/* Returns 0 while a write that needs an old key is undecided. O(Secrets). */
uint64_t stale_secrets_digest(const struct core *core);
/* Returns true if the peer lacks the state, or was not compared since the live members changed. */
bool stale_secrets_may_differ(const struct core *core, const struct member_view *view);
/* Puts the data keys that this node still needs back into `merged`, which is its ring merged with
 * that of `sender`. O(Secrets) if that has lost a key. */
void stale_secrets_keep_keys(struct core *core, const struct member_view *sender,
                             struct ring *merged);
/* A `digest` of 0 requests that of the peer. */
void stale_secrets_send(struct core *core, uint64_t node, uint64_t digest);
void stale_secrets_take(struct core *core, uint64_t node, uint64_t digest);
/* Fails with ERROR_CONFLICT if a quarantined object, which cannot be resealed, needs an old key. */
int stale_secrets_check_quarantine(const struct core *core, struct error *error);

#endif
