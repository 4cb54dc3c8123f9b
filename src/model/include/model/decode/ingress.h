/* Plain routes for the proxy. An Ingress is decoded into them, which resolves its patterns and
 * annotations, and the objects of the Gateway API are compiled into them (service/ingress.h). Input
 * that is not canonical fails with ERROR_CORRUPT. */
#ifndef SHOAL_MODEL_DECODE_INGRESS_H
#define SHOAL_MODEL_DECODE_INGRESS_H

#include <stdint.h>

#include "base/buf.h"
#include "base/error.h"
#include "model/decode/ingress_access.h"
#include "model/object/canary.h"
#include "model/types.h"

/* The controller name that an IngressClass uses for Shoal. */
#define MODEL_INGRESS_CONTROLLER "shoal.dev/ingress"
#define MODEL_INGRESS_RULES_MAX  256
#define MODEL_INGRESS_PATHS_MAX  256
/* Maximum length of a path or rewrite target. nginx limits a whole request line to 8 KiB. */
#define MODEL_INGRESS_PATH_BYTES_MAX 4096

/* Which requests without TLS are redirected to HTTPS. */
enum model_ingress_redirect {
    /* Redirect only hosts that an Ingress in the namespace lists in spec.tls. */
    MODEL_INGRESS_REDIRECT_TLS_HOSTS,
    MODEL_INGRESS_REDIRECT_NONE,
    MODEL_INGRESS_REDIRECT_ALL,
};

/* A host that appears in the routes. */
struct model_ingress_host {
    const char *name; /* Same format as a route's host. */
    /* This is the catch-all host "", added only because the Ingress has a default backend besides
     * its named hosts. */
    bool is_fallback;
};

/* What a request must have besides its host and path. "" matches every request. */
struct model_route_conditions {
    const char *method;
    const char *headers;    /* Lines of the form "NAME=VALUE\n". */
    const char *parameters; /* Of the query, in the same form. */
};

/* Changes to the headers, as lines that apply in order: "-NAME\n" and "+NAME: VALUE\n". */
struct model_route_edits {
    const char *request, *response;
};

/* The parts of a redirect's URL. "" and 0 stand for those of the request. */
struct model_route_location {
    const char *scheme, *host;
    uint16_t port;
};

#define MODEL_ROUTE_MIRROR_ALL 1000000

/* What a route can do beyond the rules of an Ingress. No string is NULL. */
struct model_route_options {
    const char *owner; /* The namespace that must own the host. */
    const char *label; /* Distinguishes routes with the same host, path and Service. */
    bool serves_http, serves_https;
    uint32_t ip; /* The address that clients must connect to; 0 for those of the Ingresses. */
    struct model_route_conditions conditions;
    /* Consecutive routes share their requests by weight. Only the first has the total. */
    uint32_t weight, weight_total;
    /* If not 0, the proxy responds with this status itself. A 3xx redirects to `location`. */
    uint16_t status;
    struct model_route_location location;
    const char *service_namespace;
    bool backend_h2;
    struct model_route_edits edits;
    uint64_t limit_ms; /* Of the whole exchange; 0 for none. */
    struct model_route_mirror {
        const char *namespace_name, *service, *port;
        bool h2;
        uint32_t share; /* Out of MODEL_ROUTE_MIRROR_ALL; 0 for no mirror. */
    } mirror;
};

struct model_ingress_route {
    /* "" matches every host. "*.example.com" matches one label, or several with `options`. */
    const char *host;
    const char *path; /* Starts with "/"; "" for the default backend. */
    bool exact;       /* True for an exact match, false for a prefix match. */
    const char *service, *port;
    /* Replaces the matched prefix, or the whole path if `replaces_all`. "" leaves the path
     * unchanged. */
    const char *replacement;
    bool replaces_all;
    const struct model_route_options *options; /* NULL for the route of an Ingress. */
};

struct model_ingress_certificate {
    const char *secret; /* "" if there is none. */
    const char *secret_namespace;
    /* Further hosts to serve, each with the namespace that must own it. */
    const struct model_pair *shared;
    size_t shared_count;
    const char *const *hosts;
    size_t hosts_count; /* If 0, the certificate applies to the hosts of the routes. */
    bool requires_tls;  /* True if it names a Secret, or if ssl-redirect is "true". */
};

/* Canary settings: which requests go to this Ingress instead of the primary one with the same host
 * and path (routing/canary.h). `header`, `header_value` and `cookie` are "" if unset. */
struct model_ingress_canary {
    const char *header, *header_value, *cookie;
    uint32_t weight, weight_total; /* `weight_total` is 0 unless the Ingress is a canary. */
    bool mirrors;                  /* Receives copies of requests; its responses are dropped. */
    uint32_t errors_max_percent;   /* Stop the canary above this error rate; 100 means never. */
    const char *stopped;           /* Why the canary was stopped (its weight is then 0), or "". */
    /* If the canary has steps, `weight` is 0 and the CanaryProgress object holds the current
     * weight. */
    struct model_canary_steps steps;
};

