#include "agent/formats.h"

#include "disk/disk.h"
#include "shoal/core.h"

/* Every release refuses a data directory with another number, so a node could not go back to it. */
static_assert(DISK_FORMAT == 6, "the disk format is frozen; see docs/development/extending.md");

struct agent_formats agent_formats(void)
{
    return (struct agent_formats){.schema = CORE_SCHEMA, .disk = DISK_FORMAT};
}
