/* The rig's fake HTTPS servers, for webhooks and extension API servers. rig_turn() passes each
 * complete request to `rig.https.serve`. A `clientConfig` with a `url` needs no other objects. */
#ifndef SHOAL_TESTS_API_FAKE_HTTPS_H
#define SHOAL_TESTS_API_FAKE_HTTPS_H

#include <jansson.h>

#include "api/host/https.h"

struct fake_request {
    const struct api_https_target *server;
    const char *method, *target; /* "POST", "/validate?timeout=10s" */
    const char *head;            /* The request line and all headers. */
    const char *body;
    json_t *json; /* The parsed body, or NULL. Borrowed. */
};

/* If `serve` leaves this zeroed, the server hangs. */
struct fake_response {
    json_t *json;        /* The body. The fake takes ownership. */
    int status;          /* For `json`; 0 means 200. */
    const char *raw;     /* Sent as it is, instead of a response built from `json`. Copied. */
    bool closes;         /* The server then closes the connection. */
    const char *failure; /* The connection fails with this message. */
    uint32_t delay_ms;
};

struct fake_https {
    /* If NULL, connections are refused. */
    void (*serve)(const struct fake_request *request, struct fake_response *response);
    size_t requests_count, opened_count, open_count;
    struct fake_stream *streams;
};

struct rig;
extern const struct api_host_https fake_https_host;
void fake_https_turn(struct rig *rig);
void fake_https_fini(struct rig *rig);

#endif
