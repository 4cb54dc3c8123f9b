/* The worker that does the TLS of one stream (docs/adr/0293). Its input is the connected socket.
 * After the empty request, its channel carries plaintext in both directions, without framing. */
#ifndef SHOAL_TCP_TLS_WORKER_H
#define SHOAL_TCP_TLS_WORKER_H

#include "worker/worker.h"

extern const struct worker_kind tls_worker;

/* Call once, after the channel has closed. Returns true if the server closed the connection, and
 * false if the connection or the worker failed. */
bool tls_worker_has_finished(const struct worker_process *worker);

#endif
