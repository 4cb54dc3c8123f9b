/* Lets a user's replica count override the decisions that an autoscaler made before (ADR 0257). */
#ifndef SHOAL_API_WRITE_MANUAL_SCALE_OVERRIDE_H
#define SHOAL_API_WRITE_MANUAL_SCALE_OVERRIDE_H

#include "src/api/write/stages.h"

/* A write stage that sets the validated workload's *basis*, which identifies a user's last choice
 * of a replica count (model/object/scale_decision.h). A write that chooses another count gets a new
 * basis, so that the autoscaler's earlier decision no longer applies. Other writes keep it. */
bool scale_basis_record(struct write *write);

#endif
