/* What the agent sends to a proxy once, when it connects. */
#ifndef SHOAL_AGENT_INGRESS_PROXY_SETTINGS_H
#define SHOAL_AGENT_INGRESS_PROXY_SETTINGS_H

#include "agent/agent.h"
#include "base/buf.h"

/* Begins a full table on the new connection `fd`, and passes the file for request bodies with it.
 * Appends the rest of the settings to `frames`, which the caller must send next. */
void ingress_settings_begin(const struct agent_options *options, int fd, struct buf *frames);

#endif
