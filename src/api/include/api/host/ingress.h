/* This node's ingress proxy. */
#ifndef SHOAL_API_HOST_INGRESS_H
#define SHOAL_API_HOST_INGRESS_H

#include "api/host.h"

struct api_key_requests {
    const char *name; /* Of the API key; "" for the requests to a model that needed none. */
    uint64_t count;   /* Admitted requests. */
};

/* Statistics of the requests that this node has received for one Ingress path. */
#define API_DURATIONS_COUNT 11
struct api_requests {
    const char *ingress; /* "namespace/name" */
    const char *host, *path;
    const char *service;         /* The backend, as "namespace/name". */
    const uint64_t *by_code;     /* 6 counts, by first status digit; index 0 means no response. */
    const uint64_t *by_duration; /* API_DURATIONS_COUNT buckets and an overflow bucket. */
    const uint32_t *durations_ms;
    uint64_t duration_ms;               /* Total duration of all requests. */
    uint32_t open_count, waiting_count; /* Now. The former includes the latter. */
    const char *model;                  /* Valid if there are `keys`; "" for an ordinary route. */
    const struct api_key_requests *keys;
    size_t keys_count;
    uint64_t wrong_keys_count; /* Requests that were rejected for their API key. */
};
typedef void (*api_requests_visit)(void *user, const struct api_requests *requests);
typedef void (*api_limit_visit)(void *user, const char *name, uint64_t reached_count);

struct api_host_ingress {
    /* Drains the ingress proxy before this node leaves the cluster. Calls `done` once, possibly
     * before returning, when the requests in progress have finished. Returns false if the node is
     * already leaving. */
    bool (*drain)(void *context, void (*done)(void *user), void *user);
    /* Undoes `drain` if the node cannot leave: the ingress proxy accepts connections again. */
    void (*resume)(void *context);
    /* Checks that a server can use this certificate and key (both PEM). Fails with
     * ERROR_INVALID. */
    int (*check_certificate)(void *context, const char *chain, const char *key,
                             struct error *error);
    void (*each_route)(void *context, api_requests_visit visit, void *user);
    /* Visits the fixed limits of the proxy and the DNS server. */
    void (*each_limit)(void *context, api_limit_visit visit, void *user);
};

#endif
