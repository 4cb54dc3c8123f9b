#include "tls/policy.h"

#include <stdint.h>

#include <openssl/ssl.h>

#include "base/assert.h"

/* OpenSSL 3.5 adds the post-quantum group that browsers prefer. A client sends a key share for each
 * group with an asterisk, and a server requests a better group only across a slash. */
#if OPENSSL_VERSION_PREREQ(3, 5)
#define USUAL_GROUPS "?*X25519MLKEM768/*X25519:P-256"
#else
#define USUAL_GROUPS "X25519:P-256"
#endif
/* These are the groups of Go, and so of Kubernetes. The slowest, P-384, takes half as long as a
 * signature with RSA-4096, and some government profiles allow no other (RFC 9151). */
#define GROUPS USUAL_GROUPS ":P-384:P-521"
/* With the DHE suites of TLS 1.2, a server can make a client use a prime of 10,000 bits. */
#define CIPHER_SUITES "DEFAULT:!kDHE"
/* A handshake has fewer than ten messages from the peer. The rest are for session tickets and key
 * updates, which a peer needs once in hundreds of gigabytes (RFC 8446 5.5). */
#define HANDSHAKE_MESSAGES_MAX 128

/* Ends a session whose peer keeps sending handshake messages. Each KeyUpdate has 5 bytes, and makes
 * the receiver derive new keys. The callback's argument holds the count. */
static void count_message(int is_sent, int version, int content_type, const void *data,
                          size_t size_bytes, SSL *ssl, void *argument)
{
    if (is_sent || content_type != SSL3_RT_HANDSHAKE)
        return;
    const uintptr_t count = (uintptr_t)argument + 1;
    (void)SSL_set_msg_callback_arg(ssl, (void *)count);
    /* The callback cannot return an error. In this state, OpenSSL fails every further read. */
    if (count >= HANDSHAKE_MESSAGES_MAX)
        SSL_set_shutdown(ssl, SSL_get_shutdown(ssl) | SSL_RECEIVED_SHUTDOWN);
}

SSL_CTX *tls_policy_context_new(enum tls_role role)
{
    /* The host's openssl.cnf could change the policy, or name modules that a static executable
     * cannot load. */
    ASSERT(OPENSSL_init_ssl(OPENSSL_INIT_NO_LOAD_CONFIG, NULL) == 1);
    SSL_CTX *context = SSL_CTX_new(role == TLS_SERVER ? TLS_server_method() : TLS_client_method());
    char groups[] = GROUPS; /* OpenSSL's macro casts `const` away. */
    ASSERT(context != NULL);
    ASSERT(SSL_CTX_set_min_proto_version(context, TLS1_2_VERSION) == 1);
    ASSERT(SSL_CTX_set1_groups_list(context, groups) == 1);
    ASSERT(SSL_CTX_set_cipher_list(context, CIPHER_SUITES) == 1);
    (void)SSL_CTX_set_options(context, SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_COMPRESSION);
    SSL_CTX_set_msg_callback(context, count_message);
    return context;
}
