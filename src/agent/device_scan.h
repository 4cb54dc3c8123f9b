/* Keeps the node's inventory of devices current, and reports why devices are unavailable. */
#ifndef SHOAL_AGENT_DEVICE_SCAN_H
#define SHOAL_AGENT_DEVICE_SCAN_H

struct agent;

/* Scans the host in a job, unless the previous scan is still running. Requires the runtime. */
void device_scan_start(struct agent *agent);
/* Serves device plugins. Call it before any pod starts, and close them before the event loop. */
void device_scan_open_plugins(struct agent *agent);
void device_scan_close_plugins(struct agent *agent);

#endif
