/* An empty volume must not take the place of data that nobody has deleted (docs/adr/0267). */
#ifndef SHOAL_AGENT_VOLUMES_TRANSFER_PREDECESSOR_H
#define SHOAL_AGENT_VOLUMES_TRANSFER_PREDECESSOR_H

#include "base/error.h"

/* The problem of a node with such data. No other peer is asked. */
#define PREDECESSOR_PROBLEM "VolumesWithoutPVC"

struct agent;

/* Sets `error` to the advice to adopt `volume`, with `options` at the end of the command. */
void predecessor_report(const char *claim_key, const char *node, const char *volume,
                        const char *options, struct error *error);
/* Sets `error` if a live peer may have the data of a lost PVC with this key. Call it in a job. */
void predecessor_ask_peers(struct agent *agent, const char *claim_key, struct error *error);

#endif
