/* Warns of the workloads that an upgrade has made unstartable on this node. Version 0.2.0 stored
 * their AppArmor annotation and ignored it. Their pods keep running, so nothing else would show the
 * problem before a pod is replaced. */
#ifndef SHOAL_AGENT_APP_ARMOR_CHECK_H
#define SHOAL_AGENT_APP_ARMOR_CHECK_H

#include <stdbool.h>

struct agent;

/* Sets or clears the node's problem, and returns true if there is one. Reads every workload if the
 * node cannot enforce AppArmor. */
bool app_armor_check(struct agent *agent);

#endif
