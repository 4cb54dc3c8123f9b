/* The numbers that decide whether another build can take over this node's data directory. */
#ifndef SHOAL_AGENT_FORMATS_H
#define SHOAL_AGENT_FORMATS_H

struct agent_formats {
    unsigned schema; /* CORE_SCHEMA */
    unsigned disk;   /* DISK_FORMAT */
};

struct agent_formats agent_formats(void);

#endif
