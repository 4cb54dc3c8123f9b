/* The only voter may have been taken over while it was off. After a start, it therefore abstains
 * until its peer has sent its roster, or the administrator resets the voters (docs/adr/0269). */
#ifndef SHOAL_STEP_REGISTERS_SOLE_VOTER_H
#define SHOAL_STEP_REGISTERS_SOLE_VOTER_H

#include "shoal/core.h"

/* The values are stored on disk. */
enum sole_voter_state {
    SOLE_VOTER_NONE,
    SOLE_VOTER_WAITING,
    SOLE_VOTER_ALONE,     /* It votes while its peers are down. A quick restart continues that. */
    SOLE_VOTER_CONFIRMED, /* The administrator said that the peers are off, and none has returned.
                           */
};

struct sole_voter {
    enum sole_voter_state state;
    uint64_t peer; /* The node that it waits for, or 0 for any. */
    struct instant stored_at;
    boot_ms_t query_boot_ms;
    boot_ms_t brief_until_boot_ms; /* When a wait for temporary nodes ends; 0 for other waits. */
};

/* Ignores other keys of EFFECT_TABLE_META. */
void sole_voter_restore(struct core *core, struct bytes key, struct bytes payload);
void sole_voter_start(struct core *core);
void sole_voter_timer(struct core *core);
void sole_voter_peer_returned(struct core *core);
/* Call this after the register module has taken a roster from `node`. */
void sole_voter_heard(struct core *core, uint64_t node);
void sole_voter_confirm(struct core *core);

#endif
