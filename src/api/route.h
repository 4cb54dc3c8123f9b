/*
 * What is served, as two tables: paths of their own, and subresources of kinds ("pods/log"). The
 * objects of the kinds themselves are served by objects.c. Routing, discovery and the list of what
 * is allowed read these tables; a new path is one line in route.c. The rule is the last member of a
 * row, so a row without one does not compile (-Wmissing-field-initializers), and
 * tests/api/test_matrix.c fails until it has its own expectation for the new row.
 */
#ifndef SHOAL_API_ROUTE_H
#define SHOAL_API_ROUTE_H

#include "api_internal.h"

struct route {
    enum http_method method;
    /* "/shoal/v1/nodes/{name}/ban": "{name}" is any one part, which the handler finds as
     * request.name; "..." at the end is one part or more. Of two that match, the first counts. */
    const char *path;
    void (*handle)(struct api_connection *connection);
    /* Called when the headers are there; takes the body as a stream. Then `handle` is NULL. */
    void (*begin)(struct api_connection *connection);
    enum access_rule rule;
};

/* Returns the rows in order, then NULL. */
const struct route *route_at(size_t index);
/* Returns the rule for a non-resource path and a verb, as an access review names them. */
enum access_rule route_rule_of(const char *verb, const char *path);

#define ROUTE_METHODS_MAX 4

struct subresource {
    const char *name; /* "scale" */
    bool (*offered)(const struct spec_kind_info *kind);
    void (*handle)(struct api_connection *connection, const struct resource_path *path);
    enum http_method methods[ROUTE_METHODS_MAX];
    size_t methods_count;
    /* For discovery: what is sent and answered. NULL as kind: Shoal's own, which Kubernetes'
     * clients do not look for. */
    const char *group, *version, *kind; /* group "": the resource's own */
    enum access_rule rule;              /* RULE_RESOURCE or RULE_RESOURCE_CREATE */
};

/* NULL: `kind` has none of that name. */
const struct subresource *subresource_find(const struct spec_kind_info *kind, const char *name);
/* In the order of the table; NULL behind the last. */
const struct subresource *subresource_at(size_t index);

#endif
