/* The ingress-nginx annotations that decide which clients an Ingress serves, and how often. */
#ifndef SHOAL_MODEL_DECODE_INGRESS_ACCESS_H
#define SHOAL_MODEL_DECODE_INGRESS_ACCESS_H

#include <stddef.h>
#include <stdint.h>

#include "base/cidr.h"

/* Maximum ranges in one list, which is searched for every request. */
#define MODEL_INGRESS_RANGES_MAX 1024

struct model_ingress_ranges {
    const struct cidr *items;
    size_t count;
};

/* With "true", the Ingresses of all namespaces may name this Service in their auth-url. */
#define MODEL_ANNOTATION_AUTH_SERVER "shoal.dev/auth-server"

/* The server that auth-url names (docs/adr/0215). Every string is "" if there is none. */
struct model_forward_auth {
    const char *path; /* Starts with "/", and may have a query. */
    const char *host; /* With the URL's port, if any; "" for the host of each request. */
    /* The Service that `host` names. All are "" if it is the host of an Ingress. */
    const char *namespace_name, *service, *port;
    const char *method;
    const char *response_fields; /* Header names, separated by commas. */
    /* Where a client without credentials is sent, or "". Has variables (routing/forward_auth.h). */
    const char *signin;
};

struct model_ingress_access {
    struct model_ingress_ranges allowed; /* Empty to allow every address. */
    struct model_ingress_ranges denied;
    /* The Secret with the users for basic authentication, in the Ingress's namespace, or "". */
    const char *secret;
    bool secret_is_map; /* Each key is a user. Otherwise the key "auth" is an htpasswd file. */
    const char *realm;
    struct model_forward_auth forward; /* Never set together with `secret`. */
    bool satisfy_any; /* An allowed address needs no credentials, and they admit any address. */

    /* Limits for each client address; 0 for no limit. */
    uint32_t requests_per_second, requests_per_minute, connections;
    uint32_t burst_multiplier;
    struct model_ingress_ranges unlimited; /* Addresses to which the limits do not apply. */

    /* What is wrong with the annotations, or "". Only another version can have stored such an
     * Ingress. An invalid limit is left out; any other problem sets `is_closed`. */
    const char *problem;
    bool is_closed; /* No client may be served. */
};

#endif
