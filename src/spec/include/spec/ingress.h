/*
 * An Ingress as the proxy needs it: plain routes, without the patterns and annotations in which
 * they were written. Decoded from canonical bytes; others are refused with ERROR_CORRUPT.
 */
#ifndef SHOAL_SPEC_INGRESS_H
#define SHOAL_SPEC_INGRESS_H

#include <stdbool.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/error.h"
#include "spec/canary.h"
#include "spec/types.h"

/* Who serves Ingresses here, as an IngressClass names it. */
#define SPEC_INGRESS_CONTROLLER "shoal.dev/ingress"
#define SPEC_INGRESS_RULES_MAX  256
#define SPEC_INGRESS_PATHS_MAX  256
/* Of a path or a rewrite target. nginx limits a whole request line to 8 KiB. */
#define SPEC_INGRESS_PATH_BYTES_MAX 4096

/* Which requests without TLS are redirected to HTTPS. */
enum spec_ingress_redirect {
    SPEC_INGRESS_REDIRECT_TLS_HOSTS, /* those for a host in spec.tls of the namespace's Ingresses */
    SPEC_INGRESS_REDIRECT_NONE,
    SPEC_INGRESS_REDIRECT_ALL,
};

/* A host that the routes name. */
struct spec_ingress_host {
    const char *name; /* as in a route */
    /* It is "" and comes only from the default backend of an Ingress that names other hosts. */
    bool is_fallback;
};

struct spec_ingress_route {
    const char *host; /* "*.example.com" for any one label; "" for every host */
    const char *path; /* begins with "/"; "": the default backend, for what no other route takes */
    bool exact;       /* else also what is below it */
    const char *service, *port;
    /* Stands in the place of the path, or of all of it; "" : the path stays. */
    const char *replacement;
    bool replaces_all;
};

struct spec_ingress_certificate {
    const char *secret; /* "" : none */
    const char *const *hosts;
    size_t hosts_count; /* 0: those of the routes */
    bool requires_tls;  /* it has a Secret, or ssl-redirect is "true" */
};

/* Which requests go to the Services of a canary instead of those that another Ingress names for the
 * same host and path. "" : there is no such rule (proxy/canary.h). */
struct spec_ingress_canary {
    const char *header, *header_value, *cookie;
    uint32_t weight, weight_total; /* weight_total 0: the Ingress is no canary */
    bool mirrors;                  /* it gets copies of the requests, and its answers are dropped */
    uint32_t errors_max_percent;   /* 100: it is never stopped */
    const char *stopped;           /* why, and the weight is 0 for it; "" : it is not */
    struct spec_canary_steps steps; /* with steps, `weight` is 0: their progress says what it is */
};

struct spec_ingress {
    const char *namespace_name, *name;
    const char *class_name; /* "" : none */
    struct spec_ingress_route *routes;
    size_t routes_count;
    struct spec_ingress_host *hosts; /* each once */
    size_t hosts_count;
    enum spec_ingress_redirect redirect;
    /* An annotation by which another controller would restrict access; "": none. */
    const char *unenforced;
    struct spec_ingress_certificate *certificates;
    size_t certificates_count;
    bool pods_speak_h2;      /* as gRPC servers do */
    uint64_t body_bytes_max; /* UINT64_MAX: any size */
    uint64_t silence_ms_max;
    struct spec_ingress_canary canary;

    void *memory;
};

int spec_ingress_decode(struct bytes canonical, struct spec_ingress *ret_ingress,
                        struct error *error);
/* The IngressClass, as canonical JSON, names this cluster as its controller. */
bool spec_ingress_class_served(struct bytes body);
void spec_ingress_fini(struct spec_ingress *ingress); /* zeroed structs are fine */

/* "/api(/|$)(.*)": what people write for ingress-nginx to have the rest of a path as "$2". Returns
 * false if `path` has characters of a pattern but none of the known forms. `ret_path_bytes`: the
 * plain path in front; `ret_rest`: the number of the group with the rest, 0 without one. */
bool spec_ingress_pattern(const char *path, size_t *ret_path_bytes, int *ret_rest);
/* What a rewrite-target puts in the place of the path; false: it is not one that fits `rest`.
 * `ret_bytes`: of its beginning; `ret_all`: nothing of the path stays. */
bool spec_ingress_rewrite(const char *target, int rest, size_t *ret_bytes, bool *ret_all);
/* "5%"; at most "100%". */
bool spec_ingress_percent(const char *text, uint32_t *ret_percent);
/* "8m", "512k", "1g", "100"; 0 is any size. */
bool spec_ingress_size(const char *text, uint64_t *ret_bytes);

/* Of canary-weight-total: what holds without one, and the least (ingress-nginx takes less for it).
 */
#define SPEC_INGRESS_WEIGHT_TOTAL 100

/* "5%": with more errors the cluster stops the canary: it writes why into the second annotation.
 * The canary goes on when that is taken off. */
#define SPEC_ANNOTATION_CANARY_ERRORS  "shoal.dev/canary-max-errors"
#define SPEC_ANNOTATION_CANARY_STOPPED "shoal.dev/canary-stopped"
#define SPEC_ANNOTATION_CANARY_MIRROR  "shoal.dev/canary-mirror" /* true, false */

#define SPEC_INGRESS_ANNOTATION "nginx.ingress.kubernetes.io/"

#endif
