/*
 * Which route a request takes: by the most specific host, then by the longest path. Finding one
 * takes O(log routes) and the routes of that host.
 */
#ifndef SHOAL_PROXY_ROUTES_H
#define SHOAL_PROXY_ROUTES_H

#include "base/buf.h"
#include "proxy/canary.h"

#define ROUTE_HOST_BYTES_MAX 254

struct route {
    /* Lower case: "www.example.com"; "*.example.com" for any one label; "" for every host. */
    const char *host;
    const char *path; /* begins with "/"; "": a default, for requests that no other route takes */
    bool exact;       /* else the path and what is below it: "/a" is for "/a/b", not for "/ab" */
    uint64_t order;   /* of two equal routes the lower one counts */
    void *target;
    const char *owner; /* the namespace; it gets no requests for the hosts of another */
    /* Of a canary: which requests it takes from the route of the same host and path. It gets no
     * others. NULL: a route of its own. */
    const struct canary *rules;
    const struct route *canary; /* of this route, or NULL; set by routes_sort */
};

/* Sorts, as routes_find needs it, and gives each route its canary; of several the one with the
 * lowest order. Returns how many routes there are without the canaries, which stand behind them. */
size_t routes_sort(struct route *routes, size_t count);
/* Returns the target as routes are compared with it, so that no other spelling of a path leads past
 * its route: "//a/./%62?c" is "/a/b?c" (RFC 3986 6.2.2). The result is `target` itself, or stands
 * in `space`. */
struct bytes routes_normalize(struct bytes target, struct buf *space);
/* Writes the host as routes name it: in lowercase, without a port or a final dot. */
void routes_clean_host(struct bytes host, char ret_name[static ROUTE_HOST_BYTES_MAX]);
/* Returns the owner of the most specific host that matches and has routes, or NULL. */
const char *routes_owner(const struct route *routes, size_t count, struct bytes host);
/* `count`: from routes_sort. `host` may have a port, `target` a query. Only routes of the host's
 * owner match: a path that it lacks never falls through to another owner's wildcard. NULL: none. */
const struct route *routes_find(const struct route *routes, size_t count, struct bytes host,
                                struct bytes target);

/* Returns true for the path of an HTTP-01 challenge (RFC 8555 8.3), which must work without TLS. It
 * has a single plain segment after the prefix, so that no server takes it for another path. */
bool routes_is_acme_challenge(struct bytes target);

/* What stands in the place of the path that a route has found: of all of
 * it, or of the part that the route names; the query is kept. "/a" with "/b/": "/a/c?d" is
 * "/b/c?d".
 */
void routes_rewrite(const struct route *route, const char *replacement, bool replaces_all,
                    struct bytes target, struct buf *out);

#endif