/* Cookie affinity, which keeps a client with one pod. No string is NULL. */
struct model_ingress_affinity {
    const char *cookie;     /* Its name; "" for no affinity. */
    const char *path;       /* "" for that of the route. */
    const char *attributes; /* The others, each after "; ". */
};

/* Cross-origin resource sharing, in the form of routing/cors.h. No string is NULL. */
struct model_ingress_cors {
    const char *origins; /* "" if the proxy leaves CORS to the pods. */
    const char *edits;
};

struct model_ingress {
    const char *namespace_name, *name; /* See `model_ingress_name`. */
    const char *class_name;            /* "" if there is none. */
    struct model_ingress_route *routes;
    size_t routes_count;
    struct model_ingress_host *hosts; /* Without duplicates. */
    size_t hosts_count;
    enum model_ingress_redirect redirect;
    /* An access-control annotation of another controller that Shoal does not enforce, or "". */
    const char *unenforced;
    struct model_ingress_certificate *certificates;
    size_t certificates_count;
    bool backend_h2;         /* The backends use HTTP/2, as gRPC servers do. */
    bool backend_tls;        /* The backends use TLS. Their certificates are not verified. */
    uint64_t body_bytes_max; /* UINT64_MAX if unlimited. */
    uint64_t idle_timeout_ms;
    /* Its routes get only the OpenAI requests for this model. "" if they get all requests. */
    const char *served_model;
    const char *model_paths; /* What they forward besides inference (routing/routes.h). */
    struct model_ingress_affinity affinity;
    struct model_ingress_cors cors;
    struct model_ingress_canary canary;
    struct model_ingress_access access;

    void *memory;
};

int model_ingress_decode(struct bytes canonical, struct model_ingress *ret_ingress,
                         struct error *error);
/* Returns the settings of an Ingress without annotations, routes or memory of its own. */
struct model_ingress model_ingress_empty(const char *namespace_name, const char *name);
/* Returns true if the canonical IngressClass names Shoal as its controller. */
bool model_ingress_class_served(struct bytes body);
void model_ingress_fini(struct model_ingress *ingress); /* Accepts a zeroed struct. */

/* Parses an ingress-nginx path pattern such as "/api(/|$)(.*)". Sets `ret_path_bytes` to the length
 * of the literal prefix, and `ret_rest` to the group that captures the rest of the path (2 here),
 * or 0. Returns false for an unsupported regular expression. */
bool model_ingress_pattern(const char *path, size_t *ret_path_bytes, int *ret_rest);
/* Parses a rewrite-target annotation. Sets `ret_bytes` to the length of its literal prefix, and
 * sets `ret_all` if it replaces the whole path. Returns false if it does not fit `rest`, the
 * capture group from `model_ingress_pattern`. */
bool model_ingress_rewrite(const char *target, int rest, size_t *ret_bytes, bool *ret_all);
/* Parses a backend-protocol annotation. Returns false for a protocol that the proxy lacks. */
bool model_ingress_protocol(const char *text, bool *ret_h2, bool *ret_tls);
/* Parses a percentage such as "5%", up to "100%". */
bool model_ingress_percent(const char *text, uint32_t *ret_percent);
/* Parses a size such as "8m", "512k", "1g" or "100". 0 means unlimited. */
bool model_ingress_size(const char *text, uint64_t *ret_bytes);

/* Default and minimum of canary-weight-total. ingress-nginx raises smaller values to this. */
#define MODEL_INGRESS_WEIGHT_TOTAL 100

/* The maximum error rate of a canary, such as "5%". Above it, the cluster stops the canary and
 * records the reason in the canary-stopped annotation. Removing canary-stopped resumes the
 * canary. */
#define MODEL_ANNOTATION_CANARY_ERRORS  "shoal.dev/canary-max-errors"
#define MODEL_ANNOTATION_CANARY_STOPPED "shoal.dev/canary-stopped"
#define MODEL_ANNOTATION_CANARY_MIRROR  "shoal.dev/canary-mirror" /* "true" or "false". */

#define MODEL_ANNOTATION_SERVED_MODEL "shoal.dev/model"
#define MODEL_SERVED_MODEL_CHARS_MAX  255
#define MODEL_ANNOTATION_MODEL_PATHS  "shoal.dev/model-paths"
/* Returns true for a list such as "/props, /v1/responses/", whose items may end with "*". */
bool model_ingress_is_model_paths(const char *text);

#define MODEL_INGRESS_ANNOTATION "nginx.ingress.kubernetes.io/"

#endif
