/* The worker that parses the responses to HTTP and gRPC probes and hooks (docs/adr/0275). */
#ifndef SHOAL_RUNTIME_EXEC_PROBE_WORKER_H
#define SHOAL_RUNTIME_EXEC_PROBE_WORKER_H

#include "src/node/runtime/policy/probe_redirects.h"

/* The setup of a query is a `struct redirect_chain` for HTTP, and empty for gRPC. */
extern const struct worker_kind probe_worker;

/* It has no bool or enum, because a compromised worker can send any bits. */
struct probe_reply {
    uint8_t passed;
    uint16_t http_status; /* 0 if there was no final response. */
    char message[160];
    /* A redirect to follow. It cannot name a host. */
    uint8_t redirects, tls, was_absolute;
    uint16_t port;
    char target[HTTP_TARGET_BYTES_MAX];
};

#endif
