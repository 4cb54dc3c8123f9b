#include "certificates.h"

#include <string.h>

#include <bsd/sys/queue.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>

#include "base/assert.h"
#include "base/memory.h"
#include "edge/feed.h"

struct certificate {
    TAILQ_ENTRY(certificate) entry; /* by order, then by key: the same on all machines */
    uint64_t order;
    struct bytes key; /* owned */
    uint8_t *names;   /* owned; `hosts` reads them */
    struct edge_reader hosts;
    SSL_CTX *context;
};

TAILQ_HEAD(certificate_queue, certificate);

struct certificates {
    struct certificate_queue all;
    SSL_CTX *context; /* in which sessions begin; it has no certificate */
};

/* RFC 6125 6.4.3: "*.example.com" is for one label. */
static bool host_fits(const char *pattern, const char *host)
{
    if (pattern[0] != '*' || pattern[1] != '.')
        return strcasecmp(pattern, host) == 0;
    const char *dot = strchr(host, '.');
    return dot != NULL && dot != host && strcasecmp(pattern + 1, dot) == 0;
}

/* Exact names before patterns; without a match the first certificate: whoever asks by address may
 * not care. */
static const struct certificate *choose(const struct certificates *certificates, const char *host)
{
    const struct certificate *certificate, *best = NULL;
    TAILQ_FOREACH (certificate, &certificates->all, entry)
        for (struct edge_reader hosts = certificate->hosts; edge_more(&hosts);) {
            const char *pattern = edge_take_text(&hosts);
            if (!host_fits(pattern, host))
                continue;
            if (pattern[0] != '*')
                return certificate;
            if (best == NULL)
                best = certificate;
        }
    return best != NULL ? best : TAILQ_FIRST(&certificates->all);
}

static int on_name(SSL *ssl, int *alert, void *context)
{
    const char *host = SSL_get_servername(ssl, TLSEXT_NAMETYPE_host_name);
    const struct certificate *certificate = choose(context, host != NULL ? host : "");
    if (certificate != NULL) {
        (void)SSL_set_SSL_CTX(ssl, certificate->context);
        return SSL_TLSEXT_ERR_OK;
    }
    *alert = SSL_AD_UNRECOGNIZED_NAME;
    return SSL_TLSEXT_ERR_ALERT_FATAL;
}

/* RFC 7301. HTTP/2 shows itself by its first words, too. */
static int on_protocols(SSL *ssl, const unsigned char **ret_chosen, unsigned char *ret_bytes,
                        const unsigned char *offered, unsigned offered_bytes, void *context)
{
    static const unsigned char ours[] = "\2h2\10http/1.1";
    unsigned char *chosen;
    (void)ssl;
    (void)context;
    if (SSL_select_next_proto(&chosen, ret_bytes, ours, sizeof(ours) - 1, offered, offered_bytes) !=
        OPENSSL_NPN_NEGOTIATED)
        return SSL_TLSEXT_ERR_NOACK;
    *ret_chosen = chosen;
    return SSL_TLSEXT_ERR_OK;
}

static SSL_CTX *context_new(void)
{
    SSL_CTX *context = SSL_CTX_new(TLS_server_method());
    ASSERT(context != NULL);
    (void)SSL_CTX_set_min_proto_version(context, TLS1_2_VERSION);
    (void)SSL_CTX_set_mode(context, SSL_MODE_RELEASE_BUFFERS);
    SSL_CTX_set_alpn_select_cb(context, on_protocols, NULL);
    return context;
}

struct certificates *certificates_new(void)
{
    struct certificates *certificates = MEM_NEW(struct certificates);
    TAILQ_INIT(&certificates->all);
    certificates->context = context_new();
    (void)SSL_CTX_set_tlsext_servername_callback(certificates->context, on_name);
    (void)SSL_CTX_set_tlsext_servername_arg(certificates->context, certificates);
    return certificates;
}

/* The first certificate is the host's, the others lead to its CA. */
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

static bool use_key(SSL_CTX *context, const char *text)
{
    BIO *bio = BIO_new_mem_buf(text, -1);
    static char passphrase[] = ""; /* else OpenSSL asks for one at the terminal */
    EVP_PKEY *key = PEM_read_bio_PrivateKey(bio, NULL, NULL, passphrase);
    bool good = key != NULL && SSL_CTX_use_PrivateKey(context, key) == 1 &&
                SSL_CTX_check_private_key(context) == 1;
    EVP_PKEY_free(key);
    BIO_free(bio);
    return good;
}

static struct certificate *find(struct certificates *certificates, struct bytes key)
{
    struct certificate *certificate;
    TAILQ_FOREACH (certificate, &certificates->all, entry)
        if (certificate->key.size_bytes == key.size_bytes &&
            memcmp(certificate->key.data, key.data, key.size_bytes) == 0)
            return certificate;
    return NULL;
}

static void certificate_free(struct certificate *certificate)
{
    SSL_CTX_free(certificate->context);
    mem_free((void *)(uintptr_t)certificate->key.data);
    mem_free(certificate->names);
    mem_free(certificate);
}

static void drop(struct certificates *certificates, struct bytes key)
{
    struct certificate *certificate = find(certificates, key);
    if (certificate == NULL)
        return;
    TAILQ_REMOVE(&certificates->all, certificate, entry);
    certificate_free(certificate);
}

static bool comes_before(const struct certificate *a, const struct certificate *b)
{
    size_t a_bytes = a->key.size_bytes, b_bytes = b->key.size_bytes;
    if (a->order != b->order)
        return a->order < b->order;
    return a_bytes != b_bytes ? a_bytes < b_bytes : memcmp(a->key.data, b->key.data, a_bytes) < 0;
}

static void insert(struct certificates *certificates, struct certificate *certificate)
{
    struct certificate *next = TAILQ_FIRST(&certificates->all);
    while (next != NULL && comes_before(next, certificate))
        next = TAILQ_NEXT(next, entry);
    if (next != NULL)
        TAILQ_INSERT_BEFORE(next, certificate, entry);
    else
        TAILQ_INSERT_TAIL(&certificates->all, certificate, entry);
}

bool certificates_set(struct certificates *certificates, struct bytes key, struct bytes value)
{
    if (value.size_bytes == 0) {
        drop(certificates, key);
        return true;
    }
    struct certificate *certificate = MEM_NEW(struct certificate);
    struct edge_reader reader = {value.data, value.data + value.size_bytes, false};
    certificate->order = edge_take_number(&reader, 8);
    const char *chain = edge_take_text(&reader);
    const char *private_key = edge_take_text(&reader);
    size_t names_bytes = (size_t)(reader.end - reader.at);
    certificate->key = (struct bytes){mem_dup(key.data, key.size_bytes), key.size_bytes};
    certificate->names = mem_dup(reader.at, names_bytes);
    certificate->hosts =
        (struct edge_reader){certificate->names, certificate->names + names_bytes, reader.bad};
    certificate->context = context_new();
    bool good = !reader.bad && use_chain(certificate->context, chain) &&
                use_key(certificate->context, private_key);
    ERR_clear_error();
    if (!good) {
        certificate_free(certificate);
        return false;
    }
    drop(certificates, key);
    insert(certificates, certificate);
    return true;
}

SSL *certificates_session(struct certificates *certificates)
{
    return SSL_new(certificates->context);
}
