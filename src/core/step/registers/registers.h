/* The interface of registers/: voters, leases and registers. */
#ifndef SHOAL_STEP_REGISTERS_REGISTERS_H
#define SHOAL_STEP_REGISTERS_REGISTERS_H

#include "src/core/step/core_internal.h"

/* ---- registers.c */
struct registers *strong_new(const struct core_config *config);
bool strong_restore(struct core *core, struct bytes key, struct bytes payload);
void strong_start(struct core *core);
bool strong_receive(struct core *core, uint64_t node, const struct wire_message *message);
void strong_request(struct core *core, const struct core_request *request);
/* Implements `control_output.write_register`. */
void strong_write(void *context, const struct control_register_write *write);
void strong_lease(struct core *core, const struct control_lease_request *request);
/* Advances the handover of this node's vote. Returns true once the voters have confirmed a roster
 * without it. Until then, call this again at `leave.check_boot_ms`. */
bool strong_hand_over(struct core *core);
void strong_persisted(struct core *core);
/* Returns true if a majority of the voters has been reachable for a few seconds. */
bool strong_has_majority(const struct core *core);
/* The same, but also counts voters that have only just returned. */
bool strong_sees_majority(const struct core *core);
/* See `control_view.voter_lineage`. */
uint64_t strong_voter_lineage(const struct core *core);
void strong_timer(struct core *core);
/* Returns true if this node is the only member, and no lease is granted without its agent. */
bool strong_is_alone(const struct core *core);

#endif
