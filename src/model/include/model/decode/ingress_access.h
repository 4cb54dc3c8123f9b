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

/* The value of auth-type for API keys. It is no annotation of Shoal's own, because ingress-nginx
 * and earlier releases would ignore that and admit everyone. They reject an unknown auth-type. */
#define MODEL_AUTH_TYPE_KEYS    "bearer"
#define MODEL_API_KEY_CHARS_MAX 255 /* The proxy's limit for a password. */
/* Returns true for visible ASCII without a colon, which would end it in a password file. */
bool model_is_api_key(const char *text);

enum model_auth_secret {
    MODEL_AUTH_SECRET_FILE,  /* The entry "auth" is an htpasswd file. */
    MODEL_AUTH_SECRET_USERS, /* Each entry is a user and a hash. */
    MODEL_AUTH_SECRET_KEYS,  /* Each entry is a name and an API key. */
};

struct model_ingress_access {
    struct model_ingress_ranges allowed; /* Empty to allow every address. */
    struct model_ingress_ranges denied;
    /* The Secret with the users or API keys, in the Ingress's namespace, or "". */
    const char *secret;
    enum model_auth_secret secret_format;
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
