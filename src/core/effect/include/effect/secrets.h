/* The cryptography that controllers need during a step, for Secrets and TLS certificates. The
 * driver provides it. Keys and certificate chains are PEM text. */
#ifndef SHOAL_EFFECT_SECRETS_H
#define SHOAL_EFFECT_SECRETS_H

#include <jansson.h>

#include "base/buf.h"
#include "base/error.h"
#include "base/time.h"

struct secrets_host {
    /* See tls/certificate.h. */
    bool (*read_validity)(const char *chain, wall_ms_t *ret_begin_wall_ms,
                          wall_ms_t *ret_end_wall_ms);
    bool (*covers)(const char *chain, const char *const *hosts, size_t hosts_count);
    void *context;
    /* Decrypt and encrypt an object of a sealed kind (api/vault.h). Both may be NULL. */
    int (*open)(void *context, const char *key, json_t *object, struct error *error);
    int (*seal)(void *context, const char *key, struct bytes canonical, struct buf *sealed,
                struct error *error);
};

#endif
