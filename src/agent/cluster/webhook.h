/* Sends alerts to their receivers. */
#ifndef SHOAL_AGENT_CLUSTER_WEBHOOK_H
#define SHOAL_AGENT_CLUSTER_WEBHOOK_H

#include "base/buf.h"
#include "base/error.h"

/* Implements `api_host_node.post`. */
void webhook_post(void *context, const char *url, struct bytes body,
                  void (*done)(void *user, const struct error *error), void *user);

#endif
