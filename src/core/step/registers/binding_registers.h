/* Decides when the registers that bind PVCs and volumes can be freed (proto/registers.md 6.5). */
#ifndef SHOAL_STEP_REGISTERS_BINDING_REGISTERS_H
#define SHOAL_STEP_REGISTERS_BINDING_REGISTERS_H

#include "base/buf.h"

struct core;

/* Returns true if this is a binding register and this node has the tombstone of the PVC that it
 * names. */
bool bindings_is_obsolete(const struct core *core, struct bytes key, struct bytes value);

#endif
