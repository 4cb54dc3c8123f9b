/* Turns the rounds of relay_and_tcp_fallback.c, whose choices follow each lost packet, into a
 * settled state of each link (proto/gossip.md 2.4). Routes, endpoints, placement and warnings use
 * that state. */
#ifndef SHOAL_STEP_MEMBERS_LINKS_H
#define SHOAL_STEP_MEMBERS_LINKS_H

#include "src/core/step/core_internal.h"

/* How many random relays a round tries. Only a few nodes may be able to reach both ends, so one
 * would not be enough. An indirect probe of SWIM uses the same number. */
#define TRIED_RELAYS_COUNT 3

struct link_round {
    bool datagrams_work, streams_work; /* Directly, and in both directions. */
    uint64_t relay;                    /* A relay that has worked, or 0. */
};

struct links *links_new(void);
void links_free(struct links *links);
/* Ignores other keys of EFFECT_TABLE_META. */
void links_restore(struct links *links, struct bytes key, struct bytes payload);
void link_take_round(struct core *core, const struct member_view *peer, struct link_round round);
/* Makes the link direct again. */
void link_forget(struct core *core, uint64_t node);
/* Returns true if the link has settled on a relay, or on no path at all. */
bool link_is_indirect(const struct core *core, uint64_t node);
/* Handles EVENT_PODS_UNREACHABLE. */
void links_set_unreachable_pods(struct core *core, struct bytes nodes);
/* Returns true if the link is indirect, loses many packets, or carries no pod traffic. */
bool link_is_avoided(const struct core *core, uint64_t node);
/* Returns the relay of an indirect link, or the last one that it had. Otherwise returns 0. */
uint64_t link_pod_relay(const struct core *core, uint64_t node);
/* Chooses random relays for `node`, and `likely` first if it qualifies. Returns their number. */
size_t links_pick_relays(struct core *core, uint64_t node, uint64_t likely,
                         uint64_t ret_relays[static TRIED_RELAYS_COUNT + 1]);
/* Handles MEMBER_LOSS_CHANGED. */
void link_loss_changed(struct core *core, uint64_t node);
/* Call this when the node's status has changed. */
void link_status_changed(struct core *core, uint64_t node);
/* Call this when a member has become live or stopped being so. */
void links_members_changed(struct core *core);
/* Adds the links to this node's status, which then points into the core. */
void links_publish(struct core *core, struct wire_node_status *status);

#endif
