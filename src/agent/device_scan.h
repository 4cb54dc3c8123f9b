/* Keeps the node's inventory of devices current, and reports why devices are unavailable. */
#ifndef SHOAL_AGENT_DEVICE_SCAN_H
#define SHOAL_AGENT_DEVICE_SCAN_H

struct agent;

/* Scans the host in a job, unless the previous scan is still running. Requires the runtime. */
void device_scan_start(struct agent *agent);
/* Serves device plugins, or returns false. Call it before any pod starts, and call
 * `devices_close_plugins` before closing the event loop. */
bool device_scan_open_plugins(struct agent *agent);

#endif
