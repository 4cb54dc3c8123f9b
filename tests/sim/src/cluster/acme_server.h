/* A simulated ACME server, a DNS zone, and stand-ins for keys and certificates. A certificate is
 * the text "BEGIN END KEY ,HOST,HOST,", with times in milliseconds. */
#ifndef SHOAL_SIM_CLUSTER_ACME_SERVER_H
#define SHOAL_SIM_CLUSTER_ACME_SERVER_H

#include <jansson.h>

#include "src/features/certificates/core/io.h"

#define ACME_SERVER_URL "https://ca/directory"

struct acme_server {
    wall_ms_t now_wall_ms;
    uint64_t lifetime_ms; /* Of new certificates. */
    /* Behave like Let's Encrypt, which has no list of orders, but returns an open order when it is
     * placed again. */
    bool reuses_orders;
    /* Returns true if the host responds to the challenge with `expected`. */
    bool (*validate)(void *context, const char *host, const char *token, const char *expected);
    void *context;
    json_t *zone;   /* Its keys are the TXT records, as "NAME KEY_AUTHORIZATION". */
    json_t *orders; /* All orders that were placed, oldest first. */
};

extern const struct acme_crypto acme_server_crypto;
extern const struct secrets_host acme_server_host; /* Stores objects unencrypted. */

/* Set the other fields afterward. */
void acme_server_init(struct acme_server *server);
void acme_server_fini(struct acme_server *server);
struct acme_transport acme_server_transport(struct acme_server *server);

#endif
