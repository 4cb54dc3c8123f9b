/* Manages the TCP listeners and the serving certificate of the Kubernetes API. */
#ifndef SHOAL_AGENT_LISTENERS_API_PORT_AND_CERTIFICATE_H
#define SHOAL_AGENT_LISTENERS_API_PORT_AND_CERTIFICATE_H

#include "base/buf.h"
#include "base/time.h"

struct agent;

void api_port_open(struct agent *agent);
/* Reconciles the API listeners and certificate now, and periodically afterward. */
void api_port_reconcile(struct agent *agent);
/* Updates the CAs that `api_port_authority` returns. Call it when the keys or a member's record
 * have changed. Returns true if the pods' files need a refresh. */
bool api_port_update_trust(struct agent *agent);
/* Reissues the certificate if the host's addresses differ from those that it names. */
void api_port_host_changed(struct agent *agent);
/* These implement `struct api_host_node`. `context` is the agent. */
bool api_port_authority(void *context, struct buf *text);
wall_ms_t api_port_authority_end(void *context);
/* Call `api_port_free` after the event loop has stopped. */
void api_port_close(struct agent *agent);
void api_port_free(struct agent *agent);

#endif
