/* Runs the conflict detection of each floating address (network/address_conflict_detection.h)
 * against the kernel and the network. floating.c supplies the goals. Addresses are in host byte
 * order. */
#ifndef SHOAL_AGENT_NETWORK_FLOATING_HOLDER_H
#define SHOAL_AGENT_NETWORK_FLOATING_HOLDER_H

#include "network/address_conflict_detection.h"
#include "shoal/floating.h"

struct agent;
struct floating_holder;

/* Adopts the floating addresses in `host`, and keeps them until it is given other goals. `host`
 * must outlive the holder, and may change. */
struct floating_holder *holder_new(struct agent *agent, const struct podnet_host *host);
/* Sets the links on which addresses may be held, at most ARP_LINKS_MAX. Returns false, and reports
 * a problem, if they cannot be used. */
bool holder_set_links(struct floating_holder *holder, const struct podnet_address *links,
                      size_t count);

/* Goals are replaced in three calls. An address without a new goal is released. The goals are
 * chosen from `nodes`, which must stay allocated until the next ones. */
void holder_begin_goals(struct floating_holder *holder, const struct floating_nodes *nodes);
void holder_set_goal(struct floating_holder *holder, uint32_t ip, enum acd_goal goal);
void holder_run(struct floating_holder *holder);

/* Adds the addresses that other hosts use. The holder calls `floating_changed` when they change. */
void holder_report_conflicts(const struct floating_holder *holder, struct floating_report *report);
/* Returns true if this node holds an address with this goal. */
bool holder_has_goal(const struct floating_holder *holder, enum acd_goal goal);

/* Leaves the addresses that `keeps` selects for the next agent, and removes the others. Call
 * `holder_free` after the event loop has stopped. */
void holder_close(struct floating_holder *holder, bool (*keeps)(void *context, uint32_t ip),
                  void *context);
void holder_free(struct floating_holder *holder);

#endif
