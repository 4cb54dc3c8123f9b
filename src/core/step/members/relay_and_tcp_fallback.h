/* Sends every payload for a peer over a path that works: a datagram, a stream, or one relay
 * (proto/gossip.md 2.2). Peers whose direct paths are not in doubt cost no memory or traffic. */
#ifndef SHOAL_STEP_MEMBERS_RELAY_AND_TCP_FALLBACK_H
#define SHOAL_STEP_MEMBERS_RELAY_AND_TCP_FALLBACK_H

#include "src/core/step/core_internal.h"

struct paths *paths_new(void);
void paths_free(struct paths *paths);
/* `node` may be 0 or unknown. A payload that does not fit in a datagram becomes a stream message,
 * whatever `via` is. */
void path_send(struct core *core, uint64_t node, const struct address *address, enum member_via via,
               struct bytes payload);
/* Returns the size of the largest payload for `node` that needs no stream. */
size_t path_datagram_bytes(const struct core *core, uint64_t node);
/* Returns the time after which a response of `node` that needs no disk is overdue. */
uint64_t path_overdue_ms(const struct core *core, uint64_t node);
/* Tests the paths to a live peer whose response is overdue. Calls may be frequent. */
void path_doubt(struct core *core, uint64_t node);
/* Call this when a member has become live or stopped being so, and with MEMBER_LEFT once it is
 * forgotten. */
void path_member_changed(struct core *core, uint64_t node, enum member_status status);
/* Returns true if stream messages for `node` pass through a relay that works. */
bool path_relays_streams(const struct core *core, uint64_t node);
/* Returns true if a detour has just replaced a broken path, so that requests should be repeated. */
bool path_take_probe(struct core *core, uint64_t node, const struct wire_path_probe *probe);
/* Notes that a message has arrived on a connection with `node`. */
void path_stream_heard(struct core *core, uint64_t node);
/* Returns true if that has happened since the agent started. */
bool paths_have_heard_stream(const struct core *core);
/* Returns true if no stream connects this node with any peer (proto/gossip.md 2.3). */
bool paths_lack_streams(const struct core *core);
void paths_settle(struct core *core);
boot_ms_t paths_deadline(const struct core *core);

#endif
