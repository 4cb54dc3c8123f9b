/* The state of records/, which `struct core` embeds. */
#ifndef SHOAL_STEP_RECORDS_STATE_H
#define SHOAL_STEP_RECORDS_STATE_H

#include "shoal/core.h"
#include "shoal/quarantine.h"

/* A sorted list of quarantine records. */
struct quarantines {
    struct core_quarantine *items;
    size_t count, capacity;
};

/* Maximum quarantine records in effect. This is ample: each needs two crashes, and a few block a
 * whole namespace. */
#define QUARANTINES_MAX 1024

#endif
