/* Sends requests to an S3 server through a worker (docs/adr/0219). They are already signed, so the
 * worker never has the secret key. */
#ifndef SHOAL_REPOSITORY_S3_WORKER_H
#define SHOAL_REPOSITORY_S3_WORKER_H

#include "http1/url.h"
#include "repository/storage.h"
#include "worker/worker.h"

#define S3_TOKEN_BYTES_MAX 2000

struct s3_worker {
    struct worker_process process; /* Restarted if an exchange has broken off. */
    bool uses_tls;
    const char *ca_pem;
    unsigned int scopes;
};

struct s3_exchange {
    const char *method, *headers;
    const struct http_url *url;
    struct bytes body;
    uint32_t idle_timeout_ms;
    const atomic_bool *cancelled;
    /* For a listing: the prefix of its keys. The response is then for s3_worker_visit(). */
    const char *prefix;
    struct buf *response; /* Replaced, within its limit. May be NULL. */
};

/* Does nothing if the worker is running. Fails with ERROR_INVALID for `ca_pem`. */
int s3_worker_start(struct s3_worker *worker, struct error *error);
/* Makes one attempt. ERROR_UNAVAILABLE and ERROR_TIMEOUT mean that it is worth repeating. */
int s3_worker_exchange(struct s3_worker *worker, const struct s3_exchange *exchange,
                       struct error *error);
/* Like s3_parse_listing(), for the response to a listing. */
int s3_worker_visit(const struct buf *response, const struct storage_listing *listing,
                    struct buf *token, struct error *error);

#endif
