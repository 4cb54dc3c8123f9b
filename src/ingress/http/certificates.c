#include "src/ingress/http/certificates.h"

#include <stdlib.h>
#include <string.h>

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>

#include "base/bisect.h"
#include "base/memory.h"
#include "base/tree.h"
#include "ingress/feed.h"
#include "routing/routes.h"
#include "tls/certificate.h"
#include "tls/policy.h"

/* The host name under which the index lists an owner's default certificates. */
#define DEFAULT_HOST ":"

struct certificate {
    RB_ENTRY(certificate) node;
    uint64_t order; /* If two certificates match a host, the lower order wins. */
    char *owner;
    uint8_t *hosts; /* Host names and their owners, each NUL-terminated. */
    size_t hosts_bytes;
    SSL_CTX *context; /* NULL if the certificate is missing or unusable. */
    char key[];
};

static int compare_keys(const struct certificate *a, const struct certificate *b)
{
    /* Sort shorter keys first, so that "web 2" precedes "web 10". */
    size_t a_bytes = strlen(a->key), b_bytes = strlen(b->key);
    return a_bytes != b_bytes ? (a_bytes < b_bytes ? -1 : 1) : strcmp(a->key, b->key);
}

RB_HEAD(certificate_tree, certificate);
TREE_GENERATE(certificate_tree, certificate, node, compare_keys)

struct name {
    const char *host, *owner;
    const struct certificate *certificate;
};

struct certificates {
    struct certificate_tree all;
    struct name *names; /* Sorted by host, owner and rank. */
    size_t names_count;
    const struct certificate *oldest; /* The default certificate for hosts without an owner. */
    bool stale;
    SSL_CTX *context; /* The initial context of sessions; it has no certificate. */
    certificates_owner_fn *owner_of;
    void *owner_context;
};

/* ---- Lookup */

/* Orders usable certificates first, then by order and key, so that all nodes agree. */
static int compare_ranks(const struct certificate *a, const struct certificate *b)
{
    if ((a->context == NULL) != (b->context == NULL))
        return a->context == NULL ? 1 : -1;
    return a->order != b->order ? (a->order < b->order ? -1 : 1) : compare_keys(a, b);
}

static int compare_to(const struct name *name, const char *host, const char *owner)
{
    int order = strcmp(name->host, host);
    return order != 0 || owner == NULL ? order : strcmp(name->owner, owner);
}

static int compare_names(const void *left, const void *right)
{
    const struct name *a = left, *b = right;
    int order = compare_to(a, b->host, b->owner);
    return order != 0 ? order : compare_ranks(a->certificate, b->certificate);
}

/* Finds the best certificate listed for exactly this host. A NULL `owner` matches any owner. */
static const struct certificate *find(const struct certificates *certificates, const char *owner,
                                      const char *host, bool usable)
{
    size_t at;
    BISECT(at, certificates->names_count, compare_to(&certificates->names[at], host, owner) < 0);
    if (at == certificates->names_count || compare_to(&certificates->names[at], host, owner) != 0)
        return NULL;
    const struct certificate *certificate = certificates->names[at].certificate;
    return certificate->context != NULL || !usable ? certificate : NULL;
}

/* Tries the exact name and then its wildcard, which matches one label (RFC 6125 6.4.3). */
static const struct certificate *match(const struct certificates *certificates, const char *owner,
                                       struct bytes host, bool usable)
{
    char name[ROUTE_HOST_BYTES_MAX];
    routes_clean_host(host, name);
    const struct certificate *certificate = find(certificates, owner, name, usable);
    char *dot = strchr(name, '.');
    if (certificate != NULL || dot == NULL || dot == name)
        return certificate;
    dot[-1] = '*';
    return find(certificates, owner, dot - 1, usable);
}

bool certificates_cover(const struct certificates *certificates, const char *owner,
                        struct bytes host, bool hostless)
{
    return match(certificates, owner, host, false) != NULL ||
           (hostless && find(certificates, owner, "", false) != NULL);
}

/* Returns the certificate for an SNI name. If none matches, returns the oldest one of the host's
 * owner, or the oldest overall if there is no owner. Clients that connect by IP address often skip
 * verification. */
static const struct certificate *choose(const struct certificates *certificates, uint32_t ip,
                                        const char *name)
{
    const struct bytes host = {(const uint8_t *)name, strlen(name)};
    const char *owner =
        host.size_bytes > 0 ? certificates->owner_of(certificates->owner_context, ip, host) : NULL;
    const struct certificate *certificate = match(certificates, owner, host, true);
    if (certificate != NULL)
        return certificate;
    return owner != NULL ? find(certificates, owner, DEFAULT_HOST, true) : certificates->oldest;
}

static int on_name(SSL *ssl, int *alert, void *context)
{
    const char *host = SSL_get_servername(ssl, TLSEXT_NAMETYPE_host_name);
    const struct certificate *certificate =
        choose(context, (uint32_t)(uintptr_t)SSL_get_app_data(ssl), host != NULL ? host : "");
    if (certificate != NULL) {
        (void)SSL_set_SSL_CTX(ssl, certificate->context);
        return SSL_TLSEXT_ERR_OK;
    }
    *alert = SSL_AD_UNRECOGNIZED_NAME;
    return SSL_TLSEXT_ERR_ALERT_FATAL;
}

/* ---- Contexts */

/* Selects the ALPN protocol (RFC 7301). HTTP/2 is also detected by its preface. */
static int on_protocols(SSL *ssl, const unsigned char **ret_chosen, unsigned char *ret_bytes,
                        const unsigned char *offered, unsigned offered_bytes, void *context)
{
    static const unsigned char ours[] = "\2h2\10http/1.1";
    unsigned char *chosen;
    if (SSL_select_next_proto(&chosen, ret_bytes, ours, sizeof(ours) - 1, offered, offered_bytes) !=
        OPENSSL_NPN_NEGOTIATED)
        return SSL_TLSEXT_ERR_NOACK;
    *ret_chosen = chosen;
    return SSL_TLSEXT_ERR_OK;
}

