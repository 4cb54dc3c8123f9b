/* The routing tables: one for fixed paths and one for subresources such as "pods/log".
 * server/resources.c serves the resources themselves. Routing, discovery and authorization all read
 * these tables, so a new path is one row in server/route.c. The rule is the last field, so a row
 * without one does not compile
 * (-Wmissing-field-initializers), and tests/unit/api/test_matrix.c fails until it covers the new
 * row. */
#ifndef SHOAL_API_REQUEST_ROUTES_H
#define SHOAL_API_REQUEST_ROUTES_H

#include "src/api/request/request.h"

struct route {
    enum http1_method method;
    /* A pattern such as "/shoal/v1/nodes/{name}/ban". "{name}" matches one segment, which is stored
     * in `request.name`. A trailing "..." matches one or more segments. The first match wins. */
    const char *path;
    void (*handle)(struct api_request *request);
    /* If set, this is called after the headers to stream the body, and `handle` is NULL. */
    void (*begin)(struct api_request *request);
    enum access_rule rule;
};

/* Returns the rule for a non-resource path and verb from an access review. */
enum access_rule route_rule_of(struct api *api, const char *verb, const char *path);

#define ROUTE_METHODS_MAX 7

struct subresource {
    const char *name; /* "scale" */
    /* The only kind that has this subresource, or NULL to let `supported` decide for each kind. */
    const struct model_kind_info *parent;
    bool (*supported)(const struct model_kind_info *kind);
    void (*handle)(struct api_request *request, const struct resource_path *path);
    enum http1_method methods[ROUTE_METHODS_MAX];
    size_t methods_count;
    /* The request and response type that discovery reports. `kind` is NULL if discovery omits the
     * subresource, as for Shoal's extensions. */
    const char *group, *version, *kind; /* "" means the resource's own group or kind. */
    enum access_rule rule;              /* RULE_RESOURCE or RULE_RESOURCE_CREATE. */
};

/* server/route.c and the features define the rows. Only that file calls their handlers. */
struct route_tables {
    const struct route *routes;
    size_t routes_count;
    const struct subresource *subresources;
    size_t subresources_count;
};

/* Return the rows of `base`, then those of the features, and then NULL. */
const struct route *route_at(const struct route_tables *base, size_t index);
const struct subresource *subresource_at(const struct route_tables *base, size_t index);

bool subresource_applies(const struct subresource *subresource, const struct model_kind_info *kind);
/* Returns NULL if `kind` has no such subresource. */
const struct subresource *subresource_find(const struct api *api,
                                           const struct model_kind_info *kind, const char *name);
/* Sets the request's `url`, `route` and `rule`. A malformed URL has no route and results in a
 * 400. */
void route_resolve(struct api_request *request);
/* Returns NULL if the URL does not name a served kind. */
const struct model_kind_info *route_kind_of(const struct resource_url *url);

#endif
