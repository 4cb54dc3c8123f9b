/* Finds the TCP target ports of Services on which a ready pod of this node does not listen, and
 * reports them in the status of its first container (base/status/port_list.h). This detects
 * mistakes in manifests, and is no health check: ports that were all open once are not checked
 * again. */
#ifndef SHOAL_AGENT_PODS_CLOSED_PORTS_H
#define SHOAL_AGENT_PODS_CLOSED_PORTS_H

struct agent;

/* Call it every few seconds. It may step the core. O(endpoints). */
void closed_ports_check(struct agent *agent);

#endif
