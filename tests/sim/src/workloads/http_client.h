/* The HTTP client of the simulated users. */
#ifndef SHOAL_SIM_HTTP_CLIENT_H
#define SHOAL_SIM_HTTP_CLIENT_H

#include "http1/response.h"
#include "tests/sim/src/sim_internal.h"

#define SIM_JSON  "application/json"
#define SIM_YAML  "application/yaml"
#define SIM_APPLY "application/apply-patch+yaml"
/* The query of a server-side apply. */
#define SIM_APPLY_QUERY "?fieldManager=sim&force=true"
/* Longer than any request can wait for a coordinator, a peer or its acknowledgments. */
#define SIM_RESPONSE_MS_MAX 120000

struct sim_http_request {
    const char *method, *target;
    const char *content_type, *body; /* NULL without a body. */
    const char *user_agent;          /* May be NULL. */
};

/* One request at a time. Zero it before use, and do not move it while it is busy. */
struct sim_http {
    struct sim *sim;
    struct sim_connection *connection; /* NULL unless a request is in progress. */
    struct http1_response response;    /* Its status is 0 until its head has arrived. */
    /* Called when the response is complete or the connection is lost. May be NULL. */
    void (*on_done)(struct sim_http *http);
};

/* Sends the request on a new connection, and discards the previous response. */
void sim_http_send(struct sim *sim, struct sim_http *http, struct sim_node *node,
                   const struct sim_http_request *request);
bool sim_http_is_busy(const struct sim_http *http);
/* Runs until the response is complete or the connection is lost. It is a violation if that takes
 * longer than SIM_RESPONSE_MS_MAX. */
void sim_http_await(struct sim_http *http);
/* Returns the body of a complete response as a new reference, or NULL. */
json_t *sim_http_json(const struct sim_http *http);
/* Abandons a request in progress, and frees the response. The client can be used again. */
void sim_http_reset(struct sim_http *http);

#endif