static SSL_CTX *context_new(void)
{
    SSL_CTX *context = tls_policy_context_new(TLS_SERVER);
    (void)SSL_CTX_set_mode(context, SSL_MODE_RELEASE_BUFFERS);
    SSL_CTX_set_alpn_select_cb(context, on_protocols, NULL);
    return context;
}

struct certificates *certificates_new(certificates_owner_fn *owner_of, void *context)
{
    struct certificates *certificates = MEM_NEW(struct certificates);
    RB_INIT(&certificates->all);
    certificates->owner_of = owner_of;
    certificates->owner_context = context;
    certificates->context = context_new();
    (void)SSL_CTX_set_tlsext_servername_callback(certificates->context, on_name);
    (void)SSL_CTX_set_tlsext_servername_arg(certificates->context, certificates);
    return certificates;
}

/* Loads the leaf certificate, followed by the intermediates. */
static bool use_chain(SSL_CTX *context, const char *text)
{
    BIO *bio = BIO_new_mem_buf(text, -1);
    X509 *certificate = PEM_read_bio_X509(bio, NULL, NULL, NULL);
    bool good = certificate != NULL && SSL_CTX_use_certificate(context, certificate) == 1;
    X509_free(certificate);
    while (good && (certificate = PEM_read_bio_X509(bio, NULL, NULL, NULL)) != NULL)
        if (SSL_CTX_add0_chain_cert(context, certificate) != 1) {
            X509_free(certificate);
            good = false;
        }
    BIO_free(bio);
    return good;
}

/* Creates a TLS context, or returns NULL if the chain or key is unusable. The agent reports why. */
static SSL_CTX *load(const char *chain, const char *key_text)
{
    struct error ignored = ERROR_INIT;
    SSL_CTX *context = context_new();
    EVP_PKEY *key = NULL;
    if (use_chain(context, chain))
        key = tls_certificate_read_key(SSL_CTX_get0_certificate(context), key_text, &ignored);
    if (key == NULL || SSL_CTX_use_PrivateKey(context, key) != 1) {
        SSL_CTX_free(context);
        context = NULL;
    }
    EVP_PKEY_free(key);
    ERR_clear_error();
    return context;
}

/* ---- The table */

static void drop(struct certificates *certificates, struct certificate *certificate)
{
    RB_REMOVE(certificate_tree, &certificates->all, certificate);
    SSL_CTX_free(certificate->context);
    mem_free(certificate->owner);
    mem_free(certificate->hosts);
    mem_free(certificate);
}

void certificates_set(struct certificates *certificates, struct bytes key, struct bytes value)
{
    struct certificate *certificate = mem_alloc(1, sizeof(*certificate) + key.size_bytes + 1);
    memcpy(certificate->key, key.data, key.size_bytes);
    struct certificate *old = RB_INSERT(certificate_tree, &certificates->all, certificate);
    if (old != NULL) {
        mem_free(certificate);
        certificate = old;
    }
    certificates->stale = true;
    if (value.size_bytes == 0) {
        drop(certificates, certificate);
        return;
    }
    struct ingress_reader reader = {value.data, value.data + value.size_bytes, false};
    certificate->order = ingress_take_number(&reader, 8);
    mem_free(certificate->owner);
    certificate->owner = mem_strdup(ingress_take_string(&reader));
    const char *chain = ingress_take_string(&reader);
    const char *private_key = ingress_take_string(&reader);
    mem_free(certificate->hosts);
    certificate->hosts_bytes = (size_t)(reader.end - reader.at);
    certificate->hosts = mem_dup(reader.at, certificate->hosts_bytes);
    SSL_CTX *context = chain[0] != '\0' ? load(chain, private_key) : NULL;
    if (context == NULL && chain[0] != '\0')
        return;
    SSL_CTX_free(certificate->context);
    certificate->context = context;
}

static void add_name(struct certificates *certificates, size_t *capacity, struct name name)
{
    MEM_GROW(certificates->names, certificates->names_count, *capacity);
    certificates->names[certificates->names_count++] = name;
}

void certificates_reindex(struct certificates *certificates)
{
    struct certificate *certificate;
    size_t capacity = 0;
    if (!certificates->stale)
        return;
    certificates->stale = false;
    certificates->names_count = 0;
    certificates->oldest = NULL;
    RB_FOREACH (certificate, certificate_tree, &certificates->all) {
        struct ingress_reader hosts = {certificate->hosts,
                                       certificate->hosts + certificate->hosts_bytes, false};
        while (ingress_has_more(&hosts)) {
            const char *host = ingress_take_string(&hosts);
            add_name(certificates, &capacity,
                     (struct name){host, ingress_take_string(&hosts), certificate});
        }
        add_name(certificates, &capacity,
                 (struct name){DEFAULT_HOST, certificate->owner, certificate});
        if (certificate->context != NULL &&
            (certificates->oldest == NULL || compare_ranks(certificate, certificates->oldest) < 0))
            certificates->oldest = certificate;
    }
    if (certificates->names_count > 0)
        qsort(certificates->names, certificates->names_count, sizeof(struct name), compare_names);
}

SSL *certificates_session(struct certificates *certificates, struct stream *stream)
{
    SSL *ssl = SSL_new(certificates->context);
    if (ssl != NULL)
        (void)SSL_set_app_data(ssl, (void *)(uintptr_t)stream_destination(stream));
    return ssl;
}
