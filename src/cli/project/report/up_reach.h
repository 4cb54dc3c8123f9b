/* The checks behind the URLs that `shoal up` prints. Each leaves `reach` unchanged if it passes. */
#ifndef SHOAL_CLI_PROJECT_UP_REACH_H
#define SHOAL_CLI_PROJECT_UP_REACH_H

#include "src/cli/project/project.h"

/* What the checks read. All are arrays. */
struct reach_view {
    const struct project *project;
    json_t *objects;   /* The project's Services. */
    json_t *ingresses; /* Of the namespace. */
    json_t *pods;      /* Of the namespace. */
    json_t *nodes;     /* NULL if the user may not list them. */
};

enum reach_state {
    REACH_OK,
    REACH_TAKEN,       /* Requests go elsewhere or nowhere. */
    REACH_UNCERTIFIED, /* The host has no certificate. */
    /* The host has no certificate yet, but the order for one is making progress. */
    REACH_ORDERING,
    REACH_REFUSED, /* Requests arrive at the pod, but nothing listens there. */
};

enum reach_probe { REACH_PROBE_UNKNOWN, REACH_PROBE_RESPONDS, REACH_PROBE_REFUSED };

struct reach {
    enum reach_state state;
    enum reach_probe probe;
    const char *address; /* Of a published port. Points into the view. */
    struct buf problem;  /* Not sanitized. */
};

/* Also sets the address, unless the endpoint is a host port. */
void reach_check_port(const struct reach_view *view, const json_t *workload,
                      const struct compose_endpoint *endpoint, struct reach *reach);
void reach_check_ingress(const struct reach_view *view, const struct compose_endpoint *endpoint,
                         struct reach *reach);
/* Appends ":PORT" if the nodes are a local cluster that has Ingresses at a nonstandard port. */
void reach_append_ingress_port(const json_t *nodes, bool is_https, struct buf *url);
/* Sends one HTTP request to the pod. The result is unknown if the port does not speak HTTP, or if
 * the user may not use the proxy. */
enum reach_probe reach_probe_port(const struct project *project, const json_t *pod, uint16_t port);
/* Returns true if a local cluster on this host has opened the published port on localhost.
 * Appends a line to `tips` if something else has that port, or loses it. */
bool reach_is_on_localhost(const json_t *nodes, const struct compose_endpoint *endpoint,
                           struct buf *tips);

#endif
