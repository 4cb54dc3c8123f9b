/* Lets a user's replica count override the decisions that an autoscaler made before (ADR 0257). */
#ifndef SHOAL_API_WRITE_SCALE_BASIS_H
#define SHOAL_API_WRITE_SCALE_BASIS_H

#include "src/api/write/stages.h"

/* A stage that sets the basis of the validated workload (model/object/scale_decision.h). */
bool scale_basis_record(struct write *write);

#endif
