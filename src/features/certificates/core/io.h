/* What the ACME client needs from its driver: cryptography, HTTPS to the certificate authority
 * (CA), and access to DNS. Keys and certificate chains are PEM text. */
#ifndef SHOAL_CERTIFICATES_CORE_IO_H
#define SHOAL_CERTIFICATES_CORE_IO_H

#include <jansson.h>

#include "base/buf.h"
#include "base/error.h"
#include "base/time.h"
#include "effect/secrets.h"

/* The functions append to their buffers, and may be called from any thread. See tls/signing_key.h
 * and tls/certificate.h. */
struct acme_crypto {
    void (*generate_key)(struct buf *key);
    int (*describe_key)(const char *key, struct buf *jwk, struct buf *thumbprint,
                        struct error *error);
    int (*sign)(const char *key, struct bytes data, struct buf *signature, struct error *error);
    int (*create_csr)(const char *key, const char *const *hosts, size_t hosts_count,
                      struct buf *der, struct error *error);
    bool (*read_validity)(const char *chain, wall_ms_t *ret_begin_wall_ms,
                          wall_ms_t *ret_end_wall_ms);
    bool (*covers)(const char *chain, const char *const *hosts, size_t hosts_count);
    int (*verify)(const char *chain, const char *key, struct error *error);
};

/* Enough for an order with 100 names, and for a long page of an account's orders. */
#define ACME_RESPONSE_BYTES_MAX ((size_t)256 << 10)

/* A header's buffer stays empty if the response lacks it. */
struct acme_response {
    int status;
    struct buf body;
    struct buf location, replay_nonce, retry_after;
    struct buf links; /* The values of all Link headers, one after another. */
};

/* The TXT record of a DNS-01 challenge. Its value is the digest of the key authorization (RFC 8555
 * 8.4). */
struct acme_record {
    const char *name, *key_authorization;
    bool adds; /* Otherwise it is removed. */
};

struct acme_transport {
    void *context;
    /* Sends a POST of type application/jose+json, or a GET if `body` is NULL, and appends to the
     * buffers of `response`. It may block. It must reject a URL that is not on the CA's server,
     * because the CA chooses all URLs but the first. */
    int (*send)(void *context, const char *url, const char *body, struct acme_response *response,
                struct error *error);
    wall_ms_t (*now)(void *context);
    /* Adds or removes the record through the `provider` of a step. It may block, and may be
     * repeated. */
    int (*change_record)(void *context, const json_t *provider, const struct acme_record *record,
                         struct error *error);
};

#endif
