/* Matches a request to a route by the most specific host, then the longest path, and then the most
 * conditions. A lookup takes O(log routes) for each label, plus a scan of that host's routes. */
#ifndef SHOAL_ROUTING_ROUTES_H
#define SHOAL_ROUTING_ROUTES_H

#include "base/buf.h"
#include "routing/address_lists_and_basic_auth.h"
#include "routing/canary.h"
#include "routing/cors.h"
#include "routing/request_matching.h"

#define ROUTE_HOST_BYTES_MAX 254

struct route {
    /* Lowercase: "www.example.com", "*.example.com" for any one label, or "" for every host. */
    const char *host;
    const char *path; /* Starts with "/", or is "" for a default route. */
    bool exact;       /* If false, matches by prefix: "/a" matches "/a/b" but not "/ab". */
    /* If several routes match equally well, the one with the lowest value is used. */
    uint64_t order;
    void *target;
    /* The namespace of its host. The route never matches hosts that another namespace owns. */
    const char *owner;
    /* For a canary route, selects the requests that it gets instead of the ordinary route with the
     * same host and path. NULL for an ordinary route. */
    const struct canary *rules;
    const struct route *canary;         /* This route's canary, or NULL. Set by `routes_sort`. */
    const struct access_policy *access; /* NULL if the route serves every request. */
    const struct cors_policy *cors;     /* NULL if the pods handle CORS themselves. */
    /* The model whose OpenAI requests it gets, or NULL. Routes for different models can have the
     * same host and path. A canary must have the model of its route. */
    const char *model;
    /* With `model`, what it forwards besides inference: paths that are separated by commas or white
     * space. An asterisk at the end of one stands for any text. May be "". */
    const char *model_paths;
    /* `routes_fold` of the path, if the route has `access` or refuses all requests. Else NULL. */
    const char *folded_path;
    bool spans_labels; /* A wildcard also matches several labels. */
    /* `owner` shares `host` with the route's namespace, but none of its narrower hosts. */
    bool is_guest;
    /* The IPv4 address that clients must connect to, or 0 for all that no route has. */
    uint32_t ip;
    struct route_conditions conditions;
    /* Consecutive routes that differ only in their target share the requests by weight. Only the
     * first has the total, which is otherwise 0. */
    uint32_t weight, weight_total;
    /* These break the remaining ties. `source` names the Ingress and may be NULL. `position` is the
     * index before the route was first sorted. */
    const char *source;
    size_t position;
};

/* Sorts the routes for `routes_find`, and links each to its canary with the lowest order. Returns
 * the number of ordinary routes; the canaries follow them. The first `sorted_count` routes must
 * be in order from an earlier call, and share no `source` with the others. */
size_t routes_sort(struct route *routes, size_t sorted_count, size_t count);
/* Returns the routes for the clients that connect to `ip`, and sets `count` from the result of
 * `routes_sort` to their number. The lookups below take these. O(log routes). */
const struct route *routes_at(const struct route *routes, size_t *count, uint32_t ip);
/* Normalizes a target, so that no alternative spelling of a path bypasses its route: "//a/./%62?c"
 * becomes "/a/b?c" (RFC 3986 6.2.2). Returns `target` itself or data in `space`. */
struct bytes routes_normalize(struct bytes target, struct buf *space);
/* Normalizes a host name: lowercase, without a port or trailing dot. */
void routes_clean_host(struct bytes host, char ret_name[static ROUTE_HOST_BYTES_MAX]);
/* Returns the owner of the most specific host that matches and has routes, or NULL. */
const char *routes_owner(const struct route *routes, size_t count, struct bytes host);
/* Returns the matching route, or NULL. `host` may include a
 * port, and `target` a query. Only routes of the host's owner match; an unmatched path never falls
 * through to another owner's wildcard. If `request` is NULL, no route with conditions matches. */
const struct route *routes_find(const struct route *routes, size_t count, struct bytes host,
                                struct bytes target, struct route_request *request);
/* Returns the number of routes from `found` on that have its host, path and owner. */
size_t routes_count_alike(const struct route *routes, size_t count, const struct route *found);
/* Returns `found`, or one of the routes that share its requests. `draw` is a random number. */
const struct route *routes_draw(const struct route *routes, size_t count, const struct route *found,
                                uint64_t draw);

/* Appends the target's path as the most lenient server would read it: fully decoded, in lowercase,
 * with "\" as "/", and without white space and ";" parameters. Returns false if servers could read
 * it as yet another path, because it has a ".." segment, a NUL, a byte that must be escaped, or a
 * disguised "/" in its parameters. */
bool routes_fold(struct bytes target, struct buf *path);
/* Returns true if a pod could read the target as that of another route with a `folded_path`.
 * For example, "/admin%2Fusers" matches the route for "/" but must not evade the rules of "/admin".
 * The other arguments are those for which `routes_find` returned `matched`. */
bool routes_is_evasive(const struct route *routes, size_t count, struct bytes host,
                       struct bytes target, const struct route *matched);

#define ROUTES_ACME_CHALLENGE_PATH "/.well-known/acme-challenge/"
/* Returns true for the path of an HTTP-01 challenge (RFC 8555 8.3), which must work without TLS.
 * Only a single plain segment may follow the prefix, so that no server can read it as another
 * path. */
bool routes_is_acme_challenge(struct bytes target);

/* Appends the target with its whole path, or the part that the route matched, replaced. The query
 * is kept. For route "/a" and replacement "/b/", "/a/c?d" becomes "/b/c?d". */
void routes_rewrite(const struct route *route, const char *replacement, bool replaces_all,
                    struct bytes target, struct buf *out);

#endif
