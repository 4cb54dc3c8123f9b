/* TLS connections from the API to webhooks and extension API servers (api/host/https.h). */
#ifndef SHOAL_AGENT_NETWORK_WEBHOOK_TLS_H
#define SHOAL_AGENT_NETWORK_WEBHOOK_TLS_H

#include "api/host/https.h"

struct agent;

extern const struct api_host_https host_https;
/* Stops all streams without calling back. The API still closes each of them. */
void https_close(struct agent *agent);

#endif
